package switchover_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/repair/switchover"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// inDatabase creates a database if necessary, and returns the cluster with a client of it.
func inDatabase(t *testing.T, s *pairtest.Side, number int) *pairtest.Side {
	t.Helper()
	err := s.Peer.AtLeader(pairtest.Context(t), "default", 0, func(conn *grpc.ClientConn) error {
		req := &replaypb.OpenDatabaseRequest{Namespace: "default", Number: uint32(number)}
		_, err := replaypb.NewReplayClient(conn).OpenDatabase(pairtest.Context(t), req)
		return err
	})
	var client *redis.Client
	if err == nil {
		client, err = s.Peer.Redis(pairtest.Context(t), database.Name("default", number), "")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return &pairtest.Side{ID: fmt.Sprintf("database %d of %s", number, s.ID), Client: client}
}

// write writes a key into a database whatever its role is, and leaves the database open.
func write(t *testing.T, s *pairtest.Side, number int) {
	t.Helper()
	db := inDatabase(t, s, number)
	if _, err := s.Peer.SetRole(pairtest.Context(t), database.Name("default", number), false); err != nil {
		t.Fatal(err)
	}
	pairtest.MustSet(t, db, "job", fmt.Sprint(number))
}

// A namespace is switched with all its databases: 1 is there before, 2 is first used after the
// checks, and only the second cluster has 3.
func TestDatabases(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		pair := &pairtest.Pair{A: pairtest.NewSide(t, "dc-a", 1), B: pairtest.NewSide(t, "dc-b", 1)}
		w := &world{Pair: pair, dir: t.TempDir()}
		w.B.SetClosed(t, true)
		pairtest.Adopt(t, w.A, w.B)
		options := func(say func(switchover.Line)) switchover.Options {
			o := w.options(t, w.A, w.B, say)
			o.Namespaces, o.NoReverse = []string{"default"}, true
			return o
		}
		write(t, w.A, 1)
		refusal(t, switchover.Planned(pairtest.Context(t), options(nil)), "database default_db1 of dc-a hasn't reached dc-b")

		stop := pairtest.Carry(t, w.A, w.B)
		pairtest.Arrives(t, inDatabase(t, w.B, 1), "job", "1")
		write(t, w.B, 3)
		refusal(t, switchover.Planned(pairtest.Context(t), options(nil)), "clients can write to dc-b")
		w.B.SetClosed(t, true)
		refusal(t, switchover.Planned(pairtest.Context(t), options(nil)), "only dc-b has this database, with 1 key")
		write(t, w.B, 3)
		if err := inDatabase(t, w.B, 3).Client.Del(t.Context(), "job").Err(); err != nil {
			t.Fatal(err)
		}
		w.B.SetClosed(t, true)

		diedWith(t, options, func(l switchover.Line) bool { return l.Step == "stop-writes" && l.State == switchover.Done })
		one := inDatabase(t, w.A, 1)
		if !pairtest.ClosedTo(t, one) {
			t.Error("database 1 wasn't closed")
		}
		if err := switchover.Abort(pairtest.Context(t), options(nil)); err != nil || pairtest.ClosedTo(t, one) {
			t.Fatalf("database 1 wasn't opened again: %v", err)
		}

		again := 0
		o := options(func(l switchover.Line) {
			if l.State == switchover.Warning && strings.Contains(l.Message, "default_db2. The switch begins again") {
				again++
			}
			if l.Step == "check" && l.State == switchover.Done && again == 0 {
				write(t, w.A, 2)
			}
			if l.Step == "check" && again > 0 && pairtest.ClosedTo(t, w.A) {
				t.Error("clients wait for the new database")
			}
		})
		if err := switchover.Planned(pairtest.Context(t), o); err != nil || again != 1 {
			t.Fatalf("it began again %d times: %v", again, err)
		}
		stop()
		switched := func() {
			t.Helper()
			for number, want := range map[int]string{1: "1", 2: "2", 3: ""} {
				a, b := inDatabase(t, w.A, number), inDatabase(t, w.B, number)
				got := b.Client.Get(t.Context(), "job").Val()
				if got != want || !pairtest.ClosedTo(t, a) || pairtest.ClosedTo(t, b) {
					t.Errorf("database %d isn't switched, or has %q", number, got)
				}
			}
		}
		switched()

		// A database with the old roles doesn't count as switched. It can be switched by itself.
		for s, closed := range map[*pairtest.Side]bool{w.A: false, w.B: true} {
			if _, err := s.Peer.SetRole(pairtest.Context(t), "default_db1", closed); err != nil {
				t.Fatal(err)
			}
		}
		refusal(t, switchover.Planned(pairtest.Context(t), options(nil)), "clients can still write to a part of dc-a")
		pairtest.Carry(t, w.A, w.B)
		o = options(nil)
		o.Namespaces, o.Force = []string{"default_db1"}, true
		if err := switchover.Planned(pairtest.Context(t), o); err != nil {
			t.Fatal(err)
		}
		switched()
	})
}
