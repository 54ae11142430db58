package processes

import (
	"net"
	"os/exec"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// A host answers, and doesn't while its cable is cut or it can't send or receive.
func TestNetwork(t *testing.T) {
	t.Parallel()
	if apart, err := Apart("^TestNetwork$", t.Output()); !apart {
		mustDo(t, "apart", err)
		return
	}
	n, err := NewNetwork(2)
	mustDo(t, "network", err)
	defer func() { mustDo(t, "close", n.Close()) }()
	echo, err := net.ListenPacket("udp", net.JoinHostPort(Home, "0"))
	mustDo(t, "listen", err)
	defer echo.Close()
	go func() {
		b := make([]byte, 1)
		for {
			_, from, err := echo.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = echo.WriteTo(b, from)
		}
	}()
	_, port, err := net.SplitHostPort(echo.LocalAddr().String())
	mustDo(t, "port", err)
	answers := func() bool {
		script := "exec 3<>/dev/udp/" + Home + "/" + port + "; echo x >&3; read -t 1 -n 1 -u 3 reply"
		line := append(n.hosts[1].wrapper(), "bash", "-c", script)
		return exec.Command(line[0], line[1:]...).Run() == nil
	}
	// A cable needs a moment until it carries packets.
	testkit.Eventually(t, "the first answer", answers)
	for name, cut := range map[string]func(int) error{"cut": n.Cut, "mute": n.Mute, "deaf": n.Deafen} {
		mustDo(t, name, cut(1))
		if answers() {
			t.Errorf("%s: the host answers", name)
		}
		mustDo(t, "heal", n.Heal(1))
		testkit.Eventually(t, "an answer after "+name, answers)
	}
}
