package contents

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// atOnce is how many calls a node answers at the same time.
	atOnce = 16
	// partitionsAtOnce is how many partitions are asked at the same time.
	partitionsAtOnce = 1024
	// keysAtOnce is how many keys are looked up by one call at most, and keysAtLeast unless there are fewer.
	keysAtOnce, keysAtLeast = 1000, 64
)

var overloadPauses = wait.Backoff{First: 20 * time.Millisecond, Longest: 500 * time.Millisecond, Jitter: true}

// Live is a running cluster.
type Live struct {
	Peer      *client.Cluster
	Namespace string
	cluster   string
	cut       store.Partitioning
	growths   []*replaypb.Growth
	read      atomic.Int64
}

// Open returns a namespace of a running cluster.
func Open(ctx context.Context, peer *client.Cluster, namespace string) (*Live, error) {
	top, err := peer.Topology(ctx, namespace)
	if err != nil {
		return nil, err
	}
	if len(top.Partitions) == 0 {
		return nil, failure.New(failure.NotFound, "", "namespace %s of cluster %s has no partition", namespace, top.Cluster)
	}
	cut := store.Partitioning{Hash: top.Hash, Partitions: uint32(len(top.Partitions))}
	return &Live{Peer: peer, Namespace: namespace, cluster: top.Cluster, cut: cut, growths: top.Growths}, nil
}

// Name implements Side.
func (l *Live) Name() string { return l.cluster }

// Cluster implements Side.
func (l *Live) Cluster() string { return l.cluster }

// Partitions implements Side.
func (l *Live) Partitions() int { return int(l.cut.Partitions) }

// Cut returns how the namespace is divided into partitions.
func (l *Live) Cut() store.Partitioning { return l.cut }

// Read returns the size of all answers so far.
func (l *Live) Read() int64 { return l.read.Load() }

// each calls do for every partition with its leader's client. do may be called again after an
// error.
func (l *Live) each(ctx context.Context, do func(context.Context, comparepb.CompareClient, uint32) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(partitionsAtOnce)
	for number := range l.cut.Partitions {
		group.Go(func() error { return l.at(ctx, number, do) })
	}
	return group.Wait()
}

func (l *Live) at(ctx context.Context, number uint32, do func(context.Context, comparepb.CompareClient, uint32) error) error {
	err := l.Peer.AtLeader(ctx, l.Namespace, number, func(conn *grpc.ClientConn) error {
		// Up to release 1.1.0, a busy node refuses a call instead of queueing it. The calls before it
		// may take longer than AtLeader's patience.
		for tries := 0; ; tries++ {
			err := do(ctx, comparepb.NewCompareClient(conn), number)
			if p, ok := problem.Of(err); !ok || p.Kind != problem.Overload {
				return err
			}
			if err := wait.For(ctx, overloadPauses.Pause(tries)); err != nil {
				return err
			}
		}
	})
	if status.Code(err) == codes.Unimplemented {
		return failure.New(failure.NotSupported, "upgrade all nodes of that cluster first: deployments/manual/upgrading.md",
			"the leader of %s-%d in cluster %s runs a version that can't compare contents", l.Namespace, number, l.cluster)
	}
	return client.Wrong(fmt.Sprintf("reading %s-%d of cluster %s", l.Namespace, number, l.cluster), err)
}

func (l *Live) scope(of *Scope, number uint32) *comparepb.Scope {
	return &comparepb.Scope{Namespace: l.Namespace, Partition: number, From: of.From, To: of.To, Watermark: of.Watermark, Wall: of.Wall, Content: of.Content}
}

// watermarks keeps the highest of the partitions' watermarks. The first one that is too high must not end a call:
// its repetition would fail at the next higher one, and so on.
type watermarks struct {
	sync.Mutex
	highest int64
}

func (w *watermarks) add(own int64) {
	w.Lock()
	defer w.Unlock()
	w.highest = max(w.highest, own)
}

// check returns a WatermarkError unless all partitions still have the tombstones in question.
func (w *watermarks) check(of *Scope) error {
	if w.highest > of.Watermark {
		return &WatermarkError{Own: w.highest}
	}
	return nil
}

