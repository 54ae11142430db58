package status

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cli/internal/client"
)

// Log says how far back a cluster's log reaches, and so how long its links may be down without a full sync.
type Log struct {
	Cluster string `json:"cluster"`
	standing.Reach
}

// logs adds the logs of all namespaces.
func (s *survey) logs(ctx context.Context) {
	byCluster := make([][]Log, len(s.all))
	var asking sync.WaitGroup
	for i, k := range s.all {
		byCluster[i] = make([]Log, len(k.top.Namespaces))
		for j, ns := range k.top.Namespaces {
			asking.Go(func() {
				reach := standing.Reach{Namespace: ns, Unknown: len(k.places[ns])}
				if logs, err := k.peer.NamespaceLogs(ctx, ns); err == nil {
					reach = client.ReachOf(ns, logs, time.Now())
				}
				byCluster[i][j] = Log{k.id, reach}
			})
		}
	}
	asking.Wait()
	s.Logs = slices.Concat(byCluster...)
}
