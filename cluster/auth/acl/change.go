package acl

import (
	"slices"
	"strings"
)

// Change applies the rules of ACL SETUSER in their order, and returns the changed user. The text of an error
// is the reply, without "ERR".
func (u *User) Change(rules []string) (*User, error) {
	rules, err := joinSelectors(rules)
	if err != nil {
		return nil, err
	}
	next := *u
	next.passwords, next.selectors = slices.Clone(u.passwords), slices.Clone(u.selectors)
	next.selectors[0] = u.selectors[0].clone() // rules change no other selector
	size := 0
	for _, rule := range rules {
		if size += len(rule); size > 2*MaxRulesBytes { // each rule is compared with the earlier ones
			return nil, tooManyRules
		}
		if err := next.apply(rule); err != nil {
			return nil, refused(rule, err)
		}
	}
	if len(next.encodeAll()) > MaxRulesBytes {
		return nil, tooManyRules
	}
	for i := range next.selectors {
		next.selectors[i].compile()
	}
	return &next, nil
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

func (u *User) apply(rule string) error {
	switch word := strings.ToLower(rule); {
	case rule == "" || u.setFlag(word):
	case word == "nopass" || word == "resetpass":
		u.noPass, u.passwords = word == "nopass", nil
	case word == "reset":
		*u = User{name: u.name, id: u.id, selectors: []selector{{}}}
	case word == "clearselectors":
		u.selectors = u.selectors[:1]
	case strings.IndexByte("><#!", rule[0]) >= 0:
		return u.applyPassword(rule[0], rule[1:])
	case rule[0] == '(':
		return u.addSelector(rule[1 : len(rule)-1])
	default:
		return u.selectors[0].apply(rule)
	}
	return nil
}

func dropsPasswords(rule string) bool {
	return slices.Contains([]string{"nopass", "resetpass", "reset"}, strings.ToLower(rule))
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
	s, err := parseSelector(rules)
	u.selectors = append(u.selectors, s)
	return err
}
