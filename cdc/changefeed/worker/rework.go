package worker

import (
	"github.com/zankv/zankv/cdc/changefeed"
)

// rework brings a sink's records of state in line with the definition, before an attempt follows the log.
// DESIGN.md has the reasons.
type rework struct {
	*attempt
	changefeed.Rework
	sink changefeed.ReworkWriter
}

// firstRevision is the Progress.Revision of a definition as it was created.
const firstRevision = 1

// isNew reports whether any records of state in the sink may be those of an earlier changefeed.
func isNew(spec *changefeed.Spec, p *changefeed.Progress) bool {
	return spec.Records == changefeed.States && !spec.Seamless() && !p.Forced && p.Revision == 0 &&
		acknowledged(p).Position.IsZero()
}

// redefined returns Target.Redefined.
func redefined(spec *changefeed.Spec, p *changefeed.Progress) bool {
	work := spec.Rework(p)
	return isNew(spec, p) || work != nil && work.Whole
}

// planRework returns nil if there is nothing to do. If all keys must be written, it has s begin with a snapshot.
func (a *attempt) planRework(s *startPoint, before *changefeed.Progress) (*rework, error) {
	sink, ok := a.writer.(changefeed.ReworkWriter)
	work, unknown := a.w.spec.Rework(before), isNew(a.w.spec, before) && !s.snapshot
	last := uint64(firstRevision)
	if all := a.w.spec.Revisions; len(all) > 0 {
		last = all[len(all)-1].Generation
	}
	// An owner with an outdated definition lowers the revision, so that its successor repeats the work.
	if !ok || work == nil && !unknown && before.Revision <= last {
		return nil, nil
	}
	r := &rework{attempt: a, sink: sink, Rework: changefeed.Rework{Revision: last}}
	if work != nil {
		r.Rework = *work
	}
	if unknown {
		used, err := sink.Used(a.read)
		if err != nil {
			return nil, ended(a.read, asError(err))
		}
		if r.Rework = (changefeed.Rework{Revision: last, Whole: used}); used {
			s.durable, s.began = changefeed.Reached{}, "" // with a checkpoint, the next owner would trust the records
		}
	}
	if r.Whole && !s.snapshot {
		s.snapshot, s.first = true, true
	}
	r.Whole = s.snapshot
	return r, nil
}

// finish does the work that no snapshot has done, and saves the revision when the sink has everything.
func (r *rework) finish() error {
	if !r.Whole {
		if err := r.writeDifference(); err != nil {
			return err
		}
	}
	if err := r.sink.Sync(r.read); err != nil {
		return ended(r.read, asError(err))
	}
	w := r.w
	w.mu.Lock()
	w.mu.progress.Revision = r.Revision
	w.takeDurableLocked()
	if r.Whole && !w.mu.progress.Position.IsZero() { // an idle partition's position may never move
		w.mu.progress.InSnapshot, w.mu.snapshotAfter = false, nil
	}
	w.mu.Unlock()
	w.wake()
	return w.awaitSaved(r.read, func(p *changefeed.Progress) bool { return p.Revision == r.Revision })
}

func (r *rework) writeDifference() error {
	if r.Prune {
		if err := r.sink.Prune(r.read); err != nil {
			return ended(r.read, asError(err))
		}
	}
	for _, prefix := range r.Prefixes {
		if err := r.backfill(prefix); err != nil {
			return ended(r.read, r.w.sourceError(err))
		}
	}
	return nil
}

func (r *rework) backfill(prefix string) error {
	w, want := r.w, changefeed.Want{AtLeast: r.at.After, MostBytes: r.writer.Resume().MostBytes}
	rows, err := changefeed.OpenPrefix(r.read, w.o.Source, w.spec.Namespace, w.partition, prefix, want)
	if err != nil {
		return err
	}
	defer rows.Close()
	if err := r.sameHistory(&rows.Base().Stamp); err != nil {
		return err
	}
	return r.sink.Backfill(r.read, rows, r.Earlier)
}
