package pitr

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/conflict"
)

// Syncing follows the full syncs in the events of one partition. While one is open, the partition's keys may be of
// different ages.
//
// Events don't show a sync's end. But a copied key names the position of its snapshot, and a sender sends the changes
// after that position only when its sync is complete.
type Syncing struct {
	// Began is the time (ns) of the event that opened the oldest of the syncs, and Source the cluster that sent it.
	Began  int64
	Source string
	bases  map[sender]event.Position
}

type sender struct {
	cluster   string
	partition uint32
}

func senderOf(m *event.Mutation, names event.Names) sender {
	return sender{names.ID(m.Origin.Cluster), m.Origin.Partition}
}

// Open reports whether a sync isn't known to have ended.
func (s *Syncing) Open() bool { return len(s.bases) > 0 }

// Add notes the next event.
func (s *Syncing) Add(item *changefeed.Item) {
	for i := range item.Event.Mutations {
		m := &item.Event.Mutations[i]
		copied := m.Command == conflict.TakeoverCommand
		if m.Origin == nil || !copied && !s.Open() {
			continue
		}
		from := senderOf(m, item.Names)
		if !copied {
			if m.Origin.Position.Compare(s.bases[from]) > 0 {
				delete(s.bases, from)
			}
			continue
		}
		if !s.Open() {
			*s = Syncing{Began: item.Event.Time, Source: from.cluster, bases: map[sender]event.Position{}}
		}
		s.bases[from] = m.Origin.Position
	}
}

// Continues reports whether a mutation copies a key from the snapshot of an earlier event.
func (s *Syncing) Continues(m *event.Mutation, names event.Names) bool {
	return m.Command == conflict.TakeoverCommand && m.Origin != nil && s.bases[senderOf(m, names)] == m.Origin.Position
}

func (s *Syncing) String() string {
	return fmt.Sprintf("a full sync from %s began at %s", s.Source, s.start())
}

func (s *Syncing) start() string { return time.Unix(0, s.Began).UTC().Format(time.RFC3339Nano) }

// Advice says how to avoid the sync.
func (s *Syncing) Advice() string { return "for the last consistent state, use --before " + s.start() }

// refuseWithin returns an error if the rest of a stream proves that a sync was under way. next is the first item of
// that rest.
func (s *Syncing) refuseWithin(ctx context.Context, next *changefeed.Item, stream *Events) error {
	var err error
	continues := func(m event.Mutation) bool { return s.Continues(&m, next.Names) }
	for later := (Syncing{bases: maps.Clone(s.bases)}); later.Open() && err == nil; next, err = stream.Next(ctx) {
		if next.Event == nil {
			continue
		}
		if later.Add(next); slices.ContainsFunc(next.Event.Mutations, continues) {
			return failure.New(failure.Refused, s.Advice(),
				"the data is inconsistent at that moment: %s, and went on after it", s)
		}
	}
	return ctx.Err() // damage after the moment doesn't concern it
}
