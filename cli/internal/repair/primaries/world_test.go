package primaries

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

// The model's world has three clusters. Each has two partitions, and may get a database of one partition.
var ids = [3]string{"dc-a", "dc-b", "dc-c"}

const (
	dbPart = 2
	silent = -1 // a view of a cluster that doesn't answer
)

// A database exists before it learns its namespace's role, and stores that role later still.
const (
	dbAbsent uint8 = iota
	dbTold
	dbServing
)

// The changefeed of a cluster.
const (
	feedAbsent uint8 = iota
	feedRunning
	feedBehind // paused
	feedDrained
)

// table gives small numbers to values, so that states are cheap to compare.
type table[K comparable, V any] struct {
	ids    map[K]int32
	values []V
}

func (t *table[K, V]) id(key K, value V) int32 {
	id, ok := t.ids[key]
	if !ok {
		if t.ids == nil {
			t.ids = map[K]int32{}
		}
		id = int32(len(t.values))
		t.ids[key], t.values = id, append(t.values, value)
	}
	return id
}

func remember[K comparable, V any](m map[K]V, key K, compute func() V) V {
	v, ok := m[key]
	if !ok {
		v = compute()
		m[key] = v
	}
	return v
}

// book is a cluster's record, with all its earlier ones. before is silent for the first.
type book struct{ record, before int32 }

// node is a cluster's namespace.
type node struct {
	cluster int
	book    int32
	parts   [3]primacy.Partition
	db      uint8
}

// world is a state of the model. One write stands for all: whichever would be lost can be that one.
type world struct {
	nodes [3]int32
	// written is 1 + the partition of the write. has says which clusters have it, and got[to][from] which
	// checkpoints cover it.
	written uint8
	has     [3]bool
	got     [3][3]bool
	feeds   [3]uint8

	begins, takes, closes uint8
}

func (w *world) wrote(cluster, part int) bool { return w.has[cluster] && int(w.written) == part+1 }

// clusters runs the nodes' real functions on the model's states.
type clusters struct {
	records   table[string, primacy.Record]
	books     table[book, book]
	nodes     table[node, node]
	calls     table[string, *primacy.Call]
	histories [][]int32 // by book
	served    map[serving]int32
	sides     map[int32]*primacy.Side
	// tamper changes what a node does with a call, to take a check out.
	tamper func(*primacy.Holder, *primacy.Call)
}

func (c *clusters) record(r primacy.Record) int32 { return c.records.id(string(r.Encode()), r) }
func (c *clusters) node(n node) int32             { return c.nodes.id(n, n) }

func (c *clusters) call(call *primacy.Call) int32 {
	key, _ := json.Marshal(call)
	return c.calls.id(string(key), call)
}

func (c *clusters) start(cluster int, open bool) int32 {
	role := primacy.Partition{Switched: !open, Closed: !open}
	first := book{c.record(primacy.Record{}.Current(role)), silent}
	return c.node(node{cluster: cluster, book: c.books.id(first, first), parts: [3]primacy.Partition{role, role}})
}

// history returns a cluster's records, the newest first.
func (c *clusters) history(id int32) []int32 {
	for n := len(c.histories); n <= int(id); n++ {
		b := c.books.values[n]
		if c.histories = append(c.histories, []int32{b.record}); b.before != silent {
			c.histories[n] = slices.Concat(c.histories[n], c.histories[b.before])
		}
	}
	return c.histories[id]
}

func (c *clusters) current(id int32) *primacy.Record {
	return &c.records.values[c.books.values[c.nodes.values[id].book].record]
}

func newSide(cluster int, r primacy.Record) *primacy.Side {
	return &primacy.Side{Cluster: ids[cluster], Hash: store.HashCRC16, Recorded: true, Record: r}
}

func part(number int, role primacy.Partition) primacy.Part {
	p := primacy.Part{
		Namespace: "n", Number: uint32(number), History: 1, Closed: role.Closed, Revision: role.Revision,
		LastEvent: role.LastEvent,
	}
	if number == dbPart {
		p.Namespace, p.Number = "n_db1", 0
	}
	return p
}

// side returns what a tool reads now.
func (c *clusters) side(id int32) *primacy.Side {
	return remember(c.sides, id, func() *primacy.Side {
		n := c.nodes.values[id]
		s := newSide(n.cluster, *c.current(id))
		s.Partitions = []primacy.Part{part(0, n.parts[0]), part(1, n.parts[1])}
		if n.db != dbAbsent {
			s.Partitions = append(s.Partitions, part(dbPart, n.parts[dbPart]))
		}
		if n.db == dbTold {
			s.Partitions[dbPart].Error = "it has no role yet"
		}
		return s
	})
}

