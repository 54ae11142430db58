package intake

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/cluster/store/index"
)

// Libraries is store.Store.Libraries on a state that has every acknowledged change. Errors are those
// of Tasks.Run.
func (r *Receiver) Libraries(ctx context.Context, codes []string, after int64) (all store.Libraries, err error) {
	err = r.core.Run(ctx, &Task{Kind: Reads, Run: func() (Ending, error) { return Unchanged, nil }})
	if err == nil {
		err = r.core.Read(func(s *store.Store) (err error) {
			all, err = s.Libraries(codes, after)
			return err
		})
	}
	if err != nil {
		return all, fmt.Errorf("partition %s: libraries: %w", r.opts.Name, err)
	}
	return all, nil
}

// MergeLibraries stores those of the versions that are later than the partition's, in one event. So
// the call can be repeated, and calls can come in any order. Errors are Replay's.
func (r *Receiver) MergeLibraries(ctx context.Context, versions []library.Library) error {
	seen, highest := map[string]bool{}, int64(0)
	for i := range versions {
		l := &versions[i]
		name, isIndex := library.IndexOf(l.Name)
		if isIndex {
			if err := r.admitDefinition(name, l.Code); err != nil {
				return fmt.Errorf("partition %s: %w", r.opts.Name, err)
			}
		}
		if !isIndex && !library.ValidName(l.Name) || seen[l.Name] || l.Time < 0 {
			return fmt.Errorf("%w: library %.64q of time %d", ErrMalformed, l.Name, l.Time)
		}
		seen[l.Name], highest = true, max(highest, l.Time)
	}
	err := r.core.Run(ctx, &Task{Kind: Barrier, Run: func() (Ending, error) {
		if err := r.refuseAhead(nil, highest); err != nil {
			return 0, err
		}
		if err := r.Restored().refuse(); err != nil {
			return 0, err
		}
		return r.mergeLibraries(versions)
	}})
	if err != nil {
		return fmt.Errorf("partition %s: libraries: %w", r.opts.Name, err)
	}
	return nil
}

func (r *Receiver) mergeLibraries(versions []library.Library) (Ending, error) {
	stored, err := r.core.Store().LibraryVersions()
	if err != nil {
		return 0, err
	}
	var later []library.Library
	size := 0
	for _, l := range versions {
		if l.Version().Later(stored[l.Name]) {
			later, size = append(later, l), size+2*len(l.Name)+len(l.Code)
		}
	}
	switch {
	case len(later) == 0:
		return Unchanged, nil
	case size > r.opts.MaxEventBytes:
		word, name := library.Kind(later[0].Name)
		return 0, refusal(RefusedState, nil, "%s %.64s needs an event larger than max_event_bytes, %d: raise that",
			word, name, r.opts.MaxEventBytes)
	}
	return Written, r.putLibraries(r.core.Open(), later, true)
}

// ChangeLibraries adds a client's changes of libraries to a batch, which must be a barrier. It gives
// them their times.
func (r Hooks) ChangeLibraries(b *Batch, changes []library.Library) error {
	stored, err := r.core.Store().LibraryVersions()
	if err != nil {
		return err
	}
	for i := range changes {
		changes[i].Time = max(b.Event.Time, stored[changes[i].Name].Time+1)
	}
	return r.putLibraries(b, changes, r.replicates)
}

// putLibraries adds the rows of new versions to a batch. After an error, the batch is unchanged.
func (r *Receiver) putLibraries(b *Batch, versions []library.Library, tombstones bool) error {
	var rows []event.OwnChange
	room := r.opts.MaxEventBytes - b.Bytes
	for i := range versions {
		for _, row := range store.LibraryRows(&versions[i], tombstones) {
			rows, room = append(rows, row), room-ownSize(&row)
		}
	}
	if r.opts.Partition == 0 {
		listed, err := r.core.Store().ListLibraryChanges(versions, b.Event.Time, room/2)
		if err != nil {
			return err
		}
		rows = append(rows, listed...)
	}
	for _, row := range rows {
		if b.Put(row); row.Kind == event.OwnIndex {
			b.Event.Format = max(b.Event.Format, index.FormatOf(row.Value))
		}
	}
	return nil
}
