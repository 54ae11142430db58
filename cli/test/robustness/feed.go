package robustness

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"github.com/zankv/zankv/cdc/event"
)

// Tail is a zankv-cdc tail process that reads one partition from the earliest position. Its lines
// are checked as they arrive. It must survive the loss and return of nodes without help, and
// neither lose nor repeat an event.
type Tail struct {
	*Stream
	cmd    *exec.Cmd
	stderr strings.Builder
}

// StartTail starts a Tail.
func StartTail(binary string, nodes []string, namespace string, partition int) (*Tail, error) {
	t := newTail(partition)
	t.cmd = exec.Command(binary, "tail", "--nodes", strings.Join(nodes, ","), "--namespace", namespace,
		"--partition", strconv.Itoa(partition), "--from", "earliest", "--follow", "--format", "json")
	t.cmd.Stderr = &t.stderr
	t.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := t.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := t.cmd.Start(); err != nil {
		return nil, fmt.Errorf("robustness: %s: %w", binary, err)
	}
	go t.read(out)
	return t, nil
}

func newTail(partition int) *Tail {
	return &Tail{Stream: newStream(partition)}
}

// errTailEnded means that the process ended although it should follow the feed.
var errTailEnded = errors.New("robustness: zankv-cdc tail has ended")

func (t *Tail) read(out io.Reader) {
	defer close(t.done)
	err := t.check(out)
	if err == nil {
		err = errTailEnded
	}
	_, _ = io.Copy(io.Discard, out) // keep the process from blocking; only the first error counts
	t.fail(err)
}

// maxLine bounds a line in bytes: the largest value, escaped, and some more.
const maxLine = 64 << 20

// check reads lines until they end or one breaks a promise.
func (t *Tail) check(out io.Reader) error {
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, maxLine)
	for lines.Scan() {
		if err := t.line(lines.Bytes()); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return err
	}
	return t.validator.End()
}

// Stop ends the process and returns the fold of the events. The error is the first that was found
// before.
func (t *Tail) Stop() (*event.Fold, error) {
	err := t.Err()
	_ = t.cmd.Process.Kill()
	<-t.done
	_ = t.cmd.Wait() // killed
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, t.stderr.String())
	}
	return &t.mu.fold, err
}
