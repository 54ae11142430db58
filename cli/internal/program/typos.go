package program

import (
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/typo"
	"github.com/zankv/zankv/cli/internal/failure"
)

// UnknownCommand returns the error for a first argument that is none of the subcommands.
func UnknownCommand(c *cli.Context) error {
	return failure.New(failure.Usage, LikelyCommand(c),
		"there is no command %q; see %s --help", c.Args().First(), c.Command.HelpName)
}

// LikelyCommand suggests the subcommand that the first argument is like, or returns "".
func LikelyCommand(c *cli.Context) string {
	var known []string
	for _, sub := range c.Command.VisibleCommands() {
		known = append(known, sub.Names()...)
	}
	if meant := typo.Nearest(c.Args().First(), known); meant != "" {
		return fmt.Sprintf("did you mean %s %s?", c.Command.HelpName, meant)
	}
	return ""
}

// withLikelyOption adds a suggestion to the library's error about an unknown option of a command line.
func withLikelyOption(err error, app *cli.App, args []string) error {
	name, unknown := strings.CutPrefix(fmt.Sprint(err), "flag provided but not defined: -")
	line, ok := splitCommandLine(app, args)
	if !unknown || !ok {
		return err
	}
	var known []string
	for _, option := range line.command.VisibleFlags() {
		known = append(known, option.Names()...)
	}
	if meant := typo.Nearest(name, known); meant != "" {
		return failure.New(failure.Usage, "did you mean --"+meant+"?", "%w", err)
	}
	return err
}