// Keys returns the number of keys, including expired ones.
func (l *Live) Keys(ctx context.Context) (uint64, error) {
	var all atomic.Uint64
	err := l.each(ctx, func(ctx context.Context, c comparepb.CompareClient, number uint32) error {
		resp, err := c.Digests(ctx, &comparepb.DigestsRequest{Scope: l.scope(&Scope{}, number)})
		all.Add(resp.GetKeys())
		return err
	})
	return all.Load(), err
}

// Ahead implements Side.
func (l *Live) Ahead(ctx context.Context, from []byte, count uint32) ([]byte, error) {
	first := least{}
	err := l.each(ctx, func(ctx context.Context, c comparepb.CompareClient, number uint32) error {
		resp, err := c.Digests(ctx, &comparepb.DigestsRequest{Scope: l.scope(&Scope{From: from}, number), Ahead: count})
		if err == nil {
			first.add(resp.Ahead)
		}
		return err
	})
	return first.key, err
}

// least keeps the lowest key.
type least struct {
	sync.Mutex
	key []byte
}

func (l *least) add(key []byte) {
	l.Lock()
	defer l.Unlock()
	if key != nil && (l.key == nil || bytes.Compare(key, l.key) < 0) {
		l.key = key
	}
}

// Digests implements Side.
func (l *Live) Digests(ctx context.Context, of Scope, buckets, count uint32) ([]store.Sum, []byte, error) {
	var mu sync.Mutex
	sums, first, marks := make([]store.Sum, buckets), least{}, watermarks{}
	err := l.each(ctx, func(ctx context.Context, c comparepb.CompareClient, number uint32) error {
		resp, err := c.Digests(ctx, &comparepb.DigestsRequest{Scope: l.scope(&of, number), Buckets: buckets, Ahead: count})
		if err != nil {
			return err
		}
		l.read.Add(int64(proto.Size(resp)))
		marks.add(resp.Watermark)
		if len(resp.Digests) != int(buckets)*sumSize {
			return ErrSum
		}
		first.add(resp.Ahead)
		mu.Lock()
		defer mu.Unlock()
		for i := range sums {
			sums[i] = sums[i].Add(sumAt(resp.Digests, i))
		}
		return nil
	})
	return sums, first.key, cmp.Or(err, marks.check(&of))
}

// sumSize is the size of a digest in an answer.
const sumSize = 16

func sumAt(p []byte, i int) store.Sum {
	p = p[i*sumSize:]
	return store.Sum{Lo: binary.LittleEndian.Uint64(p), Hi: binary.LittleEndian.Uint64(p[8:])}
}

// List implements Side.
func (l *Live) List(ctx context.Context, of Scope, buckets uint32, wanted []uint32) (map[string]store.Sum, error) {
	var mu sync.Mutex
	all := map[string]store.Sum{}
	err := l.each(ctx, func(ctx context.Context, c comparepb.CompareClient, number uint32) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := c.Keys(ctx, &comparepb.KeysRequest{Scope: l.scope(&of, number), Buckets: buckets, Wanted: wanted})
		if err != nil {
			return err
		}
		return receive(l, stream, func(resp *comparepb.KeysResponse) error {
			if len(resp.Digests) != len(resp.Keys)*sumSize {
				return ErrSum
			}
			mu.Lock()
			defer mu.Unlock()
			for i, key := range resp.Keys {
				all[string(key)] = sumAt(resp.Digests, i)
			}
			return nil
		})
	})
	return all, err
}

// receive calls do with each answer of a stream.
func receive[T any, M interface {
	*T
	proto.Message
}](l *Live, stream grpc.ServerStreamingClient[T], do func(M) error) error {
	for {
		resp, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		l.read.Add(int64(proto.Size(M(resp))))
		if err := do(resp); err != nil {
			return err
		}
	}
}

// States implements Side.
func (l *Live) States(ctx context.Context, of Scope, keys [][]byte, preview uint32) ([]State, error) {
	states, marks := make([]State, len(keys)), watermarks{}
	err := l.byPartition(ctx, len(keys), func(i int) []byte { return keys[i] }, func(ctx context.Context, number uint32, indexes []int) error {
		own, err := l.states(ctx, &of, number, keys, indexes, preview, states)
		marks.add(own)
		return err
	})
	return states, cmp.Or(err, marks.check(&of))
}

