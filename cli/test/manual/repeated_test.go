package manual

import (
	"cmp"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// addingUp has the options that may be repeated without a message, with their placeholders. The commands read
// each of them as a list.
var addingUp = strings.Fields(`
	clusters=HOST:GRPC,… database=NUMBERS drop-field=PATTERN:FIELD hosts=HOSTS kafka=URI key=PATTERNS leave-out=NAMES
	mask=PATTERN:FIELD[=TEXT] namespace=NAMES node=ID[,…] only=SECTIONS only=TABLE op=OPS operators=NAMES origin=IDS
	partition=NUMBERS peer-urls=URLS prefer=RULE reason=REASONS sentinel-peers=HOST:HTTP[,…] source=IDS syncers=HOSTS
	table=NAMES tags=NAME[=VALUE],… trust=FILE type=TYPES command=NAMES leader-dcs=DC[,…]
	field=PATTERNS value=PATTERN replicas=NUMBERS`)

// TestEveryOptionTwice gives each option of each command two values, the second under its last alias. Sizes and
// durations have units. An unknown option at the end keeps the command from running.
func TestEveryOptionTwice(t *testing.T) {
	t.Parallel()
	paths := map[string]string{}
	for _, path := range programs(t) {
		paths[filepath.Base(path)] = path
	}
	head := regexp.MustCompile(`(?m)^   (--?([\w-]+))(?:, (--?[\w-]+))*(?: (\S+))?`)
	samples := map[string][2]string{
		"": {"true", "false"}, "TIME": {"1h", "1d"}, "INTERVAL": {"1h", "1d"}, "BYTES": {"10M", "1.5GiB"},
	}
	for _, c := range commands(t) {
		_, options, _ := strings.Cut(c.help, "\nOPTIONS:\n")
		given, placeholders := map[string][]string{}, map[string]string{}
		for _, o := range head.FindAllStringSubmatch(options, -1) {
			if name := o[2]; name != "help" && name != "version" {
				values := cmp.Or(samples[o[4]], [2]string{"1", "2"})
				given[name] = []string{o[1] + "=" + values[0], cmp.Or(o[3], o[1]) + "=" + values[1]}
				placeholders[name] = o[4]
			}
		}
		words := strings.Fields(c.name)
		out := parseWithoutRefused(t, paths[words[0]], words[1:], given)
		for name := range given {
			warned := strings.Contains(out, "--"+name+" is given 2 times: the last value counts")
			clusters := c.name == "zankv-repair status" && name == "nodes"
			if warned == (clusters || slices.Contains(addingUp, name+"="+placeholders[name])) {
				t.Errorf("%s --%s %s: want either a warning or an entry in addingUp", c.name, name, placeholders[name])
			}
		}
	}
}

var takesOne = regexp.MustCompile(`--([\w-]+) is given 2 times, but takes one value`)

// parseWithoutRefused removes the options from given that a command refuses to repeat. It returns the command's
// output for the others.
func parseWithoutRefused(t *testing.T, path string, words []string, given map[string][]string) string {
	t.Helper()
	for {
		args := slices.Concat(words, slices.Concat(slices.Collect(maps.Values(given))...), []string{"--unknown"})
		out, err := exec.CommandContext(t.Context(), path, args...).CombinedOutput()
		if refused := takesOne.FindStringSubmatch(string(out)); refused != nil && given[refused[1]] != nil {
			delete(given, refused[1])
			continue
		}
		if err == nil || !strings.Contains(string(out), "not defined: -unknown") {
			t.Fatalf("%s %s: got %v, want only the last option refused: %s", path, args, err, out)
		}
		return string(out)
	}
}
