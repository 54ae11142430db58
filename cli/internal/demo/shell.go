package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	words "github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cli/internal/term"
)

// findPrograms returns the paths of the programs that the demo runs, by name.
func findPrograms(self string) (map[string]string, error) {
	paths := map[string]string{"zankv": self}
	for _, name := range []string{"zankv-cdc", "zankv-repair", "backup"} {
		path, err := exec.LookPath(filepath.Join(filepath.Dir(self), name))
		if err != nil {
			path, err = exec.LookPath(name)
		}
		if err != nil {
			return nil, fmt.Errorf("demo: the program %s is neither in %s nor in PATH: install it, as with "+
				"go install github.com/zankv/zankv/cli/%[1]s@latest", name, filepath.Dir(self))
		}
		paths[name] = path
	}
	return paths, nil
}

// shell prints commands and runs them. It is for one goroutine.
type shell struct {
	out      io.Writer
	bold     bool
	dir      string
	programs map[string]string
	running  []*process
	died     chan error // gets the first process that ends without being stopped
}

func newShell(out io.Writer, dir string, programs map[string]string) *shell {
	bold := term.Is(out) && os.Getenv("NO_COLOR") == ""
	return &shell{out: out, bold: bold, dir: dir, programs: programs, died: make(chan error, 1)}
}

func (sh *shell) say(format string, args ...any) { fmt.Fprintf(sh.out, format+"\n", args...) }

func (sh *shell) heading(text string) {
	if sh.bold {
		text = "\x1b[1m" + text + "\x1b[0m"
	}
	sh.say("\n%s", text)
}

// indented prints the output of a command.
func (sh *shell) indented(text string) {
	for line := range strings.Lines(strings.TrimRight(text, "\n")) {
		sh.say("%s", strings.TrimRight("  "+line, " \n"))
	}
}

// command prepares a program. It gets its own process group, so that Ctrl-C reaches only the demo, which stops
// the syncers before the clusters. The user's ZANKV_ variables are meant for other clusters.
func (sh *shell) command(ctx context.Context, line []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, sh.programs[line[0]], line[1:]...)
	cmd.Dir = sh.dir
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(v, "ZANKV_") })
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return cmd
}

// run prints a command, runs it, and prints and returns its output. It must exit with the given code.
func (sh *shell) run(ctx context.Context, code int, line ...string) (string, error) {
	sh.say("$ %s", words.Command(line...))
	out, err := sh.quietly(ctx, code, line...)
	sh.indented(out)
	return out, err
}

// quietly is run for a command that only tells the demo how far things are.
func (sh *shell) quietly(ctx context.Context, code int, line ...string) (string, error) {
	var out bytes.Buffer
	cmd := sh.command(ctx, line)
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	if cmd.ProcessState != nil && cmd.ProcessState.ExitCode() == code {
		return out.String(), nil
	}
	if err == nil {
		err = errors.New("exit status 0")
	}
	return out.String(), fmt.Errorf("%s: %w, want %d", words.Command(line...), err, code)
}

// start prints a command, and starts it with its output in a file.
func (sh *shell) start(log string, line ...string) (*process, error) {
	sh.say("$ %s &>> %s &", words.Command(line...), log)
	p, err := startProcess(sh.command(context.Background(), line), filepath.Join(sh.dir, log), sh.died)
	if err == nil {
		sh.running = append(sh.running, p)
	}
	return p, err
}

// stopAll ends the processes, the latest first.
func (sh *shell) stopAll() (err error) {
	for _, p := range slices.Backward(sh.running) {
		err = errors.Join(err, p.stop())
	}
	return err
}

// unlessOneDies runs f. If a process ends meanwhile, it cancels f, and returns that as the error.
func (sh *shell) unlessOneDies(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	death := make(chan error)
	go func() {
		select {
		case err := <-sh.died:
			cancel()
			death <- err
		case <-ctx.Done():
			death <- nil
		}
	}()
	err := f(ctx)
	cancel()
	if died := <-death; died != nil {
		return died
	}
	return err
}
