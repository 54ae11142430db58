package robustness

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// FeedFaults injects faults into a changefeed's owners, the leaders that it reads and the broker
// that it writes to, while a workload runs. A fault is over when a write made after it has reached
// the topic.
type FeedFaults struct {
	*Faults
	ID     string
	Broker *processes.Kafka // on a Disk, behind a Proxy
	Topic  *Topic
	// Markers are keys, one in each partition.
	Markers []string
}

// feedFault is one kind of fault.
type feedFault struct {
	name string
	run  func(*FeedFaults, context.Context) error
}

var feedFaults = []feedFault{
	{"kill -9 of an owner", (*FeedFaults).killOwner},
	{"an owner pauses for longer than its claim", (*FeedFaults).pauseOwner},
	{"kill -9 of a leader", func(f *FeedFaults, ctx context.Context) error { return f.killLeader(ctx) }},
	{"leaders go to others", (*FeedFaults).moveLeaders},
	{"kill -9 of the broker", (*FeedFaults).killBroker},
	{"the broker pauses", (*FeedFaults).pauseBroker},
	{"the broker's disk is full", (*FeedFaults).fillDisk},
	{"the broker is slow", (*FeedFaults).slowBroker},
}

// Round injects each fault once, in random order.
func (f *FeedFaults) Round(ctx context.Context) error {
	for _, i := range f.Rand.Perm(len(feedFaults)) {
		if err := f.Do(ctx, feedFaults[i]); err != nil {
			return err
		}
	}
	return nil
}

// Do injects one fault and checks that the feed continues after it.
func (f *FeedFaults) Do(ctx context.Context, fault feedFault) error {
	if err := f.progress(ctx, after); err != nil {
		return fmt.Errorf("before %s: %w", fault.name, err)
	}
	before := time.Now()
	if err := fault.run(f, ctx); err != nil {
		return fmt.Errorf("%s: %w", fault.name, err)
	}
	took, err := f.ComesOn(ctx, f.Cluster.Nodes[0])
	if err != nil {
		return fmt.Errorf("after %s: %w", fault.name, err)
	}
	f.Logf("%s: %v; what was written then came %v later", fault.name, time.Since(before).Round(time.Millisecond), took.Round(time.Millisecond))
	return nil
}

// ComesOn writes markers through n, which must be up, and returns how long they took to reach the
// topic.
func (f *FeedFaults) ComesOn(ctx context.Context, n *processes.Node) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	bound := patientClient(n, f.Cluster.Namespace)
	defer bound.Close()
	m, err := Mark(ctx, bound, f.Markers)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	err = f.Topic.Await(ctx, m)
	return time.Since(began), err
}

// operator returns an Operator that asks all nodes but one, which may not answer.
func (f *FeedFaults) operator(without *processes.Node) *Operator {
	o := &Operator{Binary: f.Cluster.CDC}
	for _, n := range f.Cluster.Nodes {
		if n != without {
			o.Nodes = append(o.Nodes, n.GRPC())
		}
	}
	return o
}

// NodeOf returns the index of the node that is a changefeed's owner, or -1 if no node is.
func NodeOf(c *processes.Cluster, owner string) int {
	return slices.IndexFunc(c.Nodes, func(n *processes.Node) bool {
		return slices.Contains([]string{n.GRPC(), n.HTTP(), n.Redis()}, owner)
	})
}

// owner returns the node that owns a random partition.
func (f *FeedFaults) owner(ctx context.Context) (*processes.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	p := f.Rand.IntN(f.Cluster.Partitions)
	var n *processes.Node
	return n, wait.Until(ctx, func(ctx context.Context) error {
		feed, err := f.operator(nil).Query(ctx, f.ID)
		if err != nil {
			return err
		}
		i := NodeOf(f.Cluster, feed.Partitions[p].Owner)
		if i < 0 {
			return fmt.Errorf("robustness: partition %d is owned by %q, which is no node", p, feed.Partitions[p].Owner)
		}
		n = f.Cluster.Nodes[i]
		return nil
	})
}

// takenOver returns when other nodes own all partitions that a node owned.
func (f *FeedFaults) takenOver(ctx context.Context, from *processes.Node) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	o := f.operator(from)
	return wait.Until(ctx, processes.Sparingly(func(ctx context.Context) error {
		feed, err := o.Query(ctx, f.ID)
		if err != nil {
			return err
		}
		for p, owner := range feed.Owners() {
			if i := NodeOf(f.Cluster, owner); i < 0 || f.Cluster.Nodes[i] == from {
				return fmt.Errorf("robustness: partition %d is owned by %q", p, owner)
			}
		}
		return nil
	}))
}

