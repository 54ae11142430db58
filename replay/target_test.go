package replay

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/store"
)

// theTarget is an in-process cluster: some nodes behind gRPC, and partitions that keep checkpoints
// as real ones do. It also checks the sender's promises: each mutation must follow the one before.
type theTarget struct {
	t          *testing.T
	cluster    string
	hash       func([]byte) uint32
	hashName   string
	nodes      []*node
	partitions []*room
	// fault is called for each call. It may wait, and it returns how the call fails.
	fault func(call string, partition, sender uint32) fault
	once  bool        // no mutation may be sent twice
	old   atomic.Bool // it runs a release without ApplyMany
	// delay is how long a packet takes from a sink to the nodes, or back.
	delay time.Duration
	// network has the nodes; nil means real sockets, for benchmarks.
	network *memnet.Network

	mu      sync.Mutex
	leaders []int // the leading node of each partition
	applies map[uint32]int
	flying  map[string]int // ranges in flight by pair of partitions
}

// fault says how a call fails.
type fault struct {
	err   error // returned instead of an effect
	lost  error // returned after the effect
	cut   bool  // the connection breaks between two parts
	short bool  // only a part of the range is applied

	held time.Duration // the part of the request's time that the answer gives as the partition's own
}

type node struct {
	replaypb.UnimplementedReplayServer
	target  *theTarget
	number  int
	address string
	server  *grpc.Server
	host    *memnet.Host // nil on real sockets
}

// room is a partition of the target.
type room struct {
	mu      sync.Mutex
	state   map[string]*value
	senders map[string]*place
}

// place is the checkpoint of a sender in a partition.
type place struct {
	origins *replaypb.Origins // of the last range
	id      *replaypb.Sender
	reached store.MutationPosition
	time    int64
	sync    *store.FullSync
	regions []store.Region
	seen    map[string]bool // keys with rows since Through last advanced
}

func newTarget(t *testing.T, nodes, partitions int, hashName string) *theTarget {
	target := &theTarget{t: t, cluster: "dst", hashName: hashName, applies: map[uint32]int{}, flying: map[string]int{}}
	target.network = memnet.New()
	target.fault = func(string, uint32, uint32) fault { return fault{} }
	target.serve(t, nodes, partitions, func(n *node) replaypb.ReplayServer { return n })
	return target
}

// serve starts nodes with the servers that make returns.
func (t *theTarget) serve(tb testing.TB, nodes, partitions int, make func(*node) replaypb.ReplayServer) {
	t.hash, _ = hashOf(t.hashName, uint32(partitions))
	for n := range nodes {
		one := &node{target: t, number: n, server: grpc.NewServer(feed.ServerOptions()...)}
		listen := func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
		if t.network != nil {
			one.host = t.network.Host()
			listen = one.host.Listen
		}
		listener, err := listen("127.0.0.1:0")
		if err != nil {
			tb.Fatal(err)
		}
		one.address = listener.Addr().String()
		replaypb.RegisterReplayServer(one.server, make(one))
		var serving sync.WaitGroup
		serving.Go(func() { one.server.Serve(listener) })
		tb.Cleanup(func() {
			one.server.Stop()
			serving.Wait()
		})
		t.nodes = append(t.nodes, one)
	}
	for n := range partitions {
		t.partitions = append(t.partitions, &room{state: map[string]*value{}, senders: map[string]*place{}})
		t.leaders = append(t.leaders, n%nodes)
	}
}

// options returns those of a sink that reaches the target.
func (t *theTarget) options(s Confirmer) Options {
	host := t.network.Host()
	for _, n := range t.nodes {
		t.network.Delay(host, n.host, t.delay)
	}
	return Options{Confirm: s, Dial: []grpc.DialOption{direct.Dial(host.Dial).Option()}}
}

func (t *theTarget) uri(options string) string {
	return "zankv://" + t.nodes[0].address + options
}

