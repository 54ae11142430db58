package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// process is a child of this program.
type process struct {
	name string
	cmd  *exec.Cmd
	done chan struct{} // closed when the process has ended
	err  error         // set before done is closed

	output struct {
		sync.Mutex
		tail []string
	}
}

// tailLines is the number of a child's last lines that an error shows.
const tailLines = 20

// starter starts all children from one thread that lives as long as the program. On Linux a child
// gets its death signal when the thread that started it ends, not the process.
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

// childAttributes gives a child its own process group. So Ctrl-C reaches only this program, which
// then ends its children in order. If this program dies, the child is killed.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// startProcess starts a child. If ready isn't empty, it waits for a line of output with that text.
func startProcess(ctx context.Context, name, ready string, wait time.Duration, bin string, args ...string) (*process, error) {
	return startProcessTo(ctx, nil, name, ready, wait, bin, args...)
}

// startProcessTo is like startProcess, but writes the child's standard output to out, if that isn't
// nil. Then it looks for ready only in standard error.
func startProcessTo(ctx context.Context, out *os.File, name, ready string, wait time.Duration, bin string, args ...string) (*process, error) {
	p := &process{name: name, cmd: exec.Command(bin, args...), done: make(chan struct{})}
	p.cmd.SysProcAttr = childAttributes()
	r, w := io.Pipe()
	p.cmd.Stdout, p.cmd.Stderr = w, w
	if out != nil {
		p.cmd.Stdout = out
	}
	result := make(chan error)
	starter() <- func() { result <- p.cmd.Start() }
	if err := <-result; err != nil {
		return nil, fmt.Errorf("%s: %w: is it installed and built?", name, err)
	}
	seen, read := make(chan struct{}), make(chan struct{})
	go func() {
		p.read(r, ready, seen)
		close(read)
	}()
	go func() {
		p.err = p.cmd.Wait()
		_ = w.Close()
		<-read // for its last words
		close(p.done)
	}()
	if ready == "" {
		return p, nil
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	var err error
	select {
	case <-seen:
		return p, nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-p.done:
		err = fmt.Errorf("%s has ended (%v) before it was ready; its last words:\n%s", name, p.err, p.lastWords())
	case <-timer.C:
		err = fmt.Errorf("%s isn't ready after %s; its last words:\n%s", name, wait, p.lastWords())
	}
	p.stop()
	return nil, err
}

// read keeps the last lines, and closes seen at the first line with the text.
func (p *process) read(r io.Reader, text string, seen chan struct{}) {
	lines := bufio.NewReader(r)
	found := text == ""
	for {
		line, err := lines.ReadString('\n')
		if line = strings.TrimRight(line, "\n"); line != "" {
			p.output.Lock()
			p.output.tail = append(p.output.tail, line)
			p.output.tail = p.output.tail[max(0, len(p.output.tail)-tailLines):]
			p.output.Unlock()
		}
		if !found && strings.Contains(line, text) {
			found = true
			close(seen)
		}
		if err != nil {
			return
		}
	}
}

func (p *process) lastWords() string {
	p.output.Lock()
	defer p.output.Unlock()
	return "  " + strings.Join(p.output.tail, "\n  ")
}

// stop sends SIGTERM to the child, and kills it after 15 seconds. p is nil if the child was never
// started.
func (p *process) stop() {
	if p == nil {
		return
	}
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	timer := time.NewTimer(15 * time.Second)
	defer timer.Stop()
	select {
	case <-p.done:
		return
	case <-timer.C:
	}
	_ = p.cmd.Process.Kill()
	<-p.done
}

// alive returns an error with the child's last words if it has ended.
func (p *process) alive() error {
	select {
	case <-p.done:
		return fmt.Errorf("%s has ended (%v); its last words:\n%s", p.name, p.err, p.lastWords())
	default:
		return nil
	}
}

// runTool runs a program to its end and returns its standard output.
func runTool(ctx context.Context, bin string, args ...string) (string, error) {
	var out strings.Builder
	if err := runTo(ctx, &out, bin, args...); err != nil {
		return "", fmt.Errorf("%w%s", err, last(out.String()))
	}
	return out.String(), nil
}

// runTo runs a program to its end. Its standard output goes to out, or is thrown away if out is
// nil.
func runTo(ctx context.Context, out io.Writer, bin string, args ...string) error {
	return runWatched(ctx, out, func(int) {}, bin, args...)
}

// runMeasured runs a program to its end. It returns the duration and the highest memory use in
// MiB.
func runMeasured(ctx context.Context, bin string, args ...string) (seconds, mib float64, err error) {
	// The kernel's figure for an ended child begins with the parent's memory, so the peak is read
	// while the program runs.
	var pid atomic.Int64
	began := time.Now()
	err = watched(func() {
		if now, err := peakMiB(int(pid.Load())); err == nil {
			mib = now
		}
	}, func() error {
		return runWatched(ctx, nil, func(started int) { pid.Store(int64(started)) }, bin, args...)
	})
	return time.Since(began).Seconds(), mib, err
}

// grown returns by how much the resident memory of a running process exceeds its first size while
// do runs, in MiB.
func grown(pid int, do func() error) (mib float64, err error) {
	first, err := residentMiB(pid)
	if err != nil {
		return 0, err
	}
	err = watched(func() {
		if now, err := residentMiB(pid); err == nil {
			mib = max(mib, now-first)
		}
	}, do)
	return mib, err
}

// watched calls look every 20 ms while do runs.
func watched(look func(), do func() error) error {
	const every = 20 * time.Millisecond
	stop := make(chan struct{})
	var watch sync.WaitGroup
	watch.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				look()
			case <-stop:
				return
			}
		}
	})
	defer watch.Wait()
	defer close(stop)
	return do()
}

// peakMiB returns the peak of a process's resident memory, residentMiB its present size.
func peakMiB(pid int) (float64, error)     { return memory(pid, "VmHWM:") }
func residentMiB(pid int) (float64, error) { return memory(pid, "VmRSS:") }

func memory(pid int, name string) (mib float64, err error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, fmt.Errorf("memory: %w", err)
	}
	kib, err := numbersAfter(string(b), name)
	if err != nil {
		return 0, fmt.Errorf("memory of process %d: %w", pid, err)
	}
	return kib[0] / 1024, nil
}

// runWatched is runTo. started gets the process id.
func runWatched(ctx context.Context, out io.Writer, started func(pid int), bin string, args ...string) error {
	cmd := exec.CommandContext(ctx, bin, args...)
	cmd.SysProcAttr = childAttributes()
	var errs strings.Builder
	cmd.Stdout, cmd.Stderr = out, &errs
	result := make(chan error)
	starter() <- func() { result <- cmd.Start() }
	err := <-result
	if err == nil {
		started(cmd.Process.Pid)
		err = cmd.Wait()
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", bin, strings.Join(args, " "), errors.Join(ctx.Err(), err), errs.String())
	}
	return nil
}

func last(s string) string { return s[max(0, len(s)-500):] }

// binary checks that a program is installed, before anything is started.
func binary(path, advice string) error {
	if _, err := exec.LookPath(path); err != nil {
		return fmt.Errorf("%w: %s", err, advice)
	}
	return nil
}
