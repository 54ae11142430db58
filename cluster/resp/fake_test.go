package resp

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
	"github.com/zankv/zankv/cluster/store"
)

// fakePartition is the state of one partition, shared by its replicas. It is a map that the real
// commands run against.
type fakePartition struct {
	command.View // nil: it would provide collections, which this state doesn't have

	mu     lock
	keys   map[string]*event.Meta
	leader atomic.Uint64 // node id; 0 for none
	// points makes the leader give read points. late makes the other replicas miss them.
	points, late atomic.Bool
	// fault, if set, is called before each write of a batch. Elsewhere stops the batch there;
	// Unknown runs the write and reports that outcome.
	fault atomic.Pointer[func(*command.Request) command.Outcome]
	log   []string // the writes in the order of their evaluation

	version int64
	waits   fakeWaits
	reading atomic.Int64 // running reads of many rows
	walks   atomic.Int64 // calls of Keys
	context command.Context
}

// lock is a mutex that tests may hold while time passes. A goroutine that waits for a sync.Mutex would
// stop the bubble's clock.
type lock chan struct{}

func (l lock) Lock()   { l <- struct{}{} }
func (l lock) Unlock() { <-l }

// transaction runs a queue atomically, unless a watched key has changed.
func (p *fakePartition) transaction(req *command.Request) {
	for _, w := range req.Watched {
		c := command.Context{Now: time.Now().UnixMilli(), View: p}
		if holds, err := c.WatchHolds(&w); err != nil || !holds {
			req.Reply.NullArray()
			return
		}
	}
	req.Reply.Array(len(req.Queue))
	for _, q := range req.Queue {
		one := command.Request{Spec: q.Spec, Args: q.Args, Reply: command.Reply{RESP3: req.Reply.RESP3}}
		p.run(&one, p)
		req.Reply.Buf = append(req.Reply.Buf, one.Reply.Buf...)
	}
}

func (p *fakePartition) Meta(key []byte) (event.Meta, bool, error) {
	m, ok := p.keys[string(key)]
	if !ok {
		return event.Meta{}, false, nil
	}
	return *m, true, nil
}

func (p *fakePartition) Keys(in command.Range, visit func([]byte, *event.Meta) bool) error {
	p.walks.Add(1)
	var all []string
	for k := range p.keys {
		if k >= string(in.From) && (in.To == nil || k < string(in.To)) {
			all = append(all, k)
		}
	}
	if slices.Sort(all); in.Reverse {
		slices.Reverse(all)
	}
	for _, k := range all {
		if m := p.keys[k]; m != nil && !visit([]byte(k), m) {
			break
		}
	}
	return nil
}

func (p *fakePartition) Len() int64 { return int64(len(p.keys)) }

func (p *fakePartition) Emit(m *event.Mutation) {
	switch m.Op {
	case event.OpDel, event.OpExpire:
		delete(p.keys, string(m.Key))
	case event.OpRange:
		for k := range p.keys {
			if k >= string(m.Key) && (len(m.Value) == 0 || k < string(m.Value)) {
				delete(p.keys, k)
			}
		}
	case event.OpExpireAt, event.OpPersist:
		p.keys[string(m.Key)].ExpireAt = m.ExpireAt
	default:
		p.version++
		p.keys[string(m.Key)] = &event.Meta{Type: m.Type, Value: bytes.Clone(m.Value), ExpireAt: m.ExpireAt, Version: event.Version{Time: p.version}}
	}
}

func (p *fakePartition) run(req *command.Request, tx command.Tx) {
	c := &p.context // reused, because the tests measure the front end alone
	c.Spec, c.Args, c.Now, c.View, c.Tx, c.Reply, c.Random = req.Spec, req.Args, time.Now().UnixMilli(), p, tx, &req.Reply, rand.Uint64()
	c.Resume, c.More, c.JSON = nil, nil, true
	for from := len(req.Reply.Buf); ; {
		if err := c.Evaluate(); errors.Is(err, command.ErrMemory) {
			req.Reply.Rewind(from)
			req.Reply.Error(err.Error())
		} else if err != nil {
			panic(err)
		}
		if c.More == nil {
			return
		}
		c.Resume = c.More
	}
}

