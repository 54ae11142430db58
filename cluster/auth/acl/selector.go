package acl

import (
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/command"
)

// selector allows some commands on some keys and channels. The zero selector allows nothing.
type selector struct {
	allKeys, allChannels bool
	keys, channels       []pattern
	// allCommands says that the rules begin with +@all, and not with -@all.
	allCommands bool
	rules       []commandRule

	// compile derives these from the rules. Both are indexed by command.Spec.Number.
	allowed   []bool
	firstArgs map[int][][]byte
}

// commandRule is +command, +command|subcommand, +command|argument or +@category, or one of them with a minus.
type commandRule struct {
	allow bool
	name  string // in lower case, without the sign
}

func (s *selector) clone() selector {
	c := *s
	c.keys, c.channels, c.rules = slices.Clone(s.keys), slices.Clone(s.channels), slices.Clone(s.rules)
	return c
}

// parseSelector applies rules, separated by spaces, to an empty selector.
func parseSelector(rules string) (s selector, err error) {
	for rule := range strings.SplitSeq(rules, " ") {
		if rule == "" {
			continue
		}
		if err := s.apply(rule); err != nil {
			return s, err
		}
	}
	return s, nil
}

// apply applies a rule, which isn't empty.
func (s *selector) apply(rule string) error {
	switch word := strings.ToLower(rule); {
	case word == "allkeys" || word == "~*" || word == "resetkeys":
		s.allKeys, s.keys = word != "resetkeys", nil
	case word == "allchannels" || word == "&*" || word == "resetchannels":
		s.allChannels, s.channels = word != "resetchannels", nil
	case word == "allcommands" || word == "+@all":
		s.allCommands, s.rules = true, nil
	case word == "nocommands" || word == "-@all":
		s.allCommands, s.rules = false, nil
	case rule[0] == '~' || rule[0] == '%':
		return s.addKeys(rule)
	case rule[0] == '&':
		return s.addChannels(rule[1:])
	case rule[0] == '+' || rule[0] == '-':
		return s.addCommands(commandRule{rule[0] == '+', word[1:]})
	default:
		return badSyntax
	}
	return nil
}

func (s *selector) addKeys(rule string) error {
	if s.allKeys {
		return keysAfterAll
	}
	letters, text, ok := strings.Cut(rule, "~")
	rights := Read | Write
	if letters != "" {
		letters = strings.ToUpper(letters[1:])
		if rights = 0; strings.Contains(letters, "R") {
			rights |= Read
		}
		if strings.Contains(letters, "W") {
			rights |= Write
		}
	}
	if !ok || rights == 0 || strings.Trim(letters, "RW") != "" || hasSpace(text) {
		return badSyntax
	}
	s.keys = withPattern(s.keys, text, rights)
	// %R~* and %W~* together are written as ~*, and no pattern may follow that.
	if slices.ContainsFunc(s.keys, func(p pattern) bool { return string(p.text) == "*" && p.rights == Read|Write }) {
		s.allKeys, s.keys = true, nil
	}
	return nil
}

func (s *selector) addChannels(text string) error {
	switch {
	case s.allChannels:
		return channelsAfterAll
	case hasSpace(text):
		return badSyntax
	}
	s.channels = withPattern(s.channels, text, 0)
	return nil
}

// addCommands appends a rule. Earlier rules about the same commands have no effect any more, and are dropped.
func (s *selector) addCommands(rule commandRule) error {
	if _, _, err := rule.resolve(); err != nil {
		return err
	}
	s.rules = slices.DeleteFunc(s.rules, func(earlier commandRule) bool {
		rest, ok := strings.CutPrefix(earlier.name, rule.name)
		return ok && (rest == "" || rest[0] == '|')
	})
	s.rules = append(s.rules, rule)
	return nil
}

// resolve returns the commands and subcommands that a rule concerns. If firstArg isn't empty, the rule
// concerns only command lines with that first argument.
func (r commandRule) resolve() (specs []*command.Spec, firstArg string, err error) {
	if r.isAbsent() {
		return nil, "", nil
	}
	if category, ok := strings.CutPrefix(r.name, "@"); ok {
		if specs, ok = categories()[category]; !ok {
			return nil, "", unknownName
		}
		return specs, "", nil
	}
	if spec := command.LookupFull([]byte(r.name)); spec != nil {
		return append([]*command.Spec{spec}, spec.Subcommands...), "", nil
	}
	bar := strings.LastIndexByte(r.name, '|')
	if bar < 0 || !r.allow {
		return nil, "", unknownName
	}
	switch spec, arg := command.LookupFull([]byte(r.name[:bar])), r.name[bar+1:]; {
	case spec == nil:
		return nil, "", unknownName
	case strings.Contains(spec.Name, "|"):
		return nil, "", argOfSubcommand
	case arg == "" || hasSpace(arg):
		return nil, "", badSyntax
	case len(spec.Subcommands) > 0:
		return nil, "", unknownName
	default:
		return []*command.Spec{spec}, arg, nil
	}
}

// compile fills the tables for Check. It makes new ones, because other users may share the old ones.
func (s *selector) compile() {
	s.allowed, s.firstArgs = slices.Repeat([]bool{s.allCommands}, command.Numbers()), map[int][][]byte{}
	for _, rule := range s.rules {
		specs, firstArg, _ := rule.resolve() // addCommands has checked the rule
		for _, spec := range specs {
			if n := spec.Number(); firstArg != "" {
				s.firstArgs[n] = append(s.firstArgs[n], []byte(firstArg))
			} else {
				s.allowed[n] = rule.allow
				delete(s.firstArgs, n)
			}
		}
	}
}

func (s *selector) describe() Selector {
	commands := []string{commandRule{s.allCommands, "@all"}.String()}
	for _, rule := range s.rules {
		commands = append(commands, rule.String())
	}
	var keys, channels []string
	if s.allKeys {
		keys = append(keys, "~*")
	}
	for _, p := range s.keys {
		keys = append(keys, keyMarks[p.rights]+string(p.text))
	}
	if s.allChannels {
		channels = append(channels, "&*")
	}
	for _, p := range s.channels {
		channels = append(channels, "&"+string(p.text))
	}
	return Selector{strings.Join(commands, " "), strings.Join(keys, " "), strings.Join(channels, " ")}
}

var keyMarks = [...]string{Read: "%R~", Write: "%W~", Read | Write: "~"}

// String returns the rules that make the selector.
func (s *selector) String() string {
	d := s.describe()
	parts := []string{d.Keys, "resetchannels", d.Channels, d.Commands}
	if s.allChannels {
		parts[1] = ""
	}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), " ")
}

func (r commandRule) String() string {
	if r.allow {
		return "+" + r.name
	}
	return "-" + r.name
}
