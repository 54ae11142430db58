package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/processes"
)

// fullNode is the first node of a cluster, with many keys. Its methods are the steps of the section many-keys.
type fullNode struct {
	o    *Options
	c    *processes.Cluster
	data keyload.Data
	// fullMiB is the size of the store with a second replica, before the keys are removed.
	fullMiB float64
}

func (n *fullNode) addr() string { return n.c.Nodes[0].Bound(localNamespace) }

// connect returns a client that neither repeats a command nor gives up before ctx ends.
func (n *fullNode) connect(ctx context.Context) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: n.addr(), MaxRetries: -1, ReadTimeout: -1, Dialer: processes.Dialer(ctx),
	})
}

// take runs a step, and adds its samples.
func (n *fullNode) take(ctx context.Context, step operatorStep, samples Samples) (err error) {
	run := func() (err error) {
		samples[step.name], err = step.run(n, ctx)
		return err
	}
	if step.alone {
		err = run()
	} else {
		var longest time.Duration
		longest, err = n.besideClient(ctx, run)
		samples[step.name+".wait"] = longest.Seconds() * 1000
	}
	// A restart forgets the peak, so it is read after each step.
	peak, peakErr := n.peakMiB(ctx)
	samples["memory"] = max(samples["memory"], peak)
	return cmp.Or(err, peakErr)
}

// besideClient calls do while a client writes and reads now and then, and returns that client's longest wait.
func (n *fullNode) besideClient(ctx context.Context, do func() error) (longest time.Duration, err error) {
	running, stop := context.WithCancel(ctx)
	probed := make(chan error, 1)
	go func() {
		client := n.connect(ctx)
		defer func() { _ = client.Close() }()
		var err error
		for last := false; !last && err == nil; {
			last = wait.For(running, 20*time.Millisecond) != nil // once more, for a stall that the step leaves behind
			began, key := time.Now(), keyload.Name(rand.IntN(n.data.Keys))
			err = cmp.Or(client.Incr(ctx, probeKey).Err(), client.MGet(ctx, key).Err()) // MGET allows an absent key
			longest = max(longest, time.Since(began))
		}
		probed <- err
	}()
	err = do()
	stop()
	err = errors.Join(err, <-probed)
	return longest, err
}

// probeKey is the only key besides the data.
const probeKey = "counter"

func (n *fullNode) load(ctx context.Context) error {
	client := n.connect(ctx)
	defer func() { _ = client.Close() }()
	return cmp.Or(client.Incr(ctx, probeKey).Err(), n.data.FillAscending(ctx, n.addr()))
}

// count fails if a key is missing.
func (n *fullNode) count(ctx context.Context) error {
	client := n.connect(ctx)
	defer func() { _ = client.Close() }()
	keys, err := client.DBSize(ctx).Result()
	if want := int64(n.data.Keys) + 1; err == nil && keys != want {
		err = fmt.Errorf("the node has %d keys: want %d", keys, want)
	}
	return err
}

// restart returns when the node has taken a write, and has all its keys.
func (n *fullNode) restart(ctx context.Context) error {
	node := n.c.Nodes[0]
	node.Kill()
	if err := node.Start(); err != nil {
		return err
	}
	if err := n.c.Ready(ctx, node); err != nil {
		return err
	}
	client := n.connect(ctx)
	defer func() { _ = client.Close() }()
	return cmp.Or(client.Incr(ctx, probeKey).Err(), n.count(ctx))
}

// doctor and health may have findings, as on a busy machine. Only their time is measured.
func (n *fullNode) doctor(ctx context.Context) error {
	const hasFindings = 1
	out, err := processes.Run(ctx, n.o.ZankvCDC, "doctor", "--nodes", n.c.Nodes[0].GRPC())
	if err != nil || out.Code == hasFindings {
		return err
	}
	return out.Err()
}

func (n *fullNode) health(ctx context.Context) error {
	_, err := n.c.Health(ctx)
	return err
}

// replicate starts a second node, and returns when that has a replica.
func (n *fullNode) replicate(ctx context.Context) error {
	second, err := n.c.AddNode()
	if err != nil {
		return err
	}
	if err := second.Start(); err != nil {
		return err
	}
	if err := n.c.Ready(ctx, second); err != nil {
		return err
	}
	_, err = processes.Output(ctx, n.c.Driver,
		"ctl", "namespace", "set", localNamespace, "--replicas", "2", "--wait", "--driver", n.c.Drivers[0].Address)
	if err == nil {
		n.fullMiB, err = n.storeMiB(ctx)
	}
	return err
}

// awaitSpace returns when the stores have shrunk to a twentieth, or after spaceLimit.
func (n *fullNode) awaitSpace(ctx context.Context) error {
	const emptyMiB = 16 // a store's own files, and its newest writes
	for began := time.Now(); time.Since(began) < spaceLimit; {
		mib, err := n.storeMiB(ctx)
		if err != nil || mib <= max(n.fullMiB/20, emptyMiB) {
			return err
		}
		if err := wait.For(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// storeMiB returns the size of the largest replica. It leaves out the files that a compaction removes meanwhile.
func (n *fullNode) storeMiB(context.Context) (float64, error) {
	var most int64
	for _, node := range n.c.Nodes {
		var bytes int64
		err := filepath.Walk(partitionDir(node), func(path string, info fs.FileInfo, err error) error {
			if err == nil {
				bytes += info.Size()
			} else if path != partitionDir(node) && errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			return err
		})
		if err != nil {
			return 0, err
		}
		most = max(most, bytes)
	}
	return inMiB(most), nil
}

// peakMiB returns the highest resident memory of a node since its start.
func (n *fullNode) peakMiB(context.Context) (float64, error) {
	var most int64
	for _, node := range n.c.Nodes {
		m, err := node.Memory()
		if err != nil {
			return 0, err
		}
		most = max(most, m.Peak)
	}
	return inMiB(most), nil
}
