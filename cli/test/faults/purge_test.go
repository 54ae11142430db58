package faults

import (
	"fmt"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
)

// Only the nodes with replicas confirm a purge, so the order may be gone before another node sees it.
func TestNodeWithoutAReplicaMissesAPurge(t *testing.T) {
	for _, recreated := range []bool{false, true} {
		Run(t, Options{Nodes: 4, NoDriver: true}, func(c *Cluster) {
			ctx, store, name := c.T.Context(), c.Etcd.Store(), database.Name(Namespace, 1)
			if got := pipelined(c.Nodes[0])("SELECT 1;SET k old"); got != "OK;OK" {
				c.T.Fatalf("got %q", got)
			}
			var bystander, other *Node
			for _, n := range c.Nodes {
				if store.View().Namespaces[name].Partitions[0].Placement.HasReplica(n.ID()) {
					other = n
				} else {
					bystander = n
				}
			}
			c.Sleep(time.Second)
			bystander.LoseEtcd(recreated)
			_, err := store.Update(ctx, name, func(ns *meta.Namespace) error { return ns.Delete(time.Now(), 0) })
			c.Must(err)
			c.Sleep(time.Second)
			bystander.LoseEtcd(true)
			c.Must(store.PurgeNamespace(ctx, name, time.Now()))
			c.Await("the purge", func() error {
				if v := store.View(); v.Namespaces[name] != nil || len(v.Purges) > 0 {
					return fmt.Errorf("etcd has the orders %v", v.Purges)
				}
				return nil
			})
			if recreated {
				pipelined(other)("SELECT 1;SET other new")
			}
			bystander.LoseEtcd(false)
			c.Sleep(stormCatchUp)
			if got := pipelined(bystander)("SELECT 1;GET k;SET k new"); got != "OK;(nil);OK" {
				c.T.Errorf("recreated %t: got %q", recreated, got)
			}
		})
	}
}