func (t *theTarget) move(partition uint32, to int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leaders[partition] = to
}

// address returns the address of a partition's leader, or "" if there is none.
func (t *theTarget) address(partition int) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.leaders[partition]; n >= 0 {
		return t.nodes[n].address
	}
	return ""
}

func (n *node) Topology(_ context.Context, req *replaypb.TopologyRequest) (*replaypb.TopologyResponse, error) {
	t := n.target
	if f := t.fault("topology", 0, 0); f.err != nil {
		return nil, f.err
	}
	if req.Namespace != "ns" {
		return nil, problem.New(problem.Unknown, "there is no namespace %q", req.Namespace)
	}
	r := &replaypb.TopologyResponse{Cluster: t.cluster, Hash: t.hashName, Namespaces: []string{"ns"}}
	for _, one := range t.nodes {
		r.Nodes = append(r.Nodes, &replaypb.Node{Id: uint64(one.number + 1), Grpc: one.address, Alive: true})
	}
	for p := range t.partitions {
		r.Partitions = append(r.Partitions, &replaypb.Partition{Number: uint32(p), Leader: t.address(p)})
	}
	return r, nil
}

// enter returns the partition and the sender's checkpoint there, if the node leads the partition.
func (n *node) enter(partition uint32, sender *replaypb.Sender, make bool) (*room, *place, error) {
	t := n.target
	if int(partition) >= len(t.partitions) {
		return nil, nil, problem.New(problem.Unknown, "there is no partition %d", partition)
	}
	if leader := t.address(int(partition)); leader != n.address {
		return nil, nil, &problem.Error{Kind: problem.Elsewhere, Leader: leader, What: "it is led elsewhere"}
	}
	r := t.partitions[partition]
	r.mu.Lock()
	defer r.mu.Unlock()
	id := fmt.Sprint(sender.Cluster, sender.Namespace, sender.Partition)
	p := r.senders[id]
	if p == nil && !make {
		return nil, nil, problem.New(problem.Refused, "the sender isn't known")
	}
	if p == nil {
		p = &place{id: sender}
		r.senders[id] = p
	}
	return r, p, nil
}

func (n *node) answer(p *place) *replaypb.OpenResponse {
	r := &replaypb.OpenResponse{Cluster: n.target.cluster, Reached: pbCursor(p.reached), Time: p.time, NeedsSync: p.reached.Position.IsZero() || p.sync != nil, MaxEventBytes: 1 << 20}
	if p.sync != nil {
		r.Base, r.Through = pbPosition(p.first()), p.sync.Through
	}
	return r
}

// first returns the lowest base of a full sync. The log continues from there.
func (p *place) first() event.Position {
	least := p.sync.Base
	for _, r := range p.regions {
		if r.Base.Compare(least) < 0 {
			least = r.Base
		}
	}
	return least
}

func (n *node) Open(_ context.Context, req *replaypb.OpenRequest) (*replaypb.OpenResponse, error) {
	f := n.target.fault("open", req.Partition, req.Sender.Partition)
	if f.err != nil {
		return nil, f.err
	}
	r, p, err := n.enter(req.Partition, req.Sender, true)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return n.answer(p), f.lost
}

func (n *node) Begin(_ context.Context, req *replaypb.BeginRequest) (*replaypb.OpenResponse, error) {
	f := n.target.fault("begin", req.Partition, req.Sender.Partition)
	if f.err != nil {
		return nil, f.err
	}
	r, p, err := n.enter(req.Partition, req.Sender, false)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	base := positionOf(req.Base)
	switch {
	case p.sync == nil:
		p.sync, p.regions = &store.FullSync{Base: base, Time: req.Time}, nil
		p.reached = store.MutationPosition{}
	case p.sync.Base != base:
		if len(p.sync.Through) > 0 {
			p.regions = append(p.regions, store.Region{Through: p.sync.Through, Base: p.sync.Base, Time: p.sync.Time})
		}
		p.sync.Base, p.sync.Time = base, req.Time
	}
	p.sync.Parts, p.seen = 0, map[string]bool{}
	return n.answer(p), f.lost
}

