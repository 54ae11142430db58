// Package feedtest provides a partition's log in memory, with replicas that serve it over real
// sockets or a network in memory. Tests of the feed and of its readers use it. Replicas can lag, be
// truncated, altered, stopped and started again.
package feedtest

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

const StartTime = int64(1795255200000000000)

// History is the log that a partition's raft group has committed. All replicas share it.
type History struct {
	mu struct {
		sync.Mutex
		entries []raftpb.Entry // from index 1 on
		marks   []feed.Mark
		stamps  []event.Stamp // of the events
		last    event.Stamp
		changed chan struct{}

		consumers map[string]event.Position
	}
	names   event.Names
	scratch event.Scratch
}

// NewHistory returns an empty log.
func NewHistory() *History {
	h := &History{names: event.Names{"", "dc-a"}}
	h.mu.last = event.Stamp{Cluster: "dc-a", Namespace: "default", Partition: 3}
	h.mu.marks = []feed.Mark{{}}
	h.mu.changed = make(chan struct{})
	return h
}

// SetID gives the history an id. Call it before the first Append. Without an id, it is the history
// of an older program.
func (h *History) SetID(id event.History) { h.mu.last.History = id }

// Append adds an entry and returns its position. If ev is nil, the entry is no event.
func (h *History) Append(term uint64, ev *event.Event) event.Position {
	h.mu.Lock()
	defer h.mu.Unlock()
	e := raftpb.Entry{Term: term, Index: uint64(len(h.mu.entries) + 1)}
	at := event.Position{Term: term, Index: e.Index}
	if ev != nil {
		e.Data = event.Append(nil, ev)
	}
	h.mu.entries = append(h.mu.entries, e)
	if ev != nil && ev.Term == term {
		h.names = slices.Clone(h.names).Add(ev.Clusters)
	}
	if ev != nil && ev.Term == term && len(ev.Mutations) > 0 {
		st := h.mu.last
		st.Prev, st.PrevChain, st.Position = st.Position, st.Chain, at
		st.Chain = event.NextChain(st.PrevChain, &st, ev, h.names, &h.scratch)
		h.mu.last = st
		h.mu.stamps = append(h.mu.stamps, st)
		if len(h.mu.stamps)%4 == 0 {
			h.mu.marks = append(h.mu.marks, feed.Mark{Index: at.Index, LastEvent: at, Chain: st.Chain})
		}
	}
	close(h.mu.changed)
	h.mu.changed = make(chan struct{})
	return at
}

// Set appends an event that sets one key. Its time is one second after that of the entry before.
func (h *History) Set(term uint64, key, value string) event.Position {
	h.mu.Lock()
	t := StartTime + int64(len(h.mu.entries)+1)*int64(time.Second)
	h.mu.Unlock()
	v := event.Version{Time: t, Cluster: 1}
	return h.Append(term, &event.Event{Time: t, Term: term, Mutations: []event.Mutation{
		{Op: event.OpSet, Type: event.TypeString, Key: []byte(key), Value: []byte(value), Version: v, Floor: v, ExpiryVersion: v, Command: "set"},
	}})
}

// Fill appends n entries, a third of which are no events.
func (h *History) Fill(term uint64, n int) {
	for i := range n {
		switch i % 6 {
		case 2:
			h.Append(term, nil)
		case 4: // evaluated in another term: rejected
			h.Append(term, &event.Event{Time: 1, Term: term - 1, Mutations: []event.Mutation{{Op: event.OpDel, Key: []byte("rejected")}}})
		default:
			h.Set(term, fmt.Sprintf("key:%d", i), fmt.Sprintf("value %d", i))
		}
	}
}

// Stamps returns the stamps of all events.
func (h *History) Stamps() []event.Stamp {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.mu.stamps)
}

// Replica is a Source over a history, with its own truncation. A test can stop it from applying
// entries.
type Replica struct {
	// Bytes is the size that the replica reports for its log.
	Bytes atomic.Uint64

	h      *History
	mu     sync.Mutex
	oldest feed.Mark
	hold   uint64 // index of the last entry that it may apply; 0: no limit
	// Tamper alters the entries that the replica reads. Set it before the replica serves.
	Tamper func(raftpb.Entry) raftpb.Entry
	// StateCalls is the number of calls of Next after which a state is lost; 0 means never. Set it
	// before the replica serves.
	StateCalls int
	leads      func() bool // reports whether it leads; nil: always
	lone       atomic.Bool
}

