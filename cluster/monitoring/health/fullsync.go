package health

import (
	"fmt"
	"time"
)

// FullSyncUnfinished means that a full sync has replaced only some of a namespace's keys.
const FullSyncUnfinished Code = "full-sync-unfinished"

// FullSync is an unfinished full sync into a namespace or its databases, from the cluster Source.
type FullSync struct {
	Namespace, Source string
	Began             time.Time
}

func unfinishedSyncs(p *Picture) (all []Finding) {
	for _, s := range p.FullSyncs {
		all = append(all, Finding{
			Code: FullSyncUnfinished, Severity: Warning, Fails: true, Partition: s.Namespace,
			Reason: fmt.Sprintf("a full sync from %s into namespace %s began at %s and hasn't finished, so the data "+
				"is inconsistent", s.Source, s.Namespace, s.Began.UTC().Format(time.RFC3339)),
			Action: fmt.Sprintf("let the link from %s finish it. If that cluster is lost, this shows the way back: "+
				"zankv-repair fullsync --namespace %s", s.Source, s.Namespace),
		})
	}
	return all
}
