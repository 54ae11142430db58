package demo

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// stopWithin is the time after which a process that ignores SIGTERM is killed.
const stopWithin = 15 * time.Second

// process is a program that runs beside the demo.
type process struct {
	cmd      *exec.Cmd
	log      string
	stopping atomic.Bool
	ended    chan struct{}
}

// startProcess appends the output of cmd to a file. If the process ends by itself, died gets an error, unless
// it is full.
func startProcess(cmd *exec.Cmd, log string, died chan<- error) (*process, error) {
	file, err := os.OpenFile(log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	cmd.Stdout, cmd.Stderr = file, file
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{cmd: cmd, log: log, ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		if _ = cmd.Wait(); p.stopping.Load() { // ProcessState has the outcome
			return
		}
		select {
		case died <- fmt.Errorf("%s has ended (%s):\n%s", filepath.Base(cmd.Path), cmd.ProcessState, p.lastLines()):
		default:
		}
	}()
	return p, nil
}

// output returns what the process has printed so far.
func (p *process) output() string {
	text, _ := os.ReadFile(p.log) // a missing file shows as no output
	return string(text)
}

func (p *process) lastLines() string {
	lines := strings.Split(strings.TrimSpace(p.output()), "\n")
	return strings.Join(lines[max(len(lines)-3, 0):], "\n")
}

// stop ends the process, and waits for that.
func (p *process) stop() (err error) {
	p.stopping.Store(true)
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // it may have ended
	select {
	case <-p.ended:
	case <-time.After(stopWithin):
		err = p.cmd.Process.Kill()
		<-p.ended
	}
	return err
}
