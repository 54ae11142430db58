package program

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
)

// app has a command with an option that takes a value, one that doesn't, and a subcommand.
func app() (a *cli.App, stdout, stderr *bytes.Buffer) {
	stdout, stderr = new(bytes.Buffer), new(bytes.Buffer)
	flags := func() []cli.Flag {
		return []cli.Flag{&cli.BoolFlag{Name: "json"}, &cli.BoolFlag{Name: "q"}, &cli.StringFlag{Name: "from"}}
	}
	fail := func(c *cli.Context) error {
		return failure.New(failure.NotFound, "look elsewhere", "no %q from %q", c.Args().First(), c.String("from"))
	}
	return Prepare(&cli.App{
		Name: "x", Writer: stdout, ErrWriter: stderr,
		Commands: []*cli.Command{
			{Name: "find", Flags: flags(), Action: fail},
			{Name: "feed", Subcommands: []*cli.Command{{Name: "show", Flags: flags(), Action: fail}}},
		},
	}), stdout, stderr
}

func TestRun(t *testing.T) {
	for _, c := range []struct {
		line           string
		code           int
		stdout, stderr string
	}{
		{"x find a --from b", 4, "", `no "a" from "b"`},
		{"x feed show a --json --from b", 4, "", `{"error":{"code":"not-found","message":"no \"a\" from \"b\"","action":"look elsewhere"}}`},
		{"x find --nonsense", 2, "", "nonsense"},
		{"x nonsense", 2, "", `there is no command "nonsense"; see x --help`},
		{"x feed nonsense", 2, "", `there is no command "nonsense"; see x feed --help`},
		{"x fnid", 2, "", "x: did you mean x find?"},
		{"x feed shwo", 2, "", "x: did you mean x feed show?"},
		{"x feed show a --form b", 2, "", "not defined: -form\nx: did you mean --from?"},
		{"x", 0, "USAGE", ""},
		{"x feed", 0, "USAGE", ""},
		{"x find --help", 0, "--from", ""},
		{"x feed show -h", 0, "--help, -h", ""},
	} {
		a, stdout, stderr := app()
		if code := Run(t.Context(), a, strings.Fields(c.line)); code != c.code || !strings.Contains(stdout.String(), c.stdout) || !strings.Contains(stderr.String(), c.stderr) ||
			(c.code == 0) != (stderr.Len() == 0) {
			t.Errorf("%s: exit %d\n%s%s", c.line, code, stdout, stderr)
		}
	}
}

// TestRunSideBySide needs the race detector to find anything.
func TestRunSideBySide(t *testing.T) {
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			a, stdout, stderr := app()
			if code := Run(t.Context(), a, []string{"x", "feed", "show", "--help"}); code != 0 {
				t.Errorf("exit %d\n%s%s", code, stdout, stderr)
			}
		})
	}
	all.Wait()
}

func TestOptionsFirst(t *testing.T) {
	a, _, _ := app()
	for in, want := range map[string]string{
		"x find a --help":          "x find --help",
		"x find a --json":          "x find --json a",
		"x find a --from 2-1 --q":  "x find --from 2-1 --q a",
		"x find --from=2-1 a -q":   "x find --from=2-1 -q a",
		"x find - -q":              "x find -q -",
		"x find a -- --json":       "x find a -- --json",
		"x find a --from":          "x find --from a",
		"x feed show a --json":     "x feed show --json a",
		"x feed a --json":          "x feed a --json",
		"x nonsense a --json":      "x nonsense a --json",
		"x":                        "x",
		"x find a --unknown value": "x find --unknown a value",
	} {
		if got := strings.Join(optionsFirst(a, strings.Fields(in)), " "); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}

func TestExitWithoutMessage(t *testing.T) {
	a, stdout, stderr := app()
	a.Commands[0].Action = func(*cli.Context) error { return failure.Misuse(errors.New("")) }
	if code := Run(t.Context(), a, []string{"x", "find"}); code != 2 || stdout.Len()+stderr.Len() != 0 {
		t.Errorf("exit %d\n%s%s", code, stdout, stderr)
	}
}

func TestPrintError(t *testing.T) {
	a, _, stderr := app()
	PrintError(stderr, "x", Dispatch(t.Context(), a, []string{"x", "fnid"}))
	if want := "x: there is no command \"fnid\"; see x --help\nx: did you mean x find?\n"; stderr.String() != want {
		t.Errorf("got %q, want %q", stderr, want)
	}
}
