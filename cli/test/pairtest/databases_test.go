package pairtest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/replay/syncer"
)

// selected returns the side with a client of another database.
func selected(t *testing.T, s *Side, number int) *Side {
	o := *s.Client.Options()
	o.DB = number
	db := *s
	db.Client = redis.NewClient(&o)
	t.Cleanup(func() { db.Client.Close() })
	return &db
}

// run runs a syncer until the test ends.
func run(t *testing.T, o syncer.Options) *syncer.Syncer {
	s, err := syncer.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- s.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := errors.Join(<-ended, s.Close()); err != nil {
			t.Error(err)
		}
	})
	return s
}

// onlyTopology is a node that has no other call.
type onlyTopology struct {
	replaypb.UnimplementedReplayServer
	top *replaypb.TopologyResponse
}

func (n onlyTopology) Topology(context.Context, *replaypb.TopologyRequest) (*replaypb.TopologyResponse, error) {
	return n.top, nil
}

func serveTopology(t *testing.T, top *replaypb.TopologyResponse) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := grpc.NewServer()
	replaypb.RegisterReplayServer(g, onlyTopology{top: top})
	go func() { _ = g.Serve(l) }()
	t.Cleanup(g.Stop)
	return l.Addr().String()
}

// Databases reach a cluster that has never used them, in both directions, and whether their first
// write comes before the syncer's start or after it. If a target can't have one, that shows.
func TestDatabasesAreCarried(t *testing.T) {
	a, b := NewSide(t, "dc-a", 1), NewSide(t, "dc-b", 2)
	a1, b1 := selected(t, a, 1), selected(t, b, 1)
	MustSet(t, a1, "early", "a")
	if err := a1.Client.Set(t.Context(), "expiring", "a", time.Hour).Err(); err != nil {
		t.Fatal(err)
	}
	run(t, syncer.Options{
		Source: []string{a.GRPC}, Target: []string{b.GRPC}, Namespaces: []string{Namespace}, NormalInit: true,
	})
	troubled := map[string]*syncer.Syncer{}
	for reason, top := range map[string]*replaypb.TopologyResponse{
		"of a release that can't create databases": {Cluster: "old", Namespaces: []string{"default"}},
		"no database in cluster taken": {
			Cluster: "taken", Namespaces: []string{"default", "default_db1"}, NamesDatabases: true,
		},
	} {
		troubled[reason] = run(t, syncer.Options{Source: []string{a.GRPC}, Target: []string{serveTopology(t, top)}})
	}
	Carry(t, b, a)
	created := func(in *Side, name string) {
		t.Helper()
		testkit.Await(t, name+" in "+in.ID, func() error {
			_, err := in.Peer.Topology(t.Context(), name)
			return err
		})
	}
	created(b, "default_db1")
	Arrives(t, b1, "early", "a")
	Arrives(t, b1, "expiring", "a")
	if left := b1.Client.TTL(t.Context(), "expiring").Val(); left < time.Minute {
		t.Errorf("the key expires in %v, want nearly an hour", left)
	}

	a2, b2 := selected(t, a, 2), selected(t, b, 2)
	MustSet(t, b2, "late", "b")
	created(a, "default_db2")
	Arrives(t, a2, "late", "b")
	MustSet(t, a2, "back", "a")
	Arrives(t, b2, "back", "a")

	for reason, s := range troubled {
		testkit.Eventually(t, "trouble: "+reason, func() bool {
			return slices.ContainsFunc(s.Partitions(), func(p syncer.Partition) bool {
				trouble := p.Running.Progress.Trouble
				return p.Namespace == "default_db1" && trouble != nil && strings.Contains(trouble.Reason, reason)
			})
		})
	}
	for want, err := range map[string]error{
		"want 1 to 15":  b.Peer.OpenDatabase(t.Context(), Namespace, 16),
		"no namespace":  b.Peer.OpenDatabase(t.Context(), "none", 1),
		"is a database": b.Peer.OpenDatabase(t.Context(), "default_db1", 1),
		"<nil>":         b.Peer.OpenDatabase(t.Context(), Namespace, 1),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("OpenDatabase: got %v, want %q", err, want)
		}
	}
}
