package manual

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"
)

// command is a program or one of its subcommands.
type command struct {
	name, help string
	options    []option
}

// option is an entry in the help.
type option struct{ name, text string }

var (
	listed    = regexp.MustCompile(`(?m)^   ([a-z][a-z-]*)`)
	entry     = regexp.MustCompile(`(?m)^   --([\w-]+).*(\n    .*)*`)
	everyHelp struct {
		sync.Mutex
		all []command
	}
)

// commands walks through the help of all programs, once for all tests.
func commands(t *testing.T) []command {
	t.Helper()
	everyHelp.Lock()
	defer everyHelp.Unlock()
	if everyHelp.all == nil {
		var all []command
		for _, path := range programs(t) {
			all = append(all, walk(t, path)...)
		}
		if len(all) < 90 {
			t.Fatalf("only %d commands were found", len(all))
		}
		everyHelp.all = all
	}
	return everyHelp.all
}

func walk(t *testing.T, path string, words ...string) []command {
	c := command{
		name: strings.Join(append([]string{filepath.Base(path)}, words...), " "),
		help: output(t, path, slices.Concat(words, []string{"--help"})...),
	}
	above, options, _ := strings.Cut(c.help, "\nOPTIONS:\n")
	for _, match := range entry.FindAllStringSubmatch(options, -1) {
		c.options = append(c.options, option{match[1], strings.Join(strings.Fields(match[0]), " ")})
	}
	all := []command{c}
	_, subcommands, _ := strings.Cut(above, "\nCOMMANDS:\n")
	for _, match := range listed.FindAllStringSubmatch(subcommands, -1) {
		all = append(all, walk(t, path, slices.Concat(words, match[1:])...)...)
	}
	return all
}

func TestHelpOfAllCommands(t *testing.T) {
	t.Parallel()
	defaults := regexp.MustCompile(`\(default\b|[;,] default [^,]`)
	unnamed := regexp.MustCompile(`^(--?[\w-]+,? )+value\b`)
	for _, c := range commands(t) {
		for line := range strings.SplitSeq(c.help, "\n") {
			if n := utf8.RuneCountInString(line); n > 100 {
				t.Errorf("%s: %d columns: %s", c.name, n, line)
			}
		}
		if len(c.options) == 0 {
			t.Errorf("%s: no options were found:\n%s", c.name, c.help)
		}
		for _, o := range c.options {
			if len(defaults.FindAllString(o.text, -1)) > 1 || strings.Contains(o.text, "(default: false)") {
				t.Errorf("%s: want one default, in Value or DefaultText: %s", c.name, o.text)
			}
			if unnamed.MatchString(o.text) {
				t.Errorf("%s: want a name for the value, in backquotes: %s", c.name, o.text)
			}
		}
	}
}
