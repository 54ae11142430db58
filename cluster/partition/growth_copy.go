package partition

import (
	"errors"
	"os"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store"
)

const (
	splitRows   = 1024 // of a slice: about 2 ms
	flushAtOnce = 16
	// sliceWeight is a slice's cost as a multiple of its duration. The children's engines flush and compact its rows
	// in the background, and each write of a client is repeated in them.
	sliceWeight = 4
	// estimatePause is the pause after an estimate of the progress, as a multiple of its duration. Writes wait for it.
	estimatePause = 100
)

// copies are the stores of the partitions that will replace a replica. Their slices are paced like those of an
// index's build.
type copies struct {
	// The replica's goroutine owns these. split is nil while there are no copies.
	split *store.Split
	into  store.Partitioning
	pace  pacer
	reads backgroundReads
	// progress is the last estimate. The next one is due at estimateAt.
	progress   float64
	estimateAt time.Time

	// using guards engines, and is held during a flush. A mutex would stop the clock of a test meanwhile.
	using   chan struct{}
	engines []engine.Engine
}

func (c *copies) lock() (unlock func()) {
	c.using <- struct{}{}
	return func() { <-c.using }
}

// estimate returns a recent estimate of the progress.
func (c *copies) estimate() float64 {
	if start := time.Now(); !start.Before(c.estimateAt) || c.split.Complete() {
		c.progress = c.split.Progress()
		c.estimateAt = start.Add(estimatePause * time.Since(start))
	}
	return c.progress
}

// CopyState describes a replica's copies.
type CopyState struct {
	// Partitions is the count that they are for, or 0 if there are none.
	Partitions uint32
	Progress   float64
	Complete   bool
	// Err is the failure that has ended the copying.
	Err error
}

// Children returns the partitions that replace this one in a namespace of so many.
func (g Growth) Children(partitions uint32) store.Numbers {
	cut := g.r.opts.Cut
	return cut.Sharing(g.r.opts.Partition, store.Partitioning{Hash: cut.Hash, Partitions: partitions})
}

// BeginCopy replaces the replica's copies by new ones, for a namespace of so many partitions. dir returns the folder
// for a new partition's store, whose content is deleted. The copies end when a snapshot replaces the store.
func (g Growth) BeginCopy(partitions uint32, dir func(number uint32) string) error {
	if err := g.EndCopy(); err != nil {
		return err
	}
	r, into := g.r, store.Partitioning{Hash: g.r.opts.Cut.Hash, Partitions: partitions}
	numbers := g.Children(partitions)
	var engines []engine.Engine
	for n := range numbers.All() {
		if err := errors.Join(os.RemoveAll(dir(n)), durable.MkdirAll(dir(n))); err != nil {
			return errors.Join(err, closeAll(engines))
		}
		e, err := r.opts.OpenEngine(dir(n))
		if err != nil {
			return errors.Join(err, closeAll(engines))
		}
		engines = append(engines, e)
	}
	taken := false
	err := g.do(func() error {
		c := &r.copies
		defer c.lock()()
		c.split, c.into, c.engines, taken = r.store.BeginSplit(into, numbers, engines), into, engines, true
		c.estimateAt = time.Time{}
		return nil
	})
	if !taken {
		err = errors.Join(err, closeAll(engines))
	}
	return err
}

func closeAll(engines []engine.Engine) (err error) {
	for _, e := range engines {
		err = errors.Join(err, e.Close())
	}
	return err
}

// EndCopy closes the copies, if there are any. Their folders stay.
func (g Growth) EndCopy() error { return g.do(g.r.endCopies) }

func (a *applier) endCopies() error {
	c := &a.copies
	if c.split == nil {
		return nil
	}
	a.store.EndSplit()
	defer c.lock()()
	engines := c.engines
	c.split, c.into, c.engines = nil, store.Partitioning{}, nil
	return closeAll(engines)
}

// Copies describes the copies.
func (g Growth) Copies() (s CopyState) {
	if err := g.do(func() error {
		if c := &g.r.copies; c.split != nil {
			s = CopyState{c.into.Partitions, c.estimate(), c.split.Complete(), c.split.Err()}
		}
		return nil
	}); err != nil {
		return CopyState{Err: err}
	}
	return s
}

// copyRows runs a slice if one is due.
func (a *applier) copyRows() {
	c := &a.copies
	if c.split == nil || !c.split.Due() || c.reads.loading {
		return
	}
	if start := time.Now(); c.pace.due(start) {
		_, _ = c.reads.try(a, func() error { return c.split.Step(splitRows) }) // the split keeps its errors
		now := time.Now()
		c.pace.pause(a.opts.BuildPace.after(sliceWeight*now.Sub(start), now), c.split.Due())
	}
}

var errNoCopies = errors.New("the copies aren't complete")

// Flush makes the copies durable.
func (g Growth) Flush() error {
	c := &g.r.copies
	defer c.lock()()
	if c.engines == nil {
		return errNoCopies
	}
	var group errgroup.Group
	group.SetLimit(flushAtOnce)
	for _, e := range c.engines {
		group.Go(e.Flush)
	}
	return group.Wait()
}

// Finish completes the copies of a partition that is sealed for an attempt, and makes them durable. Their raft
// groups have so many voters, with the ids from 1 on. It returns the partition's last state.
func (g Growth) Finish(attempt uint64, voters int) (last store.State, err error) {
	var conf raftpb.ConfState
	for id := range uint64(voters) {
		conf.Voters = append(conf.Voters, id+1)
	}
	confState, err := conf.Marshal()
	if err != nil {
		return last, err
	}
	if err := g.do(func() error {
		split := g.r.copies.split
		if last = g.r.store.State(); split == nil || !split.Complete() || last.Seal != attempt {
			return errNoCopies
		}
		return split.Finish(confState)
	}); err != nil {
		return store.State{}, err
	}
	return last, g.Flush()
}
