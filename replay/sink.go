package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// Moment pairs a position of a partition's log with its hybrid clock (ns). Every change up to Time
// is at Position or before it, whoever leads afterwards.
type Moment struct {
	Position event.Position
	Time     int64
	// History identifies the log, and zero is unknown. Born is when the history began (ns, hybrid
	// clock). Born is 0 if the history has everything that the partition ever wrote.
	History event.History
	Born    int64
	// Origins says how far the partition had the changes of other clusters at Position. Nobody may
	// change it. It is nil if the source runs an earlier release, and empty if it isn't known yet.
	Origins *replaypb.Origins
	// Partitions is the count in the namespace that History belongs to; 0 if it isn't known.
	Partitions uint32
}

// Confirmer calls the source cluster. A Client of the source is one.
type Confirmer interface {
	// Confirm tells a partition of the source that the peer, a cluster, has all its changes up to
	// time (ns, the partition's hybrid clock). Time 0 only registers the peer and takes nothing
	// back. The returned Moment belongs to the partition's log; the zero Moment carries no
	// information.
	Confirm(ctx context.Context, namespace string, partition uint32, peer string, time int64) (Moment, error)
	// Hash returns the partition hash of a source namespace: crc16 or murmur3.
	Hash(ctx context.Context, namespace string) (string, error)
}

// Options are a sink's dependencies.
type Options struct {
	// Confirm calls the source cluster. It is required.
	Confirm Confirmer
	// Dial are additional gRPC options. Package direct says when connections have TLS.
	Dial []grpc.DialOption
	// Logger gets messages for operators; nil discards them.
	Logger *slog.Logger
	// BesideTarget says that the changes have crossed a long line to this process, and that the target is near.
	// They aren't compressed again then, unless a bandwidth limit applies.
	BesideTarget bool
}

// Sink is the changefeed.Sink of zankv:// URIs. Its methods may be called from any goroutine.
type Sink struct {
	config    *Config
	namespace string // the target's namespace
	client    *Client
	confirm   Confirmer
	log       *slog.Logger
	pace      pace
	chunks    chunking
	limit     wait.Rate
	gates     gates
	line      line
	// opening limits the concurrent calls that open or begin something.
	opening chan struct{}
	// sent counts the bytes on the wire, content the same data before compression.
	sent, content atomic.Uint64
	// singlyUntil is the time (ns since 1970) up to which the target is taken for a release without ApplyMany.
	singlyUntil atomic.Int64
	// elsewhere: a syncer runs the changefeed, and this process may have no route to the target.
	elsewhere bool

	mu struct {
		sync.Mutex
		cluster string // the target's id; "" until known
		writers []*Writer
	}
}

var _ changefeed.Sink = (*Sink)(nil)

// defaultBudget is the memory of a writer that is opened without a budget.
const defaultBudget = 64 << 20

// openAtOnce is the maximum number of concurrent calls of a sink that open or begin something.
const openAtOnce = 64

// Open returns the sink of a changefeed's definition. It doesn't connect. The error is a
// *changefeed.Error.
func Open(spec *changefeed.Spec, o Options) (*Sink, error) {
	c, err := ParseURI(spec.SinkURI)
	if err != nil {
		return nil, misconfigured(err)
	}
	if err := suits(spec); err != nil {
		return nil, err
	}
	if o.Confirm == nil {
		return nil, &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, Final: true, What: "replay: no Confirmer was given: the source wouldn't keep tombstones"}
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	s := &Sink{config: c, namespace: c.namespaceFor(spec.Namespace), confirm: o.Confirm, log: o.Logger, pace: usualPace, chunks: usualChunks, opening: make(chan struct{}, openAtOnce),
		client: NewClient(ClientOptions{Nodes: c.Nodes, Dial: o.Dial, Logger: o.Logger})}
	s.limit.PerSecond = c.Bandwidth
	if o.BesideTarget && c.Bandwidth == 0 && spec.BandwidthBytes == 0 {
		c.Zstd = false
	}
	return s, nil
}

// Check validates a changefeed's definition without connecting. The error is a *changefeed.Error.
func Check(spec *changefeed.Spec) error {
	if _, err := ParseURI(spec.SinkURI); err != nil {
		return misconfigured(err)
	}
	return suits(spec)
}

// suits returns an error if the definition has an option that this sink can't support.
func suits(spec *changefeed.Spec) error {
	e := &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Final: true}
	switch {
	case !spec.Filter.IsZero():
		e.What = "a changefeed into a cluster has a filter: a full sync would delete the filtered keys there"
		e.Action = "create it without --tables, --keys, --ops and --origins; what the target itself made is left out anyway"
	case spec.Archive != "":
		e.What = "a changefeed into a cluster has an archive: its lines lack what a list's items need to be told apart"
		e.Action = "create it without --archive; what the log has lost comes as a full sync"
	case spec.To != "":
		e.What = "a changefeed into a cluster has an end: the target would wait for what comes after it"
		e.Action = "create it without --to; pause it to stop"
	default:
		return nil
	}
	return e
}

// Close closes the connections. Open writers fail.
func (s *Sink) Close() error { return s.client.Close() }

