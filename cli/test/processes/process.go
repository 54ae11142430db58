package processes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/monitoring/panics"
)

// Process is a command that can be restarted after it has ended.
type Process struct {
	Name    string
	LogFile string   // stdout and stderr; each start appends to it
	Wrapper []string // put before the command line: a program that finally executes the rest
	Stdout  *os.File // if not nil, it gets the standard output instead of LogFile
	path    string
	args    []string
	env     []string // added to this process's environment

	cmd  *exec.Cmd
	done chan struct{} // closed when the current run has ended
	err  error         // how it ended
	from int64         // where its output begins in LogFile
}

// New describes a process; Start starts it.
func New(name, logFile, path string, args ...string) *Process {
	return &Process{Name: name, LogFile: logFile, path: path, args: args}
}

// PID returns the process id, or 0 if the process isn't running.
func (p *Process) PID() int {
	if p.cmd == nil {
		return 0
	}
	return p.cmd.Process.Pid
}

// Start starts the process.
func (p *Process) Start() error {
	log, err := os.OpenFile(p.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("processes: %s: %w", p.Name, err)
	}
	defer log.Close() // the process has its own descriptor
	if p.from, err = log.Seek(0, io.SeekEnd); err != nil {
		return fmt.Errorf("processes: %s: %w", p.Name, err)
	}
	line := slices.Concat(p.Wrapper, []string{p.path}, p.args)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env = append(os.Environ(), p.env...)
	cmd.Stdout, cmd.Stderr = cmp.Or(p.Stdout, log), log
	if err := start(cmd); err != nil {
		return fmt.Errorf("processes: %s: %w", p.Name, err)
	}
	done := make(chan struct{})
	p.cmd, p.done = cmd, done
	go func() {
		p.err = cmd.Wait()
		p.failOnRecoveredPanic()
		close(done)
	}()
	return nil
}

// failOnRecoveredPanic ends a test whose process has recovered from a command's panic. The client's error may be one
// that the test tolerates, and no test may pass over such a bug.
func (p *Process) failOnRecoveredPanic() {
	if !testing.Testing() {
		return
	}
	out, _ := p.Output() // the test may have removed the log
	if i := strings.Index(out, panics.Message); i >= 0 {
		panic(fmt.Sprintf("processes: %s: %s", p.Name, out[i:min(len(out), i+2*logTail)]))
	}
}

// StartUntil starts the process, and returns when its output contains text. On an error it leaves no
// process running.
func (p *Process) StartUntil(ctx context.Context, text string) error {
	if err := p.Start(); err != nil {
		return err
	}
	if err := p.AwaitOutput(ctx, text); err != nil {
		p.Kill()
		return err
	}
	return nil
}

// AwaitOutput waits until the output of the current run contains text.
func (p *Process) AwaitOutput(ctx context.Context, text string) error {
	return p.await(ctx, func(context.Context) error {
		out, err := p.Output()
		if err == nil && !strings.Contains(out, text) {
			err = fmt.Errorf("its output lacks %q", text)
		}
		return err
	})
}

// Kill kills the process without warning, and waits until it has ended.
func (p *Process) Kill() {
	if p.cmd == nil {
		return
	}
	p.Signal(syscall.SIGKILL)
	<-p.done
	p.cmd = nil
}

// Stop sends SIGTERM and waits for the process to end. It returns an error if ctx ends first, or if
// the process exits with an error.
func (p *Process) Stop(ctx context.Context) error {
	if p.cmd == nil {
		return nil
	}
	p.Signal(syscall.SIGTERM)
	select {
	case <-p.done:
	case <-ctx.Done():
		return fmt.Errorf("processes: %s doesn't end on SIGTERM: %w", p.Name, ctx.Err())
	}
	p.cmd = nil
	if p.err != nil {
		return fmt.Errorf("processes: %s: %w\n%s", p.Name, p.err, p.LogTail())
	}
	return nil
}

// Wait waits until the process ends by itself. It returns nil for exit code 0.
func (p *Process) Wait(ctx context.Context) error {
	select {
	case <-p.done:
		p.cmd = nil
		return p.err
	case <-ctx.Done():
		return fmt.Errorf("processes: %s goes on: %w", p.Name, ctx.Err())
	}
}

// Signal sends a signal. It does nothing if the process has already ended. After SIGSTOP it waits until all threads
// have stopped: on a busy machine they run on for milliseconds.
func (p *Process) Signal(sig syscall.Signal) {
	if err := p.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		panic(fmt.Sprintf("processes: %s: signal %v: %v", p.Name, sig, err)) // our own child
	}
	for waits := sig == syscall.SIGSTOP; waits; {
		err := unix.Waitid(unix.P_PID, p.PID(), new(unix.Siginfo), unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
		waits = errors.Is(err, unix.EINTR) // any other error means that it has ended
	}
}

// attempt bounds one check whether a process is ready. A request may hang while its server starts.
const attempt = 5 * time.Second

// await calls ask until it returns nil. It fails if the process or ctx ends first.
func (p *Process) await(ctx context.Context, ask func(context.Context) error) error {
	var ended error
	err := wait.Until(ctx, func(ctx context.Context) error {
		if ended = p.Alive(); ended != nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, attempt)
		defer cancel()
		return ask(ctx)
	})
	if err != nil {
		return fmt.Errorf("processes: %s isn't ready: %w\n%s", p.Name, err, p.LogTail())
	}
	return ended
}

// Alive returns an error with the end of the log if the process has ended.
func (p *Process) Alive() error {
	select {
	case <-p.done:
		return fmt.Errorf("processes: %s has ended (%v)\n%s", p.Name, p.err, p.LogTail())
	default:
		return nil
	}
}

// Ended returns a channel that is closed when the process has ended for whatever reason. It returns
// nil if the process isn't started.
func (p *Process) Ended() <-chan struct{} {
	if p.cmd == nil {
		return nil
	}
	return p.done
}

// Output returns what the current or last run has written to LogFile.
func (p *Process) Output() (string, error) {
	b, err := os.ReadFile(p.LogFile)
	return string(b[min(p.from, int64(len(b))):]), err
}

// logTail is the number of bytes of a log that errors show.
const logTail = 4096

// LogTail returns the end of the process's log.
func (p *Process) LogTail() string {
	b, err := os.ReadFile(p.LogFile)
	if err != nil {
		return err.Error()
	}
	return p.Name + ":\n" + strings.ToValidUTF8(string(b[max(0, len(b)-logTail):]), "?")
}
