package app

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

// printedCommand matches the beginning of a command in a message.
var printedCommand = regexp.MustCompile(`zankv-repair (apply|export|(conflicts )?[a-z]+ --)`)

// withAccess returns a function that gives the commands in a text this run's options for TLS, the token and the
// password. It leaves out a password itself, and the options that come from the environment.
func withAccess(c *cli.Context) func(string) string {
	var words []string
	for _, flag := range append(program.CredentialFlags(), program.PasswordFlags()...) {
		name := flag.Names()[0]
		inherited := func(variable string) bool { return os.Getenv(variable) == c.String(name) }
		switch f, takesValue := flag.(*cli.StringFlag); {
		case !c.IsSet(name):
		case !takesValue:
			words = append(words, "--"+name)
		case !slices.ContainsFunc(f.EnvVars, inherited):
			words = append(words, "--"+name, c.String(name))
		}
	}
	return func(text string) string {
		if len(words) == 0 {
			return text
		}
		return printedCommand.ReplaceAllStringFunc(text, func(found string) string {
			command := strings.TrimSuffix(found, " --")
			return command + " " + shell.Command(words...) + found[len(command):]
		})
	}
}

// advising returns an action whose errors advise commands with the run's options.
func advising(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		err := action(c)
		if f, ok := errors.AsType[*failure.Failure](err); ok {
			f.Action = withAccess(c)(f.Action)
		}
		return err
	}
}

// applyLine returns the command that applies a plan or an undo file.
func applyLine(c *cli.Context, path string) string {
	return withAccess(c)("zankv-repair apply") + " " + shell.Word(path)
}