type receiver interface {
	Recv() (*replaypb.ApplyRequest, error)
}

func (n *node) Apply(stream grpc.ClientStreamingServer[replaypb.ApplyRequest, replaypb.ApplyResponse]) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	resp, err := n.take(stream, first)
	if err != nil {
		return err
	}
	if more, err := stream.Recv(); err == nil {
		n.target.t.Errorf("after the last part came one of %d bytes", len(more.Data))
	}
	return stream.SendAndClose(resp)
}

func (n *node) ApplyMany(stream grpc.BidiStreamingServer[replaypb.ApplyRequest, replaypb.ApplyResponse]) error {
	if n.target.old.Load() {
		return status.Error(codes.Unimplemented, "unknown method ApplyMany")
	}
	var last *replaypb.ApplyResponse
	for {
		first, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if c := first.Header.GetChunk(); c != nil && last != nil {
			if !bytes.Equal(c.After, last.Through) {
				return nil
			}
			c.Part = last.Part
		}
		if last, err = n.take(stream, first); err == nil {
			err = stream.Send(last)
		}
		if err != nil {
			return err
		}
	}
}

// take receives and applies the request that begins with the part first.
func (n *node) take(stream receiver, first *replaypb.ApplyRequest) (resp *replaypb.ApplyResponse, err error) {
	t, h := n.target, first.Header
	f := t.fault("apply", h.Partition, h.Sender.Partition)
	if f.err != nil {
		return nil, f.err
	}
	r, p, err := n.enter(h.Partition, h.Sender, false)
	if err != nil {
		return nil, err
	}
	pair := fmt.Sprint(h.Sender.Partition, "→", h.Partition)
	t.count(pair, h.Partition, 1)
	defer t.count(pair, h.Partition, -1)
	body := bytes.Clone(first.Data)
	for req := first; !req.Last; body = append(body, req.Data...) {
		if f.cut {
			n.host.Reset()
			return nil, status.Error(codes.Unavailable, "cut")
		}
		if req, err = stream.Recv(); err != nil {
			return nil, err
		}
		if len(first.Data) > partBytes || len(req.Data) > partBytes {
			t.t.Errorf("parts of %d and %d bytes", len(first.Data), len(req.Data))
		}
	}
	if body, err = t.plain(h, body); err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := h.GetChunk(); c != nil {
		resp, err = t.chunk(r, p, h, c, body)
	} else {
		resp, err = t.apply(r, p, h, body, f.short)
	}
	if resp != nil {
		resp.HeldNs = int64(f.held)
	}
	return resp, cmp.Or(err, f.lost)
}

// count changes the number of ranges in flight for a pair of partitions.
func (t *theTarget) count(pair string, partition uint32, by int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.flying[pair] += by
	if by > 0 {
		t.applies[partition]++
	}
}

var decoder, _ = zstd.NewReader(nil)

func (t *theTarget) plain(h *replaypb.Header, body []byte) ([]byte, error) {
	if uint64(len(body)) != h.Size {
		t.t.Errorf("%d bytes came of %d", len(body), h.Size)
	}
	if h.Encoding == replaypb.Header_ZSTD {
		var err error
		if body, err = decoder.DecodeAll(body, nil); err != nil {
			return nil, problem.New(problem.Invalid, "%v", err)
		}
	}
	if uint64(len(body)) != h.PlainSize {
		t.t.Errorf("%d plain bytes came of %d", len(body), h.PlainSize)
	}
	return body, nil
}

