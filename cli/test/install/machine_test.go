package install

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/zankv/zankv/cli/test/processes"
)

// apart reports whether the test has a network of its own, with a switch for machines. If not, it
// runs the test again in one, and the caller returns.
func apart(t *testing.T) bool {
	t.Helper()
	dist(t, "*.tar.gz") // building may need the real network
	inside, err := processes.Apart("^"+t.Name()+"$", t.Output())
	must(t, err)
	if inside {
		ip(t, nil, "link set lo up", "link add switch type bridge", "link set switch address 02:00:00:00:00:01",
			"addr add 10.0.0.1/8 dev switch", "link set switch up")
	}
	return inside
}

// ip runs commands of iproute2, each behind the words of wrapper.
func ip(t *testing.T, wrapper []string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		run(t, append(wrapper, strings.Fields("ip "+line)...)...)
	}
}

// machine is an empty computer on the switch: see testdata/machine.sh.
type machine struct {
	address string
	root    string // its root directory, without the mounts
	pid     string // of its first process
	off     func() // ends all its processes at once
}

// newMachine starts a machine. Each volume is DIRECTORY:PLACE. A test that fails shows the end of
// each file in the machine's /var/log.
func newMachine(t *testing.T, name, address string, volumes ...string) *machine {
	t.Helper()
	m := &machine{address: address, root: t.TempDir()}
	cmd := exec.Command("testdata/machine.sh", append([]string{m.root, name}, volumes...)...)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS,
		Unshareflags: syscall.CLONE_NEWNS, // with this, Go also makes all mounts private
	}
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	m.pid = strconv.Itoa(cmd.Process.Pid)
	m.off = sync.OnceFunc(func() {
		in.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("machine %s: %v", name, err)
		}
	})
	t.Cleanup(func() {
		m.off()
		if t.Failed() {
			m.showLogs(t, name)
		}
	})
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatalf("machine %s doesn't start: %v", name, err)
	}
	cable := "cable" + m.pid
	ip(t, nil, fmt.Sprintf("link add %s type veth peer name eth0 netns %s", cable, m.pid),
		"link set "+cable+" master switch up")
	ip(t, []string{"nsenter", "--target", m.pid, "--net"},
		"link set lo up", "addr add "+address+"/8 dev eth0", "link set eth0 up")
	return m
}

func (m *machine) showLogs(t *testing.T, name string) {
	logs, _ := filepath.Glob(filepath.Join(m.root, "var/log/*.log"))
	for _, log := range logs {
		text := read(t, log)
		t.Logf("%s, %s:\n%s", name, filepath.Base(log), text[max(0, len(text)-1000):])
	}
}
