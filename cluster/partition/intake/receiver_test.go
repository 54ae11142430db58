package intake

import (
	"fmt"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// applied is a Core that has nothing but applied state.
type applied struct {
	Core
	store *store.Store
}

func (a applied) Store() *store.Store { return a.store }

// leading returns the Receiver of a leader whose partition has the given rows of its own.
func leading(t *testing.T, opts Options, rows ...event.OwnChange) *Receiver {
	t.Helper()
	e, err := mem.Open("", mem.Options{})
	must(t, err)
	t.Cleanup(func() { _ = e.Close() })
	s, err := store.Open(e, store.Identity{Cluster: "dc-b", Namespace: "default", Partition: opts.Partition}, nil)
	must(t, err)
	a := s.NewApply()
	must(t, a.Event(event.Position{Term: 1, Index: 2}, &event.Event{Term: 1, Time: 1, Own: rows}))
	must(t, a.Commit())
	r, hooks := New(applied{store: s}, opts)
	must(t, hooks.Begin(NumberClusters("dc-b", nil)))
	return r
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A change waits for a cluster only as far as that cluster's senders have keys of this partition.
func TestStrangersHoldNothingUp(t *testing.T) {
	const base = int64(1e18)
	from := func(n uint32, time int64) event.OwnChange {
		return store.SenderChange(store.SenderID{Cluster: "dc-c", Namespace: "default", Partition: n}, &store.Sender{Partitions: 4, Hash: meta.HashCRC16, Time: time})
	}
	cut := store.Partitioning{Hash: meta.HashCRC16, Partitions: 4}
	r := leading(t, Options{Cluster: "dc-b", Cut: cut, Partition: 1}, from(0, base-1800e9), from(1, base-600e9), from(2, base-1700e9))
	if got := r.reachedOf("dc-c"); got != base-600e9 {
		t.Errorf("the cluster is waited for at %d, want %d", got, base-600e9)
	}
}

// A batch of an earlier term may be dropped only after the next term has begun. That changes
// nothing in the next term's counts.
func TestLateDropOfAnEarlierTerm(t *testing.T) {
	r := leading(t, Options{Cluster: "dc-b"})
	hooks := Hooks{r}
	record := func(id byte) *Batch {
		b := &Batch{Event: &event.Event{}}
		r.putRow(b, []byte{rowRecord, id}, []byte("content"), 0, nil)
		return b
	}
	late := record(1)
	must(t, hooks.Begin(NumberClusters("dc-b", nil)))
	current := record(2)
	hooks.Settle(late, false)
	if c := r.conflicts.counts; c.records != 1 || len(r.conflicts.flying) != 1 {
		t.Errorf("%+v, %d rows in flight: want the record of the current term", c, len(r.conflicts.flying))
	}
	hooks.Settle(current, false)
	if c := r.conflicts.counts; c.records != 0 || len(r.conflicts.flying) != 0 {
		t.Errorf("%+v, %d rows in flight after all were dropped", c, len(r.conflicts.flying))
	}
}

// Whether changes are removed from a batch, or the batch is dropped: the leader remembers nothing of
// them that a later batch would write or wait for.
func TestRevertedChangesAreForgotten(t *testing.T) {
	r := leading(t, Options{Cluster: "dc-b"})
	memory := func() string { return fmt.Sprint(r.conflicts.counts, len(r.conflicts.flying), len(r.moving)) }
	before := memory()
	for how, revert := range map[string]func(*Batch){
		"removed": func(b *Batch) { b.cut(0) },
		"dropped": func(b *Batch) { Hooks{r}.Settle(b, false) },
	} {
		b := &Batch{Event: &event.Event{}}
		r.putRow(b, []byte{rowRecord, 1}, []byte("content"), 0, nil)
		r.putRow(b, []byte{rowRecord, 1}, []byte("more content"), len("content")+2, nil)
		must(t, r.diverge(b, &conflict.Record{Key: []byte("k"), Source: conflict.Place{Cluster: "dc-a"}}))
		r.hold(b, move{rowKey: "a sender"})
		if memory() == before {
			t.Fatal("the leader doesn't know of the changes")
		}
		if revert(b); memory() != before {
			t.Errorf("%s: %s, before %s", how, memory(), before)
		}
	}
}

// A key that has diverged is forgotten when its healing is applied.
func TestHealedKeysAreForgotten(t *testing.T) {
	r := leading(t, Options{Cluster: "dc-b"})
	key := []byte("k")
	for i, change := range []func(*Batch){
		func(b *Batch) {
			must(t, r.diverge(b, &conflict.Record{Key: key, Source: conflict.Place{Cluster: "dc-a"}}))
		},
		func(b *Batch) { r.heal(b, key) },
	} {
		b := &Batch{Event: &event.Event{Term: 1, Time: int64(2 + i)}}
		change(b)
		a := r.core.Store().NewApply()
		must(t, a.Event(event.Position{Term: 1, Index: uint64(3 + i)}, b.Event))
		must(t, a.Commit())
		Hooks{r}.Settle(b, true)
		if diverged, flying := len(r.conflicts.keys), len(r.conflicts.flying); diverged != 1-i || flying != 0 {
			t.Errorf("after change %d: %d keys have diverged, %d rows are in flight", i, diverged, flying)
		}
	}
}

func TestGrowthBeforeTheFirstFullSyncIsNoRebuild(t *testing.T) {
	at := store.Sender{Partitions: 2, History: store.FormerHistory}
	got := leading(t, Options{Cluster: "dc-b"}).describeSender(&at, Life{History: 7, Born: 100})
	if !got.NeedsSync || got.Why != "there was no full sync yet" {
		t.Errorf("got %+v", got)
	}
}

// The partitions of a link begin one by one. A later one's full sync needs the tombstones too.
func TestWatermarkWaitsForAllPartitionsOfASender(t *testing.T) {
	now := time.Unix(2e9, 0)
	opts := Options{Cluster: "dc-b", Cut: store.Partitioning{Hash: meta.HashCRC16, Partitions: 1}}
	opts.Replication.TombstoneTTL = 24 * time.Hour
	at := store.Sender{Partitions: 2, Hash: meta.HashCRC16, Time: now.UnixNano()}
	at.Reached.Position = event.Position{Term: 2, Index: 5}
	var rows []event.OwnChange
	for n, want := range []time.Time{now.Add(-24 * time.Hour), now} {
		id := store.SenderID{Cluster: "dc-a", Namespace: "default", Partition: uint32(n)}
		rows = append(rows, store.SenderChange(id, &at))
		if got, err := leading(t, opts, rows...).confirmedTime(now); err != nil || got != want.UnixNano() {
			t.Errorf("with %d of 2 senders: got %v, %v; want %v", len(rows), time.Unix(0, got), err, want)
		}
	}
}