// apply applies a range as a real partition does. short: only a part of it.
func (t *theTarget) apply(r *room, p *place, h *replaypb.Header, body []byte, short bool) (*replaypb.ApplyResponse, error) {
	from, to := cursorOf(h.GetRange().From), cursorOf(h.GetRange().To)
	if p.reached.Position.IsZero() || p.sync != nil {
		return nil, problem.New(problem.NeedsSync, "there is no place")
	}
	if from.Compare(p.reached) > 0 {
		return nil, &problem.Error{Kind: problem.Gap, What: "it begins beyond the place"}
	}
	var content replaypb.Range
	if err := proto.Unmarshal(body, &content); err != nil {
		return nil, problem.New(problem.Invalid, "%v", err)
	}
	resp := &replaypb.ApplyResponse{}
	left := 1 + rand.IntN(8)
	last := from
	for _, s := range content.Slices {
		var ev event.Event
		if err := event.Decode(s.Event, &ev); err != nil {
			return nil, problem.New(problem.Invalid, "%v", err)
		}
		for i := range ev.Mutations {
			number := uint32(i)
			if len(s.Numbers) > 0 {
				number = s.Numbers[i]
			}
			at := store.MutationPosition{Position: event.Position{Term: s.Term, Index: s.Index}, Done: number + 1}
			if at.Compare(last) <= 0 || at.Compare(to) > 0 {
				t.t.Errorf("mutation %s after %s, in a range from %s to %s", at, last, from, to)
			}
			last = at
			if at.Compare(p.reached) <= 0 {
				resp.Skipped++
				continue
			}
			if left--; short && left < 0 {
				resp.Reached = pbCursor(p.reached)
				return resp, nil
			}
			t.mutation(r, p, at, &ev.Mutations[i], h.Names)
			p.reached = at
			resp.Applied++
		}
	}
	if to.Compare(p.reached) > 0 {
		p.reached = to
	}
	p.time, p.origins = max(p.time, h.GetRange().Time), h.GetRange().Origins
	resp.Reached = pbCursor(p.reached)
	return resp, nil
}

// mutation applies a new mutation and checks that it follows the partition's state.
func (t *theTarget) mutation(r *room, p *place, at store.MutationPosition, m *event.Mutation, names []string) {
	for _, region := range p.regions {
		if len(region.Through) == 0 || bytes.Compare(m.Key, region.Through) <= 0 {
			if at.Position.Compare(region.Base) <= 0 {
				return
			}
			break
		}
	}
	v := r.state[string(m.Key)]
	if v == nil {
		v = &value{}
		r.state[string(m.Key)] = v
	}
	if m.Prev.Time != v.version.Time {
		t.t.Errorf("%s of %q follows version %d, stored is %d", at, m.Key, m.Prev.Time, v.version.Time)
	}
	if int(m.Version.Cluster) >= len(names) || names[m.Version.Cluster] != p.id.Cluster {
		t.t.Errorf("%s: version of cluster %d in %v", at, m.Version.Cluster, names)
	}
	v.apply(m)
}

