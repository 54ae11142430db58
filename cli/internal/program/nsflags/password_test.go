package nsflags

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestPasswordChanges(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("NEW", "by variable")
	t.Setenv("ZANKV_PASSWORD", "not meant")
	for name, text := range map[string]string{"file": "\xef\xbb\xbf by file\r\nrest", "empty": "\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for flags, want := range map[string]string{
		"--password=p":                         `password="p"`,
		"--password-file=file":                 `password=" by file"`,
		"--password-env=NEW":                   `password="by variable"`,
		"--password-prompt":                    `password="typed"`,
		"--no-password":                        `password=""`,
		"--replicas=1":                         `replicator="1"`,
		"--password=":                          "--password is empty: to remove the password, use --no-password",
		"--password-file=empty":                "--password-file: the password is empty",
		"--password-file=missing":              "--password-file: open missing: no such file or directory",
		"--password-env=UNSET":                 "--password-env: the password is empty",
		"--password=p --no-password":           "--no-password contradicts the password that is given",
		"--password-env=NEW --password-prompt": "--password-env and --password-prompt: give only one of them",
		"--password=p --password-file=file": "--password: another option gives the password, too: " +
			"give only one of them",
	} {
		got := ""
		a := cli.App{Flags: Changes(), Reader: strings.NewReader("typed\n"), ErrWriter: io.Discard}
		a.Action = func(c *cli.Context) error {
			changes, err := Given(c)
			for _, change := range changes {
				got += fmt.Sprintf("%s=%q", change.Name, change.Text)
			}
			return err
		}
		if err := a.Run(strings.Fields("set " + flags)); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", flags, got, want)
		}
	}
}
