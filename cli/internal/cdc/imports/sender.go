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

// sender sends one shard's units to one partition. It has a goroutine only while units wait.
type sender struct {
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

// part is a sender's share of a wave.
type part struct {
	units []unit
	wave  *wave
}

// enqueue queues the collected units.
func (s *sender) enqueue(w *wave) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.queue, s.collected = append(s.mu.queue, part{s.collected, w}), nil
	if !s.mu.sending {
		s.mu.sending = true
		s.pipeline.group.Go(s.drain)
	}
}

// take moves the queue to parts. If mayEnd is set and it returns false, the goroutine must end.
func (s *sender) take(mayEnd bool) (left bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parts, s.mu.queue = append(s.parts, s.mu.queue...), nil
	s.mu.sending = len(s.parts) > 0 || !mayEnd
	return len(s.parts) > 0
}

func (s *sender) drain() {
	for s.take(true) {
		if s.dropApplied(); len(s.parts) == 0 {
			continue
		}
		if err := s.send(); err != nil {
			s.pipeline.fail(err)
		}
	}
}

// dropApplied removes the units that the partition has, or all after a failure. It ends the parts without units.
func (s *sender) dropApplied() {
	for ; len(s.parts) > 0; s.parts = s.parts[1:] {
		first := &s.parts[0]
		if first.units = s.after(first.units, s.checkpoint); len(first.units) > 0 && s.pipeline.ctx.Err() == nil {
			return
		}
		first.wave.parts.Done()
		*first = part{}
	}
}

// after returns the units that lie behind a checkpoint.
func (s *sender) after(units []unit, at *replaypb.ImportCheckpoint) []unit {
	return units[sort.Search(len(units), func(i int) bool {
		return compareCheckpoints(s.checkpointAt(units[i], ""), at) > 0
	}):]
}

// checkpointAt returns the partition's checkpoint after a unit of a batch with that replication id.
func (s *sender) checkpointAt(u unit, id string) *replaypb.ImportCheckpoint {
	return &replaypb.ImportCheckpoint{Copy: s.pipeline.copy, Offset: u.offset, Step: u.step, ReplicationId: id}
}

func compareCheckpoints(a, b *replaypb.ImportCheckpoint) int {
	return cmp.Or(cmp.Compare(a.GetCopy(), b.GetCopy()), cmp.Compare(a.GetOffset(), b.GetOffset()),
		cmp.Compare(a.GetStep(), b.GetStep()))
}

// unitsAfter returns the units of the batch that follows a checkpoint. full says that more are waiting.
func (s *sender) unitsAfter(at *replaypb.ImportCheckpoint) (units []unit, full bool) {
	s.take(false)
	size := 0
	for _, next := range s.parts {
		for _, u := range s.after(next.units, at) {
			if size += len(u.wire) + unitOverhead; size > batchBytes && len(units) > 0 {
				return units, true
			}
			units = append(units, u)
		}
	}
	return units, false
}

func (s *sender) namespace() string { return database.Name(s.pipeline.target.namespace, s.to.database) }

func (s *sender) batch(from *replaypb.ImportCheckpoint, resume []byte, units []unit) *replaypb.ImportBatch {
	p, encoded := s.pipeline, make([][]byte, len(units))
	for i := range units {
		encoded[i] = units[i].wire
	}
	return &replaypb.ImportBatch{
		Namespace: s.namespace(), Partition: s.to.number, Owner: p.target.owner, Source: p.name, From: from,
		Copy: p.copy, ReplicationId: p.id(), Units: encoded, Resume: resume,
	}
}

// send sends units until a call ends without an error, or with one that repeating can't cure.
func (s *sender) send() error {
	p := s.pipeline
	err := p.target.repeat(p.ctx, s.to, func(c replaypb.ImportClient) error { return s.call(p.ctx, c) })
	// A partition has answered for all units before the one that it refuses.
	if err != nil && len(s.parts) > 0 && strings.Contains(err.Error(), "can't be replayed") {
		if first := s.parts[0].units[0]; first.step == 0 {
			return &refusedUnit{err, s.to.database, first}
		}
	}
	return err
}

// learn takes the partition's checkpoint from an answer. If that isn't the expected one, nothing has run.
func (s *sender) learn(result *replaypb.ImportResult) {
	p := s.pipeline
	if compareCheckpoints(result.GetCheckpoint(), s.checkpoint) < 0 {
		p.fail(failure.New(failure.Refused, "", "partition %s-%d has lost writes of the import",
			s.namespace(), s.to.number))
		return
	}
	s.checkpoint, s.resume = result.GetCheckpoint(), result.GetResume()
	p.target.trouble.Delete(s.to)
	s.dropApplied()
}
