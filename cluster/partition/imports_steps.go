package partition

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cluster/command"
)

// importSteps bounds the steps of one ApplyAll that aren't answered.
const importSteps = 3

// importStep makes one event of an import.
//
// A step is a barrier, because it reads its checkpoint from the store. But then the replica would be
// idle while each event is written. So a step that loads a dump may follow its predecessor into flight:
//
//   - While the predecessor is in flight, no barrier runs. So neither the mark nor the checkpoint
//     can have changed since it was evaluated.
//   - Both have the same term and generation. So this step takes effect only if that one does.
//   - It leaves the keys in flight to a later step.
type importStep struct {
	in     ImportBatch
	loaded bool // its rows were preloaded
	// planned gets the result that the step will have if its event takes effect.
	planned chan ImportResult
	// out and err are valid once done is closed.
	done chan struct{}
	out  ImportResult
	err  error

	// The replica's goroutine owns these. req is nil unless another step may follow into flight.
	req              *command.Request
	term, generation uint64
}

func newImportStep(in *ImportBatch) *importStep {
	return &importStep{in: *in, planned: make(chan ImportResult, 1), done: make(chan struct{})}
}

// mayBeFollowed reports whether a batch that is opened here depends on the step's event.
func (s *importStep) mayBeFollowed(p *proposer) bool {
	return s.req != nil && s.req.Outcome == command.Pending && s.term == p.term &&
		s.generation == p.flights.generation && (p.open == nil || p.open.empty())
}

// loadsKeys reports whether all units write keys of a dump. A stream would mostly meet its own keys in
// flight.
func (in *ImportBatch) loadsKeys() bool {
	return len(in.Resume) == 0 && !slices.ContainsFunc(in.Units, func(u ImportUnit) bool {
		return u.Step == 0 || u.needsEvent()
	})
}

// ApplyAll runs all units of each batch, as Apply does. It calls answer after each event, in order and
// one call at a time. all is false if it has stopped before batches was closed: at an error, or after an
// answer whose checkpoint lies outside the batch.
func (m Import) ApplyAll(ctx context.Context, batches <-chan *ImportBatch, answer func(ImportResult) error,
) (all bool, err error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(importSteps)
	var last *importStep
	all = eachStep(ctx, batches, func(s *importStep) {
		before := last
		last = s
		group.Go(func() error { return m.finishStep(ctx, s, before, answer) })
	})
	if err := group.Wait(); err != nil {
		return false, err
	}
	return all, nil
}

// eachStep starts each step as soon as the one before is evaluated.
func eachStep(ctx context.Context, batches <-chan *ImportBatch, start func(*importStep)) (all bool) {
	for in := (&ImportBatch{}); ; {
		for ok := true; len(in.Units) == 0; {
			select {
			case in, ok = <-batches:
			case <-ctx.Done():
				return false
			}
			if !ok {
				return true
			}
		}
		s := newImportStep(in)
		start(s)
		var out ImportResult
		select {
		case out = <-s.planned:
		case <-s.done:
			if out = s.out; s.err != nil {
				return false
			}
		}
		if in = in.after(out); in == nil {
			return false
		}
	}
}

// after returns the rest of a batch, or nil if the checkpoint lies outside. One before the batch means
// that units are missing, and continuing from it would skip them.
func (in *ImportBatch) after(out ImportResult) *ImportBatch {
	at := out.Checkpoint
	done := 1 + slices.IndexFunc(in.Units, func(u ImportUnit) bool {
		return at.Copy == in.Copy && at.Offset == u.Offset && at.Step == u.Step
	})
	if paging := at == in.From && out.Resume != nil; done == 0 && !paging {
		return nil
	}
	rest := *in
	rest.From, rest.Resume, rest.Units = at, out.Resume, in.Units[done:]
	return &rest
}

// finishStep applies a step, and answers it after the one before, which may be nil.
func (m Import) finishStep(ctx context.Context, s, before *importStep, answer func(ImportResult) error) error {
	defer close(s.done)
	s.err = m.applyStep(ctx, s, before)
	if before != nil {
		// The importer blames a refusal on the first unit without an answer.
		if <-before.done; before.err != nil {
			s.err = before.err
		}
	}
	if s.err == nil {
		s.err = answer(s.out)
	}
	return s.err
}