// fakeReplica is one node's replica. One goroutine runs its submitted batches in order.
type fakeReplica struct {
	prefetched chan string // may be nil

	expected atomic.Bool   // ExpectReads was called
	applied  atomic.Uint64 // the index of Progress
	p        *fakePartition
	node     uint64
	queue    chan fakeBatch
}

type fakeBatch struct {
	reqs []*command.Request
	done func()
}

func (r *fakeReplica) ExpectReads() { r.expected.Store(true) }

func (r *fakeReplica) Prefetch(_ *store.Prefetcher, key []byte) {
	if r.prefetched != nil {
		r.prefetched <- string(key)
	}
}

// Recall decides nothing, because the replica has no log.
func (r *fakeReplica) Recall(_ context.Context, q *command.Recall) ([]command.Verdict, error) {
	return slices.Repeat([]command.Verdict{{Kind: command.LogTooShort}}, len(q.Lanes)), nil
}

func (r *fakeReplica) LacksQuorum() bool { return false }

func (r *fakeReplica) Leading() bool { return r.p.leader.Load() == r.node }

func (r *fakeReplica) ReadPoint() (command.ReadPoint, bool) {
	return command.ReadPoint{Term: 1, Now: time.Now().UnixMilli()}, r.Leading() && r.p.points.Load()
}

func (r *fakeReplica) Progress() command.ReadPoint {
	return command.ReadPoint{Term: min(r.p.leader.Load(), 1), Index: r.applied.Load()}
}

func (r *fakeReplica) Size() (keys, expires int64, ok bool) {
	r.p.mu.Lock()
	defer r.p.mu.Unlock()
	return r.p.Len(), 0, true
}

func (r *fakeReplica) AverageTTL() (float64, error) { return 0, nil }

func (r *fakeReplica) Reach(command.ReadPoint) bool { return !r.p.late.Load() }

func (r *fakeReplica) Read(req *command.Request) bool {
	if !r.Leading() && !req.ReadStale && req.AsOf == 0 {
		return false
	}
	if req.Spec.Flags&command.ManyRows != 0 || req.Reply.Spill != nil {
		r.p.readMany(req)
		return true
	}
	r.p.mu.Lock()
	defer r.p.mu.Unlock()
	r.p.run(req, nil)
	return true
}

// readMany reads without the lock, because a reply in parts takes as long as its client does.
func (p *fakePartition) readMany(req *command.Request) {
	p.reading.Add(1)
	defer p.reading.Add(-1)
	then := &fakePartition{keys: make(map[string]*event.Meta)} // a snapshot
	p.mu.Lock()
	for _, at := range req.Spec.KeyPositions(nil, req.Args) {
		if m := p.keys[string(req.Args[at])]; m != nil {
			then.keys[string(req.Args[at])] = m
		}
	}
	p.mu.Unlock()
	c := &command.Context{Spec: req.Spec, Args: req.Args, Reply: &req.Reply, View: then}
	n := len(req.Reply.Buf)
	err := c.Evaluate()
	if req.Outcome = command.Answered; err == nil {
		return
	}
	if req.Reply.Spilled() {
		req.Reply.Buf, req.Outcome = req.Reply.Buf[:0], command.Unknown
		return
	}
	if req.Reply.Rewind(n); !errors.Is(err, command.ErrMemory) {
		err = errors.New("ERR the state can't be read: " + err.Error())
	}
	req.Reply.Error(err.Error())
}

func (r *fakeReplica) Submit(reqs []*command.Request, done func()) { r.queue <- fakeBatch{reqs, done} }

func (r *fakeReplica) work() {
	for b := range r.queue {
		if r.batch(b) {
			b.done()
		}
	}
}

