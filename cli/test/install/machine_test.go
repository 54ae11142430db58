package install

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// apart builds the packages, and is like ownNetwork.
func apart(t *testing.T) bool {
	t.Helper()
	dist(t, "*.tar.gz") // building may need the real network
	return ownNetwork(t)
}

// ownNetwork reports whether the test has a network of its own, with a switch and without a route out. If not, it
// runs the test again in one, and the caller returns.
func ownNetwork(t *testing.T) bool {
	t.Helper()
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

// debian returns a root file system: see the script.
func debian(t *testing.T, kind string) string {
	t.Helper()
	testkit.NeedsProcess(t)
	return filepath.Join(strings.TrimSpace(run(t, source(t, "deployments/toolchain/debian/install.sh"))), kind)
}

// machine is a Debian with systemd on the switch: see testdata/machine.sh.
type machine struct {
	address string
	cgroup  string // its directory, which is named like the address
	off     func() // ends all its processes at once
}

// bootMachines boots machines with the addresses 1 and so on in a network. They share /backup.
func bootMachines(t *testing.T, network string, n int, options ...string) (all []*machine) {
	t.Helper()
	options = append(options, "--bind="+t.TempDir()+":/backup", "--bind=/dev/fuse")
	mount := strings.Fields(run(t, "findmnt", "-nt", "cgroup2", "-o", "TARGET"))[0]
	own := regexp.MustCompile(`(?m)^0::(.*)`).FindStringSubmatch(read(t, "/proc/self/cgroup"))[1]
	groups, err := os.MkdirTemp(mount+own, "zankv-")
	must(t, err)
	t.Cleanup(func() { must(t, try("find", groups, "-depth", "-type", "d", "-delete")) })
	for i := range n {
		m := &machine{address: fmt.Sprint(network, i+1)}
		m.cgroup = filepath.Join(groups, m.address)
		m.start(t, options)
		all = append(all, m)
	}
	for _, m := range all {
		m.awaitBoot(t)
	}
	return all
}

func (m *machine) start(t *testing.T, options []string) {
	must(t, os.Mkdir(m.cgroup, 0o755))
	group, err := os.Open(m.cgroup)
	must(t, err)
	defer group.Close()
	var console bytes.Buffer
	cmd := exec.Command("testdata/machine.sh", append([]string{debian(t, "host"), t.TempDir()}, options...)...)
	cmd.Stdout, cmd.Stderr = &console, &console
	cmd.SysProcAttr = &syscall.SysProcAttr{
		UseCgroupFD: true, CgroupFD: int(group.Fd()), Pdeathsig: syscall.SIGKILL,
		Cloneflags:   syscall.CLONE_NEWPID | syscall.CLONE_NEWNET,
		Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWCGROUP, // with this, Go also makes all mounts private
	}
	power, err := cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	m.off = sync.OnceFunc(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	t.Cleanup(func() {
		journal, err := m.run("journalctl -n 12 -o cat -u zankv -u placedriver -u 'zankv-[bs]*'; systemctl --failed -q")
		if m.off(); err != nil {
			journal = console.String()
		}
		if t.Failed() {
			t.Logf("%s:\n%s", m.address, journal[max(0, len(journal)-3000):])
		}
	})
	pid := strconv.Itoa(cmd.Process.Pid)
	ip(t, nil, "link add cable"+pid+" type veth peer name eth0 netns "+pid, "link set cable"+pid+" master switch up")
	ip(t, []string{"nsenter", "--target", pid, "--net"},
		"link set lo up", "addr add "+m.address+"/8 dev eth0", "link set eth0 up")
	must(t, power.Close())
}

func (m *machine) run(command string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	defer cancel()
	return processes.Output(ctx, "env", "MACHINES="+filepath.Dir(m.cgroup), "testdata/ssh", "root@"+m.address, command)
}

func (m *machine) awaitBoot(t *testing.T) {
	t.Helper()
	processes.Await(t, "the boot of "+m.address, func(context.Context) error {
		_, err := m.run("[ ! -e /run/rebooting ] && systemctl is-active multi-user.target")
		return err
	})
}

func (m *machine) reboot(t *testing.T) {
	t.Helper()
	_, err := m.run("touch /run/rebooting && systemctl --no-block reboot")
	must(t, err)
	m.awaitBoot(t)
}
