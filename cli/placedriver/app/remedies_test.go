package app

import (
	"regexp"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

// A tool that knows only a driver looks up the nodes for the commands of other tools.
func TestRemediesNameTheNodes(t *testing.T) {
	driver := startLocal(t, 1).DriverAddress()
	var out strings.Builder
	advise := command("advise", "", "", func(*cli.Context, *drivers) error {
		return failure.New(failure.Error, "see placedriver ctl health, and zankv-cdc doctor", "it failed")
	})
	app := program.Prepare(&cli.App{Name: "tool", Commands: []*cli.Command{advise}, Writer: &out, ErrWriter: &out})
	program.Run(t.Context(), app, []string{"tool", "advise", "--driver", driver})
	want := regexp.MustCompile("health --driver " + driver + `, and zankv-cdc doctor (--nodes \S+)`)
	found := want.FindStringSubmatch(out.String())
	if found == nil {
		t.Fatal(&out)
	}
	if code, _, stderr := run(t, "placedriver ctl node list "+found[1]); code != 0 {
		t.Errorf("%s: %s", found[1], stderr)
	}
}
