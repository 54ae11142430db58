package app

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cli/internal/program"
)

// terminal opens a pseudo-terminal. Bytes written to one side can be read from the other.
func terminal(t *testing.T) (master, slave *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { master.Close() })
	if err := unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	slave, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { slave.Close() })
	return master, slave
}

// On a terminal, the command asks before it removes a changefeed. Only yes confirms.
func TestAsksAtATerminal(t *testing.T) {
	c := newCluster(t, logOf(0, 5))
	t.Setenv("ZANKV_NODES", c.Address)
	must(t, "changefeed create -c orders --sink-uri file:///backup")
	for _, answer := range []struct {
		text string
		code int
	}{{"no\n", 2}, {"\n", 2}, {"yes\n", 0}} {
		master, slave := terminal(t)
		if _, err := io.WriteString(master, answer.text); err != nil {
			t.Fatal(err)
		}
		var stdout strings.Builder
		code := program.Run(t.Context(), New(slave, &stdout, slave), strings.Fields("zankv-cdc changefeed remove -c orders"))
		if code != answer.code || (code == 0) != strings.Contains(stdout.String(), "is removed") {
			t.Errorf("%q: exit %d, %q", answer.text, code, stdout.String())
		}
		slave.Close()
		// Reading the master ends with an error, because the slave is closed.
		if asked, _ := io.ReadAll(master); !strings.Contains(string(asked), "Remove changefeed orders?") {
			t.Errorf("%q: asked %q", answer.text, asked)
		}
	}
	if r := command(t, "changefeed query -c orders"); r.code != 4 {
		t.Errorf("%+v", r)
	}
}
