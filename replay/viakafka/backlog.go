package viakafka

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/replay"
)

// OpenSink returns a sink into the target, for a source.
type OpenSink func(source replay.Confirmer) (*replay.Sink, error)

// backlog applies the records of a namespace's former partitions, before any new partition begins. It needs no
// claims, because the target skips duplicate changes, and because a backlog never does a full sync.
type backlog struct {
	c *Consumer
	// turn is held while records are applied. It guards done, the time of the last growth that the target has reached.
	turn *semaphore.Weighted
	done int64
}

// apply returns nil when the target has all that it can get of the partitions before t's.
func (b *backlog) apply(ctx context.Context, t changefeed.Target, open OpenSink) error {
	e, _ := b.c.catalog.Load().entry(t.Spec.Namespace)
	last := e.growthTo(t.Partitions)
	if last == nil {
		return nil
	}
	if err := b.turn.Acquire(ctx, 1); err != nil {
		return err
	}
	defer b.turn.Release(1)
	if b.done == last.Time {
		return nil
	}
	known, err := b.knownCount(ctx, e.Name)
	for g := e.growthFrom(known); err == nil && g != nil && g.To <= t.Partitions; g = e.growthFrom(g.To) {
		b.c.log.Info("the source has grown; its former partitions come first", "namespace", e.Name, "from", g.From)
		err = parents{b.c, e, g}.apply(ctx, t, open)
	}
	if err == nil {
		b.done = last.Time
	}
	return err
}

// knownCount returns the most partitions with which any partition of the target knows the source. One of them
// learns of a growth only when all have the former partitions.
func (b *backlog) knownCount(ctx context.Context, namespace string) (uint32, error) {
	top, err := b.c.target.Topology(ctx, namespace)
	counts := make([]uint32, len(top.GetPartitions()))
	if err == nil {
		err = eachPartition(ctx, uint32(len(counts)), func(ctx context.Context, n uint32) error {
			places, err := placesOf(ctx, b.c.target, namespace, n)
			counts[n] = senderCount(places, b.c.Cluster(), namespace)
			return err
		})
	}
	if err != nil {
		return 0, &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTargetDown, Err: err,
			What: "the target doesn't say how far it has " + namespace}
	}
	return slices.Max(append(counts, 0)), nil
}

// parents are the partitions that a growth has replaced. They stand in for the source, as a replay.Confirmer.
type parents struct {
	c      *Consumer
	entry  Entry
	growth *replaypb.Growth
}

func (p parents) Confirm(_ context.Context, _ string, partition uint32, _ string, _ int64) (replay.Moment, error) {
	end := p.growth.Ends[partition]
	return replay.Moment{History: event.History(end.GetHistory()), Born: end.GetBorn(), Origins: &replaypb.Origins{}}, nil
}

func (p parents) Hash(context.Context, string) (string, error) { return p.entry.Hash, nil }

func (p parents) Growth(_ context.Context, _ string, partitions uint32) (*replaypb.Growth, error) {
	return p.entry.growthTo(partitions), nil
}

// apply applies all parents side by side, as their changefeed would. t is that of a new partition.
func (p parents) apply(ctx context.Context, t changefeed.Target, open OpenSink) error {
	sink, err := open(p)
	if err != nil {
		return err
	}
	defer sink.Close()
	return eachPartition(ctx, p.growth.From, func(ctx context.Context, n uint32) error {
		w, err := sink.Open(ctx, changefeed.Target{
			Spec: t.Spec, Cluster: t.Cluster, Partition: n, Partitions: p.growth.From, Budget: t.Budget, Meter: t.Meter,
		})
		if err != nil {
			return err
		}
		defer w.Close()
		if w.Resume().InSnapshot { // its children do the full sync
			return nil
		}
		last, err := p.copy(ctx, n, w)
		w.(changefeed.HurriedWriter).Hurry()
		for err == nil && w.Durable().Position.Compare(last) < 0 {
			err = cmp.Or(w.Err(), wait.For(ctx, 10*time.Millisecond))
		}
		return err
	})
}

// copy gives a writer the events of a parent, up to its end or to a gap. It returns the position of the last one.
func (p parents) copy(ctx context.Context, n uint32, w changefeed.Writer) (last event.Position, err error) {
	r, end := w.Resume(), positionOf(p.growth.Ends[n].GetLast())
	if r.After.Compare(end) >= 0 {
		return last, nil
	}
	// The consumer's own part of that number belongs to the new partition.
	former := &part{c: p.c, partitionKey: partitionKey{p.entry.Name, n}}
	in, err := former.open(ctx, identity{history: r.History, partitions: p.growth.From, former: true}, r.After)
	if err != nil {
		return last, err
	}
	defer in.Close()
	for last != end {
		item, err := in.Next(ctx)
		if gap, ok := errors.AsType[*feed.Error](err); errors.Is(err, io.EOF) || ok && gap.Kind == feed.Compacted {
			break
		}
		if err == nil && item.Event != nil {
			last, err = item.Position, w.Event(ctx, item.Stamp, item.Event, item.Names)
		}
		if err != nil {
			return last, err
		}
	}
	return last, nil
}
