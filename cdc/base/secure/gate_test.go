package secure

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

func sure[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func wantText(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("got %v, want an error with %q", err, part)
	}
}

const localhost = "127.0.0.1"

var nodeOfA = Peer{Role: Node, Cluster: "a", Name: "n"}

// machine is a process with its files, whose port answers each byte with the same one.
type machine struct {
	t *testing.T
	Files
	*Gate
	modes   atomic.Pointer[Modes]
	host    *memnet.Host
	address string
}

func newMachine(t *testing.T, network *memnet.Network, a *Authority, holder Peer) *machine {
	dir := t.TempDir()
	m := &machine{t: t, host: network.Host()}
	m.Files = Files{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), CA: filepath.Join(dir, "ca")}
	m.set(Accept)
	m.trust(a)
	m.issue(a, holder, localhost)
	return m
}

func (m *machine) set(mode Mode) { m.modes.Store(&Modes{Clients: mode, Nodes: mode}) }

func (m *machine) write(file string, content []byte) {
	if err := os.WriteFile(file, content, 0o600); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) trust(authorities ...*Authority) {
	var all []byte
	for _, a := range authorities {
		all = append(all, a.Cert...)
	}
	m.write(m.CA, all)
}

func (m *machine) issue(a *Authority, holder Peer, host string) {
	p := sure(a.Issue(holder, []string{host}, time.Hour))
	m.write(m.Cert, p.Cert)
	m.write(m.Key, p.Key)
}

func (m *machine) open(cluster string) (err error) {
	m.Gate, err = NewGate(GateOptions{
		Keys: sure(Load(m.Files)), Cluster: cluster, Host: localhost, Dial: m.host.Dial,
		Modes: func() Modes { return *m.modes.Load() }, Logger: slog.New(slog.DiscardHandler),
	})
	return err
}

func (m *machine) start(cluster string, port Port) *machine {
	if err := m.open(cluster); err != nil {
		m.t.Fatal(err)
	}
	var running sync.WaitGroup
	m.t.Cleanup(running.Wait)
	running.Go(func() { _ = m.Run(m.t.Context()) })
	m.serve(m.Listen(sure(m.host.Listen(":0")), port))
	return m
}

func (m *machine) serve(l net.Listener) {
	m.address = l.Addr().String()
	m.t.Cleanup(func() { _ = l.Close(); m.host.Reset() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				_, _ = io.Copy(conn, conn)
			}()
		}
	}()
}

// call connects with the machine's keys, as a tool does.
func (m *machine) call(to *machine) (net.Conn, error) {
	ring := Ring{sure(Load(m.Files))}
	return ring.Client(m.t.Context(), sure(m.host.Dial(m.t.Context(), to.address)), to.address)
}

func echoes(conn net.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	defer func() { _ = conn.SetDeadline(time.Time{}) }()
	_, err := conn.Write([]byte("x"))
	answer := make([]byte, 100)
	n, failed := conn.Read(answer)
	if err = errors.Join(err, failed); err == nil && string(answer[:n]) != "x" {
		return errors.New(string(answer[:n]))
	}
	return err
}

func bubble(t *testing.T, test func(*testing.T, *memnet.Network, *Authority)) {
	testkit.Bubble(t, func(t *testing.T) { test(t, memnet.New(), sure(NewAuthority("first", 24*time.Hour))) })
}

func TestNodesCheckEachOther(t *testing.T) {
	bubble(t, func(t *testing.T, network *memnet.Network, a *Authority) {
		own := newMachine(t, network, a, nodeOfA).start("a", Raft)
		own.set(Prefer)
		foreign := newMachine(t, network, a, Peer{Role: Node, Cluster: "b"}).start("b", GRPC)
		_, err := own.Dial()(t.Context(), foreign.address)
		wantText(t, err, `of cluster "b"`)
		if err := echoes(sure(own.DialAny(nil)(t.Context(), foreign.address))); err != nil {
			t.Errorf("to another cluster: %v", err)
		}
		if echoes(sure(foreign.DialAny(nil)(t.Context(), own.address))) == nil {
			t.Error("raft serves another cluster")
		}
		tool := newMachine(t, network, a, Peer{Role: Operator, Cluster: "a"})
		if echoes(sure(tool.call(own))) == nil {
			t.Error("raft serves an operator")
		}
		tool.serve(sure(Load(tool.Files)).Listen(sure(tool.host.Listen(":0"))))
		_, err = own.DialAny(nil)(t.Context(), tool.address)
		wantText(t, err, "that of operator")

		other := sure(NewAuthority("other", time.Hour))
		unknown := newMachine(t, network, other, Peer{Role: Operator, Cluster: "a"})
		unknown.trust(other, a)
		if conn, err := unknown.call(own); err == nil && echoes(conn) == nil {
			t.Error("a certificate of an unknown authority counts")
		}
	})
}

func TestFallbackOnlyWhileAccepting(t *testing.T) {
	bubble(t, func(t *testing.T, network *memnet.Network, a *Authority) {
		from := newMachine(t, network, a, nodeOfA).start("a", GRPC)
		other := sure(NewAuthority("other", time.Hour))
		to := newMachine(t, network, other, nodeOfA).start("a", GRPC)
		from.trust(a, other)
		time.Sleep(2 * reloadEvery)
		conn := sure(from.Dial()(t.Context(), to.address))
		if err := echoes(conn); err != nil || !strings.Contains(from.Report().Fallbacks[to.address], "doesn't trust") {
			t.Errorf("got %v and %+v, want a connection in clear text", err, from.Report())
		}
		slow := sure(network.Host().Listen(":0"))
		defer slow.Close()
		if _, err := from.Dial()(t.Context(), slow.Addr().String()); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("to a slow server: %v", err)
		}
		from.set(Prefer)
		time.Sleep(2 * reloadEvery)
		if echoes(conn) == nil {
			t.Error("the connection in clear text goes on")
		}
		_, err := from.Dial()(t.Context(), to.address)
		wantText(t, err, "doesn't trust")
	})
}

