package faults

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// powerRead reads partition 0 from some nodes, and returns the position of its last event.
func powerRead(c *Cluster, from feed.From, nodes ...*Node) (last event.Position, err error) {
	cfg := feed.Config{Namespace: Namespace, From: from, Dial: []grpc.DialOption{c.dialOption()}}
	for _, n := range nodes {
		cfg.Nodes = append(cfg.Nodes, n.GRPCAddress())
	}
	r, err := feed.Open(c.T.Context(), cfg)
	if err != nil {
		return last, err
	}
	defer r.Close()
	for {
		switch item, err := r.Next(); {
		case errors.Is(err, io.EOF):
			return last, nil
		case err != nil:
			return last, err
		case item.Event != nil:
			last = item.Stamp.Position
		}
	}
}

func TestReplicaWithLostWritesIsRebuilt(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		unsynced := func(ns *meta.Namespace) { ns.OptimizedFsync = true }
		Run(t, damageOptions(Options{Rocks: true, Namespace: unsynced}), func(c *Cluster) {
			damageFill(c)
			first, others := c.Leader(0), c.Followers(0)
			others[1].Isolate(true)
			for i := range 100 {
				first.Must("RPUSH", "list", fmt.Sprint(i))
			}
			lost, err := powerRead(c, feed.Earliest(), first)
			c.Must(err)
			others[0].LosePower()
			if restarts { // without a flush it would forget that the writes were committed
				c.Must(first.Call(http.MethodPost, "/kv/optimize", nil))
				first.Stop()
			} else {
				first.Isolate(true)
			}
			others[0].Start()
			others[1].Isolate(false)
			c.Await("a write without the first leader", func() error {
				_, err := others[0].Do("SET", "probe", "1")
				return err
			})
			kept := others[0].Must("LLEN", "list")
			if kept == "100" {
				c.T.Fatal("no write was lost")
			}
			_, err = powerRead(c, feed.AfterPosition(lost), others...)
			if problem, ok := errors.AsType[*feed.Error](err); !ok || problem.Kind != feed.Mismatch {
				c.T.Errorf("a reader of the lost writes gets %v, want a mismatch", err)
			}

			if first.Isolate(false); restarts {
				first.Start()
			}
			c.Red(health.ReplicaDamaged)
			damageHealed(c, map[*Node]int{first: 1})
			if got := first.Must("LLEN", "list"); got != kept {
				c.T.Errorf("the first leader has %s items, the others %s", got, kept)
			}
		})
	}
}

// Any nodes lose power, while another may be cut off. Without optimizedfsync nothing is lost, and nobody has to help.
// With it, the replicas end equal too, unless a majority knows of its loss and says so.
func TestSeededPowerLoss(t *testing.T) {
	for _, unsynced := range []bool{false, true} {
		t.Run(fmt.Sprint("optimizedfsync=", unsynced), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
			for range 4 {
				o := Options{Partitions: 2, Namespace: func(ns *meta.Namespace) { ns.OptimizedFsync = unsynced }}
				Run(t, o, func(c *Cluster) { powerCuts(c, r, unsynced) })
			}
		})
	}
}

func powerCuts(c *Cluster, r *rand.Rand, unsynced bool) {
	w := c.Write()
	pause := func() { c.Sleep(time.Duration(r.IntN(3000)) * time.Millisecond) }
	for range 3 {
		order := r.Perm(3)
		late, paused := c.Nodes[order[0]], c.Nodes[order[1]]
		late.Isolate(r.IntN(2) == 0)
		pause()
		paused.Isolate(r.IntN(2) == 0)
		for _, i := range order[r.IntN(3):] {
			c.Nodes[i].LosePower()
		}
		for _, n := range c.Nodes {
			if !n.Running() {
				n.Start()
			}
		}
		late.Isolate(false)
		pause()
		paused.Isolate(false)
		c.Sleep(15 * time.Second)
	}
	if !unsynced {
		w.Check()
		c.Green()
		return
	}
	w.Stop()
	if c.Sleep(time.Minute); c.green() != nil {
		c.Red(health.LostHistory)
		return
	}
	c.Await("equal replicas", c.Equal)
}
