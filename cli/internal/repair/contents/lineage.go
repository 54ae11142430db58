package contents

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/store"
)

// Lineage has a source's partitions, and the growths that have made them. A target keeps its checkpoints for the
// former partitions until a link opens the new ones, so only the source can say what they are worth.
type Lineage struct {
	source *Live
	// present are the source's places, or nil. Then the last growth describes its partitions.
	present []*replaypb.PlacesResponse
}

// Lineage returns that of the namespace. A grown one can do without its present places, which need leaders.
func (l *Live) Lineage(present ...*replaypb.PlacesResponse) *Lineage { return &Lineage{l, present} }

// life returns the history of a present partition, and its time of birth or 0. That is the time of its parent.
func (l *Lineage) life(number uint32) (history event.History, born int64) {
	if l.present != nil {
		return event.History(l.present[number].History), l.present[number].Born
	}
	g, cut := l.source.lastGrowth(), l.source.cut
	if len(g.Ends) > 0 {
		born = g.Ends[cut.Sharing(number, store.Partitioning{Hash: cut.Hash, Partitions: g.From}).At(0)].Born
	}
	return event.History(g.Histories[number]), born
}

// Kinship says how a checkpoint is related to a source's present logs.
type Kinship int

// The kinships of a checkpoint.
const (
	// Current: it belongs to a present log.
	Current Kinship = iota + 1
	// Drained: it is at the end of a log that the last growth has replaced.
	Drained
	// Outgrown: a growth has replaced its log, whose last changes may be missing. The source has their results.
	Outgrown
	// Lost: the source was rebuilt, and has neither its log nor its data.
	Lost
)

// Of returns the kinship of a checkpoint for one of the source's partitions.
func (l *Lineage) Of(s *replaypb.SenderPlace) Kinship {
	from, growths := s.GetSender(), l.source.growths
	history, cut := event.History(from.GetHistory()), cutOf(from)
	if cut == l.source.cut {
		own, _ := l.life(from.Partition)
		// Without the places, the feed has to judge a history that began after the growth.
		if !history.Differs(own) || l.present == nil && history != store.FormerHistory {
			return Current
		}
	}
	next := slices.IndexFunc(growths, func(g *replaypb.Growth) bool { return g.From == cut.Partitions })
	if len(growths) == 0 || cut.Hash != l.source.cut.Hash || next < 0 && cut != l.source.cut {
		return Lost
	}
	for child := range cut.Sharing(from.Partition, l.source.cut).All() {
		if _, born := l.life(child); s.Time != 0 && born > s.Time {
			return Lost
		}
	}
	switch {
	case history == store.FormerHistory:
		return Outgrown
	case next < 0:
		return Lost
	case len(growths[next].Ends) == 0:
		return Outgrown
	}
	end, at := growths[next].Ends[from.Partition], placeOf(s)
	if history.Differs(event.History(end.History)) {
		return Lost
	}
	if next == len(growths)-1 && history == event.History(end.History) && s.Base == nil && !at.Position.IsZero() &&
		at.Has(positionOf(end.Last), store.AllDone-1) {
		return Drained
	}
	return Outgrown
}

// Has reports whether a target has a checkpoint of some kinship.
func (l *Lineage) Has(targets []*replaypb.PlacesResponse, k Kinship) bool {
	return slices.ContainsFunc(targets, func(p *replaypb.PlacesResponse) bool {
		return slices.ContainsFunc(p.Senders, func(s *replaypb.SenderPlace) bool { return l.is(s, k) })
	})
}

func (l *Lineage) is(s *replaypb.SenderPlace, k Kinship) bool {
	return s.Sender.GetCluster() == l.source.cluster && l.Of(s) == k
}

// Inherit replaces each drained checkpoint by those that the new partitions will get. cut is the target's.
func (l *Lineage) Inherit(targets []*replaypb.PlacesResponse, cut store.Partitioning) {
	for number, p := range targets {
		var all []*replaypb.SenderPlace
		for _, s := range p.Senders {
			if l.is(s, Drained) {
				all = append(all, l.heirs(s, cut, uint32(number))...)
			} else {
				all = append(all, s)
			}
		}
		p.Senders = all
	}
}

// heirs returns the checkpoints that follow from a drained one in a target's partition.
func (l *Lineage) heirs(s *replaypb.SenderPlace, cut store.Partitioning, target uint32) (all []*replaypb.SenderPlace) {
	g := l.source.lastGrowth()
	for n := range cutOf(s.Sender).Sharing(s.Sender.Partition, l.source.cut).All() {
		if l.source.cut.Shares(n, cut, target) {
			heir := proto.CloneOf(s)
			heir.Sender.Partition, heir.Sender.Partitions, heir.Sender.History = n, g.To, g.Histories[n]
			heir.Reached = &replaypb.Cursor{Position: g.Start, Done: store.AllDone}
			all = append(all, heir)
		}
	}
	return all
}

// Introduce makes a target store the result of Inherit, as a link's first call would. It changes no data, and
// nothing at all while the target lacks changes of a former partition: those may still come through Kafka.
func (l *Lineage) Introduce(ctx context.Context, target *Live) error {
	places, err := target.places(ctx)
	if err != nil || l.Has(places, Outgrown) || l.Has(places, Lost) {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	for number, p := range places {
		req := &replaypb.OpenRequest{Namespace: target.Namespace, Partition: uint32(number)}
		for _, s := range p.Senders {
			if !l.is(s, Drained) {
				continue
			}
			for _, heir := range l.heirs(s, target.cut, req.Partition) { // any one stands for all
				req.Sender = heir.Sender
			}
		}
		if req.Sender == nil {
			continue
		}
		_, req.Sender.Born = l.life(req.Sender.Partition)
		req.Sender.TargetPartitions, req.Growth = target.cut.Partitions, l.source.lastGrowth()
		group.Go(func() error {
			return target.Peer.AtLeader(ctx, req.Namespace, req.Partition, func(conn *grpc.ClientConn) error {
				_, err := replaypb.NewReplayClient(conn).Open(ctx, req)
				return err
			})
		})
	}
	return client.Wrong(fmt.Sprintf("telling %s of the growth of %s", target.cluster, l.source.cluster), group.Wait())
}

// Reach returns how far a target has the changes of others, with checkpoints for the source's present partitions.
func (l *Lineage) Reach(ctx context.Context, target *Live) (*Reach, error) {
	places, err := target.places(ctx)
	if err != nil {
		return nil, err
	}
	l.Inherit(places, target.cut)
	r := newReach(target.cut, places)
	r.Outgrown = l.Has(places, Outgrown)
	return r, nil
}

func cutOf(s *replaypb.Sender) store.Partitioning {
	return store.Partitioning{Hash: s.GetHash(), Partitions: s.GetPartitions()}
}

func positionOf(p *replaypb.Position) event.Position {
	return event.Position{Term: p.GetTerm(), Index: p.GetIndex()}
}