// byPartition divides n requests by the partition of their keys, and calls do with the indexes of at
// most keysAtOnce of them.
func (l *Live) byPartition(ctx context.Context, n int, key func(int) []byte, do func(context.Context, uint32, []int) error) error {
	all := make(map[uint32][]int)
	for i := range n {
		number := l.cut.PartitionOf(key(i))
		all[number] = append(all[number], i)
	}
	group, ctx := errgroup.WithContext(ctx)
	if n > atOnce*keysAtOnce { // fewer keys take one round trip, however many partitions they have
		group.SetLimit(max(atOnce, atOnce*keysAtOnce*len(all)/n))
	}
	for number, indexes := range all {
		// Few partitions get several calls each, so that their nodes use several cores.
		size := min(max(len(indexes)*len(all)/atOnce+1, keysAtLeast), keysAtOnce)
		for some := range slices.Chunk(indexes, size) {
			group.Go(func() error { return do(ctx, number, some) })
		}
	}
	return group.Wait()
}

// states reads the keys with these indexes, which belong to one partition. It returns that one's watermark.
func (l *Live) states(ctx context.Context, of *Scope, number uint32, keys [][]byte, indexes []int, preview uint32, into []State) (watermark int64, err error) {
	req := &comparepb.StatesRequest{Scope: l.scope(of, number), Preview: preview}
	for _, i := range indexes {
		req.Keys = append(req.Keys, keys[i])
	}
	err = l.at(ctx, number, func(ctx context.Context, c comparepb.CompareClient, _ uint32) error {
		resp, err := c.States(ctx, req)
		if err != nil {
			return err
		}
		l.read.Add(int64(proto.Size(resp)))
		watermark = resp.Watermark
		if len(resp.States) != len(indexes) {
			return ErrSum
		}
		for n, i := range indexes {
			if len(resp.States[n].Digest) != sumSize {
				return ErrSum
			}
			into[i] = stateOf(resp.States[n])
		}
		return nil
	})
	return watermark, err
}

func stateOf(s *comparepb.State) State {
	return State{
		Digest: sumAt(s.Digest, 0), Type: event.Type(s.Type), Version: versionOf(s.Version), Floor: versionOf(s.Floor), Expiry: versionOf(s.Expiry),
		ExpireAt: s.ExpireAt, Count: s.Count, Preview: s.Preview,
	}
}

func versionOf(v *comparepb.Version) Version { return Version{v.GetTime(), v.GetCluster()} }

// Register is a register whose latest write is asked for: see comparepb.Register.
type Register struct {
	Key     []byte
	Element []byte // nil for the whole key
	Expiry  bool
}

// Registers returns the versions of registers, in their order; the zero Version if one was never
// written.
func (l *Live) Registers(ctx context.Context, registers []Register) ([]Version, error) {
	versions := make([]Version, len(registers))
	return versions, l.byPartition(ctx, len(registers), func(i int) []byte { return registers[i].Key }, func(ctx context.Context, number uint32, indexes []int) error {
		req := &comparepb.RegistersRequest{Namespace: l.Namespace, Partition: number}
		for _, i := range indexes {
			r := &registers[i]
			req.Registers = append(req.Registers, &comparepb.Register{Key: r.Key, Element: r.Element, Expiry: r.Expiry})
		}
		return l.at(ctx, number, func(ctx context.Context, c comparepb.CompareClient, _ uint32) error {
			resp, err := c.Registers(ctx, req)
			if err != nil {
				return err
			}
			if len(resp.Versions) != len(indexes) {
				return ErrSum
			}
			for n, i := range indexes {
				versions[i] = versionOf(resp.Versions[n])
			}
			return nil
		})
	})
}

// Elements calls visit with the hash of each element's name, and a digest of its version and content,
// which isn't 0.
func (l *Live) Elements(ctx context.Context, key []byte, visit func(name, digest uint64)) error {
	number := l.cut.PartitionOf(key)
	var names, digests []uint64
	err := l.at(ctx, number, func(ctx context.Context, c comparepb.CompareClient, _ uint32) error {
		names, digests = names[:0], digests[:0]
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := c.Elements(ctx, &comparepb.ElementsRequest{Namespace: l.Namespace, Partition: number, Key: key})
		if err != nil {
			return err
		}
		return receive(l, stream, func(resp *comparepb.ElementsResponse) error {
			if len(resp.Names) != len(resp.Digests) {
				return ErrSum
			}
			names, digests = append(names, resp.Names...), append(digests, resp.Digests...)
			return nil
		})
	})
	for i, name := range names {
		visit(name, max(digests[i], 1))
	}
	return err
}
