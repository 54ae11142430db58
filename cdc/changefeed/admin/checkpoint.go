package admin

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// atOnce is how many partitions are asked in parallel.
const atOnce = 16

func eachPartition(partitions uint32, do func(n uint32)) {
	var group errgroup.Group
	group.SetLimit(atOnce)
	for n := range partitions {
		group.Go(func() error { do(n); return nil })
	}
	_ = group.Wait() // the functions return no errors
}

// SnapshotPlace is a value of Checkpoint.At. The stream continues with a snapshot of the state,
// whatever the sink holds.
const SnapshotPlace = changefeed.FromSnapshot

// SetCheckpoint implements the service. It looks up all places before it writes the first
// checkpoint.
func (s *Server) SetCheckpoint(ctx context.Context, r *adminpb.SetCheckpointRequest) (*adminpb.Changefeed, error) {
	f, err := s.find(ctx, r.GetId())
	if err != nil {
		return nil, err
	}
	if !f.Spec.Paused {
		return nil, failure(NotPaused, "changefeed %s: a checkpoint can be set only while it is paused: pause it first", f.Spec.ID)
	}
	wanted, err := s.wanted(&f.Spec, r)
	if err != nil {
		return nil, err
	}
	found, err := s.lookUp(ctx, &f.Spec, wanted, r.GetUnchecked())
	if err != nil {
		return nil, err
	}
	for n, p := range found {
		was := f.Progress[n]
		p.Gap, p.Revision, p.MaskMatches = was.Gap, was.Revision, was.MaskMatches
		if err := s.opts.Registry.SetProgress(ctx, f.Spec.ID, n, p); err != nil {
			return nil, named(err)
		}
	}
	s.opts.Logger.Info("checkpoints were set manually",
		"changefeed", f.Spec.ID, "partitions", len(found), "at", r.GetAt())
	v := s.await(ctx, s.opts.ShowWithin, func(v *changefeed.View) bool { return shows(v.Feeds[f.Spec.ID], found) })
	if now := v.Feeds[f.Spec.ID]; now != nil {
		f = now
	}
	return s.show(f), nil
}

func shows(f *changefeed.Feed, progress map[uint32]changefeed.Progress) bool {
	for n, p := range progress {
		if f != nil && (f.Progress[n].Position != p.Position || f.Progress[n].Updated < p.Updated) {
			return false
		}
	}
	return true
}

// wanted returns the requested place of each partition.
func (s *Server) wanted(spec *changefeed.Spec, r *adminpb.SetCheckpointRequest) (map[uint32]string, error) {
	partitions, ok := s.opts.Partitions(spec.Namespace)
	if !ok {
		return nil, failure(NotFound, "changefeed %s: this cluster has no namespace %q", spec.ID, spec.Namespace)
	}
	if spec.Inbound() {
		return nil, failure(Invalid, "changefeed %s brings another cluster's changes, and continues where this cluster's "+
			"data ends: it has no checkpoint to set", spec.ID)
	}
	places, err := parsePlaces(r.GetAt(), partitions)
	if err != nil {
		return nil, failure(Invalid, "checkpoint: %v", err)
	}
	all, one := places[everywhere]
	if one {
		delete(places, everywhere)
		numbers := r.GetPartitions()
		for n := uint32(0); len(r.GetPartitions()) == 0 && n < partitions; n++ {
			numbers = append(numbers, n)
		}
		for _, n := range numbers {
			places[n] = all
		}
	} else if len(r.GetPartitions()) > 0 {
		return nil, failure(Invalid, "checkpoint: the partitions are given twice: in the list of positions, and "+
			"separately")
	}
	for n, place := range places {
		if n >= partitions {
			return nil, failure(NotFound, "checkpoint: partition %d: namespace %s has %d, from 0", n, spec.Namespace, partitions)
		}
		place, _ = event.CutChangeNumber(place)
		if _, err := feed.ParseFrom(place); err != nil && place != SnapshotPlace {
			return nil, failure(Invalid, "checkpoint: %v", err)
		}
	}
	if one && isPosition(all) && len(places) > 1 {
		return nil, failure(Invalid, "checkpoint: %s is a position of one partition: name it, or give a list as 0=2-1041,1=2-99", all)
	}
	return places, nil
}

