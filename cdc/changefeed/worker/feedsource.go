package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/client"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// FeedSourceOptions are the options of a FeedSource. Cluster and Nodes are required.
type FeedSourceOptions struct {
	// Cluster is the id of the nodes' cluster.
	Cluster string
	// Nodes are feed addresses, host:port, of any nodes of the cluster.
	Nodes []string
	// Silence is feed.Config.Silence.
	Silence time.Duration
	// Dial is added to the gRPC options. Package direct says when connections have TLS.
	Dial []grpc.DialOption
	// GiveUp is how long replicas may fail to answer before that counts as a failure; 0 is 5 s.
	GiveUp time.Duration
	// Linger, Uncompressed and Checksums are passed on to feed.Config, and the last two also to
	// feed.SnapshotConfig.
	Linger                  time.Duration
	Uncompressed, Checksums bool
	// Logger logs replicas that can't serve; nil discards the messages.
	Logger *slog.Logger
}

// FeedSource reads a cluster through its gRPC feed. The caller closes it.
type FeedSource struct {
	o         FeedSourceOptions
	consumers *feed.Consumers
}

var _ changefeed.Source = (*FeedSource)(nil)

// NewFeedSource returns a source that connects when it is first used.
func NewFeedSource(o FeedSourceOptions) (*FeedSource, error) {
	if o.Cluster == "" || len(o.Nodes) == 0 {
		return nil, errors.New("changefeed worker: a source wants the cluster's id and at least one node, host:port")
	}
	o.GiveUp = cmp.Or(o.GiveUp, 5*time.Second)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.Dial = append(slices.Clip(o.Dial), direct.PinTo(o.Cluster))
	return &FeedSource{o: o, consumers: feed.NewConsumers(o.Nodes, o.Dial...)}, nil
}

// Close closes the connections of Head and Hold. The caller closes streams and snapshots
// separately.
func (s *FeedSource) Close() error { return s.consumers.Close() }

// Cluster implements changefeed.Source.
func (s *FeedSource) Cluster() string { return s.o.Cluster }

// Preference implements changefeed.Source. This process leaves no partition to others.
func (s *FeedSource) Preference(string, uint32) time.Duration { return 0 }

// Partitions implements changefeed.Source.
func (s *FeedSource) Partitions(ctx context.Context, namespace string) (uint32, error) {
	nodes := client.New(client.Options{Nodes: s.o.Nodes, AskWithin: 2 * time.Second, GRPC: s.o.Dial})
	defer nodes.Close()
	all, err := nodes.Partitions(ctx, namespace)
	failed, _ := errors.AsType[client.Unanswered](err)
	unknown := func(e *client.NodeError) bool { return status.Code(e.Err) == codes.NotFound }
	switch {
	case len(all) > 0:
		return uint32(len(all)), nil
	case err == nil || slices.ContainsFunc(failed, unknown):
		return 0, fmt.Errorf("namespace %q: %w", namespace, feed.ErrUnknown)
	}
	return 0, fmt.Errorf("ask for the partitions of %s: %w", namespace, err)
}

// Open returns a stream that follows the log. It connects at the first Next.
func (s *FeedSource) Open(_ context.Context, namespace string, partition uint32, at changefeed.Place) (changefeed.Stream, error) {
	from, err := ReadFrom(at)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	r, err := feed.Open(ctx, feed.Config{
		Nodes: s.o.Nodes, Namespace: namespace, Partition: partition, From: from, Follow: true, GiveUp: s.o.GiveUp,
		Silence: s.o.Silence, Linger: s.o.Linger, Uncompressed: s.o.Uncompressed, Checksums: s.o.Checksums,
		Dial: s.o.Dial, Logger: s.o.Logger,
	})
	if err != nil {
		cancel()
		return nil, err
	}
	return &feedStream{reader: r, cancel: cancel}, nil
}

// ReadFrom converts a place to the form that readers of the feed take.
func ReadFrom(at changefeed.Place) (feed.From, error) {
	switch {
	case at.After.IsZero():
		return feed.ParseFrom(cmp.Or(at.From, "earliest"))
	case at.ChainKnown:
		return feed.After(at.After, at.Chain).Of(at.History), nil
	}
	return feed.AfterPosition(at.After).Of(at.History), nil
}

// feedStream is a feed.Reader whose waits end with a context.
type feedStream struct {
	reader *feed.Reader
	cancel context.CancelFunc
	item   changefeed.Item
}