func TestRemovedAuthorityEndsWhatCannotRenew(t *testing.T) {
	bubble(t, func(t *testing.T, network *memnet.Network, first *Authority) {
		second := sure(NewAuthority("second", time.Hour))
		var m [3]*machine // the last one keeps its certificate
		for i := range m {
			m[i] = newMachine(t, network, first, nodeOfA)
			m[i].trust(first, second)
			m[i].start("a", GRPC)
		}
		tool := newMachine(t, network, first, Peer{Role: Operator, Cluster: "a"})
		conns := map[string]net.Conn{
			"renewed": sure(m[0].Dial()(t.Context(), m[1].address)), "of a tool": sure(tool.call(m[0])),
			"to an old node": sure(m[0].Dial()(t.Context(), m[2].address)),
			"of an old node": sure(m[2].Dial()(t.Context(), m[0].address)),
		}
		for _, one := range m[:2] {
			one.issue(second, nodeOfA, localhost)
			one.trust(second)
		}
		time.Sleep(2 * renewWithin)
		for name, conn := range conns {
			if err := echoes(conn); (err == nil) != (name == "renewed") {
				t.Errorf("the connection %s: %v", name, err)
			}
		}
	})
}

func TestBadFilesLeaveTheOldOnes(t *testing.T) {
	for says, spoil := range map[string]func(*machine, *Authority){
		"holds no certificate": func(m *machine, _ *Authority) { m.write(m.CA, nil) },
		"incomplete":           func(m *machine, a *Authority) { m.write(m.CA, []byte(string(a.Cert)+string(a.Cert[:99]))) },
		"no such file":         func(m *machine, _ *Authority) { _ = os.Remove(m.Key) },
		"does not match":       func(m *machine, a *Authority) { m.write(m.Key, a.Key) },
		"unknown authority":    func(m *machine, _ *Authority) { m.trust(sure(NewAuthority("other", time.Hour))) },
		"not 127.0.0.1":        func(m *machine, a *Authority) { m.issue(a, nodeOfA, "127.0.0.2") },
		"want OU=node, O=a":    func(m *machine, a *Authority) { m.issue(a, Peer{Role: Node, Cluster: "b"}, localhost) },
	} {
		bubble(t, func(t *testing.T, network *memnet.Network, a *Authority) {
			m := newMachine(t, network, a, nodeOfA).start("a", Redis)
			spoil(m, a)
			time.Sleep(2 * reloadEvery)
			wantText(t, errors.New(m.Certificate().Problem), says)
			if err := echoes(sure(newMachine(t, network, a, Peer{}).call(m))); err != nil {
				t.Errorf("%s: %v", says, err)
			}
			m.trust(a)
			m.issue(a, Peer{Role: Node, Cluster: "a", Name: "new"}, localhost)
			time.Sleep(2 * reloadEvery)
			if c := m.Certificate(); c.Name != "new" || c.Problem != "" {
				t.Errorf("%s: after the repair: %+v", says, c)
			}
		})
	}
	bubble(t, func(t *testing.T, network *memnet.Network, a *Authority) {
		m := newMachine(t, network, a, nodeOfA)
		m.issue(a, nodeOfA, "127.0.0.2")
		wantText(t, m.open("a"), "not 127.0.0.1")
	})
}

func TestClientsWithoutTLS(t *testing.T) {
	bubble(t, func(t *testing.T, network *memnet.Network, a *Authority) {
		m := newMachine(t, network, a, nodeOfA).start("a", Redis)
		silent := sure(network.Host().Dial(t.Context(), m.address)) // it delays nobody
		conn := sure(network.Host().Dial(t.Context(), m.address))
		if err := echoes(conn); err != nil || len(m.Report().Plain) != 1 || m.Report().Plain[0].Open != 1 {
			t.Errorf("got %v and %+v, want one open connection", err, m.Report())
		}
		m.set(Require)
		time.Sleep(Remembered)
		if echoes(conn) == nil || len(m.Report().Plain) != 1 || m.Report().Plain[0].Open != 0 {
			t.Errorf("got %+v, want one connection that has ended", m.Report())
		}
		time.Sleep(5 * reloadEvery)
		if len(m.Report().Plain) != 0 {
			t.Errorf("still remembered: %+v", m.Report())
		}
		wantText(t, echoes(silent), "-DENIED")

		rpc := newMachine(t, network, a, nodeOfA).start("a", GRPC)
		rpc.set(Require)
		client := sure(grpc.NewClient("passthrough:///"+rpc.address,
			grpc.WithContextDialer(network.Host().Dial), grpc.WithTransportCredentials(insecure.NewCredentials())))
		_, err := grpc_health_v1.NewHealthClient(client).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
		wantText(t, errors.Join(err, client.Close()), "requires TLS")
		time.Sleep(time.Minute)
	})
}

func TestSettings(t *testing.T) {
	all := Files{Cert: "c", Key: "k", CA: "a"}
	wantText(t, Settings{Files: Files{CA: "a"}}.Validate(), "all three")
	wantText(t, Settings{Files: all, FirstMode: "on"}.Validate(), "want accept")
	wantText(t, Settings{FirstMode: Prefer}.Validate(), "needs tls_cert_file")
	if err := errors.Join(Settings{}.Validate(), Settings{all, Require}.Validate()); err != nil {
		t.Error(err)
	}
}
