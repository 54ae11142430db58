package drills

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/direct"
	backup "github.com/zankv/zankv/cli/backup/app"
	"github.com/zankv/zankv/cli/internal/program"
	restore "github.com/zankv/zankv/cli/restore/app"
	cdc "github.com/zankv/zankv/cli/zankv-cdc/app"
	repair "github.com/zankv/zankv/cli/zankv-repair/app"
)

var tools = map[string]func(stdin io.Reader, stdout, stderr io.Writer) *cli.App{
	"backup": backup.New, "restore": restore.New, "zankv-cdc": cdc.New, "zankv-repair": repair.New,
}

// screen has a program's output, and copies it into the story that a failed drill shows.
type screen struct {
	sync.Mutex
	text  strings.Builder
	story *screen
	name  string
	off   atomic.Bool // the program was killed
}

func (s *screen) Write(p []byte) (int, error) {
	if s.off.Load() {
		return len(p), nil
	}
	if s.story != nil {
		fmt.Fprintf(s.story, "%s %s: %s", time.Now().UTC().Format("15:04:05.000"), s.name, p)
	}
	s.Lock()
	defer s.Unlock()
	return s.text.Write(p)
}

func (s *screen) String() string {
	s.Lock()
	defer s.Unlock()
	return s.text.String()
}

// of returns the screen of one program.
func (s *screen) of(name string) *screen { return &screen{story: s, name: name} }

// process is a running command line.
type process struct {
	*screen
	line      string
	interrupt func()
	done      chan struct{}
	code      int
}

func (p *process) running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

func (p *process) end() {
	p.interrupt()
	<-p.done
}

// spawn starts a command line in the office. No word of it may contain a space.
func (d *drill) spawn(line string) *process {
	tool, _, _ := strings.Cut(line, " ")
	return d.spawnOn(d.office.Dial, d.story.of(tool), line)
}

func (d *drill) spawnOn(network direct.Dial, out *screen, line string) *process {
	d.tell("$ %s", line)
	args := strings.Fields(strings.ReplaceAll(os.ExpandEnv(line), "'", ""))
	ctx, interrupt := context.WithCancel(direct.WithNetwork(d.ctx, network))
	p := &process{screen: out, line: line, interrupt: interrupt, done: make(chan struct{})}
	d.Cleanup(p.end)
	go func() {
		defer close(p.done)
		defer interrupt()
		if args[0] == "curl" {
			p.code = curl(ctx, args[2], args[3], p)
		} else {
			p.code = program.Run(ctx, tools[args[0]](strings.NewReader(""), p, p), args)
		}
	}()
	return p
}

// curl does what curl --fail -X METHOD URL does.
func curl(ctx context.Context, method, url string, out io.Writer) (code int) {
	client := direct.HTTP(1, nil)
	defer client.CloseIdleConnections()
	request, _ := http.NewRequestWithContext(ctx, method, url, nil)
	answer, err := client.Do(request)
	if err != nil {
		fmt.Fprintln(out, err)
		return 7
	}
	defer answer.Body.Close()
	if _, err := io.Copy(out, answer.Body); err != nil || answer.StatusCode != http.StatusOK {
		return 22
	}
	return 0
}

// run runs a command line, and confirms what it asks. Its exit code must be among codes, or 0 if there are none.
func (d *drill) run(line string, codes ...int) *process {
	d.Helper()
	p := d.finish(d.spawn(line), append(slices.Clone(codes), 0, 2)...)
	if p.code == 2 && strings.Contains(p.String(), "add --no-confirm") {
		p = d.spawn(line + " --no-confirm")
	}
	return d.finish(p, codes...)
}

func (d *drill) finish(p *process, codes ...int) *process {
	d.Helper()
	select {
	case <-p.done:
	case <-time.After(5 * time.Minute):
		d.Fatalf("%s doesn't end", p.line)
	}
	if !slices.Contains(codes, p.code) && (len(codes) > 0 || p.code != 0) {
		d.Fatalf("%s: exit code %d, want %v\n%s", p.line, p.code, codes, p)
	}
	return p
}
