package released

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// operator runs zankv-repair in a directory, which keeps the state files.
type operator struct{ repair, dir string }

func newOperator(t *testing.T, programs processes.Binaries) operator {
	return operator{programs.Repair, t.TempDir()}
}

// with returns an operator with the same directory and another version of the tool.
func (o operator) with(programs processes.Binaries) operator { return operator{programs.Repair, o.dir} }

// envArgs returns the arguments with which env runs the tool.
func (o operator) envArgs(args []string) []string {
	return append([]string{"--chdir", o.dir, o.repair}, args...)
}

func (o operator) run(t *testing.T, args ...string) *processes.Outcome {
	t.Helper()
	out, err := processes.Run(patient(t), "env", o.envArgs(args)...)
	must(t, err)
	return out
}

func (o operator) succeed(t *testing.T, args ...string) *processes.Outcome {
	t.Helper()
	out := o.run(t, args...)
	must(t, out.Err())
	return out
}

// line is a line of switchover --json.
type line struct{ Step, State, Message string }

// lines parses the output of switchover --json.
func lines(t *testing.T, out *processes.Outcome) (all []line) {
	t.Helper()
	for text := range strings.Lines(out.Stdout) {
		var l line
		must(t, json.Unmarshal([]byte(text), &l))
		all = append(all, l)
	}
	return all
}

// holdAt starts the tool, and returns when it has printed a line with this step and state. The tool blocks
// when it prints the next line, so the speed of the machine doesn't decide where a kill hits it.
func (o operator) holdAt(t *testing.T, step, state string, args ...string) *processes.Process {
	t.Helper()
	output, input := singleLinePipe(t)
	tool := processes.New("zankv-repair", filepath.Join(t.TempDir(), "log"), "env", o.envArgs(args)...)
	tool.Stdout = input
	must(t, tool.Start())
	t.Cleanup(tool.Kill)
	must(t, input.Close())
	var printed []byte
	for {
		text := peek(t, output)
		if len(text) == 0 {
			t.Fatalf("the tool ended before the step %s was %s:\n%s%s", step, state, printed, tool.LogTail())
		}
		var l line
		if must(t, json.Unmarshal(text, &l)); l.Step == step && l.State == state {
			return tool
		}
		_, err := output.Read(text)
		must(t, err)
		printed = append(printed, text...)
	}
}

// singleLinePipe returns a pipe that holds one write. A second one blocks until the first is read.
func singleLinePipe(t *testing.T) (r, w *os.File) {
	var fds [2]int
	must(t, unix.Pipe2(fds[:], unix.O_DIRECT|unix.O_CLOEXEC)) // each write takes a page of its own
	r, w = os.NewFile(uintptr(fds[0]), "pipe"), os.NewFile(uintptr(fds[1]), "pipe")
	t.Cleanup(func() { _, _ = r.Close(), w.Close() })
	_, err := unix.FcntlInt(w.Fd(), unix.F_SETPIPE_SZ, os.Getpagesize())
	must(t, err)
	return r, w
}

// peek waits for the content of a pipe, and leaves it there. It returns nothing if all writers have ended.
func peek(t *testing.T, pipe *os.File) []byte {
	r, w := singleLinePipe(t)
	var size int64
	testkit.Await(t, "the tool's next line", func() (err error) {
		size, err = unix.Tee(int(pipe.Fd()), int(w.Fd()), os.Getpagesize(), unix.SPLICE_F_NONBLOCK)
		return err
	})
	content := make([]byte, size)
	_, err := r.Read(content)
	must(t, err)
	return content
}
