package loss

import (
	"context"
	"slices"
	"time"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// This file handles writes for which the survivor has no position: those that the cluster got from a
// third one, and its own if they go through a relay. Their versions decide.

// originsOf returns the clusters whose changes some databases of a cluster take, or took.
func originsOf(ctx context.Context, c *client.Cluster, all []clusterclient.Database) (origins []string, err error) {
	for _, d := range all {
		live, err := contents.Open(ctx, c, d.Name)
		if err != nil {
			return nil, err
		}
		reach, err := live.Reach(ctx)
		if err != nil {
			return nil, err
		}
		origins = append(origins, reach.Origins()...)
	}
	slices.Sort(origins)
	return slices.Compact(origins), nil
}

// common returns the clusters that are in both lists.
func common(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(id string) bool { return !slices.Contains(b, id) })
}

// byVersion reports whether a change is judged by its version.
func (f *finder) byVersion(m *event.Mutation) bool {
	return m.Origin != nil || !f.reach.Knows(f.cluster) && slices.Contains(f.shared, f.cluster)
}

// lacksVersion reports whether the survivor should have a change, and may lack it.
func (f *finder) lacksVersion(m *event.Mutation, v contents.Version) bool {
	returned := m.Origin != nil && v.Cluster == f.cluster
	return !returned && slices.Contains(f.shared, v.Cluster) && !f.reach.Includes(m.Key, v)
}

// reachesBack checks that the first line of a partition is older than the writes that are judged by
// their versions. A write is never logged before the time of its version.
func (f *finder) reachesBack(l *event.Line) error {
	origins := f.shared
	if f.reach.Knows(f.cluster) {
		origins = f.reach.Skipped(f.cluster)
	}
	if until := f.reach.Until(origins); !l.Stamp.Prev.IsZero() && l.Time > until {
		return failure.New(failure.Compacted, "compare the contents with diff instead",
			"the log of partition %d begins at %s, but writes may be missing from %s on",
			l.Stamp.Partition, instant(l.Time), instant(until))
	}
	return nil
}

func instant(ns int64) string { return time.Unix(0, ns).UTC().Format(time.RFC3339Nano) }

// arrived reports whether the survivor's versions of a write's registers prove that it has the write:
// one of them is the same, or a later one of the same cluster.
func arrived(v contents.Version, versions []contents.Version) bool {
	return slices.ContainsFunc(versions, func(stored contents.Version) bool {
		return stored.Cluster == v.Cluster && stored.Time >= v.Time
	})
}
