// Package pairtest runs clusters of one node in a test's process, for tests of the tools and of replication.
//
// The clusters are those of package virtual. Run a test in a [Bubble], and give [Context] to all that connects. Outside
// of one, the clusters listen on loopback, where other processes reach them. Package realpair has clusters with etcd
// and RocksDB, for one test of each command.
//
//zankv:test system
package pairtest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/peer/equal"
	"github.com/zankv/zankv/replay/syncer"
)

// Pair is two clusters with replication positions for each other. Clients write to A, and B is
// closed to them.
type Pair struct {
	A, B *Side
}

// New starts a Pair. Both clusters are empty, so it adopts their current positions and needs no
// full sync.
func New(t testing.TB) *Pair {
	t.Helper()
	w := &Pair{A: NewSide(t, "dc-a", 2), B: NewSide(t, "dc-b", 3)}
	w.B.SetClosed(t, true)
	Adopt(t, w.A, w.B)
	return w
}

// Adopt sets the positions from which changes go from one cluster to the other without a full sync.
// Both must have the same content.
func Adopt(t testing.TB, from, to *Side) {
	t.Helper()
	adopt(t, from, to, equal.AdoptOptions{})
}

// AdoptDiffering is Adopt for clusters whose content differs, and stays so.
func AdoptDiffering(t testing.TB, from, to *Side) {
	t.Helper()
	adopt(t, from, to, equal.AdoptOptions{Force: true, Tries: 1})
}

func adopt(t testing.TB, from, to *Side, o equal.AdoptOptions) {
	t.Helper()
	source, err := equal.Dial([]string{from.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	target, err := equal.Dial([]string{to.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer target.Close()
	if _, err := equal.Adopt(Context(t), source, target, Namespace, o); err != nil {
		t.Fatal(err)
	}
}

// Carry runs a syncer between two clusters, like `zankv-cdc sync`, until the test ends or stop is
// called.
func Carry(t testing.TB, from, to *Side) (stop func()) {
	t.Helper()
	return Sync(t, from.GRPC, to.GRPC)
}

// Sync is Carry for a source and a target that are each a gRPC address or a kafka:// URI.
func Sync(t testing.TB, source, target string) (stop func()) {
	t.Helper()
	s, err := syncer.Open(Context(t), syncer.Options{
		Source: []string{source}, Target: []string{target}, Dial: []grpc.DialOption{direct.Network(Context(t)).Option()},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(Context(t)))
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("sync from %s to %s: %v", source, target, err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}

// Set writes a key.
func Set(ctx context.Context, s *Side, key, value string) error {
	return s.Client.Set(ctx, key, value, 0).Err()
}

// MustSet writes a key.
func MustSet(t testing.TB, s *Side, key, value string) {
	t.Helper()
	if err := Set(t.Context(), s, key, value); err != nil {
		t.Fatalf("%s: %v", s.ID, err)
	}
}

// Arrives waits until a key has this value in a cluster. Keys of other partitions may still be on
// their way: see AllArrives.
func Arrives(t testing.TB, s *Side, key, value string) {
	t.Helper()
	testkit.Await(t, key+" in "+s.ID, func() error {
		got, err := s.Client.Get(t.Context(), key).Result()
		if err == nil && got != value {
			err = fmt.Errorf("it is %q, want %q", got, value)
		}
		return err
	})
}

// AllArrives waits until to has every write that from has acknowledged. Changes are ordered only from
// one partition to one partition. So it writes a marker key for each such pair, and waits for all.
func AllArrives(t testing.TB, from, to *Side) {
	t.Helper()
	value := fmt.Sprint(lastMarker.Add(1))
	markers := map[[2]uint32]string{}
	for i := range 1000 { // enough for every pair of a few partitions
		key := fmt.Sprintf("marker:%s:%d", from.ID, i)
		markers[[2]uint32{from.cut.PartitionOf([]byte(key)), to.cut.PartitionOf([]byte(key))}] = key
	}
	for _, key := range markers {
		MustSet(t, from, key, value)
	}
	for _, key := range markers {
		Arrives(t, to, key, value)
	}
}

var lastMarker atomic.Int64

// ClosedTo reports whether the cluster refuses writes of clients.
func ClosedTo(t testing.TB, s *Side) bool {
	t.Helper()
	err := Set(t.Context(), s, "probe", "x")
	if err != nil && !strings.Contains(err.Error(), "only allowing syncer write") {
		t.Fatalf("%s: %v", s.ID, err)
	}
	return err != nil
}
