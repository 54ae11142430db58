package imports

import (
	"cmp"
	"context"
	"strings"
	"sync"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/failure"
)

// batchBytes closes a batch to further units.
const batchBytes = 1 << 20

// lane sends one shard's units to one partition, a batch at a time. It has a goroutine only while units wait.
type lane struct {
	pipeline *pipeline
	to       partitionID

	// The goroutine that feeds the pipeline owns these.
	collected   []*replaypb.ImportUnit
	transaction int

	// The sending goroutine owns these. checkpoint is nil until the partition has told it.
	checkpoint *replaypb.ImportCheckpoint
	resume     []byte

	mu struct {
		sync.Mutex
		queue   []part
		sending bool
	}
}

// part is a lane's share of a wave.
type part struct {
	units []*replaypb.ImportUnit
	wave  *wave
}

// enqueue queues the collected units.
func (l *lane) enqueue(w *wave) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.queue, l.collected = append(l.mu.queue, part{l.collected, w}), nil
	if !l.mu.sending {
		l.mu.sending = true
		l.pipeline.group.Go(l.drain)
	}
}

// take returns the queued parts. If there are none, the goroutine must end.
func (l *lane) take() (parts []part) {
	l.mu.Lock()
	defer l.mu.Unlock()
	parts, l.mu.queue = l.mu.queue, nil
	l.mu.sending = len(parts) > 0
	return parts
}

func (l *lane) drain() {
	for parts := l.take(); len(parts) > 0; parts = l.take() {
		for parts = l.dropApplied(parts); len(parts) > 0; parts = l.dropApplied(parts) {
			if err := l.send(l.batch(parts)); err != nil {
				l.pipeline.fail(err)
			}
		}
	}
}

// dropApplied removes the units that the partition has, or all after a failure. It ends the parts without units.
func (l *lane) dropApplied(parts []part) []part {
	p := l.pipeline
	for ; len(parts) > 0; parts = parts[1:] {
		for first := &parts[0]; len(first.units) > 0 && p.ctx.Err() == nil; first.units = first.units[1:] {
			u := first.units[0]
			if compareCheckpoints(&replaypb.ImportCheckpoint{Copy: p.copy, Offset: u.Offset, Step: u.Step}, l.checkpoint) > 0 {
				return parts
			}
		}
		parts[0].wave.parts.Done()
		parts[0] = part{}
	}
	return nil
}

func compareCheckpoints(a, b *replaypb.ImportCheckpoint) int {
	return cmp.Or(cmp.Compare(a.GetCopy(), b.GetCopy()), cmp.Compare(a.GetOffset(), b.GetOffset()),
		cmp.Compare(a.GetStep(), b.GetStep()))
}

// batch returns the next units.
func (l *lane) batch(parts []part) (units []*replaypb.ImportUnit) {
	size := 0
	for _, next := range parts {
		for _, u := range next.units {
			for _, c := range u.Commands {
				size += source.Size(c.Args)
			}
			if size > batchBytes && len(units) > 0 {
				return units
			}
			units = append(units, u)
		}
	}
	return units
}

// send sends a batch, and learns the partition's checkpoint. If that isn't the expected one, nothing has run.
func (l *lane) send(units []*replaypb.ImportUnit) error {
	p := l.pipeline
	batch := &replaypb.ImportBatch{
		Namespace: database.Name(p.target.namespace, l.to.database), Partition: l.to.number, Owner: p.target.owner,
		Source: p.name, From: l.checkpoint, Copy: p.copy, ReplicationId: p.id(), Units: units, Resume: l.resume,
	}
	var result *replaypb.ImportResult
	err := p.target.call(p.ctx, l.to, func(ctx context.Context, c replaypb.ImportClient) (err error) {
		result, err = c.Apply(ctx, batch)
		return err
	})
	if err != nil && units[0].Step == 0 && strings.Contains(err.Error(), "can't be replayed") {
		return &refusedUnit{err, l.to.database, units[0]}
	} else if err != nil {
		return err
	}
	if compareCheckpoints(result.GetCheckpoint(), l.checkpoint) < 0 {
		return failure.New(failure.Refused, "", "partition %s-%d has lost writes of the import", batch.Namespace, l.to.number)
	}
	l.checkpoint, l.resume = result.GetCheckpoint(), result.GetResume()
	return nil
}
