package virtual

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/placedriver/growth"
)

// grower returns that part of a placement driver, because the cluster has none.
func (c *Cluster) grower() (g *growth.Grower, disconnect func()) {
	web := direct.HTTP(2, c.Host.Neighbour().Dial)
	return growth.New(growth.Options{
		Meta: c.store, Office: c.store, Logger: c.Logger, Grown: func() {}, Settled: func(*meta.Placement) bool { return true },
		Send: func(ctx context.Context, within time.Duration, n *meta.Node, r nodeapi.Request, answer any) error {
			r.Address = nodeapi.Address(n)
			a, err := nodeapi.Client{HTTP: web, Timeout: within}.Do(ctx, r)
			if err == nil && a.StatusCode != http.StatusOK {
				err = errors.New(a.Message())
			}
			if err != nil {
				return err
			}
			return json.Unmarshal(a.Body, answer)
		},
	}), web.CloseIdleConnections
}

func (c *Cluster) order(partitions int) growth.Order {
	return growth.Order{Namespace: Namespace, Partitions: partitions, AllowSpanning: true, AllowFullSync: c.AllowFullSync}
}

// Obstacles describes those that the dry run of a growth finds.
func (c *Cluster) Obstacles(t *testing.T, partitions int) string {
	t.Helper()
	return fmt.Sprint(c.DryRun(t, partitions).Obstacles)
}

// DryRun returns the report on a growth.
func (c *Cluster) DryRun(t *testing.T, partitions int) *growth.Report {
	t.Helper()
	g, disconnect := c.grower()
	defer disconnect()
	o := c.order(partitions)
	o.DryRun = true
	r, err := g.Order(t.Context(), o)
	must(t, err)
	return r
}

// Grow multiplies the partitions of Namespace.
func (c *Cluster) Grow(t *testing.T, partitions int) {
	t.Helper()
	g, disconnect := c.grower()
	defer disconnect()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	running.Go(func() { g.Run(ctx) })
	testkit.Await(t, "the growth", func() error {
		r, err := g.Order(ctx, c.order(partitions))
		if err == nil && r.From != partitions {
			err = fmt.Errorf("%+v, %+v", r, g.Status(&c.store.View().Namespaces[Namespace].Namespace))
		}
		return err
	})
	c.Partitions = partitions
	waiting, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	must(t, admin.WaitReady(waiting, c.store, Namespace))
}
