package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// listFeeds returns the states of the changefeeds as a node lists them, and their lag.
func listFeeds(n *Node) (states map[string]changefeed.State, lag map[string]standing.Totals, err error) {
	states, lag = map[string]changefeed.State{}, map[string]standing.Totals{}
	err = n.Changefeeds(func(ctx context.Context, client *admin.Client) error {
		all, err := client.List(ctx, "")
		for i := range all {
			parts := standing.Of(&all[i], time.Now())
			states[all[i].Spec.ID], lag[all[i].Spec.ID] = standing.State(&all[i], parts), standing.Total(parts)
		}
		return err
	})
	return states, lag, err
}

func awaitFeeds(c *Cluster, want map[string]changefeed.State) {
	c.T.Helper()
	for _, n := range c.Running() {
		c.Await("the changefeeds on "+n.Name, func() error {
			if got, _, err := listFeeds(n); err != nil || !maps.Equal(got, want) {
				return errors.Join(fmt.Errorf("they are %v, want %v", got, want), err)
			}
			return nil
		})
	}
}

func awaitDelivery(c *Cluster, id string) {
	c.T.Helper()
	began := time.Now()
	c.Await("an event of "+id, func() error {
		if !c.Sinks.Received(id, began) {
			return errors.New("none has arrived")
		}
		return nil
	})
}

// No process restarts, or some nodes do. The driver never does, and still moves a replica afterwards.
func TestEtcdComesBackEmpty(t *testing.T) {
	for _, restarts := range []int{0, 1, 3} {
		t.Run(fmt.Sprint(restarts, " restarts"), func(t *testing.T) {
			t.Parallel()
			Run(t, Options{}, func(c *Cluster) {
				w := c.Write()
				c.Must(c.Nodes[0].Changefeed("create", "f"))
				awaitDelivery(c, "f")
				lost := time.Now()
				c.Etcd.Lose()
				for _, n := range c.Nodes[:restarts] {
					n.Restart()
				}
				if c.Red(health.LostNamespace); restarts == 0 && time.Since(lost) > 30*time.Second {
					c.T.Errorf("the finding took %v", time.Since(lost))
				}
				if c.Sleep(90 * time.Second); restarts == 0 { // longer than a changefeed waits for an unknown namespace
					w.Progress()
					awaitDelivery(c, "f")
				}
				c.Await("the restoration", c.Etcd.RestoreNamespace)
				c.Green()
				awaitFeeds(c, map[string]changefeed.State{"f": changefeed.Normal})
				awaitDelivery(c, "f")
				etcdReplace(c, c.Nodes[0], c.Add(nil))
				w.Check()
			})
		})
	}
}

func TestLagWithoutAWorker(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		n, w := c.Nodes[0], c.Write()
		c.Must(errors.Join(n.Changefeed("create", "f"), n.Changefeed("create", "paused")))
		awaitDelivery(c, "f")
		awaitDelivery(c, "paused")
		c.Must(n.Changefeed("pause", "paused"))
		c.Etcd.SetDown(true)
		c.Sleep(40 * time.Second)
		states, lag, err := listFeeds(n)
		if err != nil || states["f"] != changefeed.Warning || len(lag) != 2 {
			c.T.Errorf("without etcd the changefeeds are %v: %v", states, err)
		}
		for id, l := range lag {
			if l.LagEntries == 0 || l.LagSeconds < 30 {
				c.T.Errorf("%s lags by %+v", id, l)
			}
		}
		c.Red(health.EtcdAway)
		c.Etcd.SetDown(false)
		c.Green()
		awaitFeeds(c, map[string]changefeed.State{"f": changefeed.Normal, "paused": changefeed.Paused})
		w.Check()
	})
}

