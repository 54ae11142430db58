package robustness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/placedriver"
)

// Stage is a cluster that changes while clients write: five data nodes in three data centres and two
// placement drivers.
type Stage struct {
	*Faults
	// addresses are the nodes' ports for clients, which ask for them while nodes come and go.
	addresses atomic.Pointer[[]string]
	ids       map[*processes.Node]meta.NodeID
}

// centres are the data centres of the nodes, by number. The last two join later.
var centres = []string{"a", "a", "b", "b", "c", "c", "a"}

// stageNodes is the number of nodes at the beginning.
const stageNodes = 5

// NewStage returns a stage with the cluster as it is.
func NewStage(f *Faults) *Stage {
	s := &Stage{Faults: f, ids: map[*processes.Node]meta.NodeID{}}
	s.announce()
	return s
}

// scene is something that happens to a cluster in its years.
type scene struct {
	name string
	run  func(*Stage, context.Context) error
	// often: a run of all tests plays this scene, too.
	often bool
}

// scenes are played in this order. Each can be played on its own as well.
var scenes = []scene{
	{"a node joins", (*Stage).join, true},
	{"a node is drained", (*Stage).drain, false},
	{"a node dies for good", (*Stage).bury, true},
	{"a data centre fails", (*Stage).darken, true},
	{"all nodes restart", (*Stage).roll, false},
	{"a node is cut off", func(s *Stage, ctx context.Context) error { return s.isolate(ctx, s.Cluster.Network.Cut) }, false},
	{"a node can't send", func(s *Stage, ctx context.Context) error { return s.isolate(ctx, s.Cluster.Network.Mute) }, true},
	{"a node can't receive", func(s *Stage, ctx context.Context) error { return s.isolate(ctx, s.Cluster.Network.Deafen) }, false},
}

// Play plays a scene. It returns when clients have made progress and every partition is well again.
func (s *Stage) Play(ctx context.Context, scene scene) error {
	began := time.Now()
	err := s.progress(ctx, after) // the scene begins under full load
	if err == nil {
		err = scene.run(s, ctx)
	}
	if err == nil {
		err = s.progress(ctx, after)
	}
	if err == nil {
		err = s.settle(ctx, nothingMore)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", scene.name, err)
	}
	s.Logf("%s: %v", scene.name, time.Since(began).Round(time.Millisecond))
	return nil
}

func nothingMore(*placedriver.Health) error { return nil }

// settle waits until all partitions are well, nothing moves, and more holds.
func (s *Stage) settle(ctx context.Context, more func(*placedriver.Health) error) error {
	ctx, cancel := context.WithTimeout(ctx, 2*testkit.Patience)
	defer cancel()
	return wait.Until(ctx, processes.Sparingly(func(ctx context.Context) error {
		h, err := s.Cluster.Health(ctx)
		if err != nil {
			return err
		}
		for _, p := range h.Partitions {
			if !p.Well {
				return fmt.Errorf("robustness: partition %s isn't well: %+v", p.Name, p)
			}
		}
		var steps []placedriver.ShownStep
		if err := s.Cluster.Control(ctx, &steps, "steps", "list"); err != nil {
			return err
		}
		if len(steps) > 0 {
			return fmt.Errorf("robustness: replicas are moving: %+v", steps)
		}
		return more(&h)
	}))
}

// id returns the id under which a node has registered. A new node needs a moment for that.
func (s *Stage) id(ctx context.Context, n *processes.Node) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	if s.ids[n] == 0 {
		err := wait.Until(ctx, func(ctx context.Context) error {
			h, err := s.Cluster.Health(ctx)
			if err != nil {
				return err
			}
			i := slices.IndexFunc(h.Nodes, func(node placedriver.NodeHealth) bool { return node.Address == n.HTTP() })
			if i < 0 {
				return fmt.Errorf("robustness: the placement driver doesn't know %s", n.Name)
			}
			s.ids[n] = h.Nodes[i].ID
			return nil
		})
		if err != nil {
			return "", err
		}
	}
	return fmt.Sprint(s.ids[n]), nil
}

// whileLeaderDies runs work, and kills the leading placement driver as soon as replicas move.
func (s *Stage) whileLeaderDies(ctx context.Context, work func(context.Context) error) error {
	done := make(chan error, 1)
	go func() { done <- work(ctx) }()
	moving := func(ctx context.Context) error {
		var steps []placedriver.ShownStep
		err := s.Cluster.Control(ctx, &steps, "steps", "list")
		if err == nil && len(steps) == 0 && len(done) == 0 {
			err = errors.New("robustness: nothing moves")
		}
		return err
	}
	if err := wait.Until(ctx, moving); err != nil {
		return err
	}
	if err := s.killDriver(ctx); err != nil {
		return err
	}
	return <-done
}

// killDriver kills the leading placement driver and starts it again when the other one leads.
func (s *Stage) killDriver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	var leader *processes.Driver
	err := wait.Until(ctx, func(ctx context.Context) (err error) {
		leader, err = s.Cluster.LeadingDriver(ctx)
		return err
	})
	if err != nil {
		return err
	}
	leader.Kill()
	err = wait.Until(ctx, func(ctx context.Context) error {
		next, err := s.Cluster.LeadingDriver(ctx)
		if err == nil && next == leader {
			err = errors.New("robustness: the killed placement driver leads")
		}
		return err
	})
	return errors.Join(err, leader.Start())
}

