package processes

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
)

// Outcome is the result of a program that has ended.
type Outcome struct {
	Line           string // the command line
	Stdout, Stderr string
	Code           int
}

// Err is nil if the exit code is 0.
func (o *Outcome) Err() error {
	if o.Code == 0 {
		return nil
	}
	return fmt.Errorf("%s: exit code %d\n%s%s", o.Line, o.Code, o.Stdout[max(0, len(o.Stdout)-logTail):], o.Stderr)
}

// Run runs a program to its end. It returns an error if the program can't be started or ctx ends
// first. A nonzero exit code is no error.
func Run(ctx context.Context, path string, args ...string) (*Outcome, error) {
	var out, errs strings.Builder
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	line := strings.Join(cmd.Args, " ")
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && (!exited || ctx.Err() != nil) {
		return nil, fmt.Errorf("%s: %w\n%s", line, errors.Join(err, ctx.Err()), errs.String())
	}
	return &Outcome{Line: line, Stdout: out.String(), Stderr: errs.String(), Code: cmd.ProcessState.ExitCode()}, nil
}

// Output runs a program that must exit with 0, and returns its standard output.
func Output(ctx context.Context, path string, args ...string) (string, error) {
	done, err := Run(ctx, path, args...)
	if err != nil {
		return "", err
	}
	return done.Stdout, done.Err()
}

// start starts a child that is killed when this process ends.
func start(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	starter() <- func() { started <- cmd.Start() }
	return <-started
}

// starter runs calls on one thread that lives as long as the program. Linux sends a child its death
// signal when the thread that started it ends, and a node that runs in this process ends threads.
var starter = sync.OnceValue(func() chan<- func() {
	calls := make(chan func())
	go func() {
		runtime.LockOSThread()
		for call := range calls {
			call()
		}
	}()
	return calls
})

// Sparingly adapts an expensive check, such as a program's run, to wait.Until. After each failure
// it rests three times as long as the check took, up to 2 s. So the check leaves most of the CPU to
// the work that it waits for.
func Sparingly(ask func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		began := time.Now()
		err := ask(ctx)
		if err != nil {
			_ = wait.For(ctx, min(3*time.Since(began), 2*time.Second)) // wait.Until reports ctx's end
		}
		return err
	}
}

// Await is testkit.Await for a check that is as expensive as those of Sparingly.
func Await(t testing.TB, what string, check func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	defer cancel()
	testkit.Await(t, what, func() error { return Sparingly(check)(ctx) })
}
