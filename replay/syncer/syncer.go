package syncer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/meta/remote"
	"github.com/zankv/zankv/cluster/peer/equal"
	"github.com/zankv/zankv/replay"
)

// Syncer replicates one cluster into another. Call Run, and then Close.
type Syncer struct {
	o                  Options
	log                *slog.Logger
	began              time.Time
	sourceID, targetID string // cluster ids; a producer's target is "kafka:TOPIC"
	// calls has the credentials and the network of Open's context, for the calls that figures need.
	calls context.Context
	// atStart is the source's first topology.
	atStart *replaypb.TopologyResponse
	// besideTarget says that the target answered much sooner than the source at the start.
	besideTarget bool

	registry *remote.Registry
	admin    *admin.Client
	source   *replay.Client
	target   *replay.Client
	leaders  *equal.Cluster     // of the source; nil in a consumer
	feed     *worker.FeedSource // nil if the options have a Feed
	budget   *changefeed.Budget
	manager  *worker.Manager
	sinks    sinks
	restarts int64 // of the source that look has handled

	// end is nil for a direct link. A producer has no target, and a consumer no source. from and to
	// stand for the two sides in any case. reading is a consumer's budget for records.
	end      end
	from, to topologist
	reading  *changefeed.Budget

	mu struct {
		sync.Mutex
		known map[string]bool // namespaces that have a changefeed
		// lookErr is the error of the last looks for new namespaces, if they failed alike.
		lookErr error
	}
}

// linger is how long the source may gather events before it sends them. Events gather again while a
// range is in flight, so the feed's usual 20 ms would only add to the delay.
const linger = 2 * time.Millisecond

// Open connects to both clusters and defines the missing changefeeds. ctx limits the time for that.
// If the clusters don't match the options, the error is an *Error.
func Open(ctx context.Context, o Options) (_ *Syncer, err error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	s := &Syncer{o: o, log: o.Logger, began: time.Now(), budget: changefeed.NewBudget(o.MemoryBytes)}
	s.calls = context.WithoutCancel(ctx)
	s.sinks.init()
	s.mu.known = map[string]bool{}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	open := s.openDirect
	if topicOf(o.Target) != "" {
		open = s.openProducer
	} else if topicOf(o.Source) != "" {
		open = s.openConsumer
	}
	from, sinks, err := open(ctx)
	if err == nil && s.source != nil {
		s.leaders, err = equal.DialWith(o.SourceDial, o.Source, o.Dial...)
	}
	if err != nil {
		return nil, err
	}
	s.manager, err = worker.New(worker.Options{
		Registry: s.registry, Source: from, Process: o.Name, Runner: changefeed.RunBySyncer, Takes: s.takes, Budget: s.budget, Logger: o.Logger,
		Sinks: sinks,
	})
	if err != nil {
		return nil, err
	}
	all, err := s.namespaces(ctx)
	if err == nil && s.end != nil {
		err = s.checkTopics(ctx, all)
	}
	if err != nil {
		return nil, err
	}
	return s, s.defineAll(ctx, all)
}

// openers has the worker's sinks, by scheme.
type openers = map[string]worker.OpenSink

// openDirect connects to both clusters. It returns the source and the sinks for the worker.
func (s *Syncer) openDirect(ctx context.Context) (changefeed.Source, openers, error) {
	if err := s.connect(ctx); err != nil {
		return nil, nil, err
	}
	from, err := s.openFeed()
	return from, openers{replay.Scheme: s.openSink}, err
}

func (s *Syncer) openFeed() (_ changefeed.Source, err error) {
	if s.o.Feed != nil {
		return s.o.Feed, nil
	}
	s.feed, err = worker.NewFeedSource(worker.FeedSourceOptions{
		Cluster: s.sourceID, Nodes: s.o.Source, Dial: s.o.Dial, Linger: linger, Logger: s.log,
		Checksums: true, Uncompressed: s.o.Compression != nil && *s.o.Compression == "none",
	})
	return s.feed, err
}

// sayAfter is how long the target may be silent before a warning is logged.
const sayAfter = 3 * time.Second

// nearWithin is how soon a cluster at the syncer's own site answers the first call on a new connection.
const nearWithin = 15 * time.Millisecond

// connect connects to both clusters and gets their ids.
func (s *Syncer) connect(ctx context.Context) (err error) {
	if s.source, s.sourceID, err = s.connectHome(ctx, "source", s.o.Source); err != nil {
		return err
	}
	s.target = replay.NewClient(replay.ClientOptions{Nodes: s.o.Target, Dial: s.o.toTarget(), Logger: s.log})
	s.from, s.to = s.source, s.target
	began := time.Now()
	if s.atStart, err = s.source.Topology(ctx, ""); err != nil {
		return unreachable("source", s.o.Source, err)
	}
	toSource, began := time.Since(began), time.Now()
	slow := time.AfterFunc(sayAfter, func() {
		s.log.Warn("the target cluster hasn't answered yet; retrying", "nodes", strings.Join(s.o.Target, ","))
	})
	target, err := s.target.Topology(ctx, "")
	slow.Stop()
	if err != nil {
		return unreachable("target", s.o.Target, err)
	}
	s.besideTarget = time.Since(began) < nearWithin && toSource > 2*nearWithin
	if s.targetID = target.GetCluster(); s.targetID == s.sourceID {
		return &Error{Kind: SameCluster, What: fmt.Sprintf("source and target are one cluster, %s", s.targetID),
			Action: "name nodes of two clusters; if they are two, give each a cluster_id of its own"}
	}
	return nil
}