// progressWithoutDriver kills the leading placement driver, and returns when clients have made
// progress and the other driver leads.
func (s *Stage) progressWithoutDriver(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- s.killDriver(ctx) }()
	err := s.progress(ctx, during)
	return errors.Join(err, <-done)
}

// join starts a new node, which gets its share.
func (s *Stage) join(ctx context.Context) error {
	n, err := s.start(ctx)
	if err != nil {
		return err
	}
	return s.whileLeaderDies(ctx, func(ctx context.Context) error {
		var answer any
		if err := s.Cluster.Control(ctx, &answer, "balance", "on", "--window", "always"); err != nil {
			return err
		}
		return s.settle(ctx, func(h *placedriver.Health) error {
			for _, node := range h.Nodes {
				if node.ID == s.ids[n] && node.Replicas == 0 {
					return fmt.Errorf("robustness: the new node has no replica")
				}
			}
			return balanced(h)
		})
	})
}

// start starts one more node and waits until it serves.
func (s *Stage) start(ctx context.Context) (*processes.Node, error) {
	n, err := s.Cluster.AddNode()
	if err != nil {
		return nil, err
	}
	if err := s.restart(ctx, n); err != nil {
		return nil, err
	}
	s.announce()
	_, err = s.id(ctx, n)
	return n, err
}

// balanced returns an error if a node has more than one replica more than another.
func balanced(h *placedriver.Health) error {
	least, most := 1<<30, 0
	for _, n := range h.Nodes {
		if n.Live && n.State == "ok" {
			least, most = min(least, n.Replicas), max(most, n.Replicas)
		}
	}
	if most-least > 1 {
		return fmt.Errorf("robustness: nodes have from %d to %d replicas: %+v", least, most, h.Nodes)
	}
	return nil
}

// drain empties a node, stops it, and then takes it back.
func (s *Stage) drain(ctx context.Context) error {
	n := s.Cluster.Nodes[s.Rand.IntN(len(s.Cluster.Nodes))]
	id, err := s.id(ctx, n)
	if err != nil {
		return err
	}
	var answer any
	err = s.whileLeaderDies(ctx, func(ctx context.Context) error {
		return s.Cluster.Control(ctx, &answer, "node", "remove", id, "--wait")
	})
	if err != nil {
		return err
	}
	if err := n.Stop(ctx); err != nil {
		return err
	}
	if err := s.progress(ctx, during); err != nil {
		return err
	}
	if err := s.restart(ctx, n); err != nil {
		return err
	}
	return s.Cluster.Control(ctx, &answer, "node", "keep", id)
}

// bury kills a node for good. A new one takes its place.
func (s *Stage) bury(ctx context.Context) error {
	heir, err := s.start(ctx)
	if err != nil {
		return err
	}
	dead := s.Cluster.Nodes[0]
	id, err := s.id(ctx, dead)
	if err != nil {
		return err
	}
	dead.Kill()
	err = s.whileLeaderDies(ctx, func(ctx context.Context) error {
		var answer any
		return s.Cluster.Control(ctx, &answer, "node", "replace", id, "--by", fmt.Sprint(s.ids[heir]), "--wait")
	})
	s.Cluster.Nodes = slices.Delete(s.Cluster.Nodes, 0, 1)
	s.announce()
	return err
}

// darken kills all nodes of a data centre at once.
func (s *Stage) darken(ctx context.Context) error {
	centre := centres[s.Rand.IntN(stageNodes)]
	var dark []*processes.Node
	for _, n := range s.Cluster.Nodes {
		if centres[n.Number] == centre {
			n.Kill()
			dark = append(dark, n)
		}
	}
	if err := s.progressWithoutDriver(ctx); err != nil {
		return err
	}
	return s.restart(ctx, dark...)
}

// roll stops and starts one node after the other, as an upgrade does.
func (s *Stage) roll(ctx context.Context) error {
	var answer any
	if err := s.Cluster.Control(ctx, &answer, "upgrade", "begin"); err != nil {
		return err
	}
	for i, n := range s.Cluster.Nodes {
		if i == len(s.Cluster.Nodes)/2 {
			if err := s.killDriver(ctx); err != nil {
				return err
			}
		}
		if err := n.Stop(ctx); err != nil {
			return err
		}
		if err := s.progress(ctx, after); err != nil {
			return err
		}
		if err := s.restart(ctx, n); err != nil {
			return err
		}
		// The next node may stop only when the others are a majority that has all entries.
		if err := s.settle(ctx, nothingMore); err != nil {
			return err
		}
	}
	return s.Cluster.Control(ctx, &answer, "upgrade", "done")
}

// isolate disturbs the connections of a leader's host.
func (s *Stage) isolate(ctx context.Context, disturb func(host int) error) error {
	n, err := s.leader(ctx)
	if err != nil {
		return err
	}
	if err = disturb(n.Number); err == nil {
		err = s.progressWithoutDriver(ctx)
	}
	return errors.Join(err, s.Cluster.Network.Heal(n.Number))
}

// connect connects a client to a node.
func (s *Stage) connect(node, kind int) *Client {
	all := *s.addresses.Load()
	return Dial(all[node%len(all)], "", 2+kind%2)
}

// announce tells clients of the present nodes.
func (s *Stage) announce() {
	var all []string
	for _, n := range s.Cluster.Nodes {
		all = append(all, n.Bound(s.Cluster.Namespace))
	}
	s.addresses.Store(&all)
}
