package intake

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
)

// The value of the row OwnRestored is one of these bytes. They are on disk: never renumber.
const (
	markRestored  = 1
	markDiscarded = 2
)

// Restored is the mark of a partition that was filled from a backup before its first link. Restored
// keys have new versions, so they would win over another cluster's newer data. A marked partition
// therefore takes no sender, no peer and no libraries. Errors are Replay's.
type Restored struct{ r *Receiver }

// RestoredState is the mark, and what the partition holds.
type RestoredState struct {
	Marked bool
	// Used says that the partition has or had a key, a library or an index.
	Used bool
	Keys int64
}

// Restored returns the partition's mark.
func (r *Receiver) Restored() Restored { return Restored{r} }

// State reads a state that has every acknowledged change.
func (m Restored) State(ctx context.Context) (s RestoredState, err error) {
	err = m.run(ctx, Reads, func(mark byte) (Ending, error) {
		state := m.r.core.Store().State()
		versions, err := m.r.core.Store().LibraryVersions()
		s = RestoredState{Marked: mark != 0, Used: !state.LastEvent.IsZero() || len(versions) > 0, Keys: state.Keys}
		return Unchanged, err
	})
	return s, err
}

// Mark sets the mark, unless the partition replicates or its event format has no marks.
func (m Restored) Mark(ctx context.Context) error {
	return m.run(ctx, Barrier, func(mark byte) (Ending, error) {
		if mark == markRestored || m.r.replicates || m.r.opts.EventFormat() < event.RestoredFormat {
			return Unchanged, nil
		}
		return m.put(markRestored), nil
	})
}

// Release removes the mark.
func (m Restored) Release(ctx context.Context) error {
	return m.ifMarked(ctx, func() (Ending, error) { return m.put(), nil })
}

// Discard removes the content of a marked partition, and leaves nothing that could delete another
// cluster's content. It takes two entries, because one that drops an index can't have mutations.
func (m Restored) Discard(ctx context.Context) error {
	if err := m.ifMarked(ctx, m.discardLibraries); err != nil {
		return err
	}
	return m.ifMarked(ctx, func() (Ending, error) {
		if m.r.core.Store().State().Keys == 0 {
			return Unchanged, nil
		}
		m.r.core.RemoveAll()
		return Written, nil
	})
}

// discardLibraries deletes libraries and indexes at time 0, so that every other version is later.
func (m Restored) discardLibraries() (Ending, error) {
	versions, err := m.r.core.Store().LibraryVersions()
	if err != nil {
		return 0, err
	}
	var deletions []library.Library
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		deletions = append(deletions, library.Library{Name: name})
	}
	if err := m.r.putLibraries(m.r.core.Open(), deletions, false); err != nil {
		return 0, err
	}
	return m.put(markDiscarded), nil
}

// refuse returns a refusal if the partition is marked. Only a task may call it.
func (m Restored) refuse() error {
	if mark, err := m.read(); err != nil || mark == 0 {
		return err
	}
	return refusal(RefusedState, nil, "cluster %s was filled from a backup, which may be older than the other "+
		"cluster's data: decide with zankv-repair restored", m.r.opts.Cluster)
}

// read returns the applied mark, or 0. Only barriers change it.
func (m Restored) read() (byte, error) {
	row, _, err := m.r.core.Store().OwnValue(nil, event.OwnRestored, nil)
	if len(row) == 0 {
		return 0, err
	}
	return row[0], err
}

func (m Restored) put(value ...byte) Ending {
	b := m.r.core.Open()
	b.Put(event.OwnChange{Kind: event.OwnRestored, Value: value})
	b.Event.Format = max(b.Event.Format, event.RestoredFormat)
	return Written
}

func (m Restored) ifMarked(ctx context.Context, change func() (Ending, error)) error {
	return m.run(ctx, Barrier, func(mark byte) (Ending, error) {
		if mark == 0 {
			return Unchanged, nil
		}
		return change()
	})
}

func (m Restored) run(ctx context.Context, kind Kind, evaluate func(mark byte) (Ending, error)) error {
	err := m.r.core.Run(ctx, &Task{Kind: kind, Run: func() (Ending, error) {
		mark, err := m.read()
		if err != nil {
			return 0, err
		}
		return evaluate(mark)
	}})
	if err != nil {
		return fmt.Errorf("partition %s: mark of a restore: %w", m.r.opts.Name, err)
	}
	return nil
}
