package links

import (
	"context"
	"fmt"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

// Lag is how far To is behind From.
type Lag struct {
	Entries uint64
	Time    int64 // To has every change up to this time (ns since 1970); 0 if unknown

	// lacking has the place after which To lacks events, for each such partition of From. Only Link.Lag needs it.
	lacking map[uint32]*replaypb.SenderPlace
	oldest  int64 // the time of the oldest change that To may lack; 0 if unknown
}

// Add adds the lag of another namespace.
func (l *Lag) Add(m Lag) {
	l.Entries += m.Entries
	if l.Time == 0 || m.Time != 0 && m.Time < l.Time {
		l.Time = m.Time
	}
	if l.oldest == 0 || m.oldest != 0 && m.oldest < l.oldest {
		l.oldest = m.oldest
	}
}

// Behind returns the age of the oldest change that To may lack.
func (l Lag) Behind() time.Duration {
	if l.Entries == 0 || l.oldest <= 0 {
		return 0
	}
	return max(0, time.Since(time.Unix(0, l.oldest)))
}

// Lag compares To's checkpoints with the last events of From's partitions. It fails with failure.Refused if
// a pair of partitions that can share keys has no checkpoint, or is in a full sync.
func (l Link) Lag(ctx context.Context, namespace string) (Lag, error) {
	goal, err := l.Goal(ctx, namespace)
	if err != nil {
		return Lag{}, err
	}
	lag, err := l.LagBehind(ctx, goal)
	if err == nil && len(lag.lacking) > 0 {
		lag.oldest = oldestLacking(ctx, goal.source, lag.lacking)
	}
	return lag, err
}

// exactAfter is the age of a checkpoint from which the event after it is read. In a quiet partition, that may be much
// younger. lookupsAtOnce bounds these reads.
const exactAfter, lookupsAtOnce = 3 * time.Second, 256

// oldestLacking returns the time of the oldest event after some places. One that can't be read counts as old as its
// place.
func oldestLacking(ctx context.Context, source *contents.Live, places map[uint32]*replaypb.SenderPlace) int64 {
	times := make(chan int64, len(places))
	var group errgroup.Group
	group.SetLimit(lookupsAtOnce)
	for n, s := range places {
		group.Go(func() error {
			written := s.Time
			if at := checkpoint(s.Reached); at.Done == store.AllDone && time.Since(time.Unix(0, written)) > exactAfter {
				written = max(written, source.TimeAfter(ctx, n, at.Position))
			}
			times <- written
			return nil
		})
	}
	_ = group.Wait() // the functions return no errors
	oldest := int64(math.MaxInt64)
	for range places {
		oldest = min(oldest, <-times)
	}
	return oldest
}

// Goal has the last events of From's partitions of one database, at some moment.
type Goal struct {
	source *contents.Live
	places []*replaypb.PlacesResponse
}

// Goal returns the present one.
func (l Link) Goal(ctx context.Context, namespace string) (*Goal, error) {
	source, err := contents.Open(ctx, l.From.Cluster, namespace)
	if err != nil {
		return nil, err
	}
	places, err := l.From.PlacesOf(ctx, namespace, source.Partitions())
	return &Goal{source, places}, err
}

// LagBehind is Lag for a goal that may be older. So it reaches 0 while clients write. If From has grown since,
// it replaces the goal by the present one.
func (l Link) LagBehind(ctx context.Context, goal *Goal) (Lag, error) {
	lag, err := l.lagBehind(ctx, goal)
	if err == nil || failure.Of(err).Code != failure.Refused || goal.source.SamePartitions(ctx) == nil {
		return lag, err
	}
	present, err := l.Goal(ctx, goal.source.Namespace)
	if err != nil {
		return Lag{}, err
	}
	*goal = *present
	return l.lagBehind(ctx, goal)
}

func (l Link) lagBehind(ctx context.Context, goal *Goal) (Lag, error) {
	namespace, sources, from := goal.source.Namespace, goal.places, goal.source.Cut()
	places, to, err := PlacesAndCut(ctx, l.To.Cluster, namespace)
	if err != nil {
		return Lag{}, err
	}
	lineage := goal.source.Lineage(sources...)
	if lineage.Inherit(places, to); lineage.Has(places, contents.Outgrown) {
		return Lag{}, failure.New(failure.Refused, "check that the link runs, and wait: it brings them, if necessary "+
			"by a full sync: zankv-cdc changefeed list --nodes "+l.From.String(),
			"%s of %s has grown before %s had all its changes", namespace, l.From.ID, l.To.ID)
	}
	all := Lag{Time: math.MaxInt64, lacking: map[uint32]*replaypb.SenderPlace{}}
	for n, source := range sources {
		sharing := from.Sharing(uint32(n), to)
		for target := range sharing.All() {
			s := placeOf(places[target], l.From.ID, namespace, uint32(n))
			if err := l.usable(s, namespace, n, target); err != nil {
				if now, failed := CutOf(ctx, l.To.Cluster, namespace); failed == nil && now != to {
					return l.lagBehind(ctx, goal) // To has grown, and these are the places of its new partitions
				}
				return Lag{}, err
			}
			if lineage.Of(s) == contents.Lost {
				return Lag{}, failure.New(failure.Refused, "check that a syncer runs, and wait for its full sync: "+
					"zankv-cdc changefeed list --nodes "+l.From.String(),
					"%s was rebuilt: partition %s-%d of %s holds changes of %s-%d from the lost log",
					l.From.ID, namespace, target, l.To.ID, namespace, n)
			}
			all.Time = min(all.Time, s.Time)
			at, other := checkpoint(s.Reached), all.lacking[uint32(n)]
			if primacy.Behind(at, Position(source.LastEvent)) &&
				(other == nil || at.Compare(checkpoint(other.Reached)) < 0) {
				all.lacking[uint32(n)] = s
			}
		}
		all.Entries += furthest(places, sharing, l.From.ID, namespace, uint32(n), Position(source.LastEvent))
	}
	all.oldest = all.Time
	return all, nil
}

// PlacesAndCut returns the places of a namespace, and how it is divided into partitions.
func PlacesAndCut(ctx context.Context, c *client.Cluster, namespace string,
) ([]*replaypb.PlacesResponse, store.Partitioning, error) {
	cut, err := CutOf(ctx, c, namespace)
	if err != nil {
		return nil, cut, err
	}
	places, err := c.PlacesOf(ctx, namespace, int(cut.Partitions))
	return places, cut, err
}

// Sender returns a partition's record of a sender as the store has it, or nil if there is none.
func Sender(p *replaypb.PlacesResponse, id store.SenderID) *store.Sender {
	s := placeOf(p, id.Cluster, id.Namespace, id.Partition)
	if s == nil {
		return nil
	}
	at := &store.Sender{Reached: checkpoint(s.Reached), History: event.History(s.Sender.GetHistory())}
	if s.Base != nil {
		at.Sync = new(store.FullSync)
	}
	return at
}

func checkpoint(at *replaypb.Cursor) store.MutationPosition {
	return store.MutationPosition{Position: Position(at.GetPosition()), Done: at.GetDone()}
}

// furthest returns the number of entries that the slowest target partition lacks, of those that can
// share keys with the sender n.
func furthest(places []*replaypb.PlacesResponse, sharing store.Numbers, cluster, namespace string, n uint32,
	end event.Position) (entries uint64) {
	for target := range sharing.All() {
		if at := placeOf(places[target], cluster, namespace, n).GetReached(); primacy.Behind(checkpoint(at), end) {
			entries = max(entries, end.Index-min(end.Index, at.GetPosition().GetIndex()), 1)
		}
	}
	return entries
}

// placeOf returns a partition's record of a sender, or nil if there is none.
func placeOf(p *replaypb.PlacesResponse, cluster, namespace string, n uint32) *replaypb.SenderPlace {
	for _, s := range p.Senders {
		if s.Sender.GetCluster() == cluster && s.Sender.GetNamespace() == namespace && s.Sender.GetPartition() == n {
			return s
		}
	}
	return nil
}

func (l Link) usable(s *replaypb.SenderPlace, namespace string, n int, target uint32) error {
	switch {
	case s == nil:
		return failure.New(failure.Refused,
			fmt.Sprintf("start it, and wait until it has caught up: zankv-cdc sync --source %s --target %s --namespace %s", l.From, l.To, namespace),
			"no syncer has ever replicated partition %s-%d of %s to partition %s-%d of %s",
			namespace, n, l.From.ID, namespace, target, l.To.ID)
	case s.Base == nil && Position(s.Reached.GetPosition()).IsZero() && s.Reached.GetDone() == 0 && s.Time == 0:
		return failure.New(failure.Refused, "check that a syncer runs, and wait for its full sync: zankv-cdc "+
			"changefeed list --nodes "+l.From.String(),
			"the full sync of partition %s-%d of %s into %s-%d of %s hasn't begun", namespace, n, l.From.ID,
			namespace, target, l.To.ID)
	case s.Base != nil:
		return failure.New(failure.Refused,
			"wait until it is done: zankv-cdc changefeed list --nodes "+l.From.String(),
			"a full sync of partition %s-%d of %s into %s-%d of %s is under way, up to key %q", namespace, n,
			l.From.ID, namespace, target, l.To.ID, s.Through)
	case s.NeedsSync != "" && len(s.Missing) > 0:
		return failure.New(failure.Refused, "check that a syncer runs, and wait for its full sync",
			"%s-%d of %s needs a full sync from %s: %s",
			namespace, target, l.To.ID, l.From.ID, s.NeedsSync)
	}
	return nil
}
