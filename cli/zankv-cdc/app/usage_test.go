package app

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
)

// Mistakes in the command line have their own exit code, and are found before a node is called.
func TestMisuse(t *testing.T) {
	t.Setenv("ZANKV_NODES", "")
	const at = " --nodes 127.0.0.1:1"
	for _, c := range []struct{ words, stderr string }{
		{"tail" + at + " --partition x", "is no partition"},
		{"tail" + at + " --partition 0,0", "named twice"},
		{"tail" + at + " --partition all --from 2-7", "give one for each"},
		{"tail" + at + " --partition 0 --from 1=2-7", "isn't among those"},
		{"tail" + at + " --until soon", "invalid end"},
		{"tail" + at + " --heartbeats", "need --follow"},
		{"tail" + at + " --op steal", "steal"},
		{"tail" + at + " --table ,", "names nothing"},
		{"history" + at, "KEY is missing"},
		{"history a b" + at, "want one KEY"},
		{"history a --since soon" + at, "is no time"},
		{"history a --output xml" + at, "want json, text or debezium"},
		{"history a --limit -1" + at, "want a number from 0"},
		{"history \"\\q\"" + at, "want escapes"},
		{"history a --until soon" + at, "is no time"},
		{"tail --table users:*" + at, "matches no key"},
		{"tail --from 0" + at, "ambiguous"},
		{"changefeed create --sink-uri file:///x --to +1h" + at, "ambiguous"},
		{"checkpoint set -c x --partition 0 --position 2200-01-01" + at, "in the future"},
		{"history a --database 16" + at, "from 0 to 15"},
		{"tail" + at + " --snapshot --from latest", "contradicts --from"},
		{"tail" + at + " --from db16/0=2-7", "want a database from 0 to 15"},
		{"changefeed nonsense", "no command \"nonsense\""},
		{"changefeed list", "--nodes is missing"},
		{"changefeed list" + at + " more", "want only options"},
		{"changefeed query" + at, "--changefeed-id (-c) is missing"},
		{"changefeed query" + at + " -c a/b", "want 1 to 128 letters"},
		{"changefeed create" + at, "say where the changes go"},
		{"changefeed create" + at + " --sink-uri file:///x --bandwidth fast", "want a number of bytes"},
		{"changefeed create" + at + " --sink-uri file:///x --format xml", "want json or debezium"},
		{"changefeed create" + at + " --sink-uri file:///x --heartbeat 1ms", "want at least 100ms"},
		{"changefeed create" + at + " --sink-uri nowhere", "want scheme://"},
		{"changefeed create" + at + " --sink-uri file:///x -c ../x", "want 1 to 128 letters"},
		{"changefeed create" + at + " --sink-uri file:///x --op steal", "steal"},
		{"changefeed create" + at + " --sink-uri kafka://a:1/x --mask email", "want PATTERN:FIELD"},
		{"changefeed create" + at + " --sink-uri kafka://a:1/x --drop-field a:b --records changes", "only records of state can have masks"},
		{"changefeed create" + at + " --sink-uri kafka://a:1/x --large drop", "want split, skip-value, fail or reference"},
		{"changefeed create" + at + " --sink-uri kafka://a:1/x --partitioner crc32", "want murmur2"},
		{"changefeed update" + at + " -c x", "nothing to change"},
		{"changefeed update" + at + " -c x --no-filter --op set", "contradicts"},
		{"changefeed update" + at + " -c x --no-digests --digests", "contradicts"},
		{"changefeed update" + at + " -c x --bandwidth -1", "want a number of bytes"},
		{"changefeed statistics" + at + " -c x --interval 1ms", "at least 1s"},
		{"changefeed remove" + at + " -c x", "can't ask for confirmation without a terminal"},
		{"checkpoint set" + at + " -c x --partition 0", "give the position to continue after"},
		{"checkpoint set" + at + " -c x --position 2-7", "name the partitions"},
		{"checkpoint set" + at + " -c x --position 0=2-7 --partition 0", "name the partitions"},
		{"checkpoint set" + at + " -c x --position 2-7 --partition all", "give one for each"},
		{"checkpoint set" + at + " -c x --position 0=never", "invalid start"},
		{"checkpoint set" + at + " -c x --position 2-7 --partition 0 --snapshot", "contradicts"},
		{"checkpoint set" + at + " -c x --snapshot", "name the partitions"},
		{"consumers remove" + at, "list" + at + " names all"},
		{"consumers list" + at + " --partition -1", "no partition"},
		{"doctor", "--nodes is missing"},
		{"doctor" + at + " -c", "flag needs an argument"},
	} {
		if r := command(t, c.words); r.code != 2 || r.stdout != "" || !strings.Contains(r.stderr, c.stderr) {
			t.Errorf("%s: want %q: %+v", c.words, c.stderr, r)
		}
	}
}

// The help of every command has its purpose, its usage and an example. Every option is described.
func TestHelp(t *testing.T) {
	var walk func(path string, commands []*cli.Command)
	walk = func(path string, commands []*cli.Command) {
		for _, c := range commands {
			if c.Name == "completion" || c.Name == "version" { // package program tests them
				continue
			}
			name := strings.TrimSpace(path + " " + c.Name)
			out := must(t, name+" --help")
			for _, want := range []string{strings.Join(strings.Fields(c.Usage)[:3], " "), "USAGE:\n   zankv-cdc " + name + " ", "DESCRIPTION:"} {
				if !strings.Contains(out, want) {
					t.Errorf("%s --help lacks %q", name, want)
				}
			}
			if len(c.Subcommands) == 0 && !strings.Contains(out, "      zankv-cdc "+name) && !strings.Contains(out, "| zankv-cdc "+name) {
				t.Errorf("%s --help has no example", name)
			}
			if len(c.Subcommands) == 0 && !strings.Contains(out, "--json") {
				t.Errorf("%s has no --json", name)
			}
			for _, flag := range c.Flags {
				if f, ok := flag.(cli.DocGenerationFlag); flag.Names()[0] != "help" && (!ok || f.GetUsage() == "") {
					t.Errorf("%s: --%s doesn't say what it does", name, flag.Names()[0])
				}
			}
			walk(name, c.Subcommands)
		}
	}
	walk("", New(nil, nil, nil).Commands)
}

// The help lists all codes with their exit codes and meanings.
func TestCodesAreListed(t *testing.T) {
	out := must(t, "--help")
	for _, r := range failure.Table {
		if want := fmt.Sprintf("%d  %-13s  %s\n", r.Exit, r.Code, r.Meaning); !strings.Contains(out, want) {
			t.Errorf("--help lacks %q", want)
		}
	}
}

// The manual describes the keys of a syncer's file as options, and package manual checks those.
func TestKeysOfTheSyncerAreOptions(t *testing.T) {
	help := must(t, "sync --help")
	for field := range reflect.TypeFor[settings]().Fields() {
		if key := field.Tag.Get("json"); field.IsExported() && !strings.Contains(help, "\n   --"+key+" ") {
			t.Errorf("there is no option for the key %q", key)
		}
	}
}