// batch runs submitted requests. False means that a blocking command waits and is answered later.
func (r *fakeReplica) batch(b fakeBatch) bool {
	r.p.mu.Lock()
	defer r.p.mu.Unlock()
	defer r.p.serveWaits()
	reqs := b.reqs
	for i, req := range reqs {
		outcome := command.Answered
		if !r.Leading() && !req.ReadStale {
			outcome = command.Elsewhere
		} else if fault := r.p.fault.Load(); fault != nil && (req.Spec.Flags&command.Write != 0 || req.Spec == command.Exec) {
			outcome = (*fault)(req)
		}
		if outcome == command.Elsewhere {
			for _, rest := range reqs[i:] {
				rest.Outcome = command.Elsewhere
			}
			return true
		}
		if len(reqs) == 1 && req.Spec.Flags&command.Blocking != 0 {
			if !r.block(req, b.done) {
				return false
			}
			req.Outcome = command.Answered
			return true
		}
		if req.Spec == command.Exec {
			r.p.transaction(req)
		} else {
			r.p.run(req, r.p)
		}
		if req.Spec.Flags&command.Write != 0 && len(r.p.log) < 1000 {
			r.p.log = append(r.p.log, string(bytes.Join(req.Args, []byte(" "))))
		}
		if req.Outcome = outcome; outcome == command.Unknown {
			req.Reply.Buf = req.Reply.Buf[:0]
			req.Reply.Error(unknownOutcome)
		}
	}
	return true
}

// fakeCluster is a set of nodes that share their partitions' state. A test can change the leaders
// at any time.
type fakeCluster struct {
	t          testing.TB
	network    network
	namespaces map[string]*Namespace
	parts      map[string][]*fakePartition
	nodes      []*fakeNode
}

type fakeNode struct {
	cluster  *fakeCluster
	srv      *Server
	node     Node
	replicas map[string][]*fakeReplica
	addr     map[PortKind]string // addresses of the first namespace's ports
	stopGRPC func()
	sees     atomic.Pointer[*Namespace] // if set, this node's configuration for every namespace
	former   atomic.Bool                // the node doesn't know peekWord
}

// intercept changes what other nodes forward to one that is former.
func (n *fakeNode) intercept(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	return next(srv, formerStream{s, n})
}

type formerStream struct {
	grpc.ServerStream
	n *fakeNode
}

func (s formerStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	if req, ok := m.(*forwardpb.Request); ok && s.n.former.Load() {
		for _, l := range req.Lanes {
			l.Commands = bytes.ReplaceAll(l.Commands, []byte("\r\n"+peekWord+"\r\n"), []byte("\r\nnone\r\n"))
		}
	}
	return err
}

func (n *fakeNode) Namespace(name string) (*Namespace, bool) {
	if other := n.sees.Load(); other != nil {
		return *other, *other != nil
	}
	ns, ok := n.cluster.namespaces[name]
	return ns, ok
}

func (n *fakeNode) Namespaces() iter.Seq[*Namespace] { return maps.Values(n.cluster.namespaces) }

func (n *fakeNode) Executor(ns *Namespace, partition int) Executor {
	if r := n.replicas[ns.Name][partition]; r != nil {
		return r
	}
	return nil
}

func (n *fakeNode) Leader(ns *Namespace, partition int) (Node, bool) {
	id := n.cluster.parts[ns.Name][partition].leader.Load()
	if id == 0 {
		return Node{}, false
	}
	return n.cluster.nodes[id-1].node, true
}

func (n *fakeNode) Replicas(*Namespace, int) []Node { return n.Nodes() }

func (n *fakeNode) Nodes() (all []Node) {
	for _, other := range n.cluster.nodes {
		all = append(all, other.node)
	}
	return all
}

func (n *fakeNode) Info(ns *Namespace, section string) []InfoField {
	if section == "keyspace" && ns != nil {
		return []InfoField{{"db0", "keys=0,expires=0,avg_ttl=0"}}
	}
	return nil
}

