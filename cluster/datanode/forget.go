package datanode

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/peer/equal"
	"github.com/zankv/zankv/cluster/peer/replaypb"
)

// forgetReply reports what was removed about a cluster.
type forgetReply struct {
	Cluster   string `json:"cluster"`
	Namespace string `json:"namespace"`
	// Senders counts the removed positions of the cluster's partitions. Peers counts the partitions
	// here that kept tombstones for the cluster.
	Senders int    `json:"senders"`
	Peers   int    `json:"peers"`
	Message string `json:"message,omitempty"`
}

// forget answers POST /syncer/forget/<cluster>?namespace=<name>, on any node. It is for another
// cluster that no longer exists: nothing here waits for it any more. If it comes back, it needs a
// full sync. Its syncers should have ended, because a running one registers itself again. The
// request can be repeated.
func (c *clusters) forget(w http.ResponseWriter, req *http.Request) {
	answer := forgetReply{Cluster: req.PathValue("cluster"), Namespace: req.URL.Query().Get("namespace")}
	if err := errors.Join(meta.ValidateClusterID(answer.Cluster), meta.ValidateNamespaceName(answer.Namespace)); err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	if err := c.forgetCluster(req.Context(), &answer); err != nil {
		answer.Message = fmt.Sprintf("not all partitions have forgotten it; repeat the request: %v", err)
		replyStatus(w, initStatus(err), answer)
		return
	}
	c.logger.Info("a cluster was forgotten", "cluster", answer.Cluster, "namespace", answer.Namespace, "senders", answer.Senders, "peers", answer.Peers)
	reply(w, answer)
}

func (c *clusters) forgetCluster(ctx context.Context, answer *forgetReply) (err error) {
	here, err := c.dialSelf()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, here.Close()) }()
	places, err := here.Places(ctx, answer.Namespace)
	if err != nil {
		return err
	}
	for number, p := range places {
		if err := answer.forgetAt(ctx, here, uint32(number), p); err != nil {
			return fmt.Errorf("partition %s: %w", partitionName(answer.Namespace, uint32(number)), err)
		}
	}
	return nil
}

// forgetAt removes the cluster from one partition.
func (a *forgetReply) forgetAt(ctx context.Context, here *equal.Cluster, number uint32, p *replaypb.PlacesResponse) error {
	client, _, err := here.Leader(ctx, a.Namespace, number)
	if err != nil {
		return err
	}
	for _, s := range p.Senders {
		if s.Sender.GetCluster() != a.Cluster {
			continue
		}
		if _, err := client.Forget(ctx, &replaypb.ForgetRequest{Namespace: a.Namespace, Partition: number, Sender: s.Sender}); err != nil {
			return err
		}
		a.Senders++
	}
	for _, peer := range p.Peers {
		if peer.Cluster != a.Cluster {
			continue
		}
		if _, err := client.Confirm(ctx, &replaypb.ConfirmRequest{Namespace: a.Namespace, Partition: number, Peer: a.Cluster, Remove: true}); err != nil {
			return err
		}
		a.Peers++
	}
	return nil
}
