package syncer

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/peer/equal"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/replay"
)

// backlogsAtOnce bounds the logs that are read in parallel.
const backlogsAtOnce = 32

// backlog finds out whether a stopped link has changes left to send. Positions don't tell, because the log of its
// source also grows by the changes that come from its target.
type backlog struct {
	from, to *equal.Cluster
	log      *worker.FeedSource // of from
	// read has the part of each log that is known to hold nothing to send. So a long log is read once.
	read map[logID]span
}

type logID struct {
	namespace string
	partition int
	history   event.History
}

// span holds the events after a position, through another one.
type span struct{ after, through event.Position }

// checkEmpty returns nil if the target has every change of a database that the link would send. link is nil if the
// database has no changefeed.
func (b *backlog) checkEmpty(ctx context.Context, name string, link *changefeed.Feed) error {
	sources, from, err := placesAndCut(ctx, b.from, name)
	if err != nil {
		return err
	}
	targets, to, err := placesAndCut(ctx, b.to, name)
	if err != nil {
		return err
	}
	var group errgroup.Group
	group.SetLimit(backlogsAtOnce)
	spans := map[logID]*span{}
	for n, source := range sources {
		id, last := logID{name, n, event.History(source.History)}, positionOf(source.LastEvent)
		after := last
		for target := range from.Sharing(uint32(n), to).All() {
			if at := delivered(id, source, targets[target], link); at.Compare(after) < 0 {
				after = at
			}
		}
		s := &span{after, after}
		if known := b.read[id]; known.after == after {
			*s = known
		}
		spans[id] = s
		group.Go(func() error { return b.extend(ctx, id, s, last, targets[0].Cluster) })
	}
	err = group.Wait()
	for id, s := range spans {
		b.read[id] = *s
	}
	return err
}

func placesAndCut(ctx context.Context, c *equal.Cluster, name string,
) ([]*replaypb.PlacesResponse, store.Partitioning, error) {
	top, err := c.Topology(ctx, name)
	if err != nil {
		return nil, store.Partitioning{}, err
	}
	places, err := c.Places(ctx, name)
	return places, store.Partitioning{Hash: top.Hash, Partitions: uint32(len(places))}, err
}

// delivered returns the position up to which a target partition is known to have a log; zero if there is none.
func delivered(id logID, source, target *replaypb.PlacesResponse, link *changefeed.Feed) event.Position {
	for _, s := range target.Senders {
		if from := s.Sender; from.GetCluster() != source.Cluster || from.GetNamespace() != id.namespace ||
			int(from.GetPartition()) != id.partition {
			continue
		}
		if !follows(s) || s.Reached.GetDone() != store.AllDone || id.history.Differs(event.History(s.Sender.History)) {
			return event.Position{}
		}
		return positionOf(s.Reached.GetPosition())
	}
	// An interrupted end has removed the target's checkpoint, and perhaps the changefeed. A target that knows
	// nothing of the source may have been rebuilt, and then the changefeed's checkpoint proves nothing.
	ofSource := func(o *replaypb.Origin) bool { return o.Cluster == source.Cluster }
	sentBySource := func(s *replaypb.SenderPlace) bool { return s.Sender.GetCluster() == source.Cluster && follows(s) }
	forgotten := slices.ContainsFunc(target.Forgotten, ofSource)
	if link == nil && forgotten {
		return positionOf(source.LastEvent)
	}
	if link != nil && (forgotten || slices.ContainsFunc(target.Senders, sentBySource)) {
		if p := link.Progress[uint32(id.partition)]; p.History == id.history && !p.Forced && !p.InSnapshot {
			return p.Position
		}
	}
	return event.Position{}
}

// follows reports whether a sender is past its full sync.
func follows(s *replaypb.SenderPlace) bool { return s.Base == nil && s.NeedsSync == "" && s.Time != 0 }

func positionOf(p *replaypb.Position) event.Position {
	return event.Position{Term: p.GetTerm(), Index: p.GetIndex()}
}

// extend reads a log until the span reaches last. It fails at the first event with a change for the peer.
func (b *backlog) extend(ctx context.Context, id logID, s *span, last event.Position, peer string) error {
	if s.through.Compare(last) >= 0 {
		return nil
	}
	at := changefeed.Place{After: s.through, History: id.history}
	if s.through.IsZero() {
		at = changefeed.Place{From: "earliest"}
	}
	stream, err := b.log.Open(ctx, id.namespace, uint32(id.partition), at)
	if err != nil {
		return err
	}
	defer stream.Close()
	for s.through.Compare(last) < 0 {
		item, err := stream.Next(ctx)
		if err != nil {
			return err
		}
		before := item.Stamp.Position
		if item.Event != nil {
			before = item.Stamp.Prev
		}
		truncated := before.Compare(s.through) > 0
		if truncated || item.Event != nil && replay.Sends(item.Event, item.Names, peer) {
			return fmt.Errorf("%s may lack changes of %s: run that link until it has caught up", peer, id.namespace)
		}
		s.through = item.Position
	}
	return nil
}
