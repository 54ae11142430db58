package primacy

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// The model check in cli/internal/repair/primaries covers planned switches between healthy clusters. These
// tests have what lies outside it: calls by hand, restarts, rebuilt clusters, and the stored form.

const clock = 1000

func send(t *testing.T, h *Holder, c *Call, found Evidence) error {
	t.Helper()
	if !c.Kind.ByHand() {
		c.Revision = new(h.Record.Revision)
	}
	after, err := h.Serve(Request{Call: c, Evidence: found}, true, event.Position{}, clock)
	if err != nil && !reflect.DeepEqual(after, *h) {
		t.Errorf("%v, but the partition has changed to %+v", err, after)
	}
	*h = after
	return err
}

func standby(id string) Peer { return Peer{Rank: Rank{Cluster: id}, History: 7, State: Standby} }

func TestByHand(t *testing.T) {
	h := &Holder{Cluster: "b"}
	for i, step := range []struct {
		call *Call
		want string
	}{
		{ByHand(false, 0), "shared 1000 false"},
		{ByHand(true, 0), "standby 1000 false"},
		{ByHand(false, 2000), "primary 2000 true"},
		{ByHand(true, 1999), "primary 2000 true"},
		{&Call{Kind: Yield, Rank: Rank{Generation: 2000, Cluster: "a"}}, "primary 2000 true"},
		{ByHand(false, 0), "shared 2000 true"},
		{&Call{Kind: Yield, Rank: Rank{Generation: 2000, Cluster: "c"}}, "standby 2000 true"},
		{ByHand(true, 3000), "standby 2000 true"},
		{ByHand(false, 0), "shared 3001 false"}, // above what it has heard, although its clock is behind
	} {
		if err := send(t, h, step.call, Evidence{}); err != nil {
			t.Fatal(err)
		}
		r, once := h.Record, *h
		if got := fmt.Sprint(r.State, " ", r.Generation, r.Sole); got != step.want || h.Role.Closed == r.State.Open() {
			t.Errorf("step %d: %s with %+v, want %s", i, got, h.Role, step.want)
		}
		if err := send(t, h, step.call, Evidence{}); err != nil || !reflect.DeepEqual(once, *h) {
			t.Errorf("step %d: a repetition gives %+v, %v", i, h, err)
		}
	}
}

func TestOrdersLeaveStartClosed(t *testing.T) {
	h := &Holder{Cluster: "a"}
	if err := send(t, h, ByHand(false, 2000), Evidence{}); err != nil {
		t.Fatal(err)
	}
	order := h.Record.Order()
	other := Partition{}.Follow(order, event.Position{})
	other.Closed, h.Role.Closed = true, true
	if current := h.Record.Current(h.Role); current.State != Standby || current.Order().Revision != 0 {
		t.Errorf("after the restart: %+v", current)
	}
	if !other.Follow(order, event.Position{}).Closed {
		t.Error("a repeated order has opened a partition")
	}
	if order.ByHand = true; other.Follow(order, event.Position{}).Closed {
		t.Error("an operator can't open the partition")
	}
}

func TestNoOpeningBelowHeard(t *testing.T) {
	p, err := Partition{}.Switch(ByHand(true, 50), clock)
	if err != nil || !p.Follow(Order{Revision: 1, Generation: 49}, event.Position{}).Closed {
		t.Errorf("it opens below the generation for which it has closed: %v", err)
	}
	if p.Follow(Order{Revision: 1, Generation: 51}, event.Position{}).Closed {
		t.Error("it doesn't open above it")
	}
}

func TestLeavingRefusesOpening(t *testing.T) {
	h := &Holder{Cluster: "a"}
	if err := send(t, h, &Call{Kind: Begin, To: standby("b")}, Evidence{}); err != nil {
		t.Fatal(err)
	}
	_, single := Partition{}.Follow(h.Record.Order(), event.Position{}).Switch(ByHand(false, 0), clock)
	if whole := send(t, h, ByHand(false, 0), Evidence{}); whole == nil || single == nil {
		t.Errorf("the namespace: %v, a partition: %v", whole, single)
	}
}

