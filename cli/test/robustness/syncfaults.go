package robustness

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// SyncFaults kills syncers and leaders on both sides with SIGKILL at random moments while clients
// write. It restarts each process after a random delay. At least one syncer of each direction is
// alive or about to restart, and each cluster keeps a quorum.
type SyncFaults struct {
	Pair *Pair
	Rand *rand.Rand
	Logf func(format string, args ...any)

	restarts sync.WaitGroup
	mu       struct {
		sync.Mutex
		kills map[string]int
		err   error
	}
	// busy limits each cluster to one node that is down or restarting.
	busy [2]chan struct{}
	// idle are the syncers that are up, by direction.
	idle [2]chan *processes.Process
}

const (
	// maxGap bounds the time between kills. maxDown bounds the time until a killed process is
	// restarted.
	maxGap  = 700 * time.Millisecond
	maxDown = 1500 * time.Millisecond
)

// NewSyncFaults returns a SyncFaults that has killed nothing yet.
func NewSyncFaults(p *Pair, rng *rand.Rand, logf func(string, ...any)) *SyncFaults {
	f := &SyncFaults{Pair: p, Rand: rng, Logf: logf}
	f.mu.kills = map[string]int{}
	for i := range f.busy {
		f.busy[i] = make(chan struct{}, 1)
		f.idle[i] = make(chan *processes.Process, len(p.Syncers[i]))
		for _, s := range p.Syncers[i] {
			f.idle[i] <- s
		}
	}
	return f
}

// victims is the number of kills in a round: a leader of each cluster, and two syncers.
const victims = 4

// Run kills for the given number of rounds, and returns when all processes are up again.
func (f *SyncFaults) Run(ctx context.Context, rounds int) error {
	defer f.restarts.Wait()
	var order []int
	for range rounds {
		order = append(order, f.Rand.Perm(victims)...)
	}
	for _, victim := range order {
		if err := f.pause(ctx, maxGap); err != nil {
			return err
		}
		if err := f.failed(); err != nil {
			return err
		}
		if err := f.one(ctx, victim); err != nil {
			return err
		}
	}
	f.restarts.Wait()
	return f.failed()
}

// one kills a leader of A (0) or of B (1), or else a syncer.
func (f *SyncFaults) one(ctx context.Context, victim int) error {
	down := time.Duration(f.Rand.Int64N(int64(maxDown)))
	if victim < 2 {
		return f.killLeader(ctx, victim, down)
	}
	direction := f.Rand.IntN(2)
	if len(f.Pair.Syncers[direction]) == 0 {
		direction = 1 - direction
	}
	return f.killSyncer(ctx, direction, down)
}

// pause waits for a random time.
func (f *SyncFaults) pause(ctx context.Context, most time.Duration) error {
	return wait.For(ctx, time.Duration(f.Rand.Int64N(int64(most))))
}

func (f *SyncFaults) killSyncer(ctx context.Context, direction int, down time.Duration) error {
	select {
	case s := <-f.idle[direction]:
		if err := s.Alive(); err != nil {
			return err
		}
		s.Kill()
		f.killed(s.Name)
		f.again(ctx, down, s.Start, func() { f.idle[direction] <- s })
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *SyncFaults) killLeader(ctx context.Context, cluster int, down time.Duration) error {
	select {
	case f.busy[cluster] <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	c := f.Pair.Clusters[cluster]
	n, err := (&Faults{Cluster: c, Rand: f.Rand}).leader(ctx)
	if err != nil {
		return err
	}
	n.Kill()
	f.killed("a leader of " + c.ClusterID)
	f.again(ctx, down, func() error { return (&Faults{Cluster: c}).restart(ctx, n) }, func() { <-f.busy[cluster] })
	return nil
}

// again starts a process after a delay, in the background. Then it calls free, so that the process
// may be killed again.
func (f *SyncFaults) again(ctx context.Context, down time.Duration, start func() error, free func()) {
	f.restarts.Go(func() {
		defer free()
		err := wait.For(ctx, down)
		if err == nil {
			err = start()
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.mu.err = errors.Join(f.mu.err, err)
	})
}

func (f *SyncFaults) killed(what string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.kills[what]++
}

func (f *SyncFaults) failed() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.err
}

// Kills returns the number of kills by process.
func (f *SyncFaults) Kills() map[string]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.kills
}
