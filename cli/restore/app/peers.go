package app

import (
	"fmt"
	"slices"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// lineage says how the target is related to the backup and to other clusters.
type lineage struct {
	own     bool // the backup was made of this very namespace
	rebuilt bool // it has the name of the backup's namespace, and was created after the backup
	linked  bool // it replicates, or did
	filled  bool // each partition has completed a full sync from another cluster
}

// lineageOf compares the target's partitions with the manifests of a backup. Those may be nil.
func lineageOf(namespace string, places []*replaypb.PlacesResponse, manifests []*backupfmt.Manifest) lineage {
	l := lineage{filled: true}
	synced := func(o *replaypb.Origin) bool { return o.Time > 0 }
	for _, p := range places {
		l.linked = l.linked || p.Replicates
		l.filled = l.filled && slices.ContainsFunc(slices.Concat(p.Origins.GetOrigins(), p.Forgotten), synced)
	}
	for _, m := range manifests {
		for i := 0; m != nil && i < len(m.Cuts); i++ {
			if c := &m.Cuts[i]; c.History != 0 && int(c.Partition) < len(places) {
				p := places[c.Partition]
				l.own = l.own || p.History == uint64(c.History)
				l.rebuilt = l.rebuilt || m.Namespace == namespace && p.Born > c.Clock
			}
		}
	}
	return l
}

// inspectPeers returns an error if the restore would reach a cluster whose data the target has never seen.
func (j *job) inspectPeers() (lineage, error) {
	places, err := j.cluster.Places(j.c.Context, j.namespace)
	if err != nil {
		return lineage{}, err
	}
	manifests := []*backupfmt.Manifest{j.home.Manifest}
	for _, p := range j.parts {
		manifests = append(manifests, p.Manifest)
	}
	l := lineageOf(j.namespace, places, manifests)
	if l.own || !l.rebuilt || !l.linked || l.filled || j.c.Bool("overwrite-peers") {
		return l, nil
	}
	return l, failure.New(failure.Refused,
		"if the other cluster has the current data, don't restore: a link from there fills this one. "+
			"If the backup should win in both, add --overwrite-peers",
		"namespace %s of cluster %s was created after the backup, and is linked to a cluster that may have "+
			"newer data; nothing was written", j.namespace, j.top.Cluster)
}

// mark makes the first links of the target wait for the operator's decision. It comes before the first
// write, so it also covers a run that breaks off.
func (j *job) mark(l lineage) error {
	if l.own || l.linked || j.c.Bool("overwrite-peers") {
		return nil
	}
	for _, p := range j.parts {
		name := p.options.Namespace
		if !j.has(name) {
			if p.empty() {
				continue
			}
			err := j.cluster.OpenDatabase(j.c.Context, j.namespace, p.Number)
			if err != nil && failure.Of(err).Code == failure.NotSupported { // such a release has no marks either
				continue
			}
			if err != nil {
				return err
			}
		}
		marked, err := j.cluster.Restored(name).Mark(j.c.Context)
		if err != nil {
			return client.Wrong("marking "+name+" as restored", err)
		}
		if !marked {
			j.say(fmt.Sprintf("warning: %s can't be marked as restored, which needs format 8 and no link. "+
				"Its keys will overwrite newer ones in any cluster that it replicates to", name))
		}
	}
	return nil
}