// chunk applies rows of a snapshot.
func (t *theTarget) chunk(r *room, p *place, h *replaypb.Header, c *replaypb.ChunkHeader, body []byte) (*replaypb.ApplyResponse, error) {
	switch {
	// The full sync has already ended.
	case p.sync == nil && c.End && p.reached.Position == positionOf(c.Base):
		return &replaypb.ApplyResponse{Reached: pbCursor(p.reached)}, nil
	case p.sync == nil || p.sync.Base != positionOf(c.Base):
		return nil, problem.New(problem.Superseded, "it is of another base")
	case bytes.Compare(c.After, p.sync.Through) > 0 || bytes.Equal(c.After, p.sync.Through) && c.Part > p.sync.Parts:
		return nil, &problem.Error{Kind: problem.Gap, What: "the chunk begins beyond the place"}
	case !c.End && bytes.Compare(c.Through, c.After) < 0:
		t.t.Errorf("a chunk after %q through %q", c.After, c.Through)
	}
	var content replaypb.Chunk
	if err := proto.Unmarshal(body, &content); err != nil {
		return nil, problem.New(problem.Invalid, "%v", err)
	}
	if t.once && !c.End && (bytes.Compare(c.After, p.sync.Through) < 0 || c.Part != p.sync.Parts) {
		t.t.Errorf("chunk %d after %q, at %d after %q", c.Part, c.After, p.sync.Parts, p.sync.Through)
	}
	again := bytes.Equal(c.After, p.sync.Through) && c.Part < p.sync.Parts
	s := p.sync
	var last []byte
	for _, encoded := range content.Events {
		var ev event.Event
		if err := event.Decode(encoded, &ev); err != nil {
			return nil, problem.New(problem.Invalid, "%v", err)
		}
		for i := range ev.Mutations {
			m := &ev.Mutations[i]
			if bytes.Compare(m.Key, c.After) <= 0 || bytes.Compare(m.Key, last) < 0 || t.hash(m.Key) != uint32(slicesIndex(t.partitions, r)) {
				t.t.Errorf("row %q in a chunk after %q, behind %q", m.Key, c.After, last)
			}
			last = bytes.Clone(m.Key)
			if bytes.Compare(m.Key, s.Through) <= 0 {
				continue
			}
			v := r.state[string(m.Key)]
			if v == nil || m.Op != event.OpHSet || m.Whole {
				v = &value{}
				r.state[string(m.Key)] = v
			} else if !p.seen[string(m.Key)] {
				t.t.Errorf("key %q goes on, but didn't begin", m.Key)
			}
			v.apply(m)
			p.seen[string(m.Key)] = true
		}
	}
	if c.End || bytes.Compare(c.Through, s.Through) > 0 {
		mine, err := hashOf(p.id.Hash, p.id.Partitions)
		if err != nil {
			return nil, problem.New(problem.Invalid, "%v", err)
		}
		for key := range r.state {
			if mine([]byte(key)) == p.id.Partition && key > string(s.Through) && (c.End || key <= string(c.Through)) && !p.seen[key] {
				delete(r.state, key)
			}
		}
		s.Through, s.Parts = bytes.Clone(c.Through), 0
		if last != nil && bytes.Compare(last, c.Through) > 0 {
			s.Parts = 1
		}
		for key := range p.seen {
			if key <= string(s.Through) {
				delete(p.seen, key)
			}
		}
	} else if !again {
		s.Parts++
	}
	if c.End {
		p.reached, p.time = store.MutationPosition{Position: p.first(), Done: store.AllDone}, s.Time
		if len(p.regions) > 0 {
			p.regions = append(p.regions, store.Region{Base: s.Base, Time: s.Time})
		}
		p.sync = nil
		return &replaypb.ApplyResponse{Reached: pbCursor(p.reached)}, nil
	}
	return &replaypb.ApplyResponse{Reached: pbCursor(p.reached), Through: s.Through, Part: s.Parts}, nil
}

func slicesIndex(all []*room, r *room) int {
	for i, x := range all {
		if x == r {
			return i
		}
	}
	return -1
}

// check compares the target's content with the sources'.
func (t *theTarget) check(sources ...*source) {
	t.t.Helper()
	for _, s := range sources {
		s.mu.Lock()
		want := s.states[len(s.states)-1]
		s.mu.Unlock()
		have := map[string]*value{}
		for n, r := range t.partitions {
			r.mu.Lock()
			for key, v := range r.state {
				if s.hash([]byte(key)) != s.number {
					continue
				}
				if t.hash([]byte(key)) != uint32(n) {
					t.t.Errorf("key %q is in partition %d", key, n)
				}
				have[key] = v
			}
			r.mu.Unlock()
		}
		for key, v := range want {
			if have[key] == nil || have[key].String() != v.String() {
				t.t.Errorf("partition %d, key %q: %v, want %v", s.number, key, have[key], v)
			}
			delete(have, key)
		}
		for key, v := range have {
			t.t.Errorf("partition %d, key %q is there as well: %v", s.number, key, v)
		}
	}
}
