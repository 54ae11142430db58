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
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/placedriver/growth"
)

// grower returns that part of a placement driver, because the cluster has none.
func (c *Cluster) grower() (g *growth.Grower, disconnect func()) {
	web := direct.HTTP(2, c.nodes[0].neighbour().dialer())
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
func (c *Cluster) Obstacles(t testing.TB, partitions int) string {
	t.Helper()
	return fmt.Sprint(c.DryRun(t, partitions).Obstacles)
}

// DryRun returns the report on a growth.
func (c *Cluster) DryRun(t testing.TB, partitions int) *growth.Report {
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
func (c *Cluster) Grow(t testing.TB, partitions int) {
	t.Helper()
	if obstacles, err := c.TryGrow(t.Context(), partitions, testkit.Patience); err != nil || len(obstacles) > 0 {
		t.Fatalf("the growth of %s: %v, %+v", c.ID, err, obstacles)
	}
	c.Partitions = partitions
}

// TryGrow is Grow for an operator who gives up after a while. It returns the obstacles, or none after a growth.
// Any goroutine may call it, and the caller updates Partitions.
func (c *Cluster) TryGrow(ctx context.Context, partitions int, patience time.Duration) ([]nodeapi.Obstacle, error) {
	g, disconnect := c.grower()
	defer disconnect()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithTimeout(ctx, patience+testkit.Patience)
	defer stop()
	running.Go(func() { g.Run(ctx) })
	namespace := func() *meta.NamespaceView { return c.store.View().Namespaces[Namespace] }
	var obstacles []nodeapi.Obstacle
	for end := time.Now().Add(patience); len(namespace().Partitions) != partitions; {
		pause := 50 * time.Millisecond
		switch s, late := g.Status(&namespace().Namespace), time.Now().After(end); {
		case s != nil && late && len(s.Obstacles) > 0 && g.Abort(ctx, Namespace) == nil:
			return s.Obstacles, nil
		case s == nil && late && len(obstacles) > 0:
			return obstacles, nil
		case s == nil:
			r, err := g.Order(ctx, c.order(partitions))
			if err != nil {
				return nil, err
			}
			if obstacles = r.Obstacles; len(obstacles) > 0 {
				pause = time.Second
			}
		}
		if err := wait.For(ctx, pause); err != nil {
			return nil, fmt.Errorf("the growth neither ends nor names an obstacle: %w", err)
		}
	}
	return nil, admin.WaitReady(ctx, c.store, Namespace)
}