// NewReplica returns a replica of a history that no node serves.
func NewReplica(h *History) *Replica { return &Replica{h: h} }

// Hold stops the replica from applying entries after index. 0 removes the limit.
func (r *Replica) Hold(index uint64) {
	r.h.mu.Lock()
	defer r.h.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hold = index
	close(r.h.mu.changed)
	r.h.mu.changed = make(chan struct{})
}

// Lone says whether the replica knows no leader.
func (r *Replica) Lone(lone bool) { r.lone.Store(lone) }

// Led implements feed.LedSource.
func (r *Replica) Led() bool { return !r.lone.Load() }

func (r *Replica) appliedLocked() uint64 {
	if n := uint64(len(r.h.mu.entries)); r.hold == 0 || n < r.hold {
		return n
	}
	return r.hold
}

// ClusterID returns "dc-a".
func (r *Replica) ClusterID() string { return "dc-a" }

// State returns the replica's state as of its last applied entry.
func (r *Replica) State() (feed.State, error) {
	r.h.mu.Lock()
	defer r.h.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	applied := r.appliedLocked()
	st := feed.State{Oldest: r.oldest, Names: r.h.names, History: r.h.mu.last.History, Head: feed.Mark{Index: applied}}
	for i := range r.h.mu.stamps {
		if s := &r.h.mu.stamps[i]; s.Position.Index <= applied {
			st.Head.LastEvent, st.Head.Chain = s.Position, s.Chain
		}
	}
	st.Bytes = r.Bytes.Load()
	if applied > 0 {
		st.Applied = event.Position{Term: r.h.mu.entries[applied-1].Term, Index: applied}
	}
	return st, nil
}

// Mark returns the last mark at or before index. There is a mark after every fourth event.
func (r *Replica) Mark(index uint64) (feed.Mark, bool, error) {
	r.h.mu.Lock()
	defer r.h.mu.Unlock()
	for _, m := range slices.Backward(r.h.mu.marks) {
		if m.Index <= index {
			return m, true, nil
		}
	}
	return feed.Mark{}, false, nil
}

// Truncate removes the log up to the last mark at or before index, and returns the mark.
func (r *Replica) Truncate(index uint64) feed.Mark {
	m, _, _ := r.Mark(index)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.oldest = m
	return m
}

// TruncateBare removes the log up to index, as the installation of a snapshot does.
func (r *Replica) TruncateBare(index uint64) {
	r.h.mu.Lock()
	defer r.h.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	m := feed.Mark{Index: index}
	for i := range r.h.mu.stamps {
		if s := &r.h.mu.stamps[i]; s.Position.Index <= index {
			m.LastEvent, m.Chain = s.Position, s.Chain
		}
	}
	r.oldest = m
}

