package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// smallPair is the number of keys with which the pair of clusters is compared that has Options.Keys.
const smallPair = 10_000

// closedAtMost is the longest time (ms) for which clients may find no cluster to write to.
const closedAtMost = 1000

// switchSection measures how long clients can write to neither cluster in a planned switch.
func switchSection(o *Options) Section {
	few := *o
	few.Keys = min(o.Keys, smallPair)
	small, big := newSwitching(&few, "switchfew"), newSwitching(o, "switchall")
	return Section{
		Name: "switch", About: "a planned switch between two clusters under load, syncers in both directions",
		Systems: []System{small, big},
		Prepare: func(ctx context.Context) error {
			if err := small.prepare(ctx); err != nil {
				return err
			}
			return big.prepare(ctx)
		},
		Measurements: []Measurement{
			{Name: small.name, Turn: turnSwitch, Run: small.measure},
			{Name: big.name, Turn: turnSwitch, Run: big.measure},
		},
		Rows: []Row{
			{What: "writes closed, 10,000 keys, ms", Of: small.name + ".closed.ms", AtMost: closedAtMost},
			{What: "writes closed, all keys, ms", Of: big.name + ".closed.ms", AtMost: closedAtMost},
			{What: "the whole command, all keys, s", Of: big.name + ".all.s"},
		},
	}
}

// switching is two clusters that carry each other's changes. Clients write to the first one.
type switching struct {
	o       *Options
	name    string
	sides   [2]*zankvLocal
	syncers []*processes.Process
}

func newSwitching(o *Options, name string) *switching {
	return &switching{o: o, name: name, sides: [2]*zankvLocal{newZankvLocal(o, name+"a", 1, 1), newZankvLocal(o, name+"b", 1, 1)}}
}

func (s *switching) Name() string { return "two clusters of one node" }

func (s *switching) Check() error { return built(s.o.Zankv, s.o.ZankvCDC, s.o.binaries().Repair) }

// Version implements System.
func (s *switching) Version(ctx context.Context) (string, error) { return s.sides[0].Version(ctx) }

// Start starts both clusters, and closes the second one to clients.
func (s *switching) Start(ctx context.Context) error {
	for _, side := range s.sides {
		if err := side.Start(ctx); err != nil {
			return err
		}
	}
	c := client.Dial(s.sides[1].grpc())
	defer c.Close()
	_, err := c.SetRole(ctx, localNamespace, true)
	return err
}

// Stop implements System.
func (s *switching) Stop() {
	for _, syncer := range s.syncers {
		stopProcess(syncer)
	}
	for _, side := range s.sides {
		side.Stop()
	}
}

// prepare fills the first cluster, and starts the syncers. The first switch waits until the second
// cluster has everything.
func (s *switching) prepare(ctx context.Context) error {
	if err := s.sides[0].direct.fill(ctx); err != nil {
		return err
	}
	for i := range s.sides {
		syncer := s.o.newProcess(s.sides[i].name+" syncer", s.o.ZankvCDC,
			"sync", "--quiet", "--source", s.sides[i].grpc()[0], "--target", s.sides[1-i].grpc()[0])
		if err := syncer.Start(); err != nil {
			return err
		}
		s.syncers = append(s.syncers, syncer)
		if i > 0 {
			break
		}
		if err := s.follows(ctx); err != nil {
			return err
		}
		if err := s.adopt(ctx); err != nil {
			return err
		}
	}
	return nil
}

// adopt spares the way back a full sync: everything in the second cluster came from the first.
func (s *switching) adopt(ctx context.Context) error {
	first, err := equal.Dial(s.sides[0].grpc())
	if err != nil {
		return err
	}
	defer first.Close()
	second, err := equal.Dial(s.sides[1].grpc())
	if err != nil {
		return err
	}
	defer second.Close()
	return equal.AdoptPresent(ctx, second, first, localNamespace, func(context.Context) error { return nil })
}

// follows waits until a switch to the second cluster wouldn't be refused.
func (s *switching) follows(ctx context.Context) error {
	return wait.Until(ctx, processes.Sparingly(func(ctx context.Context) error {
		return s.command(ctx, "--dry-run", "--verify", "none")
	}))
}

func (s *switching) command(ctx context.Context, more ...string) error {
	args := []string{"switchover", "--from", s.sides[0].grpc()[0], "--to", s.sides[1].grpc()[0], "--state", filepath.Join(s.o.Dir, s.name+".json")}
	_, err := processes.Output(ctx, s.o.binaries().Repair, append(args, more...)...)
	return err
}

// switchClients is the number of clients that write during a switch.
const switchClients = 8

// measure switches from the first cluster to the second, which is the first one afterwards.
func (s *switching) measure(ctx context.Context) (Samples, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	pauses, failed := make([]time.Duration, switchClients), make([]error, switchClients)
	writing, end := context.WithCancel(ctx)
	var all sync.WaitGroup
	for i := range pauses {
		all.Go(func() { pauses[i], failed[i] = s.write(writing, i) })
	}
	began := time.Now()
	err := s.command(ctx)
	took := time.Since(began)
	end()
	all.Wait()
	for _, one := range failed {
		if err == nil {
			err = one
		}
	}
	if err != nil {
		return nil, err
	}
	s.sides[0], s.sides[1] = s.sides[1], s.sides[0]
	longest := time.Duration(0)
	for _, pause := range pauses {
		longest = max(longest, pause)
	}
	_ = os.Remove(filepath.Join(s.o.Dir, s.name+".json")) // the next switch is another one
	return Samples{s.name + ".closed.ms": float64(longest.Microseconds()) / 1000, s.name + ".all.s": took.Seconds()}, nil
}

// write writes to whichever cluster accepts it, and returns the longest time between two successes.
// In the end the cluster that clients write to must have every acknowledged write.
func (s *switching) write(ctx context.Context, number int) (longest time.Duration, err error) {
	var clients [2]*redis.Client
	for i, side := range s.sides {
		clients[i] = redis.NewClient(&redis.Options{Addr: side.addr(), MaxRetries: -1})
		defer clients[i].Close()
	}
	last, at := time.Now(), 0
	acknowledged := map[string]string{}
	for n := 0; ctx.Err() == nil; n++ {
		key, value := fmt.Sprintf("switching:%d:%d", number, n%1000), fmt.Sprintf("%d %s", n, value)
		err := clients[at].Set(context.WithoutCancel(ctx), key, value, 0).Err()
		switch {
		case err == nil:
			acknowledged[key] = value
			longest = max(longest, time.Since(last))
			last = time.Now()
		case strings.Contains(err.Error(), "only allowing syncer write"):
			at = 1 - at
		default:
			return 0, err
		}
	}
	return longest, holds(context.WithoutCancel(ctx), clients[at], acknowledged)
}

// holds checks that a cluster has these values.
func holds(ctx context.Context, client *redis.Client, values map[string]string) error {
	if len(values) == 0 {
		return errors.New("no write was acknowledged")
	}
	keys := slices.Collect(maps.Keys(values))
	got, err := client.MGet(ctx, keys...).Result()
	if err != nil {
		return err
	}
	for i, key := range keys {
		if got[i] != values[key] {
			return fmt.Errorf("%s is %.20q after the switch, and %.20q was acknowledged", key, got[i], values[key])
		}
	}
	return nil
}
