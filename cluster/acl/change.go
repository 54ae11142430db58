package acl

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// PasswordOp is what a rule does to a user's passwords.
type PasswordOp uint8

const (
	// AddPassword is >password or #hash. It ends nopass.
	AddPassword PasswordOp = iota + 1
	// RemovePassword is <password or !hash.
	RemovePassword
	// NoPass removes all passwords. Then any password is accepted.
	NoPass
	// ResetPass removes all passwords, and ends nopass. It is also a part of the rule reset.
	ResetPass
)

// PasswordRule is a rule about a user's passwords.
type PasswordRule struct {
	Op PasswordOp
	// Digest is the SHA-256 of the password to add or to remove.
	Digest [sha256.Size]byte
	rule   string
}

// Missing returns the error for a rule that removes a password which the user doesn't have.
func (p *PasswordRule) Missing() error { return refused(p.rule, noSuchPassword) }

// Change applies the rules of ACL SETUSER in their order. It returns the changed user, and the rules about
// passwords, which the caller has to apply. The text of an error is the reply, without "ERR".
func (u *User) Change(rules []string) (*User, []PasswordRule, error) {
	rules, err := joinSelectors(rules)
	if err != nil {
		return nil, nil, err
	}
	next := *u
	next.selectors = slices.Clone(u.selectors)
	next.selectors[0] = u.selectors[0].clone() // rules change no other selector
	var passwords []PasswordRule
	size := 0
	for _, rule := range rules {
		password, err := next.apply(rule)
		if size += len(rule); err == nil && size > 2*MaxRulesBytes { // applying a rule searches the earlier ones
			err = tooManyRules
		}
		if err != nil {
			return nil, nil, refused(rule, err)
		}
		if password.Op != 0 {
			password.rule = rule
			passwords = append(passwords, password)
		}
	}
	if len(next.Encode()) > MaxRulesBytes {
		return nil, nil, tooManyRules
	}
	for i := range next.selectors {
		next.selectors[i].compile()
	}
	return &next, passwords, nil
}

// joinSelectors makes one rule of the arguments from an opening parenthesis to a closing one.
func joinSelectors(args []string) (rules []string, err error) {
	for i := 0; i < len(args); i++ {
		end := 0
		if strings.HasPrefix(args[i], "(") {
			end = slices.IndexFunc(args[i:], func(arg string) bool { return strings.HasSuffix(arg, ")") })
		}
		if end < 0 {
			return nil, mistake("Unmatched parenthesis in acl selector starting at '" + args[i] + "'.")
		}
		rules = append(rules, strings.Join(args[i:i+end+1], " "))
		i += end
	}
	return rules, nil
}

// apply applies one rule, except for what it does to the passwords.
func (u *User) apply(rule string) (password PasswordRule, err error) {
	switch word := strings.ToLower(rule); {
	case rule == "" || u.setFlag(word):
	case word == "nopass":
		password.Op = NoPass
	case word == "resetpass":
		password.Op = ResetPass
	case word == "reset":
		*u, password.Op = *New(u.name), ResetPass
	case word == "clearselectors":
		u.selectors = u.selectors[:1]
	case strings.IndexByte("><#!", rule[0]) >= 0:
		return parsePassword(rule)
	case rule[0] == '(':
		err = u.addSelector(rule[1 : len(rule)-1])
	default:
		err = u.selectors[0].apply(rule)
	}
	return password, err
}

// setFlag applies a rule in lower case if it is a flag.
func (u *User) setFlag(word string) (ok bool) {
	switch word {
	case "on", "off":
		u.on = word == "on"
	case "sanitize-payload", "skip-sanitize-payload":
		u.skipSanitize = word == "skip-sanitize-payload"
	default:
		return false
	}
	return true
}

func (u *User) addSelector(rules string) error {
	if len(u.selectors) == MaxSelectors {
		return tooManySelectors
	}
	if len(rules) > MaxRulesBytes {
		return tooManyRules
	}
	s, err := parseSelector(rules)
	u.selectors = append(u.selectors, s)
	return err
}

func parsePassword(rule string) (PasswordRule, error) {
	p, text := PasswordRule{Op: AddPassword}, rule[1:]
	if rule[0] == '<' || rule[0] == '!' {
		p.Op = RemovePassword
	}
	if rule[0] == '>' || rule[0] == '<' {
		p.Digest = sha256.Sum256([]byte(text))
		return p, nil
	}
	digest, err := hex.DecodeString(text)
	if err != nil || len(digest) != sha256.Size || text != strings.ToLower(text) {
		return p, badHash
	}
	p.Digest = [sha256.Size]byte(digest)
	return p, nil
}