// WaitApplied waits until the replica has applied an entry after index above.
func (r *Replica) WaitApplied(ctx context.Context, above uint64) (uint64, error) {
	for {
		r.h.mu.Lock()
		r.mu.Lock()
		applied, changed := r.appliedLocked(), r.h.mu.changed
		r.mu.Unlock()
		r.h.mu.Unlock()
		if applied > above {
			return applied, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// NewLogReader returns a reader of the history. The reader fails at entries that this replica has
// truncated.
func (r *Replica) NewLogReader(from uint64) feed.LogReader { return &logReader{r: r, next: from} }

type logReader struct {
	r    *Replica
	next uint64
}

func (l *logReader) Next(upTo uint64) ([]raftpb.Entry, error) {
	l.r.h.mu.Lock()
	defer l.r.h.mu.Unlock()
	l.r.mu.Lock()
	defer l.r.mu.Unlock()
	if l.next <= l.r.oldest.Index {
		return nil, raft.ErrCompacted
	}
	if l.next > upTo {
		return nil, nil
	}
	end := min(upTo, l.next+4095)
	entries := l.r.h.mu.entries[l.next-1 : end]
	if l.r.Tamper != nil {
		entries = slices.Clone(entries)
		for i := range entries {
			entries[i] = l.r.Tamper(entries[i])
		}
	}
	l.next = end + 1
	return entries, nil
}

func (l *logReader) Close() {}

// Cell is a cluster with one partition, default-3. Each node is a gRPC server with its own socket.
type Cell struct {
	t      testing.TB
	h      *History
	leader atomic.Int64 // index of the leading node
	Nodes  []*Node
	// Listen and Dial put further servers and clients on the cell's network.
	Listen func(address string) (net.Listener, error)
	Dial   []grpc.DialOption
	// Connect is the function in Dial, for a cell in memory.
	Connect direct.Dial
}

// Node is one gRPC server of a cell and its directory.
type Node struct {
	Address string
	Replica *Replica // nil: the node has no replica
	Feed    *feed.Server
	// Options are the server's options. They take effect at the next Start.
	Options feed.Options

	server  *grpc.Server
	served  chan struct{}
	cell    *Cell
	streams atomic.Int64
}

// Streams returns the number of subscriptions since the node was made.
func (n *Node) Streams() int64 { return n.streams.Load() }

// NewCell starts n nodes, each with a replica of h. They stop when the test ends. Node 0 is the
// leader: see SetLeader.
func NewCell(t testing.TB, h *History, n int) *Cell {
	listen := func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	return (&Cell{t: t, h: h, Listen: listen}).start(n)
}

// NewCellInMemory is NewCell for a test in a bubble. Clients must use the cell's Dial.
func NewCellInMemory(t testing.TB, h *History, n int) *Cell {
	host := memnet.New().Host()
	c := &Cell{t: t, h: h, Listen: host.Listen, Connect: host.Dial}
	c.Dial = []grpc.DialOption{c.Connect.Option()}
	return c.start(n)
}

func (c *Cell) start(n int) *Cell {
	for i := range n {
		leads := func() bool { return c.leader.Load() == int64(i) }
		nd := &Node{cell: c, Replica: &Replica{h: c.h, leads: leads}, Options: feed.Options{Bookmark: 20 * time.Millisecond, Linger: time.Millisecond}}
		nd.Options.PeerDial = c.Dial
		c.Nodes = append(c.Nodes, nd)
	}
	for _, nd := range c.Nodes {
		nd.Start("127.0.0.1:0")
	}
	c.t.Cleanup(func() {
		for _, nd := range c.Nodes {
			nd.Stop()
		}
	})
	return c
}

// Start makes the node serve at an address. A stopped node can reuse its old address.
func (n *Node) Start(at string) {
	l, err := n.cell.Listen(at)
	if err != nil {
		n.cell.t.Fatal(err)
	}
	n.Address = l.Addr().String()
	count := func(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
		n.streams.Add(1)
		return handler(srv, stream)
	}
	n.server = grpc.NewServer(append(feed.ServerOptions(), grpc.StreamInterceptor(count))...)
	n.Feed = feed.NewServer(n, n.Options)
	n.Feed.Register(n.server)
	n.served = make(chan struct{})
	go func() {
		defer close(n.served)
		n.server.Serve(l)
	}()
}

// Stop ends the node as a crash does: every stream breaks.
func (n *Node) Stop() {
	n.server.Stop()
	<-n.served // Serve has returned and closed the listener
}

// Source returns the node's replica.
func (n *Node) Source(namespace string, partition uint32) (feed.Source, error) {
	switch {
	case namespace != "default" || partition != 3:
		return nil, feed.ErrUnknown
	case n.Replica == nil:
		return nil, feed.ErrNotHere
	}
	return n.Replica, nil
}

// Partitions returns the cell's only partition.
func (n *Node) Partitions(_ context.Context, namespace string) ([]feed.Partition, error) {
	if namespace != "default" {
		return nil, feed.ErrUnknown
	}
	p := feed.Partition{Number: 3}
	if i := n.cell.leader.Load(); i >= 0 {
		p.Leader = n.cell.Nodes[i].Address
	}
	for _, nd := range n.cell.Nodes {
		if nd.Replica != nil {
			p.Replicas = append(p.Replicas, nd.Address)
		}
	}
	return []feed.Partition{p}, nil
}

// Addresses returns the addresses of all nodes.
func (c *Cell) Addresses() []string {
	var all []string
	for _, n := range c.Nodes {
		all = append(all, n.Address)
	}
	return all
}

// ForgetMarks removes all marks except the one at the beginning of the log.
func (h *History) ForgetMarks() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.marks = []feed.Mark{{}}
}
