package install

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// page is the commands of a page of the manual: the "sh" blocks, in their order.
type page []block

type block struct{ heading, commands string }

func readPage(t *testing.T, name string) (p page) {
	t.Helper()
	part := regexp.MustCompile("(?ms)^#+ ([^\n]*)|^```sh\n(.*?)^```$")
	heading := ""
	for _, m := range part.FindAllStringSubmatch(read(t, source(t, "deployments/manual"), name), -1) {
		if m[1] != "" {
			heading = m[1]
		} else {
			p = append(p, block{heading, m[2]})
		}
	}
	return p
}

// find returns the index of the first block below the heading that begins with prefix.
func (p page) find(t *testing.T, prefix string) int {
	t.Helper()
	i := slices.IndexFunc(p, func(b block) bool { return strings.HasPrefix(b.heading, prefix) })
	if i < 0 {
		t.Fatalf("the page has no commands below a heading %q", prefix)
	}
	return i
}

// shell is the terminal on the reader's own machine. It ends at the first command that fails.
type shell struct {
	t   *testing.T
	dir string // the working directory
	in  io.Writer
	out *os.File
}

// newShell starts bash in an empty directory, with testdata/ssh for these machines.
func newShell(t *testing.T, machines []*machine) *shell {
	t.Helper()
	tools := t.TempDir()
	must(t, os.Symlink(source(t, "cli/test/install/testdata/ssh"), filepath.Join(tools, "ssh")))
	for _, m := range machines {
		must(t, os.Symlink(m.cgroup, filepath.Join(tools, m.address)))
	}
	s := &shell{t: t, dir: t.TempDir()}
	cmd := exec.Command("bash", "-e")
	cmd.Dir = s.dir
	cmd.Env = []string{"PATH=" + tools + ":/usr/bin:/bin", "HOME=" + s.dir, "MACHINES=" + tools}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	out, w, err := os.Pipe()
	must(t, err)
	defer w.Close()
	s.out, cmd.Stdout, cmd.Stderr = out, w, w
	s.in, err = cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // it may have ended
		_ = cmd.Wait()
		out.Close()
	})
	return s
}

// follow runs blocks of a page, and returns their output.
func (s *shell) follow(blocks page) (output string) {
	s.t.Helper()
	for _, b := range blocks {
		began := time.Now()
		output += s.run(b.commands)
		s.t.Logf("%4.1f s  %s", time.Since(began).Seconds(), b.heading)
	}
	return output
}

// run runs commands, and returns their output.
func (s *shell) run(commands string) string {
	s.t.Helper()
	const done = "the commands are done\n"
	// bash -e ignores a failure before && or ||, so look at the last status too.
	_, err := fmt.Fprintf(s.in, "{\n%s\n[ $? = 0 ]\n} < /dev/null\nprintf %q\n", commands, done)
	must(s.t, err)
	must(s.t, s.out.SetReadDeadline(time.Now().Add(testkit.Patience)))
	output, lines := "", bufio.NewReader(s.out)
	for !strings.HasSuffix(output, done) {
		line, err := lines.ReadString('\n')
		if output += line; err != nil {
			s.t.Fatalf("%s\nfails (%v):\n%s", commands, err, output[max(0, len(output)-4000):])
		}
	}
	return strings.TrimSuffix(output, done)
}
