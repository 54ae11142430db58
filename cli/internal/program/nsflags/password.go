package nsflags

import (
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/meta"
)

// password returns the password from whichever option gives one, or "".
func password(c *cli.Context) (string, error) {
	indirect, err := program.Password(c, true)
	switch {
	case err != nil:
		return "", err
	case indirect == "":
		return c.String("password"), nil
	case c.IsSet("password"):
		return "", failure.Misuse(errors.New("--password: another option gives the password, too: give only one of them"))
	}
	return indirect, nil
}

// SetPassword gives a new namespace the password of a command line with Flags.
func SetPassword(c *cli.Context, ns *meta.Namespace) (err error) {
	if ns.Password, err = password(c); err == nil && ns.Password == "" && c.IsSet("password") {
		_, err = fmt.Fprintln(c.App.ErrWriter, "warning: --password is empty, so the namespace has no password")
	}
	return err
}

// passwordChange returns the new password of a command line with Changes. "" removes the password. That
// takes an option of its own, because a shell makes an empty argument of a variable that isn't set.
func passwordChange(c *cli.Context) (text string, changed bool, err error) {
	text, err = password(c)
	switch remove := c.Bool("no-password"); {
	case err != nil:
		return "", false, err
	case remove && text != "":
		return "", false, failure.Misuse(errors.New("--no-password contradicts the password that is given"))
	case !remove && text == "" && c.IsSet("password"):
		return "", false, failure.Misuse(errors.New("--password is empty: to remove the password, use --no-password"))
	default:
		return text, remove || text != "", nil
	}
}
