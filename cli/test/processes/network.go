package processes

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

// Network is a network of hosts whose cables a test can cut. Each host is a network namespace with a
// virtual cable to one switch. This process is at the switch, under the address Home. It must be in a
// network namespace of its own (see Apart), so that nothing of this reaches the machine's network.
// It all ends with this process.
type Network struct{ hosts []*host }

// host is a network namespace. Its holder keeps it while processes on it restart.
type host struct {
	address string
	cable   string // the name of its end at the switch
	holder  *exec.Cmd
	hold    io.Closer
}

const (
	// Home is the address of this process on a Network.
	Home = "10.99.0.1"
	// Subnet holds all addresses of a Network.
	Subnet = "10.99.0.0/24"
)

// apartEnv is set in a process that Apart has started.
const apartEnv = "ZANKV_APART"

// IsApart reports whether Apart has started this process.
func IsApart() bool { return os.Getenv(apartEnv) != "" }

// Apart reports whether this process has a network namespace of its own. If not, it runs the test
// program again in one, for the tests that a pattern names, with its output to out. Users other than
// root need a kernel that lets them create namespaces.
func Apart(tests string, out io.Writer) (apart bool, err error) {
	if IsApart() {
		return true, nil
	}
	cmd := exec.Command(os.Args[0], "-test.run", tests, "-test.v")
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Env = append(os.Environ(), apartEnv+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Cloneflags: syscall.CLONE_NEWNET}
	cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS // so that its mounts end with it
	if !root() {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	if err := cmd.Run(); err != nil {
		return false, fmt.Errorf("processes: %s in a network of its own: %w", tests, err)
	}
	return false, nil
}

// NewNetwork returns a network with this many hosts. There can be one in a process.
func NewNetwork(hosts int) (*Network, error) {
	n := &Network{}
	err := errors.Join(
		ip("link set lo up"),
		ip("link add switch type bridge"),
		ip("addr add "+Home+"/24 dev switch"),
		ip("link set switch up"))
	for i := 0; i < hosts && err == nil; i++ {
		err = n.add()
	}
	if err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// ip runs the command of this name from iproute2.
func ip(line string) error { return command("ip", strings.Fields(line)...) }

func command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("processes: %s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return nil
}

func (n *Network) add() error {
	number := len(n.hosts)
	h := &host{address: fmt.Sprintf("10.99.0.%d", 10+number), cable: "cable" + strconv.Itoa(number), holder: exec.Command("cat")}
	h.holder.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET}
	var err error
	if h.hold, err = h.holder.StdinPipe(); err != nil {
		return fmt.Errorf("processes: network: %w", err)
	}
	if err := h.holder.Start(); err != nil {
		return fmt.Errorf("processes: network: %w", err)
	}
	n.hosts = append(n.hosts, h)
	for _, line := range []string{
		fmt.Sprintf("link add %s type veth peer name eth0 netns %d", h.cable, h.holder.Process.Pid),
		fmt.Sprintf("link set %s master switch up", h.cable),
	} {
		if err := ip(line); err != nil {
			return err
		}
	}
	return errors.Join(h.ip("link set lo up"), h.ip("addr add "+h.address+"/24 dev eth0"), h.ip("link set eth0 up"))
}

// wrapper returns the words to put before the command line of a process on the host.
func (h *host) wrapper() []string {
	return []string{"nsenter", "--target", strconv.Itoa(h.holder.Process.Pid), "--net", "--"}
}

func (h *host) ip(line string) error {
	words := append(h.wrapper(), "ip")
	return command(words[0], append(words[1:], strings.Fields(line)...)...)
}

// Cut pulls a host's cable. Heal plugs it in again.
func (n *Network) Cut(host int) error { return ip("link set " + n.hosts[host].cable + " down") }

// Inside returns the words to put before the command line of a program that is to run on a host.
func (n *Network) Inside(host int) []string { return n.hosts[host].wrapper() }

// Address returns a host's IP address.
func (n *Network) Address(host int) string { return n.hosts[host].address }

// Mute lets a host receive and not send.
func (n *Network) Mute(host int) error { return n.hosts[host].ip("route replace blackhole " + Subnet) }

// Deafen lets a host send and not receive.
func (n *Network) Deafen(host int) error {
	h := n.hosts[host]
	return h.ip("route replace blackhole " + h.address + " table local")
}

// Heal ends Cut, Mute and Deafen.
func (n *Network) Heal(host int) error {
	h := n.hosts[host]
	return errors.Join(
		ip("link set "+h.cable+" up"),
		h.ip("route replace local "+h.address+" dev eth0 table local"),
		h.ip("route replace "+Subnet+" dev eth0 src "+h.address))
}

// Close ends the hosts. The processes on them must have ended.
func (n *Network) Close() error {
	var errs []error
	for _, h := range n.hosts {
		errs = append(errs, h.hold.Close(), h.holder.Wait())
	}
	return errors.Join(append(errs, ip("link delete switch"))...)
}
