package robustness

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// Faults injects faults into a cluster while a workload runs. A fault lasts until clients have made
// progress with the remaining nodes, if any remain. It is over when clients have made progress
// again after it.
type Faults struct {
	Cluster  *processes.Cluster
	Workload *Workload
	Rand     *rand.Rand
	Logf     func(format string, args ...any)
}

const (
	// during and after are the numbers of commands that must be answered during a fault and after
	// it.
	during = 1500
	after  = 500
)

// fault is one kind of fault.
type fault struct {
	name string
	run  func(*Faults, context.Context) error
}

var faults = []fault{
	{"kill -9 of a leader", (*Faults).killLeader},
	{"a leader pauses", (*Faults).pauseLeader},
	{"kill -9 of a node and of etcd", (*Faults).killNodeAndEtcd},
	{"kill -9 of all nodes at once", (*Faults).killAll},
}

// Round injects each fault once, in random order.
func (f *Faults) Round(ctx context.Context) error {
	for _, i := range f.Rand.Perm(len(faults)) {
		before := time.Now()
		if err := faults[i].run(f, ctx); err != nil {
			return fmt.Errorf("%s: %w", faults[i].name, err)
		}
		if err := f.progress(ctx, after); err != nil {
			return fmt.Errorf("after %s: %w", faults[i].name, err)
		}
		f.Logf("%s: %v", faults[i].name, time.Since(before).Round(time.Millisecond))
	}
	return nil
}

func (f *Faults) progress(ctx context.Context, commands int64) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	return f.Workload.Progress(ctx, commands)
}

// restart starts nodes again and waits until each answers for every partition.
func (f *Faults) restart(ctx context.Context, nodes ...*processes.Node) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	for _, n := range nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if err := f.Cluster.Ready(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

func (f *Faults) leader(ctx context.Context) (*processes.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	i, err := f.Cluster.Leader(ctx, f.Rand.IntN(f.Cluster.Partitions))
	if err != nil {
		return nil, err
	}
	return f.Cluster.Nodes[i], nil
}

func (f *Faults) killLeader(ctx context.Context) error {
	n, err := f.leader(ctx)
	if err != nil {
		return err
	}
	n.Kill()
	if err := f.progress(ctx, during); err != nil {
		return err
	}
	return f.restart(ctx, n)
}

// probes is the number of connections that query a paused leader.
const probes = 60

// pauseLeader pauses a leader until others lead. When it continues, it must not answer the requests
// that arrived during the pause from its old state.
func (f *Faults) pauseLeader(ctx context.Context) error {
	n, err := f.leader(ctx)
	if err != nil {
		return err
	}
	p, err := f.Workload.OpenProbes(n.Bound(f.Cluster.Namespace), probes)
	if err != nil {
		return err
	}
	defer p.Close()
	before, err := n.Output()
	if err != nil {
		return err
	}
	n.Signal(syscall.SIGSTOP)
	err = f.progress(ctx, during)
	if err == nil {
		err = p.Ask()
	}
	n.Signal(syscall.SIGCONT)
	if err != nil {
		return err
	}
	answered, closed, err := p.Collect()
	f.Logf("%s paused: %d of %d probes answered, %d closed", n.Name, answered, probes, closed)
	if err != nil || closed == 0 {
		return err
	}
	return awaitStandstill(ctx, n, len(before))
}

// awaitStandstill returns when a node's output, from an offset on, has the only reason to close a probe: the
// pause has lasted for three seconds. That depends on the election's duration and the machine's load.
func awaitStandstill(ctx context.Context, n *processes.Node, offset int) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	return wait.Until(ctx, func(context.Context) error {
		out, err := n.Output()
		if err == nil && !strings.Contains(out[offset:], "has stood still, and closes its clients' connections") {
			err = fmt.Errorf("%s has closed probes without a long standstill", n.Name)
		}
		return err
	})
}

func (f *Faults) killNodeAndEtcd(ctx context.Context) error {
	n := f.Cluster.Nodes[f.Rand.IntN(len(f.Cluster.Nodes))]
	f.Cluster.Etcd.Kill()
	n.Kill()
	if err := f.progress(ctx, during); err != nil {
		return err
	}
	if err := f.Cluster.Etcd.Start(); err != nil {
		return err
	}
	return f.restart(ctx, n)
}

// killAll kills all nodes, so no client can make progress until they are restarted.
func (f *Faults) killAll(ctx context.Context) error {
	for _, n := range f.Cluster.Nodes {
		n.Kill()
	}
	return f.restart(ctx, f.Cluster.Nodes...)
}
