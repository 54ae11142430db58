package imports

import (
	"cmp"
	"sort"
	"strings"
	"sync"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/failure"
)

// batchBytes closes a batch to further units.
const batchBytes = 1 << 20

// lane sends one shard's units to one partition. It has a goroutine only while units wait.
type lane struct {
	pipeline *pipeline
	to       partitionID

	// The goroutine that feeds the pipeline owns these.
	collected   []unit
	transaction int

	// The sending goroutine owns these. checkpoint is nil until the partition has told it.
	checkpoint *replaypb.ImportCheckpoint
	resume     []byte
	parts      []part // taken from the queue, and not yet applied
	singly     bool   // a leader has run a release without ApplyMany

	mu struct {
		sync.Mutex
		queue   []part
		sending bool
	}
}

// part is a lane's share of a wave.
type part struct {
	units []unit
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

// take moves the queue to parts. If mayEnd is set and it returns false, the goroutine must end.
func (l *lane) take(mayEnd bool) (left bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.parts, l.mu.queue = append(l.parts, l.mu.queue...), nil
	l.mu.sending = len(l.parts) > 0 || !mayEnd
	return len(l.parts) > 0
}

func (l *lane) drain() {
	for l.take(true) {
		if l.dropApplied(); len(l.parts) == 0 {
			continue
		}
		if err := l.send(); err != nil {
			l.pipeline.fail(err)
		}
	}
}

// dropApplied removes the units that the partition has, or all after a failure. It ends the parts without units.
func (l *lane) dropApplied() {
	for ; len(l.parts) > 0; l.parts = l.parts[1:] {
		first := &l.parts[0]
		if first.units = l.after(first.units, l.checkpoint); len(first.units) > 0 && l.pipeline.ctx.Err() == nil {
			return
		}
		first.wave.parts.Done()
		*first = part{}
	}
}

// after returns the units that lie behind a checkpoint.
func (l *lane) after(units []unit, at *replaypb.ImportCheckpoint) []unit {
	return units[sort.Search(len(units), func(i int) bool {
		return compareCheckpoints(l.checkpointAt(units[i], ""), at) > 0
	}):]
}

// checkpointAt returns the partition's checkpoint after a unit of a batch with that replication id.
func (l *lane) checkpointAt(u unit, id string) *replaypb.ImportCheckpoint {
	return &replaypb.ImportCheckpoint{Copy: l.pipeline.copy, Offset: u.offset, Step: u.step, ReplicationId: id}
}

func compareCheckpoints(a, b *replaypb.ImportCheckpoint) int {
	return cmp.Or(cmp.Compare(a.GetCopy(), b.GetCopy()), cmp.Compare(a.GetOffset(), b.GetOffset()),
		cmp.Compare(a.GetStep(), b.GetStep()))
}

// unitsAfter returns the units of the batch that follows a checkpoint. full says that more are waiting.
func (l *lane) unitsAfter(at *replaypb.ImportCheckpoint) (units []unit, full bool) {
	l.take(false)
	size := 0
	for _, next := range l.parts {
		for _, u := range l.after(next.units, at) {
			if size += len(u.wire) + unitOverhead; size > batchBytes && len(units) > 0 {
				return units, true
			}
			units = append(units, u)
		}
	}
	return units, false
}

func (l *lane) namespace() string { return database.Name(l.pipeline.target.namespace, l.to.database) }

func (l *lane) batch(from *replaypb.ImportCheckpoint, resume []byte, units []unit) *replaypb.ImportBatch {
	p, encoded := l.pipeline, make([][]byte, len(units))
	for i := range units {
		encoded[i] = units[i].wire
	}
	return &replaypb.ImportBatch{
		Namespace: l.namespace(), Partition: l.to.number, Owner: p.target.owner, Source: p.name, From: from,
		Copy: p.copy, ReplicationId: p.id(), Units: encoded, Resume: resume,
	}
}

// send sends units until a call ends without an error, or with one that repeating can't cure.
func (l *lane) send() error {
	p := l.pipeline
	err := p.target.repeat(p.ctx, l.to, func(c replaypb.ImportClient) error { return l.fly(p.ctx, c) })
	// A partition has answered for all units before the one that it refuses.
	if err != nil && len(l.parts) > 0 && strings.Contains(err.Error(), "can't be replayed") {
		if first := l.parts[0].units[0]; first.step == 0 {
			return &refusedUnit{err, l.to.database, first}
		}
	}
	return err
}

// learn takes the partition's checkpoint from an answer. If that isn't the expected one, nothing has run.
func (l *lane) learn(result *replaypb.ImportResult) {
	p := l.pipeline
	if compareCheckpoints(result.GetCheckpoint(), l.checkpoint) < 0 {
		p.fail(failure.New(failure.Refused, "", "partition %s-%d has lost writes of the import",
			l.namespace(), l.to.number))
		return
	}
	l.checkpoint, l.resume = result.GetCheckpoint(), result.GetResume()
	p.target.trouble.Delete(l.to)
	l.dropApplied()
}
