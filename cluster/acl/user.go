// Package acl holds the rights of users, by the rules of Redis's access control lists (ACL). It is pure.
//
// # Model
//
// A User has one or more selectors. Each selector allows some commands on some keys and channels. A command
// line is allowed if one selector allows all of it. The first selector is the user's root selector; rules in
// parentheses add the others.
//
// A User is immutable, so any goroutine may use it. Change returns a new one. A nil *User may do everything.
// Passwords are no part of a User: Change returns the rules about them to its caller.
//
// # Invariants
//
//  1. Decode(u.Name(), u.Encode()) has the same rights and the same description as u.
//  2. A change with an invalid rule changes nothing.
//  3. Check allocates nothing, except for commands whose keys follow a keyword, such as XREAD.
package acl

import (
	"fmt"
	"strconv"
	"strings"
)

// Default is the name of a namespace's own user.
const Default = "default"

// User is a user with its rights.
type User struct {
	name string
	on   bool
	// skipSanitize is Redis's flag skip-sanitize-payload. It is only shown: RESTORE checks every payload.
	skipSanitize bool
	selectors    []selector // at least one
}

// Nobody may do nothing. It stands for a user that doesn't exist.
var Nobody = New("")

// New returns a user that is off and may do nothing.
func New(name string) *User { return &User{name: name, selectors: []selector{{}}} }

// Unrestricted returns a user that is on and may do everything.
func Unrestricted(name string) *User {
	all := selector{allKeys: true, allChannels: true, allCommands: true}
	all.compile()
	return &User{name: name, on: true, selectors: []selector{all}}
}

// Name returns the user's name.
func (u *User) Name() string { return u.name }

// On reports whether clients can log in as the user.
func (u *User) On() bool { return u == nil || u.on }

// Flags returns "on" or "off", and the flag about payloads.
func (u *User) Flags() (state, payloads string) {
	state, payloads = "off", "sanitize-payload"
	if u.on {
		state = "on"
	}
	if u.skipSanitize {
		payloads = "skip-sanitize-payload"
	}
	return state, payloads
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

// Encode returns the user's flags and rights for Decode. The text has a line for the flags and one for each
// selector, because a pattern may contain parentheses. It is escaped like a Go string, so that JSON keeps
// patterns that aren't UTF-8.
func (u *User) Encode() string {
	state, payloads := u.Flags()
	lines := []string{state + " " + payloads}
	for i := range u.selectors {
		lines = append(lines, u.selectors[i].String())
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
