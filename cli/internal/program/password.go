package program

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// LoginsHelp is a paragraph for the help of commands that talk to two clusters.
const LoginsHelp = `If the clusters have different passwords or ACL users, set ZANKV_LOGINS to a file with a line
HOSTS USER PASSWORD for each, such as "10.1.0.0/16 default secret". The user "default" has the namespace's password.`

// PasswordFlags returns the options that give a namespace's password without showing it in the list of
// processes.
func PasswordFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "password-file", Usage: "`FILE` with the namespace's password on its first line"},
		&cli.StringFlag{Name: "password-env", Usage: "`NAME` of an environment variable with the namespace's password"},
		&cli.BoolFlag{Name: "password-prompt", DisableDefaultText: true, Usage: "prompt for the namespace's password"},
	}
}

// Password returns the password that PasswordFlags give, or "" if none of them is set. An empty one is an
// error. With twice a terminal asks two times, against typing errors.
func Password(c *cli.Context, twice bool) (string, error) {
	var given []string
	for _, name := range []string{"password-file", "password-env"} {
		if c.IsSet(name) {
			given = append(given, name)
		}
	}
	if c.Bool("password-prompt") {
		given = append(given, "password-prompt")
	}
	if len(given) == 0 {
		return "", nil
	}
	if len(given) > 1 {
		return "", failure.Misuse(fmt.Errorf("--%s: give only one of them", strings.Join(given, " and --")))
	}
	password, err := readPassword(c, given[0], twice)
	if err == nil && password == "" {
		err = errors.New("the password is empty")
	}
	if err != nil {
		return "", failure.Misuse(fmt.Errorf("--%s: %w", given[0], err))
	}
	return password, nil
}

func readPassword(c *cli.Context, option string, twice bool) (string, error) {
	switch option {
	case "password-file":
		return FirstLine(c.String(option))
	case "password-env":
		return os.Getenv(c.String(option)), nil
	}
	password, err := term.AskSecret(c.Context, c.App.Reader, c.App.ErrWriter, "password: ")
	if err != nil || !twice || !term.Is(c.App.Reader) {
		return password, err
	}
	again, err := term.AskSecret(c.Context, c.App.Reader, c.App.ErrWriter, "the same again: ")
	if err == nil && again != password {
		err = errors.New("the two passwords differ")
	}
	return password, err
}

// FirstLine returns the first line of a text file, without its end.
func FirstLine(path string) (string, error) {
	text, err := textfile.Read(path)
	line, _, _ := strings.Cut(string(text), "\n")
	return strings.TrimSuffix(line, "\r"), err
}

// TakePassword gives PasswordFlags to commands that read or write a namespace, or to their subcommands if
// they have any. It returns the commands.
func TakePassword(commands ...*cli.Command) []*cli.Command {
	Each(commands, func(c *cli.Command) {
		if len(c.Subcommands) == 0 {
			c.Flags, c.Action = append(c.Flags, PasswordFlags()...), WithPassword(c.Action)
		}
	})
	return commands
}

// WithPassword runs an action with the password of PasswordFlags, or else of --password, in both places
// where clients look for it: the process's direct.PasswordEnv, and --password if the command has that.
func WithPassword(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		if err := direct.CheckLogins(); err != nil {
			return failure.Misuse(err)
		}
		password, err := Password(c, false)
		if err != nil {
			return err
		}
		if password = cmp.Or(password, c.String("password")); password == "" {
			return action(c)
		}
		if err := os.Setenv(direct.PasswordEnv, password); err != nil {
			return failure.Misuse(errors.New("the password contains a zero byte"))
		}
		_ = c.Set("password", password) // fails if the command has no such option
		return action(c)
	}
}
