package bench

import (
	"context"
	"os"
	"path/filepath"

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

// measure switches from the first cluster to the second, which is the first one afterwards.
func (s *switching) measure(ctx context.Context) (Samples, error) {
	writers := switchWriters{from: redis.Options{Addr: s.sides[0].addr()}, to: redis.Options{Addr: s.sides[1].addr()}}
	pause, took, err := writers.during(ctx, func() error { return s.command(ctx) })
	if err != nil {
		return nil, err
	}
	s.sides[0], s.sides[1] = s.sides[1], s.sides[0]
	_ = os.Remove(filepath.Join(s.o.Dir, s.name+".json")) // the next switch is another one
	return Samples{s.name + ".closed.ms": float64(pause.Microseconds()) / 1000, s.name + ".all.s": took.Seconds()}, nil
}
