package partition

import (
	"context"
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// Import is a partition's part in an import from Redis. cdc/client/import.proto describes its methods. Each
// change is a barrier, so it sees all earlier ones in the store; importStep has the exception. Errors are
// ImportRefusal and those of Switch.Serve, and each call may be repeated.
type Import struct{ r *Replica }

// ImportRefusal says why a call contradicts the partition's state. The call has changed nothing.
type ImportRefusal string

func (e ImportRefusal) Error() string { return string(e) }

const (
	errNoImport   = ImportRefusal("the import has ended")
	errOtherOwner = ImportRefusal("another importer has taken over")
)

// ImportState is a partition's mark, and what the partition holds.
type ImportState struct {
	store.ImportMark
	Keys, Libraries int64
	Possible        bool
	Checkpoints     map[string]store.ImportCheckpoint
}

// Import returns the partition's part in an import.
func (r *Replica) Import() Import { return Import{r} }

// Mark returns the mark as applied by this replica. It is zero if the store can't be read. Any goroutine may
// call it.
func (m Import) Mark() (mark store.ImportMark) {
	_ = m.r.read(func(s *store.Store) (err error) {
		mark, err = s.ImportMark()
		return err
	})
	return mark
}

// State reads a state that has every acknowledged change.
func (m Import) State(ctx context.Context) (s ImportState, err error) {
	err = m.run(ctx, readTask, func(mark store.ImportMark, _ *command.Request) (err error) {
		s, err = m.state(mark)
		return err
	})
	return s, err
}

func (m Import) state(mark store.ImportMark) (ImportState, error) {
	rows := m.r.store
	s := ImportState{
		ImportMark: mark, Keys: rows.State().Keys, Checkpoints: map[string]store.ImportCheckpoint{},
		Possible: m.r.settings.Load().EventFormat >= event.ImportFormat,
	}
	sources, err := rows.ImportSources()
	for i := 0; err == nil && i < len(sources); i++ {
		s.Checkpoints[sources[i]], err = rows.ImportCheckpoint(sources[i])
	}
	return s, errors.Join(err, rows.Own(event.OwnLibrary, func(_, _ []byte) bool {
		s.Libraries++
		return true
	}))
}

// Begin marks a closed partition that is empty, or replaces the owner and the status of a marked one.
func (m Import) Begin(ctx context.Context, owner uint64, status []byte) error {
	return m.run(ctx, barrierTask, func(mark store.ImportMark, _ *command.Request) error {
		switch s, err := m.state(mark); {
		case err != nil:
			return err
		case !s.Possible:
			return ImportRefusal("an import needs a newer event format: run placedriver ctl upgrade formats")
		case mark.Owner == 0 && s.Keys+s.Libraries > 0:
			return ImportRefusal("it has keys or function libraries")
		case mark.Owner == 0 && !m.r.lead.role.SyncerOnly:
			return ImportRefusal("it is open for clients")
		}
		m.put(store.ImportMark{Owner: owner, Finished: mark.Finished, Status: status}.Change())
		return nil
	})
}

// Note replaces the owner's mark. A finished mark stays finished.
func (m Import) Note(ctx context.Context, next store.ImportMark) error {
	return m.run(ctx, barrierTask, func(mark store.ImportMark, _ *command.Request) error {
		if err := ownedBy(mark, next.Owner); err != nil {
			return err
		}
		next.Finished = next.Finished || mark.Finished
		m.put(next.Change())
		return nil
	})
}

// End removes the owner's mark and the checkpoints. A partition without a mark doesn't change.
func (m Import) End(ctx context.Context, owner uint64) error {
	return m.run(ctx, barrierTask, func(mark store.ImportMark, _ *command.Request) error {
		if mark.Owner == 0 {
			return nil
		}
		if err := ownedBy(mark, owner); err != nil {
			return err
		}
		sources, err := m.r.store.ImportSources()
		if err != nil {
			return err
		}
		for _, id := range append(sources, "") {
			m.put(event.OwnChange{Kind: event.OwnImport, ID: []byte(id)})
		}
		return nil
	})
}

func ownedBy(mark store.ImportMark, owner uint64) error {
	switch {
	case mark.Owner == 0:
		return errNoImport
	case mark.Owner != owner:
		return errOtherOwner
	}
	return nil
}

// put adds a change of the mark to an entry that earlier releases refuse. They would let keys expire.
func (m Import) put(row event.OwnChange) {
	b := m.r.evaluator.openBatch()
	b.Put(row)
	b.ev.Format = event.ImportFormat
}

// run calls evaluate on the replica's goroutine, and proposes its changes in the open batch. If evaluate
// returns an error, it must leave that batch empty.
func (m Import) run(ctx context.Context, spec *command.Spec,
	evaluate func(store.ImportMark, *command.Request) error) error {
	r := m.r
	err := r.runTask(ctx, &task{spec: spec, run: func(l *queuedLane, req *command.Request) {
		mark, err := r.store.ImportMark()
		if err == nil {
			err = evaluate(mark, req)
		}
		_, refused := errors.AsType[ImportRefusal](err)
		switch b := r.proposer.open; {
		case err != nil && !refused:
			r.opts.Fatal(err)
			r.lead.refuseTask(l, req, err)
		case err != nil || spec == readTask || b == nil || b.empty():
			r.lead.refuseTask(l, req, err)
		default:
			r.lead.noteChanges(b, 0)
			r.proposer.answerWithBatch(l, req, b)
			r.proposer.closeBatch()
		}
	}})
	if err != nil {
		return fmt.Errorf("partition %s: %w", r.name, err)
	}
	return nil
}
