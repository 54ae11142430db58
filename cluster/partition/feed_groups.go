package partition

import (
	"errors"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/wal"
)

// groupFeed implements command.Feed. It reads applied rows only, so one change of groups is in flight
// at a time (flights.groups). Other commands go on meanwhile.
type groupFeed struct{ eval *evaluator }

// groupBytes ends a delivery when its events have this size in the log. That bounds the reply.
const groupBytes = 1 << 20

// Ends implements command.Feed.
func (f groupFeed) Ends() (before, last event.Position, err error) {
	before, err = f.eval.applier.logBase()
	return before, f.eval.applier.store.State().LastEvent, err
}

// Has implements command.Feed.
func (f groupFeed) Has(p event.Position) bool {
	term, err := f.eval.log.Term(p.Index)
	return err == nil && term == p.Term && p.Index <= f.eval.applier.store.State().Applied.Index
}

// Events implements command.Feed. It returns errOldEvents if the events aren't in memory.
func (f groupFeed) Events(from uint64, visit func(event.Position) bool) error {
	// The log may begin later than from, but only with entries that aren't events.
	first := f.eval.log.FirstIndex()
	before, last, err := f.Ends()
	if err != nil {
		return err
	}
	if from <= before.Index {
		return command.ErrCompacted
	}
	from = max(from, first)
	if cached, _ := f.eval.log.Cached(from, last.Index+1, 0); len(cached) == 0 && from <= last.Index {
		return f.eval.oldEvents.visit(from, visit)
	}
	return visitEvents(f.eval.log, from, last.Index, visit)
}

// visitEvents visits the events from one index to another, inclusive, until they have groupBytes.
func visitEvents(log *wal.Group, from, last uint64, visit func(event.Position) bool) error {
	reader := log.NewReader(from)
	defer reader.Close()
	var ev event.Event
	for size := 0; reader.Index() <= last; {
		entries, err := reader.Next(last)
		if errors.Is(err, raft.ErrCompacted) {
			return command.ErrCompacted
		}
		if err != nil {
			return err
		}
		for i := range entries {
			e := &entries[i]
			if e.Type != raftpb.EntryNormal {
				continue
			}
			if err := event.Decode(e.Data, &ev); err != nil {
				return err
			}
			if !ev.InFeed(e.Term) {
				continue
			}
			if size += len(e.Data); !visit(event.Position{Term: e.Term, Index: e.Index}) || size >= groupBytes {
				return nil
			}
		}
	}
	return nil
}

// Row implements command.Feed.
func (f groupFeed) Row(sub []byte) ([]byte, bool, error) {
	return f.eval.applier.store.OwnValue(nil, event.OwnGroup, sub)
}

// Rows implements command.Feed.
func (f groupFeed) Rows(in command.Range, visit func(sub, value []byte) bool) error {
	return f.eval.applier.store.OwnIn(event.OwnGroup, in, visit)
}

// Save implements command.Feed.
func (f groupFeed) Save(rows []event.Element, consumer string, hold event.Position) (problem string, err error) {
	eval, b := f.eval, f.eval.proposer.open
	size := b.Bytes
	for i := range rows {
		size += elementOverhead + len(rows[i].Sub) + len(rows[i].Value)
	}
	if size > eval.opts.MaxEventBytes {
		return tooLargeText, nil
	}
	at, err := eval.applier.consumerAt(consumer)
	if err == nil && at != hold {
		err = eval.proposer.putConsumer(b, consumer, hold)
	}
	if errors.Is(err, ErrConsumers) {
		return "ERR " + err.Error(), nil
	}
	if err != nil {
		return "", err
	}
	for i := range rows {
		b.Put(event.OwnChange{Kind: event.OwnGroup, ID: rows[i].Sub, Value: rows[i].Value})
	}
	eval.flights.groups, eval.view.dirty = b, true
	return "", nil
}
