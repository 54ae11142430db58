package switchover

import (
	"context"
	"fmt"
	"math"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/store"
)

// ends returns the last events of From's partitions. If at isn't nil, it waits until the replicas
// that answer have applied those positions.
func (r *Run) ends(ctx context.Context, namespace string, at []event.Position) ([]event.Position, error) {
	for {
		places, err := r.From.Places(ctx, namespace)
		if err != nil {
			return nil, err
		}
		ends, early := make([]event.Position, len(places)), false
		for i, p := range places {
			ends[i] = position(p.LastEvent)
			early = early || i < len(at) && position(p.Applied).Compare(at[i]) < 0
		}
		if !early {
			return ends, nil
		}
		if err := wait.For(ctx, poll); err != nil {
			return nil, err
		}
	}
}

func position(p *replaypb.Position) event.Position {
	return event.Position{Term: p.GetTerm(), Index: p.GetIndex()}
}

// lag is how far To is behind From.
type lag struct {
	entries uint64
	time    int64 // To has every change up to this time (ns since 1970); 0 if unknown
	missing []string
}

func (l *lag) add(m lag) {
	l.entries += m.entries
	if l.time == 0 || m.time != 0 && m.time < l.time {
		l.time = m.time
	}
	l.missing = append(l.missing, m.missing...)
}

// lag compares To's checkpoints with the ends of From's partitions. It returns an error if a pair
// of partitions that can share keys has no checkpoint, or is in a full sync.
func (r *Run) lag(ctx context.Context, namespace string, ends []event.Position) (lag, error) {
	places, err := r.To.Places(ctx, namespace)
	if err != nil {
		return lag{}, err
	}
	sources, err := r.From.Places(ctx, namespace)
	if err != nil {
		return lag{}, err
	}
	from, to, err := r.cuts(ctx, namespace)
	if err != nil {
		return lag{}, err
	}
	if int(from.Partitions) != len(ends) || len(sources) != len(ends) || int(to.Partitions) != len(places) {
		return lag{}, fmt.Errorf("namespace %s was recreated during the check", namespace)
	}
	all := lag{time: math.MaxInt64}
	for n, end := range ends {
		sharing := from.Sharing(uint32(n), to)
		for target := range sharing.All() {
			s := placeOf(places[target], r.state.From.Cluster, namespace, uint32(n))
			if err := r.usable(s, namespace, n, target); err != nil {
				return lag{}, err
			}
			if there := event.History(s.Sender.GetHistory()); there.Differs(event.History(sources[n].GetHistory())) {
				return lag{}, failure.New(failure.Refused, "check that a syncer runs, and wait for its full sync: "+
					"zankv-cdc changefeed query --nodes "+r.From.String(),
					"%s was rebuilt: partition %s-%d of %s holds changes of %s-%d from the lost log",
					r.state.From.Cluster, namespace, target, r.state.To.Cluster, namespace, n)
			}
			all.time = min(all.time, s.Time)
			if reached := position(s.Reached.GetPosition()); behind(s.Reached, end) {
				all.missing = append(all.missing, fmt.Sprintf("%s-%d in %s-%d: at %s, not %s", namespace, n, namespace, target, reached, end))
			}
		}
		all.entries += furthest(places, sharing, r.state.From.Cluster, namespace, uint32(n), end)
	}
	return all, nil
}

// lagNow is lag for the present ends of From's partitions.
func (r *Run) lagNow(ctx context.Context, namespace string) (lag, error) {
	ends, err := r.ends(ctx, namespace, nil)
	if err != nil {
		return lag{}, err
	}
	return r.lag(ctx, namespace, ends)
}

// cuts returns the namespace's partition hash and partition count in both clusters.
func (r *Run) cuts(ctx context.Context, namespace string) (from, to store.Partitioning, err error) {
	if from, err = cutOf(ctx, r.From, namespace); err != nil {
		return from, to, err
	}
	to, err = cutOf(ctx, r.To, namespace)
	return from, to, err
}

func cutOf(ctx context.Context, c *client.Cluster, namespace string) (store.Partitioning, error) {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return store.Partitioning{}, err
	}
	return store.Partitioning{Hash: top.Hash, Partitions: uint32(len(top.Partitions))}, nil
}

// furthest returns the number of entries that the slowest target partition lacks, of those that can
// share keys with the sender n.
func furthest(places []*replaypb.PlacesResponse, sharing store.Numbers, cluster, namespace string, n uint32, end event.Position) (entries uint64) {
	for target := range sharing.All() {
		if at := placeOf(places[target], cluster, namespace, n).GetReached(); behind(at, end) {
			entries = max(entries, end.Index-min(end.Index, at.GetPosition().GetIndex()), 1)
		}
	}
	return entries
}

// behind reports whether a checkpoint lacks anything up to the event end.
func behind(at *replaypb.Cursor, end event.Position) bool {
	c := position(at.GetPosition()).Compare(end)
	return c < 0 || c == 0 && !end.IsZero() && at.GetDone() != math.MaxUint32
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

func (r *Run) usable(s *replaypb.SenderPlace, namespace string, n int, target uint32) error {
	switch {
	case s == nil:
		return failure.New(failure.Refused, fmt.Sprintf("start it, and wait until it has caught up: zankv-cdc sync --source %s --target %s --namespace %s", r.From, r.To, namespace),
			"no syncer has ever replicated partition %s-%d of %s to partition %s-%d of %s",
			namespace, n, r.state.From.Cluster, namespace, target, r.state.To.Cluster)
	case s.Base == nil && position(s.Reached.GetPosition()).IsZero() && s.Reached.GetDone() == 0 && s.Time == 0:
		return failure.New(failure.Refused, "check that a syncer runs, and wait for its full sync: zankv-cdc "+
			"changefeed query --nodes "+r.From.String(),
			"the full sync of partition %s-%d of %s into %s-%d of %s hasn't begun", namespace, n, r.state.From.Cluster, namespace, target, r.state.To.Cluster)
	case s.Base != nil:
		return failure.New(failure.Refused, "wait until it is done: zankv-cdc changefeed query --nodes "+r.From.String(),
			"a full sync of partition %s-%d of %s into %s-%d of %s is under way, up to key %q", namespace, n, r.state.From.Cluster, namespace, target, r.state.To.Cluster, s.Through)
	case s.NeedsSync != "" && len(s.Missing) > 0:
		return failure.New(failure.Refused, "check that a syncer runs, and wait for its full sync",
			"%s-%d of %s needs a full sync from %s: %s",
			namespace, target, r.state.To.Cluster, r.state.From.Cluster, s.NeedsSync)
	}
	return nil
}
