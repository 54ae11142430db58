package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// sentinelSection measures the longest pause of a client that finds its node through Sentinel.
func sentinelSection(o *Options) Section {
	f := &following{o: o}
	return Section{
		Name: "sentinel", About: "go-redis with Sentinel and its defaults, two clusters of three nodes",
		Systems:      []System{f},
		Measurements: []Measurement{{Name: "sentinel", Turn: turnSwitch, Run: f.measure}},
		Rows: []Row{
			{What: "longest pause in a switchover, ms", Of: "sentinel.switch.ms", AtMost: 1000},
			{What: "longest pause after its node's death, ms", Of: "sentinel.death.ms", AtMost: 3000},
		},
	}
}

// following is two clusters that are each other's Sentinel peers. The first one is open.
type following struct {
	o       *Options
	sides   [2]*processes.Cluster
	syncers []*processes.Process
}

func (f *following) Name() string { return "two clusters with Sentinel" }

func (f *following) Check() error {
	return built(f.o.Zankv, f.o.ZankvCDC, f.o.binaries().Repair, f.o.binaries().Driver)
}

// Version implements System.
func (f *following) Version(ctx context.Context) (string, error) { return version(ctx, f.o.Zankv) }

// Start implements System. The clusters run only during a measurement, because their nodes would take CPU time
// from the other sections.
func (f *following) Start(context.Context) error {
	logging.Disable() // go-redis reports each connection that fails
	return nil
}

func (f *following) start(ctx context.Context) (err error) {
	for i, id := range []string{"dc-a", "dc-b"} {
		o := processes.Options{ClusterID: id, Nodes: 3, Partitions: 1, Replicas: 3, Drivers: 1, Sentinel: true}
		if f.sides[i], err = f.o.startCluster(ctx, id, o); err != nil {
			return err
		}
	}
	if err := f.repair(ctx, "close", "--cluster", f.nodes(1)); err != nil {
		return err
	}
	for i, from := range f.sides {
		syncer := processes.NewSyncer(processes.SyncerOptions{
			Name: "syncer", Dir: from.Dir, From: from, To: f.sides[1-i], Flags: []string{"--settings"},
		})
		if err := errors.Join(from.FollowPeer(ctx, f.sides[1-i]), syncer.Start()); err != nil {
			return err
		}
		f.syncers = append(f.syncers, syncer)
	}
	admin := redis.NewClient(&redis.Options{Addr: f.sides[0].Nodes[0].Bound(localNamespace)})
	defer admin.Close()
	if err := admin.ACLSetUser(ctx, "shop", "on", ">secret", "~*", "+@all").Err(); err != nil {
		return err
	}
	return wait.Until(ctx, processes.Sparingly(func(ctx context.Context) error {
		return f.switchOver(ctx, "--dry-run")
	}))
}

// Stop implements System.
func (f *following) Stop() {
	for _, syncer := range f.syncers {
		syncer.Kill()
	}
	removeCluster(f.sides[0])
	removeCluster(f.sides[1])
	f.sides, f.syncers = [2]*processes.Cluster{}, nil
}

func (f *following) nodes(side int) string { return strings.Join(f.sides[side].GRPCAddrs(), ",") }

func (f *following) repair(ctx context.Context, args ...string) error {
	_, err := processes.Output(ctx, f.o.binaries().Repair, args...)
	return err
}

func (f *following) switchOver(ctx context.Context, more ...string) error {
	return f.repair(ctx, append([]string{"switchover", "--from", f.nodes(0), "--to", f.nodes(1),
		"--state", filepath.Join(f.sides[0].Dir, "switch.json")}, more...)...)
}

// measure switches to the second cluster, and kills the node there that Sentinel names.
func (f *following) measure(ctx context.Context) (Samples, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*startLimit)
	defer cancel()
	defer f.Stop()
	if err := f.start(ctx); err != nil {
		return nil, err
	}
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: localNamespace, Username: "shop", Password: "secret",
		SentinelAddrs: slices.Concat(f.sides[0].Sentinels(), f.sides[1].Sentinels()),
	})
	defer client.Close()
	switched, err := longestPause(ctx, client, func() error { return f.switchOver(ctx) })
	if err != nil {
		return nil, err
	}
	master, err := f.sides[1].Master(ctx)
	if err != nil {
		return nil, err
	}
	died, err := longestPause(ctx, client, func() error { master.Kill(); return nil })
	return Samples{
		"sentinel.switch.ms": float64(switched.Milliseconds()), "sentinel.death.ms": float64(died.Milliseconds()),
	}, err
}

// writesAround is the number of writes before and after an event. Those after it last longer than the
// disconnection of a closed cluster's clients.
const writesAround = 200

// longestPause writes every 10 ms around an event, and returns the longest time between two acknowledgements.
func longestPause(ctx context.Context, client *redis.Client, event func() error) (longest time.Duration, err error) {
	var over atomic.Bool
	result := make(chan error, 1)
	last := time.Now()
	for written, after := 0, 0; after < writesAround; {
		if err := wait.For(ctx, 10*time.Millisecond); err != nil {
			return 0, fmt.Errorf("the client has written nothing for %v: %w", time.Since(last), err)
		}
		if client.Set(ctx, "following", written, 0).Err() != nil {
			continue
		}
		if written++; written > writesAround {
			longest = max(longest, time.Since(last))
		}
		if last = time.Now(); written == writesAround {
			go func() { result <- event(); over.Store(true) }()
		}
		if over.Load() {
			after++
		}
	}
	return longest, <-result
}