// takes reports whether this process should run a changefeed. The answer must never change.
func (s *Syncer) takes(spec *changefeed.Spec) bool {
	own := spec.ID == s.id(spec.Namespace) && (s.end == nil || s.runsEnd(spec))
	return own && (s.wants(spec.Namespace) || s.wants(s.homeOf(spec.Namespace)))
}

// homeOf returns the namespace that a name is a database of, or the name itself. The answer never changes, so
// the name decides for a namespace that came after the start.
func (s *Syncer) homeOf(name string) string {
	if slices.Contains(s.atStart.GetNamespaces(), name) {
		return client.DatabaseOf(s.atStart, name).Home
	}
	return homeByName(name)
}

// id returns the id of a namespace's changefeed.
func (s *Syncer) id(namespace string) string {
	if s.end != nil {
		return s.end.id(namespace)
	}
	return ChangefeedID(namespace, s.targetID)
}

func (s *Syncer) openSink(spec *changefeed.Spec) (changefeed.Sink, error) {
	own, dial := s.o.confine(*spec)
	sink, err := replay.Open(&own, replay.Options{
		Confirm: s.source, Dial: dial, Logger: s.log, BesideTarget: s.besideTarget && s.o.Compression == nil,
	})
	if err != nil {
		return nil, err
	}
	watched := s.sinks.watch(spec, sink)
	watched.prepare = s.openDatabase
	return watched, nil
}

// Run replicates changes until ctx is done. Then it waits until the events that it took are
// written, saves the checkpoints and releases the partitions, which takes a few seconds at most.
// Call it once.
func (s *Syncer) Run(ctx context.Context) error {
	s.log.Info("syncer started", "source", s.sourceID, "target", s.targetID, "name", s.o.Name, "namespaces", s.names(),
		"memory_bytes", s.o.MemoryBytes)
	err := s.run(ctx)
	s.log.Info("syncer stopped", "source", s.sourceID, "target", s.targetID, "name", s.o.Name)
	return err
}

func (s *Syncer) run(ctx context.Context) (err error) {
	var back *opposite
	if inNode := s.o.Feed != nil && s.end == nil; inNode || s.o.NormalInit {
		if back, err = openOpposite(s); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, back.close()) }()
	}
	if s.o.NormalInit {
		if err := s.normalInit(ctx, back); err != nil {
			return err
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.manager.Run(ctx) })
	group.Go(func() error { s.watchNamespaces(ctx); return nil })
	group.Go(func() error { s.sinks.measure(ctx); return nil })
	group.Go(func() error { (&profiles{s: s}).run(ctx); return nil })
	if s.end != nil {
		group.Go(func() error { s.end.Run(ctx); return nil })
	}
	if back != nil {
		group.Go(func() error { back.run(ctx); return nil })
	}
	return group.Wait()
}

// Close closes the connections. Run must have returned.
func (s *Syncer) Close() error {
	var errs []error
	if s.end != nil {
		errs = append(errs, s.end.Close())
	}
	if s.feed != nil {
		errs = append(errs, s.feed.Close())
	}
	if s.leaders != nil {
		errs = append(errs, s.leaders.Close())
	}
	if s.registry != nil {
		errs = append(errs, s.registry.Close())
	}
	for _, c := range []*replay.Client{s.source, s.target} {
		if c != nil {
			errs = append(errs, c.Close())
		}
	}
	if s.admin != nil {
		errs = append(errs, s.admin.Close())
	}
	return errors.Join(errs...)
}

// watchNamespaces defines changefeeds for new namespaces. It logs a repeated error only once.
func (s *Syncer) watchNamespaces(ctx context.Context) {
	tick := time.NewTicker(s.o.LookEvery)
	defer tick.Stop()
	said := ""
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		text := ""
		err := s.look(ctx)
		if err != nil && ctx.Err() == nil {
			text = err.Error()
		}
		s.mu.Lock()
		if s.mu.lookErr = nil; text != "" && text == said {
			s.mu.lookErr = err
		}
		s.mu.Unlock()
		if text != "" && text != said {
			s.log.Warn("the namespaces can't be listed, or one can't be replicated; retrying", "err", text)
		}
		said = text
	}
}

func (s *Syncer) known() map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.mu.known)
}

func (s *Syncer) setKnown(known map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.known = known
}

func (s *Syncer) names() string {
	return strings.Join(slices.Sorted(maps.Keys(s.known())), ",")
}
