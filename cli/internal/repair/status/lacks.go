package status

import (
	"context"
	"fmt"
	"strings"

	"github.com/zankv/zankv/cdc/base/remedy"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// profiled is a namespace's profile in a cluster, with those that other clusters have noted there.
type profiled struct {
	own   *profile.Profile
	noted map[string]*profile.Profile
}

// lacks adds what an application would miss at the end of each way.
func (s *survey) lacks(ctx context.Context) {
	all := map[[2]string]profiled{} // by cluster and namespace
	for _, k := range s.all {
		for _, ns := range client.WithProfiles(k.top, k.top.Namespaces) {
			own, noted, err := k.peer.Profile(ns).Whole(ctx)
			if err != nil {
				s.Uncompared = append(s.Uncompared, fmt.Sprintf("%s of %s: %v", ns, k.id, err))
				continue
			}
			all[[2]string{k.id, ns}] = profiled{own, noted}
		}
	}
	for _, way := range s.Ways {
		to, from := all[[2]string{way.To, way.Namespace}], all[[2]string{way.From, way.Namespace}].own
		noted := to.noted[way.From]
		if from == nil {
			from = noted
		}
		if from == nil || to.own == nil || way.State == WayNone && way.Until == 0 {
			continue
		}
		if l := profile.Compare(way.Namespace, from, to.own, noted); l != nil {
			for _, k := range s.all {
				l.Action = remedy.Cluster{Nodes: strings.Join(k.peer.Nodes(), ",")}.CompleteIn(k.id, l.Action)
			}
			s.Lacks = append(s.Lacks, l)
		}
	}
}