func TestChangefeedsAfterEtcdRestore(t *testing.T) {
	for _, down := range []bool{false, true} {
		t.Run(fmt.Sprint("nodes down: ", down), func(t *testing.T) {
			t.Parallel()
			Run(t, Options{}, func(c *Cluster) {
				n, w := c.Nodes[0], c.Write()
				c.Must(errors.Join(n.Changefeed("create", "removed"), n.Changefeed("create", "paused")))
				awaitDelivery(c, "removed")
				backup := c.Etcd.Backup()
				c.Must(errors.Join(n.Changefeed("remove", "removed"), n.Changefeed("pause", "paused"),
					n.Changefeed("create", "created")))
				awaitDelivery(c, "created")
				began := time.Now()
				for _, n := range c.Nodes[:map[bool]int{true: 3}[down]] {
					n.Kill()
				}
				c.Etcd.RefuseChanges(true)
				c.Etcd.Restore(backup, true)
				for _, n := range c.Nodes[:map[bool]int{true: 3}[down]] {
					n.Start()
				}
				c.Red(health.StaleMetadata)
				c.Sleep(20 * time.Second)
				c.Etcd.RefuseChanges(false)
				c.Green()
				awaitFeeds(c, map[string]changefeed.State{"created": changefeed.Normal, "paused": changefeed.Paused})
				awaitDelivery(c, "created")
				if c.Sinks.Received("removed", began) || c.Sinks.Received("paused", began) {
					c.T.Error("a changefeed that was stopped has delivered")
				}
				w.Check()
			})
		})
	}
}

// The backup has the definition, and no checkpoint. The sink fails the test if "latest" is taken again.
func TestEtcdRestoredBeforeTheFirstCheckpoint(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		w := c.Write()
		spec := changefeed.Spec{ID: "f", Namespace: Namespace, SinkURI: sinkScheme + "://f", From: "latest"}
		spec.SetDefaults()
		for _, n := range c.Nodes {
			n.Stop()
		}
		c.Must(c.Etcd.Store().Changefeeds().Create(c.T.Context(), spec))
		backup := c.Etcd.Backup()
		for _, n := range c.Nodes {
			n.Start()
		}
		awaitDelivery(c, "f")
		c.Etcd.SetDown(true)
		c.Sleep(20 * time.Second)
		c.Etcd.Restore(backup, true)
		c.Etcd.SetDown(false)
		awaitDelivery(c, "f")
		c.Green()
		w.Check()
	})
}

// The nodes are down while etcd is restored and changed. It has then counted more changes than they have.
func TestSettingsChangeInARestoredEtcd(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		c.Nodes[0].Must("ACL", "SETUSER", "fired", "on", ">pw", "~*", "+@all")
		backup := c.Etcd.Backup()
		c.Nodes[0].Must("ACL", "DELUSER", "fired")
		for _, n := range c.Nodes {
			n.Kill()
		}
		c.Etcd.Restore(backup, true)
		for _, change := range []string{"retain_seconds=7200", "retain_bytes=1000000"} {
			c.Driver.Command(http.MethodPost, "/cluster/namespace/meta/update?namespace=default&"+change)
		}
		c.Etcd.RefuseChanges(true)
		for _, n := range c.Nodes {
			n.Start()
		}
		c.Red(health.StaleMetadata)
		loginOnAll(c, "WRONGPASS", "fired", "pw")
		c.Etcd.RefuseChanges(false)
		c.Green()
		loginOnAll(c, "WRONGPASS", "fired", "pw")
		ns := c.Etcd.Store().View().Namespaces[Namespace]
		if len(ns.Users) != 0 || ns.RetainSeconds != 7200 || ns.RetainBytes != 1000000 {
			c.T.Errorf("etcd has %+v", ns.Namespace)
		}
	})
}

func TestBackupOverdue(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		note := func(query string) { c.Must(c.Nodes[0].Call(http.MethodPost, "/cluster/backups/default?"+query, nil)) }
		for _, end := range []string{"overdue_seconds=200&succeeded=true", "overdue_seconds=0&succeeded=true"} {
			note("overdue_seconds=200&succeeded=false")
			c.Sleep(150 * time.Second)
			c.Must(c.green())
			note("overdue_seconds=200&succeeded=false") // an attempt is no success
			c.Red(health.BackupOverdue)
			note(end)
			c.Green()
		}
		if got := c.Etcd.Store().View().Namespaces[Namespace].Backups; got != (meta.BackupWatch{}) {
			c.T.Errorf("the watch is %+v", got)
		}
	})
}
