package program

import (
	_ "embed" // for VERSION
	"strings"

	"github.com/urfave/cli/v2"
)

// release is embedded, and not set by the linker, so that `go install` has it too.
//
//go:embed VERSION
var release string

// commit is set by make.
var commit string

// Version returns the release number, as in 1.0.0. If the build knows its commit, that follows as
// the build metadata of a semantic version: 1.0.0+3c7a5062.
func Version() string {
	if commit == "" {
		return strings.TrimSpace(release)
	}
	return strings.TrimSpace(release) + "+" + commit
}

func versionCommand() *cli.Command {
	return &cli.Command{
		Name: "version", Usage: "print the version", HideHelpCommand: true, OnUsageError: misuse,
		Action: func(c *cli.Context) error {
			if err := NoArguments(c); err != nil {
				return err
			}
			cli.ShowVersion(c)
			return nil
		},
	}
}
