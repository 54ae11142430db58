package processes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Process is a command that can be restarted after it has ended.
type Process struct {
	Name    string
	LogFile string   // stdout and stderr; each start appends to it
	Wrapper []string // put before the command line: a program that finally executes the rest
	path    string
	args    []string
	env     []string // added to this process's environment

	cmd  *exec.Cmd
	done chan struct{} // closed when the current run has ended
	err  error         // how it ended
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
	line := slices.Concat(p.Wrapper, []string{p.path}, p.args)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env = append(os.Environ(), p.env...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // an aborted test leaves no process behind
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("processes: %s: %w", p.Name, err)
	}
	done := make(chan struct{})
	p.cmd, p.done = cmd, done
	go func() {
		p.err = cmd.Wait()
		close(done)
	}()
	return nil
}

// Kill kills the process without warning, and waits until it has ended.
func (p *Process) Kill() { p.end(syscall.SIGKILL) }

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

func (p *Process) end(sig syscall.Signal) {
	if p.cmd == nil {
		return
	}
	p.Signal(sig)
	<-p.done
	p.cmd = nil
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

// Signal sends a signal. It does nothing if the process has already ended.
func (p *Process) Signal(sig syscall.Signal) {
	if err := p.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		panic(fmt.Sprintf("processes: %s: signal %v: %v", p.Name, sig, err)) // our own child
	}
}

// poll is the interval between two checks whether a process is ready. attempt bounds one check.
const (
	poll    = 50 * time.Millisecond
	attempt = 2 * time.Second
)

// until calls ask until it returns nil. It fails if the process or ctx ends first.
func (p *Process) until(ctx context.Context, ask func(context.Context) error) error {
	tick := time.NewTicker(poll)
	defer tick.Stop()
	for {
		one, cancel := context.WithTimeout(ctx, attempt)
		err := ask(one)
		cancel()
		if err == nil {
			return nil
		}
		select {
		case <-p.Ended():
			return fmt.Errorf("processes: %s has ended\n%s", p.Name, p.LogTail())
		case <-ctx.Done():
			return fmt.Errorf("processes: %s isn't ready: last answer: %w\n%s", p.Name, err, p.LogTail())
		case <-tick.C:
		}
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