func (f *feedStream) Buffered() bool { return f.reader.Buffered() }

func (f *feedStream) Next(ctx context.Context) (*changefeed.Item, error) {
	if !f.reader.Buffered() {
		stop := context.AfterFunc(ctx, f.cancel)
		defer stop()
	}
	item, err := f.reader.Next()
	if err != nil {
		return nil, err
	}
	f.item = changefeed.Item{Event: item.Event, Stamp: item.Stamp, Names: item.Names, Position: item.Bookmark, Sealed: item.Sealed}
	f.item.Reading, f.item.Checking = item.Reading, item.Checking
	if item.Event == nil {
		f.item.Time = item.ServerTime.UnixNano()
	}
	return &f.item, nil
}

func (f *feedStream) Close() error {
	f.cancel()
	return f.reader.Close()
}

// Snapshot waits for a replica that has applied want.AtLeast.
func (s *FeedSource) Snapshot(ctx context.Context, namespace string, partition uint32, want changefeed.Want) (changefeed.Rows, error) {
	life, cancel := context.WithCancel(context.Background())
	stop := context.AfterFunc(ctx, cancel)
	defer stop()
	config := feed.SnapshotConfig{
		Nodes: s.o.Nodes, Namespace: namespace, Partition: partition, AtLeast: want.AtLeast, AfterKey: want.AfterKey, Tombstones: want.Tombstones,
		Keys: want.Keys, MostBytes: want.MostBytes, GiveUp: s.o.GiveUp, Dial: s.o.Dial, Logger: s.o.Logger,
		Uncompressed: s.o.Uncompressed, Checksums: s.o.Checksums, Start: want.Start,
	}
	r, err := feed.OpenSnapshot(life, config)
	if problem, ok := errors.AsType[*feed.Error](err); ok && want.Start && problem.Kind == feed.Elsewhere {
		config.Start = false
		r, err = feed.OpenSnapshot(life, config)
	}
	if err != nil {
		cancel()
		return nil, err
	}
	b := r.Base()
	stamp := event.Stamp{Cluster: b.Cluster, Namespace: b.Namespace, Partition: b.Partition, Position: b.Position, Chain: b.Chain, History: b.History}
	// the log has no events, but the receiver of the state needs a position in it
	if want.Tombstones && stamp.Position.IsZero() {
		stamp.Position = b.Applied
	}
	return &feedRows{reader: r, cancel: cancel, base: changefeed.Base{Stamp: stamp, Time: b.Time, Horizons: b.Horizons, Keys: b.Keys, Gaps: b.Gaps}}, nil
}

type feedRows struct {
	reader *feed.SnapshotReader
	cancel context.CancelFunc
	base   changefeed.Base
}

func (f *feedRows) Base() *changefeed.Base { return &f.base }

func (f *feedRows) Next(ctx context.Context) (*event.Event, event.Names, error) {
	stop := context.AfterFunc(ctx, f.cancel)
	defer stop()
	return f.reader.Next()
}

// Spent is for changefeed.Meter.Copy.
func (f *feedRows) Spent() (reading, checking time.Duration) { return f.reader.Spent() }

func (f *feedRows) Close() error {
	f.cancel()
	return f.reader.Close()
}

// Head asks the partition's leader.
func (s *FeedSource) Head(ctx context.Context, namespace string, partition uint32) (changefeed.Head, error) {
	r, err := s.consumers.Retained(ctx, namespace, partition)
	if err != nil {
		return changefeed.Head{}, err
	}
	h := changefeed.Head{Applied: event.Position{Term: r.Last.Term, Index: r.Applied}, Oldest: r.Oldest, HeadroomBytes: -1}
	h.Last = r.Last
	if r.Applied >= r.First && r.First > 0 {
		h.BytesPerEntry = float64(r.Bytes) / float64(r.Applied-r.First+1)
	}
	h.SetConsumers(r.Consumers)
	return h, nil
}

// Hold registers, moves or removes a consumer.
func (s *FeedSource) Hold(ctx context.Context, namespace string, partition uint32, consumer string, p event.Position) error {
	if p.IsZero() {
		return s.consumers.Remove(ctx, namespace, partition, consumer)
	}
	_, err := s.consumers.Set(ctx, namespace, partition, consumer, p)
	return err
}