// other returns a node that isn't n.
func (f *FeedFaults) other(n *processes.Node) *processes.Node {
	i := slices.Index(f.Cluster.Nodes, n)
	return f.Cluster.Nodes[(i+1)%len(f.Cluster.Nodes)]
}

// killOwner kills an owner. New writes must reach the topic before it is started again.
func (f *FeedFaults) killOwner(ctx context.Context) error {
	n, err := f.owner(ctx)
	if err != nil {
		return err
	}
	n.Kill()
	began := time.Now()
	if err := f.takenOver(ctx, n); err != nil {
		return err
	}
	owned := time.Since(began)
	if _, err := f.ComesOn(ctx, f.other(n)); err != nil {
		return err
	}
	f.Logf("%s killed: others own its partitions after %v, what was written then is in the topic after %v", n.Name,
		owned.Round(time.Millisecond), time.Since(began).Round(time.Millisecond))
	return f.restart(ctx, n)
}

// pauseOwner pauses an owner for longer than its claim lasts. When it continues, its pending batch
// must not enter the topic behind its successor's writes.
func (f *FeedFaults) pauseOwner(ctx context.Context) error {
	n, err := f.owner(ctx)
	if err != nil {
		return err
	}
	n.Signal(syscall.SIGSTOP)
	err = f.takenOver(ctx, n)
	if err == nil {
		_, err = f.ComesOn(ctx, f.other(n))
	}
	if err == nil {
		err = f.progress(ctx, during)
	}
	n.Signal(syscall.SIGCONT)
	if err != nil {
		return err
	}
	return f.Cluster.Ready(ctx, n)
}

// moveLeaders stops and restarts each node in turn. A stopping node first hands over its
// partitions' leadership and gives up its claims.
func (f *FeedFaults) moveLeaders(ctx context.Context) error {
	for _, n := range f.Cluster.Nodes {
		stopping, cancel := context.WithTimeout(ctx, testkit.Patience)
		err := n.Stop(stopping)
		cancel()
		if err != nil {
			return err
		}
		if err := f.progress(ctx, after); err != nil {
			return err
		}
		if err := f.restart(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

func (f *FeedFaults) killBroker(ctx context.Context) error {
	f.Broker.Kill()
	if err := f.progress(ctx, during); err != nil {
		return err
	}
	return f.startBroker(ctx)
}

func (f *FeedFaults) startBroker(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	return f.Broker.Start(ctx)
}

// brokerPause is longer than a broker's session with its controller, so the broker counts as dead
// when it continues.
const brokerPause = 4 * time.Second

func (f *FeedFaults) pauseBroker(ctx context.Context) error {
	f.Broker.Pause()
	err := f.progressFor(ctx, brokerPause)
	f.Broker.Resume()
	return err
}

// progressFor lets clients make progress for some time.
func (f *FeedFaults) progressFor(ctx context.Context, d time.Duration) error {
	for began := time.Now(); time.Since(began) < d; {
		if err := f.progress(ctx, after); err != nil {
			return err
		}
	}
	return nil
}

// fillDisk fills the broker's disk. The broker must then exit.
func (f *FeedFaults) fillDisk(ctx context.Context) error {
	if err := f.Broker.Disk.Fill(); err != nil {
		return err
	}
	ending, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	began := time.Now()
	err := f.Broker.Wait(ending)
	if ending.Err() != nil {
		return fmt.Errorf("robustness: the broker goes on with a full disk: %w", err)
	}
	f.Logf("the broker ended %v after its disk was full", time.Since(began).Round(time.Millisecond))
	if err := f.progress(ctx, during); err != nil {
		return err
	}
	if err := f.Broker.Disk.Free(); err != nil {
		return err
	}
	return f.startBroker(ctx)
}

// slowRate is the rate of a slow broker in bytes a second. slowFor is how long it is slow.
const (
	slowRate = 64 << 10
	slowFor  = 3 * time.Second
)

func (f *FeedFaults) slowBroker(ctx context.Context) error {
	f.Broker.Proxy.Limit(slowRate)
	err := f.progressFor(ctx, slowFor)
	f.Broker.Proxy.Limit(0)
	return err
}
