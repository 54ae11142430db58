package manual

import (
	"cmp"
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
	a=HOST:GRPC[,…] b=HOST:GRPC[,…] cluster-leadership-addresses=ADDRESSES clusters=HOST:GRPC,… database=NUMBERS
	driver=ADDRESS[,…] drop-field=PATTERN:FIELD etcd=ADDRESSES from=HOST:GRPC[,…] from-nodes=HOST:GRPC[,…]
	hosts=HOSTS kafka=URI key=PATTERNS leave-out=NAMES mask=PATTERN:FIELD[=TEXT] namespace=NAMES node=ID[,…]
	nodes=HOST:GRPC[,…] nodes=HOST:PORT[,…] only=SECTIONS only=TABLE op=OPS operators=NAMES origin=IDS
	other=HOST:GRPC[,…] partition=NUMBERS peer-urls=URLS prefer=RULE reason=REASONS sentinel-peers=HOST:HTTP[,…]
	source=HOST:GRPC[,…] source=IDS survivor=HOST:GRPC[,…] syncers=HOSTS table=NAMES tags=NAME[=VALUE],…
	target=HOST:GRPC[,…] to=HOST:GRPC[,…] trust=FILE type=TYPES`)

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
		words := strings.Fields(c.name)
		_, options, _ := strings.Cut(c.help, "\nOPTIONS:\n")
		for _, o := range head.FindAllStringSubmatch(options, -1) {
			name, placeholder := o[2], o[4]
			if name == "help" || name == "version" {
				continue
			}
			values := cmp.Or(samples[placeholder], [2]string{"1", "2"})
			given := []string{o[1] + "=" + values[0], cmp.Or(o[3], o[1]) + "=" + values[1], "--unknown"}
			out, err := exec.CommandContext(t.Context(), paths[words[0]], slices.Concat(words[1:], given)...).
				CombinedOutput()
			says := func(text string) bool { return strings.Contains(string(out), text) }
			warned := says("--" + name + " is given 2 times: the last value counts")
			switch {
			case err == nil:
				t.Errorf("%s %s succeeded", c.name, given)
			case says("--" + name + " is given 2 times, but takes one value"):
			case !says("not defined: -unknown"):
				t.Errorf("%s %s: a value is refused: %.200s", c.name, given, out)
			case warned == slices.Contains(addingUp, name+"="+placeholder):
				t.Errorf("%s --%s %s: want either a warning or an entry in addingUp: %.200s",
					c.name, name, placeholder, out)
			}
		}
	}
}
