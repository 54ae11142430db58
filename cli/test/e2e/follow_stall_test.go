package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// TestThawedPrimaryRefuses freezes all nodes of the primary, and fails over while writes wait in their sockets.
func TestThawedPrimaryRefuses(t *testing.T) { // not parallel, because the peer has only 2 s to answer
	w := newCentres(t)
	must(t, "SET", plain(t, w.a.Nodes[0].Bound("default")).Set(t.Context(), "balance", 10, 0).Err())
	survivor := plain(t, w.b.Nodes[0].Bound("default"))
	testkit.Await(t, "the standby's copy", func() error { return survivor.Get(t.Context(), "balance").Err() })
	eventually(t, "status", "--clusters", nodesOf(w.a)+","+nodesOf(w.b)) // the other partition's full sync may be later
	var clients []net.Conn
	for _, n := range w.a.Nodes {
		for range 4 {
			conn, err := net.Dial("tcp", n.Bound("default"))
			must(t, "connect", err)
			defer conn.Close()
			clients = append(clients, conn)
			_, err = io.WriteString(conn, "PING\r\n")
			must(t, "PING", err)
			_, err = bufio.NewReader(conn).ReadString('\n')
			must(t, "PING", err)
		}
	}
	for _, p := range w.syncers {
		p.Kill()
	}

	for _, n := range w.a.Nodes {
		n.Signal(syscall.SIGSTOP)
		defer n.Signal(syscall.SIGCONT)
	}
	frozen := time.Now()
	t.Log(succeeds(t, built.Repair, "failover", "--to", nodesOf(w.b), "--from-nodes", nodesOf(w.a),
		"--state", filepath.Join(w.dir, "failover.json")))
	testkit.Await(t, "a stall, and the new primary's answer", func() error {
		if _, err := processes.Get(t.Context(), w.b.Nodes[0].HTTP(), "/primary/default"); err != nil {
			return err
		}
		if stood := time.Since(frozen); stood < 2*time.Second {
			return fmt.Errorf("it has stood for %v", stood)
		}
		return nil
	})
	for _, conn := range clients {
		_, err := io.WriteString(conn, "INCR balance\r\n")
		must(t, "INCR", err)
	}
	for _, n := range w.a.Nodes {
		n.Signal(syscall.SIGCONT)
	}

	for _, conn := range clients {
		must(t, "deadline", conn.SetDeadline(time.Now().Add(testkit.Patience)))
		if reply, _ := bufio.NewReader(conn).ReadString('\n'); strings.HasPrefix(reply, ":") { // or it is disconnected
			t.Errorf("the old primary acknowledged INCR with %q", reply)
		}
	}
	checkRoles(t, w.b, w.a)
	if got, err := plain(t, w.a.Nodes[0].Bound("default")).Get(t.Context(), "balance").Result(); got != "10" {
		t.Errorf("the old primary has %q and %v, want 10", got, err)
	}
}
