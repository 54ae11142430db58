package replay

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

var _ changefeed.RemoteSink = (*Sink)(nil)

// admitWithin limits the time for which Check asks the target.
const admitWithin = 2 * time.Second

// Check implements changefeed.RemoteSink. It refuses the two links that can never work: one into the
// source itself, and one into a namespace that another namespace of the source goes to. It accepts a
// target that doesn't answer, because Open makes the same checks.
func (s *Sink) Check(ctx context.Context, cluster, namespace string, _ uint32) error {
	if s.elsewhere {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, admitWithin)
	defer cancel()
	var places *replaypb.PlacesResponse
	_ = s.client.once(ctx, s.namespace, 0, admitWithin, func(ctx context.Context, c replaypb.ReplayClient) (err error) {
		places, err = c.Places(ctx, &replaypb.PlacesRequest{Namespace: s.namespace})
		return err
	})
	refusal := &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkUnfit, Final: true}
	if places != nil && places.Cluster == cluster {
		refusal.What = fmt.Sprintf("%s: it is the source itself, %s", s.where(), cluster)
		refusal.Action = "name another cluster in the sink URI; if it is another one, give it a cluster id of its own"
		return refusal
	}
	for _, p := range places.GetSenders() {
		if other := p.Sender.GetNamespace(); p.Sender.GetCluster() == cluster && other != namespace {
			refusal.What = fmt.Sprintf("namespace %s of %s takes namespace %s of %s already, "+
				"and a full sync of %s would delete those keys", s.namespace, places.Cluster, other, cluster, namespace)
			refusal.Action = fmt.Sprintf("give each a namespace of its own there, or remove that link and "+
				"POST /syncer/forget/%s?namespace=%s in %s", cluster, s.namespace, places.Cluster)
			return refusal
		}
	}
	return nil
}
