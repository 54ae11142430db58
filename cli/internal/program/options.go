package program

import (
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// List splits each value at its commas, and leaves out spaces around parts and empty parts. If
// patterns is set, a comma behind a backslash doesn't split. The backslash stays in the result.
func List(values []string, patterns bool) []string {
	var all []string
	for _, v := range values {
		from := 0
		for i := 0; i <= len(v); i++ {
			switch {
			case i == len(v) || v[i] == ',':
				if part := strings.TrimSpace(v[from:i]); part != "" {
					all = append(all, part)
				}
				from = i + 1
			case patterns && v[i] == '\\' && i+1 < len(v):
				i++
			}
		}
	}
	return all
}

// Confirm asks the question on the terminal. It returns nil if the answer is yes, or if
// --no-confirm is set. Without a terminal it returns an error that asks for --no-confirm.
func Confirm(c *cli.Context, question string) error {
	if c.Bool("no-confirm") {
		return nil
	}
	if !term.Is(c.App.Reader) || !term.Is(c.App.ErrWriter) {
		return failure.New(failure.Unconfirmed, "to proceed, add --no-confirm",
			"%s: can't ask for confirmation without a terminal: %s", c.Command.Name, question)
	}
	yes, err := term.Confirm(c.App.Reader, c.App.ErrWriter, question)
	if err == nil && !yes {
		err = failure.New(failure.Unconfirmed, "", "%s: nothing was done", c.Command.Name)
	}
	return err
}

// ConfirmName asks the user to type the name of what a command deletes, after a warning. --yes
// NAME answers in advance.
func ConfirmName(c *cli.Context, name, warning string) error {
	typed := c.String("yes")
	if !c.IsSet("yes") {
		if !term.Is(c.App.Reader) || !term.Is(c.App.ErrWriter) {
			return failure.New(failure.Unconfirmed, "add --yes "+name+" to proceed",
				"%s: can't ask for confirmation without a terminal: %s", c.Command.Name, warning)
		}
		var err error
		if typed, err = term.Ask(c.App.Reader, c.App.ErrWriter, warning+"\nType its name to delete it: "); err != nil {
			return err
		}
	}
	if typed != name {
		return failure.New(failure.Unconfirmed, "", "%s: got the name %.255q, want %s: nothing was done", c.Command.Name, typed, name)
	}
	return nil
}

// NoArguments returns an error if there are arguments besides the options.
func NoArguments(c *cli.Context) error {
	if c.Args().Present() {
		return failure.New(failure.Usage, LikelyCommand(c),
			"%s: unexpected argument %q: want only options", c.Command.Name, c.Args().First())
	}
	return nil
}