// view returns a record as a tool reads it when all partitions have followed it. The tool does no less with
// such a view than with one of lagging partitions.
func (c *clusters) view(cluster int, record int32) *primacy.Side {
	if record == silent {
		return &primacy.Side{Cluster: ids[cluster]}
	}
	r := c.records.values[record]
	s := newSide(cluster, r)
	role := primacy.Partition{Closed: !r.State.Open(), OrderMark: store.OrderMark{Revision: r.Ordered}}
	s.Partitions = []primacy.Part{part(0, role), part(1, role)}
	return s
}

// serving is all that the result of a request depends on. It has a call or the order of a record.
type serving struct {
	node, call, order int32
	part, takes       uint8
	covered, wrote    bool
}

// decide delivers a call to a cluster's record.
func (c *clusters) decide(w world, cluster int, call int32) world {
	covered := true
	if g := c.calls.values[call].Grant; g != nil {
		from := int(g.Ends.Cluster[3] - 'a')
		for _, end := range g.Ends.Logs {
			checkpoint := new(store.Sender)
			if w.got[cluster][from] {
				checkpoint.Reached = store.MutationPosition{Position: end.Position, Done: store.AllDone}
			}
			covered = covered && end.Lag(checkpoint).Covered()
		}
	}
	key := serving{w.nodes[cluster], call, silent, 0, w.takes, covered, w.wrote(cluster, 0)}
	w.nodes[cluster] = remember(c.served, key, func() int32 { return c.serve(key) })
	return w
}

// follow delivers the order of a record to a partition.
func (c *clusters) follow(w world, cluster, part int, record int32) world {
	key := serving{w.nodes[cluster], silent, record, uint8(part), 0, false, w.wrote(cluster, part)}
	w.nodes[cluster] = remember(c.served, key, func() int32 { return c.serve(key) })
	return w
}

func (c *clusters) serve(s serving) int32 {
	n := c.nodes.values[s.node]
	h := primacy.Holder{Cluster: ids[n.cluster], History: 1, Role: n.parts[s.part]}
	var request primacy.Request
	if s.call == silent {
		request.Order = new(c.records.values[s.order].Order())
	} else {
		if h.Record = *c.current(s.node); h.Record.Revision == 0 {
			h.Record = primacy.Record{}
		}
		request.Call, request.Evidence = new(*c.calls.values[s.call]), c.evidence(s)
		if c.tamper != nil {
			c.tamper(&h, request.Call)
		}
	}
	var last event.Position
	if s.wrote {
		last = event.Position{Term: 1, Index: 1}
	}
	// The clock is far ahead of all grants, and moves on with each failover.
	after, err := h.Serve(request, s.part == 0, last, 100*int64(s.takes+1))
	if _, refused := errors.AsType[primacy.Refusal](err); refused {
		return s.node
	}
	if n.parts[s.part] = after.Role; after.Record.Revision != h.Record.Revision {
		next := book{c.record(after.Record), n.book}
		n.book = c.books.id(next, next)
	}
	return c.node(n)
}

// evidence leaves out a database that has inherited the closing, because that may have been created after
// the node has looked.
func (c *clusters) evidence(s serving) primacy.Evidence {
	n, side := c.nodes.values[s.node], *c.side(s.node)
	if n.db == dbTold && n.parts[dbPart].Closed && n.parts[dbPart].Revision == side.Ordered {
		side.Partitions = side.Partitions[:dbPart]
	}
	return primacy.Evidence{Ends: side.Ends(), ClosedAt: side.Ordered, Covered: s.covered}
}

// open returns the partitions of a cluster that take writes.
func (c *clusters) open(id int32) (parts [3]bool) {
	n := &c.nodes.values[id]
	return [3]bool{!n.parts[0].Closed, !n.parts[1].Closed, n.db == dbServing && !n.parts[dbPart].Closed}
}

func (c *clusters) describe(w world) (text string) {
	for i, id := range w.nodes {
		r := c.current(id)
		text += fmt.Sprintf("%s: %s %d, open %v; ", ids[i], r.State, r.Generation, c.open(id))
	}
	return text + fmt.Sprintf("write in %v; changefeeds %v", w.has, w.feeds)
}

func (c *clusters) newest(w world, cluster int) int32 {
	return c.books.values[c.nodes.values[w.nodes[cluster]].book].record
}
