package optimize

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

const (
	// pieceBytes takes a few seconds to compact. Each piece also rewrites the newest level of its
	// store, which has about that size, so smaller pieces would waste more.
	pieceBytes = 64 << 20
	// pieceRoom is the free space that a piece needs: the old files stay until the new ones are
	// complete.
	pieceRoom = 4 * pieceBytes
	// pauseFactor leaves a busy node's compaction thread to other work for four fifths of the time.
	pauseFactor = 4
)

// Errors that stop a job.
var (
	errNoRoom   = errors.New("too little free disk space to rewrite files")
	errCanceled = errors.New("stopped by DELETE /kv/optimize")
	errShutdown = errors.New("the node stops")
)

// Options connect an Optimizer with its node. All are required.
type Options struct {
	// Replica returns the node's replica of a partition, or nil.
	Replica func(name string) *partition.Replica
	// Work returns a number that changes whenever the node serves a command or logs an entry.
	Work func() uint64
	// Room returns the bytes that may be written to the disk.
	Room   func() uint64
	Logger *slog.Logger
}

// Optimizer compacts the stores of one node.
type Optimizer struct {
	opts Options
	// turn holds the time at which the next piece may begin. It is empty during a piece.
	turn  chan time.Time
	jobs  chan *job     // a job that Run hasn't taken yet
	noted chan struct{} // wakes reclaim

	mu struct {
		sync.Mutex
		on         context.Context // ends when the optimizer is switched off
		switchOff  context.CancelCauseFunc
		job        *job                // the running or the last one
		deleted    map[string]*deleted // by partition
		reclaiming int                 // deleted ranges that are being compacted
	}
}

// New returns an Optimizer that is switched on, and does nothing until Run.
func New(opts Options) *Optimizer {
	o := &Optimizer{opts: opts, turn: make(chan time.Time, 1), jobs: make(chan *job, 1), noted: make(chan struct{}, 1)}
	o.turn <- time.Time{}
	o.mu.on, o.mu.switchOff = context.WithCancelCause(context.Background())
	o.mu.deleted = map[string]*deleted{}
	return o
}

// Run works until ctx ends.
func (o *Optimizer) Run(ctx context.Context) {
	var reclaiming sync.WaitGroup
	defer reclaiming.Wait()
	reclaiming.Go(func() { o.reclaim(ctx) })
	for {
		select {
		case j := <-o.jobs:
			o.runJob(ctx, j)
		case <-ctx.Done():
			return
		}
	}
}

// Status returns the present state.
func (o *Optimizer) Status() nodeapi.OptimizeStatus {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := nodeapi.OptimizeStatus{Enabled: o.mu.on.Err() == nil, DeletedRanges: o.mu.reclaiming}
	for _, d := range o.mu.deleted {
		s.DeletedRanges += len(d.ranges)
	}
	if o.mu.job != nil {
		s.Job = new(o.mu.job.progressLocked())
		s.Running = s.Job.State == nodeapi.OptimizeRunning
	}
	return s
}

// Enable switches the optimizer on. A job that Disable has stopped doesn't continue.
func (o *Optimizer) Enable() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mu.on.Err() != nil {
		o.mu.on, o.mu.switchOff = context.WithCancelCause(context.Background())
		o.wake()
	}
}

// Disable switches the optimizer off: jobs are refused, and deleted ranges wait. It returns nil when
// no job runs any longer, or ctx's error.
func (o *Optimizer) Disable(ctx context.Context) error {
	o.mu.Lock()
	o.mu.switchOff(nodeapi.ErrOptimizeOff)
	j := o.mu.job
	o.mu.Unlock()
	return j.await(ctx)
}

// compact compacts one piece of a replica when it has the turn.
func (o *Optimizer) compact(ctx context.Context, r *partition.Replica, piece engine.Range) error {
	return o.inTurn(ctx, func() error {
		stored, _ := r.EngineMetrics()
		if need, room := min(stored.DiskBytes, pieceRoom), o.opts.Room(); room < need {
			return fmt.Errorf("%w: got %d MiB, want %d MiB", errNoRoom, room>>20, need>>20+1)
		}
		return r.Compact(ctx, piece)
	})
}

// inTurn calls step when no other step runs and the pause after the last one is over.
func (o *Optimizer) inTurn(ctx context.Context, step func() error) error {
	var next time.Time
	select {
	case next = <-o.turn:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { o.turn <- next }()
	_ = wait.For(ctx, time.Until(next)) // without a pause it may miss that ctx has ended
	if err := ctx.Err(); err != nil {
		return err
	}
	began, work := time.Now(), o.opts.Work()
	err := step()
	if o.opts.Work() != work {
		next = time.Now().Add(pauseFactor * time.Since(began))
	}
	return err
}

func bytesOf(pieces []engine.Piece) (sum uint64) {
	for _, p := range pieces {
		sum += p.Bytes
	}
	return sum
}
