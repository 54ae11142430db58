package manual

import (
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/remedy"
	placedriver "github.com/zankv/zankv/cli/placedriver/app"
	cdc "github.com/zankv/zankv/cli/zankv-cdc/app"
	repair "github.com/zankv/zankv/cli/zankv-repair/app"
)

// Whichever command a remedy names, it gets its cluster's address, in an option that the command has.
func TestPrintedCommandsNameTheirCluster(t *testing.T) {
	var walk func(before string, all []*cli.Command)
	walk = func(before string, all []*cli.Command) {
		for _, c := range all {
			words := before + " " + c.Name
			walk(words, c.Subcommands)
			has := func(option string) bool {
				return slices.ContainsFunc(c.Flags, func(f cli.Flag) bool { return "--"+f.Names()[0] == option })
			}
			// verify reads a sink, and --nodes would add a comparison.
			if !has("--nodes") && !has("--driver") && !has("--clusters") || words == "zankv-cdc verify" {
				continue
			}
			line := remedy.Cluster{Nodes: "a:1", Drivers: "a:1"}.Complete(words + " --json")
			if !has(strings.TrimSuffix(strings.TrimPrefix(line, words+" "), " a:1 --json")) {
				t.Errorf("%s is printed as %s", words, line)
			}
		}
	}
	for _, app := range []*cli.App{cdc.New(nil, nil, nil), repair.New(nil, nil, nil), placedriver.New(nil, nil, nil)} {
		walk(app.Name, app.Commands)
	}
}
