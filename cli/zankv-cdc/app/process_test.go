package app

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/feed/feedtest"
	"github.com/zankv/zankv/cli/internal/program"
)

// TestMain runs the command instead of the tests if ZANKV_CDC_PROCESS is set. So tests can start
// the test binary as a process of zankv-cdc.
func TestMain(m *testing.M) {
	if os.Getenv("ZANKV_CDC_PROCESS") != "" {
		program.Main(New)
	}
	os.Unsetenv("ZANKV_NODES") // the user's value would change the tests
	os.Exit(m.Run())
}

// follow starts tail --follow. env has options of the command env, which sets the process's signals.
func follow(t *testing.T, h *feedtest.History, env ...string,
) (cmd *exec.Cmd, stdout io.ReadCloser, stderr *strings.Builder) {
	testkit.NeedsProcess(t)
	c := feedtest.NewCell(t, h, 1)
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd = exec.Command("env", append(env, exe, "tail", "--nodes", c.Addresses()[0], "--partition", "3", "--follow")...)
	cmd.Env = append(os.Environ(), "ZANKV_CDC_PROCESS=1")
	stderr = &strings.Builder{}
	cmd.Stderr = stderr
	if stdout, err = cmd.StdoutPipe(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill() })
	return cmd, stdout, stderr
}

func TestSignalEndsInOrder(t *testing.T) {
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGHUP} {
		h := feedtest.NewHistory()
		h.Set(2, "k", "v")
		cmd, stdout, stderr := follow(t, h, "--default-signal=HUP")
		lines := bufio.NewReader(stdout)
		if line, err := lines.ReadString('\n'); err != nil || !strings.Contains(line, `"key":"k"`) {
			t.Fatal(line, err)
		}
		if err := cmd.Process.Signal(sig); err != nil {
			t.Fatal(err)
		}
		rest, _ := io.ReadAll(lines)
		if err := cmd.Wait(); err != nil || len(rest) > 0 || stderr.Len() > 0 {
			t.Fatalf("%v: %v, then %q and %q", sig, err, rest, stderr)
		}
	}
}

func TestIgnoredHangupStaysIgnored(t *testing.T) {
	h := feedtest.NewHistory()
	h.Set(2, "k", "v")
	cmd, stdout, _ := follow(t, h, "--ignore-signal=HUP")
	lines := bufio.NewReader(stdout)
	for range 10 {
		if _, err := lines.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		h.Set(2, "k", "v")
	}
}

func TestClosedPipeEndsInOrder(t *testing.T) {
	h := feedtest.NewHistory()
	h.Set(2, "k", "v")
	cmd, stdout, stderr := follow(t, h)
	if _, err := stdout.Read(make([]byte, 10)); err != nil {
		t.Fatal(err)
	}
	stdout.Close()
	h.Set(2, "l", "v")
	if err := cmd.Wait(); err != nil || stderr.Len() > 0 {
		t.Fatalf("%v and %q", err, stderr)
	}
}
