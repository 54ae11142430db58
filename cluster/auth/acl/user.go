// Package acl holds the rights of users, by the rules of Redis's access control lists (ACL). It is pure.
//
// # Model
//
// A User has one or more selectors. Each selector allows some commands on some keys and channels. A command
// line is allowed if one selector allows all of it. The first selector is the user's root selector; rules in
// parentheses add the others.
//
// A User is immutable, so any goroutine may use it. Change returns a new one. A nil *User may do everything.
// A Directory holds the users of a namespace while ACL SETUSER or ACL DELUSER changes them.
//
// # Invariants
//
//  1. Decode(u.Name(), u.Encode()) has the same rights as u.
//  2. A change with an invalid rule changes nothing.
//  3. Check allocates nothing, except for commands whose keys follow a keyword, such as XREAD, and for
//     SORT, FT.CREATE and HIDX.FROM.
//  4. While a namespace's own user is off, another user can log in and run ACL SETUSER.
package acl

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Default is the name of a namespace's own user.
const Default = "default"

// User is a user with its rights.
type User struct {
	name      string
	id        uint64
	on        bool
	noPass    bool
	passwords []string // see login.go
	// skipSanitize is Redis's flag skip-sanitize-payload. It is only shown: RESTORE checks every payload.
	skipSanitize bool
	selectors    []selector // at least one
}

// Nobody may do nothing. It stands for a user that doesn't exist.
var Nobody = New("")

// New returns a user that is off and may do nothing.
func New(name string) *User { return &User{name: name, selectors: []selector{{}}} }

// Name returns the user's name.
func (u *User) Name() string { return u.name }

// Flags returns the user's flags, as ACL GETUSER shows them.
func (u *User) Flags() []string {
	flags := u.switches()
	if u.noPass {
		return slices.Insert(flags, 1, "nopass")
	}
	return flags
}

func (u *User) switches() []string {
	flags := []string{"off", "sanitize-payload"}
	if u.on {
		flags[0] = "on"
	}
	if u.skipSanitize {
		flags[1] = "skip-sanitize-payload"
	}
	return flags
}

// String returns the user's line of ACL LIST. It has the hashes of the passwords.
func (u *User) String() string {
	words := append([]string{"user", u.name}, u.Flags()...)
	for _, hash := range u.passwords {
		words = append(words, "#"+hash)
	}
	return strings.Join(append(words, u.Rights()), " ")
}

// Selector describes a selector, as ACL GETUSER shows it.
type Selector struct{ Commands, Keys, Channels string }

// Selectors describes the user's selectors, beginning with the root selector.
func (u *User) Selectors() []Selector {
	all := make([]Selector, len(u.selectors))
	for i := range u.selectors {
		all[i] = u.selectors[i].describe()
	}
	return all
}

// Rights describes the selectors as ACL LIST does.
func (u *User) Rights() string {
	text := u.selectors[0].String()
	for i := 1; i < len(u.selectors); i++ {
		text += " (" + u.selectors[i].String() + ")"
	}
	return text
}

// Encode returns the user's flags and rights for Decode, without its passwords. The text has a line for the
// flags and one for each selector, because a pattern may contain parentheses. It is escaped like a Go string,
// so that JSON keeps patterns that aren't UTF-8. It leaves out rules about commands that ZanKV lacks, because
// earlier releases refuse them.
func (u *User) Encode() string {
	return u.encode(func(s *selector) string { return s.withoutAbsent().String() })
}

// encodeAll is Encode with all rules.
func (u *User) encodeAll() string { return u.encode((*selector).String) }

func (u *User) encode(line func(*selector) string) string {
	lines := []string{strings.Join(u.switches(), " ")}
	for i := range u.selectors {
		lines = append(lines, line(&u.selectors[i]))
	}
	quoted := strconv.Quote(strings.Join(lines, "\n"))
	return quoted[1 : len(quoted)-1]
}

// Decode is the inverse of Encode. It fails for a rule that this release doesn't know.
func Decode(name, encoded string) (*User, error) {
	text, err := strconv.Unquote(`"` + encoded + `"`)
	if err != nil {
		return nil, fmt.Errorf("acl: rules of user %q: %w", name, err)
	}
	flags, rest, _ := strings.Cut(text, "\n")
	u := &User{name: name}
	for flag := range strings.SplitSeq(flags, " ") {
		if !u.setFlag(flag) {
			return nil, fmt.Errorf("acl: user %q has the unknown flag %.40q", name, flag)
		}
	}
	for line := range strings.SplitSeq(rest, "\n") {
		s, err := parseSelector(line)
		if err != nil {
			return nil, fmt.Errorf("acl: user %q has the rules %.200q: %w", name, line, err)
		}
		s.compile()
		u.selectors = append(u.selectors, s)
	}
	return u, nil
}