// Open asks each target partition that can share keys with the source partition for its checkpoint.
// After that, late requests of a previous owner do no harm: the target refuses or skips whatever
// doesn't begin at its checkpoint.
func (s *Sink) Open(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	if t.Budget == nil {
		t.Budget = changefeed.NewBudget(defaultBudget)
	}
	if t.Meter == nil {
		t.Meter = new(changefeed.Meter)
	}
	told := func(err error) { t.Meter.Trying.Store(failure(err, "%s can't be opened", s.where())) }
	if err := s.openChild(ctx, t.Spec, told); err != nil {
		return nil, err
	}
	topo, err := s.topology(ctx, t, told)
	if err != nil {
		return nil, err
	}
	hash, err := hashOf(topo.Hash, uint32(len(topo.Partitions)))
	if err != nil {
		return nil, s.unfit("%v", err)
	}
	var at Moment
	from, to := s.ends(t)
	err = from.register(ctx, t.Partition, func() (err error) {
		if at, err = s.confirm.Confirm(ctx, t.Spec.Namespace, t.Partition, topo.Cluster, 0); err != nil {
			return unconfirmed(err, t, topo.Cluster)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if at.Partitions != 0 && at.Partitions != t.Partitions { // a full sync would claim the keys of other partitions
		return nil, unconfirmed(fmt.Errorf("it has %d partitions, not %d", at.Partitions, t.Partitions), t, topo.Cluster)
	}
	source, err := s.confirm.Hash(ctx, t.Spec.Namespace)
	if err != nil {
		return nil, unconfirmed(err, t, topo.Cluster)
	}
	cut := store.Partitioning{Hash: topo.Hash, Partitions: uint32(len(topo.Partitions))}
	w := newWriter(s, t, topo.Cluster, splitter{hash: hash, sublinks: store.Partitioning{Hash: source, Partitions: t.Partitions}.Sharing(t.Partition, cut)}, source)
	w.sender.History, w.sender.Born, w.sender.TargetPartitions = uint64(at.History), at.Born, cut.Partitions
	if source, ok := s.confirm.(GrowingConfirmer); ok {
		if w.growth, err = source.Growth(ctx, t.Spec.Namespace, t.Partitions); err != nil {
			w.share.Leave()
			return nil, unconfirmed(err, t, topo.Cluster)
		}
	}
	if err := to.register(ctx, w.split.sublinks.At(0), func() error { return w.openSublinks(ctx, told) }); err != nil {
		w.share.Leave()
		return nil, err
	}
	if err := w.expectWayBack(ctx, topo); err != nil {
		w.share.Leave()
		return nil, err
	}
	t.Meter.Trying.Store(nil)
	t.Meter.Reset.Store(new("make the target forget the source: " + client.ForgetCommand(topo, t.Cluster, s.namespace)))
	t.Meter.MovesEvery.Store(int64(w.interval))
	t.Meter.Room.Store(cmp.Or(w.room, anyRoom))
	if w.resume.InSnapshot {
		s.log.Info("replay: a full sync follows", "sender", w.id.String(), "target", w.peer, "why", w.why)
	}
	if t.Rewind {
		s.log.Warn("replay: a checkpoint was set manually, but the target's own positions decide",
			"sender", w.id.String(), "target", w.peer, "place", w.resume.After.String())
	}
	s.mu.Lock()
	s.mu.writers = append(s.mu.writers, w)
	s.mu.Unlock()
	w.start(ctx, at)
	w.startLibraries(cut.Partitions)
	return w, nil
}

func (s *Sink) where() string {
	return fmt.Sprintf("namespace %s of the cluster at %v", s.namespace, s.config.Nodes)
}

func (s *Sink) unfit(format string, args ...any) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTargetConfig, What: s.where() + ": " + fmt.Sprintf(format, args...)}
}

// topology fetches the target's topology, and checks that the target is another cluster and still
// the same one.
func (s *Sink) topology(ctx context.Context, t changefeed.Target, told func(error)) (*replaypb.TopologyResponse, error) {
	topo, err := s.client.topology(ctx, s.namespace, told)
	switch {
	case err != nil:
		return nil, failure(err, "%s: no node says how it is partitioned", s.where())
	case len(topo.Partitions) == 0 || topo.Cluster == "":
		return nil, s.unfit("it isn't known there")
	case topo.Cluster == t.Cluster:
		e := s.unfit("it is the source itself, %s", t.Cluster)
		e.Final, e.Action = true, "name another cluster in the sink URI; if it is another one, give it a cluster id of its own"
		return nil, e
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.mu.cluster; known != "" && known != topo.Cluster {
		e := s.unfit("it is cluster %s now, and was %s", topo.Cluster, known)
		e.Action = "name nodes of one cluster in the sink URI"
		return nil, e
	}
	s.mu.cluster = topo.Cluster
	return topo, nil
}

// unconfirmed is the error for a source that can't be told about its peer.
func unconfirmed(err error, t changefeed.Target, peer string) *changefeed.Error {
	what := fmt.Sprintf("%s-%d of the source doesn't take what %s has of it", t.Spec.Namespace, t.Partition, peer)
	if known, ok := errors.AsType[*changefeed.Error](err); ok {
		err = known // its code blames the target, but this is the source
	}
	return &changefeed.Error{Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceDown, What: what, Err: err,
		Action: "check that the partition has a leader, and that this process reaches the source's nodes; it keeps " +
			"retrying"}
}

// forget removes a closed writer from the list.
func (s *Sink) forget(w *Writer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.writers = slices.DeleteFunc(s.mu.writers, func(x *Writer) bool { return x == w })
}
