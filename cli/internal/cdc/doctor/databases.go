package doctor

import (
	"context"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
)

// codeLeftOut means that no changefeed does for a database what one does for database 0.
const codeLeftOut changefeed.Code = "database-left-out"

// Coverage is a changefeed with the further databases of its namespace.
type Coverage struct {
	Spec      *changefeed.Spec
	Databases []feeds.Database
}

// Databases adds a finding for each database that a changefeed leaves out. It is a problem if the
// changefeed protects data or should have the database, and otherwise a note. It is a note too if
// the database was never written, or is among those left out on purpose.
func (r *Report) Databases(ctx context.Context, cluster *client.Cluster, all []Coverage, onPurpose []string) {
	var found []Finding
	unwritten := map[string]bool{}
	for _, c := range all {
		for _, d := range c.Databases {
			if d.Changefeed != "" {
				continue
			}
			if _, known := unwritten[d.Namespace]; !known {
				seen, err := cluster.NamespaceLogs(ctx, d.Namespace)
				unwritten[d.Namespace] = err == nil && neverWritten(seen)
			}
			wanted := slices.Contains(onPurpose, d.Namespace)
			found = append(found, leftOut(c.Spec, d.Namespace, unwritten[d.Namespace], wanted))
		}
	}
	r.add(found)
}

func leftOut(s *changefeed.Spec, namespace string, unwritten, onPurpose bool) Finding {
	f := Finding{
		Changefeed: s.ID, Namespace: namespace, Stage: changefeed.StageOwner, Code: codeLeftOut, Note: true,
		Reason: fmt.Sprintf("it carries %s, but not its database %s", s.Namespace, namespace),
		Action: feeds.Remedy(s, namespace),
	}
	switch {
	case onPurpose:
		f.Reason, f.Action = f.Reason+", on purpose", ""
	case unwritten:
		f.Reason += ", which was never written"
	case feeds.Protects(s) || s.AllDatabases:
		f.Note, f.State = false, changefeed.Warning
		f.Reason += ": the sink has no copy of that data"
		f.Action += "; if it is left out on purpose, give doctor --leave-out " + namespace
	}
	return f
}

// neverWritten reports whether the leaders of all partitions say that they have no event.
func neverWritten(seen map[uint32]Seen) bool {
	empty := func(l client.Log) bool { return l.Leader && l.Err == nil && l.Last.IsZero() }
	for _, p := range seen {
		if !slices.ContainsFunc(p.Logs, empty) {
			return false
		}
	}
	return true
}