// A grant closes a third cluster only if that can't have writes of its own.
func TestSole(t *testing.T) {
	open := Peer{Rank: Rank{Generation: 5000, Cluster: "c"}, State: Shared, Open: true}
	for i, c := range []struct {
		sole   bool
		others []Peer
		want   bool
	}{
		{false, nil, true}, {false, []Peer{standby("c")}, true}, {false, []Peer{{}}, false}, {true, []Peer{{}}, true},
		{false, []Peer{open}, false}, {true, []Peer{open}, false},
	} {
		h := &Holder{Cluster: "a", Role: Partition{Generation: 10, Sole: c.sole}}
		if err := send(t, h, &Call{Kind: Begin, To: standby("b"), Others: c.others}, Evidence{}); err != nil {
			t.Fatal(err)
		}
		if h.Record.Switch.Sole != c.want {
			t.Errorf("case %d: want %v", i, c.want)
		}
	}
}

const storedGrant = `{"revision":1001,"ordered":1001,"state":"standby","heard":{"generation":1,"cluster":"b","sole":true},` +
	`"switch":{"id":"s","to":{"cluster":"b","history":"0000000000000007","state":"standby"},"nodes":["b:1"],"was":"primary",` +
	`"sole":true,"changefeeds":[{"id":"f","drained":true}],"grant":{"to":{"generation":1,"cluster":"b","sole":true},` +
	`"history":"0000000000000007","ends":{"cluster":"a","partition_hash":"crc16","partitions":1,` +
	`"logs":[{"namespace":"n","partition":0,"history":"0000000000000003","position":"2-9"}]}}}}`

func TestGrant(t *testing.T) {
	a := &Holder{Cluster: "a"}
	ends := &Ends{"a", store.HashCRC16, 1, []End{{"n", 0, 3, event.Position{Term: 2, Index: 9}}}}
	commit := &Call{Kind: Commit, To: standby("b"), Feeds: []Feed{{ID: "f", Drained: true}}}
	if err := send(t, a, &Call{Kind: Begin, To: standby("b"), Switch: "s", Nodes: []string{"b:1"}},
		Evidence{}); err != nil {
		t.Fatal(err)
	}
	if send(t, a, commit, Evidence{Ends: ends, ClosedAt: 1}) == nil {
		t.Error("the partitions of an earlier closing count")
	}
	if err := send(t, a, commit, Evidence{Ends: ends,
		ClosedAt: a.Record.Ordered}); string(a.Record.Encode()) != storedGrant {
		t.Fatalf("%v: the record is\n%s", err, a.Record.Encode())
	}
	stored, err := DecodeRecord([]byte(storedGrant))
	if err != nil || !reflect.DeepEqual(stored, a.Record) {
		t.Fatalf("%+v, %v", stored, err)
	}
	for want, b := range map[string]Holder{
		"no grant for c":      {Cluster: "c", History: 7},
		"b was rebuilt":       {Cluster: "b", History: 8},
		"b was opened after":  {Cluster: "b", History: 7, Role: Partition{Generation: 1}},
		"b lacks writes of a": {Cluster: "b", History: 7},
	} {
		if err := send(t, &b, &Call{Kind: Accept, Grant: stored.Switch.Grant},
			Evidence{}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A checkpoint covers an event only if it has all its mutations, in the same history, after a complete sync.
func TestLag(t *testing.T) {
	end := End{"n", 0, 3, event.Position{Term: 2, Index: 9}}
	at := func(term, index uint64, done uint32) store.MutationPosition {
		return store.MutationPosition{Position: event.Position{Term: term, Index: index}, Done: done}
	}
	for i, c := range []struct {
		from *store.Sender
		want uint64
	}{
		{nil, 9},
		{&store.Sender{Reached: at(2, 5, store.AllDone)}, 4},
		{&store.Sender{Reached: at(2, 9, 3)}, 1},
		{&store.Sender{Reached: at(2, 9, store.AllDone), History: 3}, 0},
		{&store.Sender{Reached: at(3, 10, 0)}, 0},
		{&store.Sender{Reached: at(3, 10, 0), History: 4}, 9},
		{&store.Sender{Reached: at(3, 10, 0), Sync: new(store.FullSync)}, 1},
	} {
		if lag := end.Lag(c.from); lag.Entries != c.want || lag.Covered() != (c.want == 0) {
			t.Errorf("case %d: %+v, want %d entries", i, lag, c.want)
		}
	}
}
