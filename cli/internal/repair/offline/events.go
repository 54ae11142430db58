package offline

import (
	"fmt"
	"io"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/wal"
)

// Events reads a partition's events from the log, as the feed would show them.
type Events struct {
	Names event.Names
	// Committed is the last index that is known to be committed. A node doesn't write down every commit,
	// so later entries may be, too.
	Committed uint64

	log     *wal.Group
	stamp   event.Stamp
	next    uint64 // index of the first entry to read
	reader  *wal.Reader
	entries []raftpb.Entry // read, but not decoded yet
	ev      event.Event
	scratch event.Scratch
}

// Events returns a reader of the events in a group's log from index first on. It takes names, history
// and chain from the partition's store. Without a store (nil) it doesn't know them.
func (f *Folder) Events(log *wal.Group, p Partition, s *Store, first uint64) (*Events, error) {
	e := &Events{log: log, next: log.FirstIndex(), Committed: log.HardState().Commit}
	e.stamp = event.Stamp{Cluster: f.Cluster, Namespace: p.Namespace, Partition: uint32(p.Number)}
	if s == nil {
		e.next = max(e.next, first)
		return e, nil
	}
	state := s.State()
	e.Names, e.stamp.History, e.Committed = state.Clusters, state.History, max(e.Committed, s.Flushed.Index)
	snap := s.Snapshot()
	defer snap.Close()
	mark, ok, err := snap.MarkAtOrBefore(max(first, 1) - 1)
	if err != nil {
		return nil, err
	}
	if !ok || mark.Index+1 < e.next {
		if mark, ok, err = snap.MarkAtOrBefore(e.next - 1); err != nil || !ok || mark.Index+1 != e.next {
			return e, err // the chain isn't known
		}
	}
	e.stamp.Position, e.stamp.Chain, e.next = mark.LastEvent, mark.Chain, mark.Index+1
	return e, nil
}

// Next returns the next event, or io.EOF. Stamp and event are valid until the next call.
func (e *Events) Next() (*event.Stamp, *event.Event, error) {
	if e.reader == nil {
		e.reader = e.log.NewReader(e.next)
	}
	for {
		for len(e.entries) > 0 {
			entry := &e.entries[0]
			e.entries = e.entries[1:]
			if ok, err := e.decode(entry); err != nil {
				return nil, nil, fmt.Errorf("entry %d-%d: %w", entry.Term, entry.Index, err)
			} else if ok {
				return &e.stamp, &e.ev, nil
			}
		}
		var err error
		if e.entries, err = e.reader.Next(e.log.LastIndex()); err != nil {
			return nil, nil, err
		}
		if len(e.entries) == 0 {
			return nil, nil, io.EOF
		}
	}
}

// Close releases the reader.
func (e *Events) Close() {
	if e.reader != nil {
		e.reader.Close()
	}
}

// decode reads an entry. It returns false if the entry isn't an event of the feed.
func (e *Events) decode(entry *raftpb.Entry) (bool, error) {
	if entry.Type != raftpb.EntryNormal || len(entry.Data) == 0 {
		return false, nil
	}
	if err := event.Decode(entry.Data, &e.ev); err != nil {
		return false, err
	}
	if e.ev.Term != entry.Term {
		return false, nil // rejected when it was applied
	}
	e.Names = e.Names.Add(e.ev.Clusters)
	if len(e.ev.Mutations) == 0 {
		return false, nil
	}
	e.stamp.Prev, e.stamp.PrevChain = e.stamp.Position, e.stamp.Chain
	e.stamp.Position = event.Position{Term: entry.Term, Index: entry.Index}
	e.stamp.Chain = event.NextChain(e.stamp.PrevChain, &e.stamp, &e.ev, e.Names, &e.scratch)
	return true, nil
}
