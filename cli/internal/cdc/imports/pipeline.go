package imports

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
)

const (
	// windowBytes bounds the memory of all commands that wait for their partitions.
	windowBytes = 16 << 20
	// waveBytes is the size at which commands are handed to the senders, if the source has more at hand.
	waveBytes = 256 << 10
	// unitOverhead is the memory of a unit beyond its commands.
	unitOverhead = 96
)

// wave is the commands that were handed to the senders together.
type wave struct {
	after   progress // when it and all earlier waves are applied
	arrived time.Time
	bytes   int64
	parts   sync.WaitGroup // ended by a sender also if the pipeline fails
}

// pipeline takes one copy of a shard, and its stream, to the partitions. One goroutine adds to it.
type pipeline struct {
	ctx    context.Context // ends with the first error
	fail   context.CancelCauseFunc
	group  sync.WaitGroup
	target *target
	window *semaphore.Weighted
	name   string // the shard's
	copy   int64
	id     func() string // returns the current replication id
	waves  chan *wave

	senders map[partitionID]*sender
	opened  [database.Count]bool
	touched []*sender // have a part of the next wave
	next    *wave
	// transaction counts the calls of begin. A sender adds to its last unit if that has the same number.
	transaction int
}

// watcher learns of a pipeline's progress.
type watcher interface {
	// waiting says when the oldest command that isn't applied has arrived.
	waiting(arrived time.Time)
	applied(progress)
}

// run lets feed add commands, until it or a sender fails, or ctx ends. If feed returns nil, run returns when all
// that it has flushed is applied.
func (p *pipeline) run(ctx context.Context, w watcher, feed func() error) error {
	p.ctx, p.fail = context.WithCancelCause(ctx)
	defer p.fail(nil)
	p.waves, p.senders, p.next = make(chan *wave, 1024), map[partitionID]*sender{}, &wave{}
	p.group.Go(func() {
		for next := range p.waves {
			w.waiting(next.arrived)
			next.parts.Wait()
			p.window.Release(next.bytes)
			if p.ctx.Err() == nil {
				w.applied(next.after)
			}
		}
	})
	if err := feed(); err != nil {
		p.fail(err)
	}
	close(p.waves)
	p.group.Wait()
	return context.Cause(p.ctx)
}

// begin begins a transaction: the commands until the next call take effect together in each partition.
func (p *pipeline) begin() { p.transaction++ }

// place is a command's position, and its time of arrival in ms since 1970.
type place struct{ offset, step, time int64 }

// add adds a command for one partition. Its place must be above those of the partition's earlier commands.
func (p *pipeline) add(to partitionID, at place, args [][]byte) (*unit, error) {
	return p.addEncoded(to, at, appendCommand(nil, args))
}

// addEncoded is add for the result of appendCommand, which it copies. The unit is valid until the next call.
func (p *pipeline) addEncoded(to partitionID, at place, command []byte) (*unit, error) {
	if !p.opened[to.database] {
		if err := p.target.open(p.ctx, to.database); err != nil {
			return nil, err
		}
		p.opened[to.database] = true
	}
	s := p.senders[to]
	if s == nil {
		s = &sender{pipeline: p, to: to}
		p.senders[to] = s
	}
	if len(s.collected) == 0 {
		p.touched = append(p.touched, s)
	}
	if len(s.collected) == 0 || s.transaction != p.transaction {
		s.collected, s.transaction = append(s.collected, unit{}), p.transaction
	}
	u := &s.collected[len(s.collected)-1]
	u.add(at, command)
	if p.next.bytes == 0 {
		p.next.arrived = time.UnixMilli(at.time)
	}
	p.next.bytes += int64(len(command) + unitOverhead)
	return u, nil
}

// addToAll adds a command as a unit of its own for each partition of some databases. slots limits a FLUSHDB.
func (p *pipeline) addToAll(databases []int, at place, slots source.Slots, args ...[]byte) error {
	p.begin()
	defer p.begin()
	for _, to := range p.target.partitions(databases...) {
		u, err := p.add(to, at, args)
		if err != nil {
			return err
		}
		u.limitTo(slots)
	}
	return nil
}

// full reports whether flush is due.
func (p *pipeline) full() bool { return p.next.bytes >= waveBytes }

// flush hands the added commands to the senders. Call it between two transactions. It waits while too much is
// under way.
func (p *pipeline) flush(after progress) error {
	w := p.next
	w.after, w.bytes = after, min(w.bytes, windowBytes)
	if err := p.window.Acquire(p.ctx, w.bytes); err != nil {
		return err
	}
	w.parts.Add(len(p.touched))
	for _, s := range p.touched {
		s.enqueue(w)
	}
	p.touched, p.next = p.touched[:0], &wave{}
	p.waves <- w
	return nil
}