// newCluster starts nodes on a network in memory. All hold replicas of every partition. Node p mod n
// leads partition p. The first namespace gets a bound port and a cluster port on each node.
func newCluster(t testing.TB, nodes int, change func(*Options), namespaces ...*Namespace) *fakeCluster {
	return newClusterOn(t, memnet.New().Host(), nodes, change, namespaces...)
}

func newClusterOn(t testing.TB, on network, nodes int, change func(*Options), namespaces ...*Namespace) *fakeCluster {
	c := &fakeCluster{t: t, network: on}
	c.namespaces, c.parts = make(map[string]*Namespace), make(map[string][]*fakePartition)
	for _, ns := range namespaces {
		c.namespaces[ns.Name] = ns
		for p := range ns.Partitions {
			part := &fakePartition{mu: make(lock, 1), keys: make(map[string]*event.Meta)}
			part.waits.ended = make(map[*command.Request]command.UnblockHow)
			part.leader.Store(uint64(p%nodes) + 1)
			c.parts[ns.Name] = append(c.parts[ns.Name], part)
		}
	}
	for i := range nodes {
		c.nodes = append(c.nodes, c.newNode(uint64(i)+1))
	}
	for _, n := range c.nodes {
		n.start(t, change, namespaces[0])
	}
	return c
}

// fakeLine calls a node's server directly.
type fakeLine func(question []byte) ([]byte, error)

func (l fakeLine) Ask(question []byte) ([]byte, error) { return l(question) }
func (fakeLine) Close()                                {}

func (c *fakeCluster) openLine(_ context.Context, node uint64) (Line, error) {
	return fakeLine(c.nodes[node-1].srv.ReadPoints), nil
}

func (c *fakeCluster) newNode(id uint64) *fakeNode {
	n := &fakeNode{cluster: c, node: Node{ID: id, Host: "127.0.0.1", Lines: true}, replicas: make(map[string][]*fakeReplica), addr: make(map[PortKind]string)}
	for name, parts := range c.parts {
		for _, p := range parts {
			r := &fakeReplica{p: p, node: id, queue: make(chan fakeBatch, 1024)}
			go r.work()
			c.t.Cleanup(func() { close(r.queue) })
			n.replicas[name] = append(n.replicas[name], r)
		}
	}
	return n
}

func (n *fakeNode) start(t testing.TB, change func(*Options), first *Namespace) {
	opt := Options{Backend: n, NodeID: n.node.ID, OpenLine: n.cluster.openLine}
	opt.DialOptions = []grpc.DialOption{direct.Dial(n.cluster.network.Dial).Option()}
	if change != nil {
		change(&opt)
	}
	srv, err := New(opt)
	if err != nil {
		t.Fatal(err)
	}
	n.srv = srv
	var group sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	group.Go(func() { srv.Run(ctx) })
	listen := func() (net.Listener, int) {
		ln, err := n.cluster.network.Listen("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		return ln, ln.Addr().(*net.TCPAddr).Port
	}
	serve := func(kind PortKind, ns string) int {
		ln, port := listen()
		n.addr[kind] = ln.Addr().String()
		group.Go(func() {
			if err := srv.Serve(ln, kind, ns); err != nil {
				t.Error(err)
			}
		})
		return port
	}
	n.node.RedisPort = serve(SharedPort, "")
	n.node.NamespacePort = serve(NamespacePort, first.Name)
	n.node.ClusterPort = serve(ClusterPort, first.Name)
	ln, port := listen()
	n.node.GRPCPort = port
	g := grpc.NewServer(grpc.MaxRecvMsgSize(maxFrame), grpc.MaxSendMsgSize(maxFrame), grpc.StreamInterceptor(n.intercept))
	srv.RegisterForward(g)
	n.stopGRPC = g.Stop
	group.Go(func() { g.Serve(ln) })
	t.Cleanup(func() {
		cancel()
		srv.Close()
		g.Stop()
		group.Wait()
	})
}
