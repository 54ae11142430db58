package undo

import (
	"context"
	"slices"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/conflict"
)

// unfinished has the unfinished full syncs of a namespace.
type unfinished struct {
	// selected means that the options ask for them. They move from left to taken, database by database.
	selected bool
	left     client.FullSyncs
	taken    plan.TakeBack
}

// readUnfinished must come before the log is read. apply then notices any change that the plan lacks.
func readUnfinished(ctx context.Context, o *Options) (*unfinished, error) {
	all, err := o.Live.Peer.FullSyncs(ctx, o.Live.Namespace)
	if err != nil {
		return nil, err
	}
	u := &unfinished{left: all.Interrupted()}
	u.selected = len(u.left) > 0 && slices.Equal(o.Commands, []string{conflict.TakeoverCommand})
	switch {
	case o.OnlyUnfinished && !u.selected:
		return nil, failure.New(failure.NotFound, "for a sync that has ended or was accepted, add --from",
			"no full sync into namespace %s is unfinished", o.Live.Namespace)
	case u.selected && !slices.ContainsFunc(u.left, hasWayBack):
		return nil, failure.New(failure.Refused, "let the link finish it, or restore a backup",
			"the full sync into %s has no way back: %s", u.left[0].Name(), u.left[0].NoWayBack)
	}
	return u, nil
}

func hasWayBack(s client.FullSync) bool { return s.NoWayBack == "" }

// narrow reduces a database's window to its unfinished syncs, however early it begins. An earlier sync has brought the
// keys that this one replaces, so taking that back too would delete them.
func (u *unfinished) narrow(namespace string, w *window) {
	asked := w.spans
	w.spans = map[uint32]span{}
	u.left = slices.DeleteFunc(u.left, func(s client.FullSync) bool {
		wide, ok := asked[s.Partition]
		if !ok || s.Database.Name != namespace || !hasWayBack(s) {
			return false
		}
		to, first := w.spans[s.Partition], s.After.GetIndex()+1
		if to.sync == nil {
			to.sync, to.from.position.Index = &syncSpan{asked: wide, first: map[string]uint64{}}, first
		}
		to.sync.first[s.Cluster], to.from.position.Index = first, min(first, to.from.position.Index)
		w.spans[s.Partition] = to
		u.taken.Syncs = append(u.taken.Syncs,
			plan.Sync{Namespace: namespace, Partition: s.Partition, Source: s.Cluster, Progress: s.Progress})
		return true
	})
}

// conclude is called when the summary has counted all keys.
func (u *unfinished) conclude(o *Options, summary *Summary) {
	filtered := !o.Filter.IsZero() || !o.Content.IsZero()
	u.taken.Complete, u.taken.Puts = !filtered && summary.Total.Leave == 0, summary.puts
	for _, s := range u.left.Where(client.FullSync.Torn) {
		summary.Torn = append(summary.Torn, s.Name())
	}
}

// syncSpan selects the unfinished syncs of a partition.
type syncSpan struct {
	asked span
	first map[string]uint64 // by source, the index at which its sync begins
}

// has reports whether a mutation came from a source since its sync began. That includes ordinary changes: those of a
// sender that has sent all its keys build on the copies.
func (s *syncSpan) has(m *event.Mutation, in *changefeed.Item) bool {
	if m.Origin == nil {
		return false
	}
	first, ok := s.first[in.Names.ID(m.Origin.Cluster)]
	return ok && in.Stamp.Position.Index >= first
}

// syncGuard refuses a window in which the changes of a partition's full syncs can't be taken back.
type syncGuard struct {
	inside, outside pitr.Syncing // of the window
	// based means that a backup or an earlier event shows the partition before the next event.
	based bool
}

// check looks at the next event.
func (g *syncGuard) check(s span, in *changefeed.Item) error {
	at, time := in.Stamp.Position, in.Event.Time
	here, other := &g.inside, &g.outside
	if !s.has(at, time) {
		here, other = other, here
	}
	for i := range in.Event.Mutations {
		switch m := &in.Event.Mutations[i]; {
		case s.sync != nil && s.sync.has(m, in) && !s.sync.asked.has(at, time):
			return cutsSync(in, "leave out --from and --until")
		case s.sync != nil || m.Command != conflict.TakeoverCommand:
		case other.Continues(m, in.Names):
			return cutsSync(in, "widen it")
		case s.has(at, time) && (!g.based || in.Stamp.Prev.IsZero()):
			return failure.New(failure.Refused, "begin the window after that sync", "nothing is known of partition "+
				"%d from before the full sync at %s (%s), so taking that back could delete every key",
				in.Stamp.Partition, at, Instant(time))
		}
	}
	g.based = true
	here.Add(in)
	return nil
}

func cutsSync(in *changefeed.Item, remedy string) error {
	return failure.New(failure.Refused, remedy, "the window has only a part of the full sync at %s (%s) in partition "+
		"%d, and no moment within a sync is consistent", in.Stamp.Position, Instant(in.Event.Time), in.Stamp.Partition)
}
