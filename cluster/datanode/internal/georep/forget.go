package georep

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed/metrics"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// ForgetReply reports what was removed about a cluster.
type ForgetReply struct {
	Cluster   string `json:"cluster"`
	Namespace string `json:"namespace"`
	// Senders counts the removed positions of the cluster's partitions. Peers counts the partitions
	// here that kept tombstones for the cluster.
	Senders int `json:"senders"`
	Peers   int `json:"peers"`
	// FullSyncs lists the clusters that have changes of the forgotten one which never arrived here.
	FullSyncs []string `json:"full_syncs,omitempty"`
	Message   string   `json:"message,omitempty"`
}

// forget answers POST /syncer/forget/<cluster>?namespace=<name>, on any node. It is for another
// cluster that no longer exists: nothing in the namespace and its databases waits for it any more.
// If it comes back, it needs a full sync. Its syncers should have ended, because a running one
// registers itself again. The request can be repeated.
func (c *Clusters) forget(w http.ResponseWriter, req *http.Request) {
	answer := ForgetReply{Cluster: req.PathValue("cluster"), Namespace: req.URL.Query().Get("namespace")}
	if err := errors.Join(meta.ValidateClusterID(answer.Cluster), meta.ValidateNamespaceName(answer.Namespace)); err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	if err := c.forgetCluster(req.Context(), &answer); err != nil {
		answer.Message = fmt.Sprintf("not all partitions have forgotten it; repeat the request: %v", err)
		nodeapi.ReplyStatus(w, initStatus(err), answer)
		return
	}
	if len(answer.FullSyncs) > 0 {
		answer.Message = fmt.Sprintf("writes of %s are missing here; they come with a full sync from %s: "+
			"keep those syncers running", answer.Cluster, strings.Join(answer.FullSyncs, " and "))
	}
	c.o.Logger.Info("a cluster was forgotten", "cluster", answer.Cluster, "namespace", answer.Namespace,
		"senders", answer.Senders, "peers", answer.Peers, "full_syncs", answer.FullSyncs)
	nodeapi.Reply(w, answer)
}

func (c *Clusters) forgetCluster(ctx context.Context, answer *ForgetReply) (err error) {
	here, err := c.dialSelf()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, here.Close()) }()
	top, err := here.Topology(ctx, answer.Namespace)
	if err != nil {
		return err
	}
	for _, d := range client.Databases(top, answer.Namespace) {
		if err := answer.forgetIn(ctx, here, d.Name); err != nil {
			return err
		}
	}
	slices.Sort(answer.FullSyncs)
	return nil
}

// forgetIn removes the cluster from one database, and notes the full syncs that follow.
func (a *ForgetReply) forgetIn(ctx context.Context, here *equal.Cluster, namespace string) error {
	places, err := here.Places(ctx, namespace)
	if err != nil {
		return err
	}
	for number, p := range places {
		if err := a.forgetAt(ctx, here, namespace, uint32(number), p); err != nil {
			return fmt.Errorf("partition %s: %w", metrics.PartitionName(namespace, uint32(number)), err)
		}
	}
	if places, err = here.Places(ctx, namespace); err != nil {
		return err
	}
	forgotten := func(m *replaypb.Missing) bool { return m.Cluster == a.Cluster }
	for _, p := range places {
		for _, s := range p.Senders {
			relay := s.Sender.GetCluster()
			if slices.ContainsFunc(s.Missing, forgotten) && !slices.Contains(a.FullSyncs, relay) {
				a.FullSyncs = append(a.FullSyncs, relay)
			}
		}
	}
	return nil
}

// forgetAt removes the cluster from one partition.
func (a *ForgetReply) forgetAt(ctx context.Context, here *equal.Cluster, namespace string, number uint32,
	p *replaypb.PlacesResponse) error {
	leader, _, err := here.Leader(ctx, namespace, number)
	if err != nil {
		return err
	}
	for _, s := range p.Senders {
		if s.Sender.GetCluster() != a.Cluster {
			continue
		}
		req := &replaypb.ForgetRequest{Namespace: namespace, Partition: number, Sender: s.Sender}
		if _, err := leader.Forget(ctx, req); err != nil {
			return err
		}
		a.Senders++
	}
	for _, peer := range p.Peers {
		if peer.Cluster != a.Cluster {
			continue
		}
		req := &replaypb.ConfirmRequest{Namespace: namespace, Partition: number, Peer: a.Cluster, Remove: true}
		if _, err := leader.Confirm(ctx, req); err != nil {
			return err
		}
		a.Peers++
	}
	return nil
}
