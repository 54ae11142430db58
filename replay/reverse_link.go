package replay

import (
	"context"
	"slices"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// expectWayBack registers the source as a peer of a database in the target, before a full sync into
// it, if the target sends the databases of that namespace to the source.
//
// A database gets its changefeeds in both directions only after its first write. If a client made
// that write in the target, the source's empty snapshot may arrive before the way back has begun.
// The target would then log each of its keys as a conflict, because it knows of nobody who takes them.
func (w *Writer) expectWayBack(ctx context.Context, top *replaypb.TopologyResponse) error {
	s := w.sink
	db := client.DatabaseOf(top, s.namespace)
	if !w.resume.InSnapshot || db.Number == 0 || !top.GetNamesDatabases() {
		return nil
	}
	sends, err := s.client.sendsDatabases(ctx, db.Home, w.target.Cluster)
	for number := range w.split.sublinks.All() {
		if !sends || err != nil {
			break
		}
		_, err = s.client.Confirm(ctx, s.namespace, number, w.target.Cluster, 0)
	}
	return err
}

// sendsDatabases reports whether a peer takes a namespace of this cluster, and a changefeed of that
// namespace includes its databases.
func (c *Client) sendsDatabases(ctx context.Context, home, peer string) (sends bool, err error) {
	call := client.Call{Namespace: home, Within: callTimeout}
	err = c.cluster.AtLeader(ctx, call, func(ctx context.Context, n client.Node) error {
		places, err := replaypb.NewReplayClient(n.Conn).Places(ctx, &replaypb.PlacesRequest{Namespace: home})
		if !slices.ContainsFunc(places.GetPeers(), func(p *replaypb.Peer) bool { return p.Cluster == peer }) {
			return err
		}
		all, err := adminpb.NewChangefeedsClient(n.Conn).List(ctx, &adminpb.ListRequest{Namespace: home})
		sends = slices.ContainsFunc(all.GetChangefeeds(), func(f *adminpb.Changefeed) bool {
			return f.Spec.GetRunner() == changefeed.RunBySyncer || f.Spec.GetAllDatabases()
		})
		return err
	})
	if err != nil {
		return false, failure(err, "the cluster at %v doesn't say where it sends %s", c.cluster.Nodes(), home)
	}
	return sends, nil
}