func isPosition(place string) bool {
	place, _ = event.CutChangeNumber(place)
	_, _, err := event.ParsePositionOf(place)
	return err == nil
}

// lookUp finds the checkpoints for places.
func (s *Server) lookUp(ctx context.Context, spec *changefeed.Spec, wanted map[uint32]string, unchecked bool) (map[uint32]changefeed.Progress, error) {
	var mu sync.Mutex
	found := map[uint32]changefeed.Progress{}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for n, place := range wanted {
		group.Go(func() error {
			p, err := s.checkpoint(ctx, spec, n, place, unchecked)
			mu.Lock()
			defer mu.Unlock()
			found[n] = p
			return err
		})
	}
	return found, group.Wait()
}

// checkpoint returns the progress from which the stream of one partition continues at place.
func (s *Server) checkpoint(ctx context.Context, spec *changefeed.Spec, n uint32, place string, unchecked bool) (changefeed.Progress, error) {
	p := changefeed.Progress{Forced: true, State: changefeed.Paused, Owner: "set manually",
		Updated: s.now().UnixNano(), Generation: spec.Generation}
	if place == SnapshotPlace {
		p.Snapshot = true
		return p, nil
	}
	// A checkpoint can't lie within an event. After the event, it would skip the changes that follow the named one.
	place, within := event.CutChangeNumber(place)
	at := changefeed.Place{From: place}
	if position, history, err := event.ParsePositionOf(place); err == nil && !within {
		if p.Position, p.History = position, history; unchecked {
			return p, nil
		}
		at = changefeed.Place{After: position, History: history}
	}
	reached, err := s.before(ctx, spec, n, at)
	if err != nil {
		return p, err
	}
	p.Chain, p.History, p.Time = reached.Chain, reached.History, reached.Time
	if p.Position.IsZero() {
		p.Position = reached.Position
	}
	if p.Position.IsZero() && !beginsEarliest(spec, n) {
		return p, failure(Invalid, "checkpoint: partition %d: no event precedes this position, and without a "+
			"checkpoint the changefeed starts at %s: set its --from to earliest first",
			n, spec.From)
	}
	return p, nil
}

// beginsEarliest reports whether a partition without a checkpoint begins with the first event.
func beginsEarliest(spec *changefeed.Spec, n uint32) bool {
	if !strings.Contains(spec.From, "=") {
		return spec.From == "earliest"
	}
	places, err := parsePlaces(spec.From, everywhere)
	place, listed := places[n]
	return err == nil && (!listed || place == "earliest")
}

// lookWithin bounds the wait for a partition's answer. An idle partition reports its end within a
// second.
const lookWithin = 15 * time.Second

// before returns the position before the first item of a stream that starts at a place.
func (s *Server) before(ctx context.Context, spec *changefeed.Spec, n uint32, at changefeed.Place) (r changefeed.Reached, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	stream, err := s.opts.Source.Open(ctx, spec.Namespace, n, at)
	if err != nil {
		return r, placeError(n, err)
	}
	defer stream.Close()
	item, err := stream.Next(ctx)
	if err != nil {
		return r, placeError(n, err)
	}
	if item.Event == nil {
		return changefeed.Reached{Position: item.Position, Chain: item.Stamp.Chain, History: item.Stamp.History, Time: item.Time}, nil
	}
	return changefeed.Reached{Position: item.Stamp.Prev, Chain: item.Stamp.PrevChain, History: item.Stamp.History, Time: item.Event.Time}, nil
}

// placeError says that a place is unavailable, or that the partition can't be asked.
func placeError(n uint32, err error) error {
	var problem *feed.Error
	if errors.As(err, &problem) && slices.Contains([]feed.Kind{feed.Compacted, feed.Ahead, feed.Mismatch}, problem.Kind) {
		return failure(Invalid, "checkpoint: partition %d: %v", n, err)
	}
	return failure(Unavailable, "checkpoint: partition %d can't be asked: %v", n, err)
}
