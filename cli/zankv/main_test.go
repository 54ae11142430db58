//zankv:test system
package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// TestSecondSignal runs itself in another process, which doesn't end after the first signal.
func TestSecondSignal(t *testing.T) {
	const child = "ZANKV_TEST_SIGNALS"
	if os.Getenv(child) != "" {
		ctx, _ := untilSignal()
		fmt.Println("ready")
		<-ctx.Done()
		fmt.Println("asked to stop")
		select {}
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestSecondSignal$")
	cmd.Env = append(os.Environ(), child+"=1")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	for _, want := range []string{"ready", "asked to stop"} {
		if !lines.Scan() || lines.Text() != want {
			t.Fatalf("got %q, want %q", lines.Text(), want)
		}
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	var exit *exec.ExitError
	if err := cmd.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 1 {
		t.Errorf("after the second signal: %v, want exit code 1", err)
	}
}

// The library stops at the first argument, so the options after it would be dropped.
func TestArgumentAmongOptions(t *testing.T) {
	const options = " stray --cluster-id x"
	for _, line := range []string{"namespace create --name a --etcd=", "namespace set --name a --etcd=", "etcd"} {
		_, _, err := printed(t, strings.Fields(line+options)...)
		if err == nil || !strings.Contains(err.Error(), `unexpected argument "stray"`) {
			t.Errorf("%s: got %v", line, err)
		}
	}
}
