package wal

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
)

// opMove is the kind of the op that covers all records of a rewrite. No record has this kind.
const opMove = 255

// MaxRewriteBytes bounds the entries that Rewrite moves, because they have to fit in one frame.
const MaxRewriteBytes = 1 << 20

// Rewrite writes the group's hard state, base and retained entries again at the head of the log, so
// that the group pins no old segment. It syncs them. If the group's oldest record is already in the
// active segment, Rewrite does nothing. ErrTooLarge means that more than MaxRewriteBytes of entries
// are left: truncate first.
//
// Everything goes into one frame that begins with a reset. So a crash leaves either the old state
// or the complete new one, and the new one doesn't depend on the old segments.
//
// The frame carries the time of its newest entry. Older entries then look younger than they are,
// and stay longer. With an older time, entries would be dropped before they reach the age up to
// which they are kept.
func (l *Log) Rewrite(group uint64) error {
	for {
		err := l.tryRewrite(l.Group(group))
		if err == nil {
			return nil
		}
		if !errors.Is(err, errChanged) {
			return fmt.Errorf("rewrite group %d: %w", group, err)
		}
	}
}

var errChanged = errors.New("the entries have changed while they were read")

// tryRewrite reads the entries before it takes writer.mu, so that no append waits for the disk's reads.
func (l *Log) tryRewrite(g *Group) error {
	live := l.segs.snapshot()
	g.mu.RLock()
	stays, base, cuts := g.mu.pin == nil || g.mu.pin == live[len(live)-1], g.mu.base, g.cuts.Load()
	g.mu.RUnlock()
	var o op
	var readErr error
	if !stays {
		o, readErr = g.moveOp()
	}
	w := &l.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.begin(); err != nil || stays {
		return err
	}
	if g.cuts.Load() != cuts || g.FirstIndex() != base+1 {
		return errChanged
	}
	if readErr != nil {
		return readErr
	}
	next, end := base+uint64(len(o.entries))+1, g.LastIndex()+1
	appended, _ := g.Cached(next, end, MaxRewriteBytes) // after an error there are too few
	if next+uint64(len(appended)) != end {
		return errChanged
	}
	o.entries, o.hs, o.location.at = append(o.entries, appended...), g.HardState(), g.newest().UnixNano()
	return w.move(o, len(o.entries) > 0)
}

// moveOp reads the group's base and entries.
func (g *Group) moveOp() (o op, err error) {
	stats := g.Stats()
	if stats.Bytes > MaxRewriteBytes {
		return o, fmt.Errorf("%w: %d bytes of entries are left, at most %d can move",
			ErrTooLarge, stats.Bytes, MaxRewriteBytes)
	}
	o = op{g: g, kind: opMove, base: Base{Index: stats.First - 1}}
	if o.base.Term, err = g.Term(o.base.Index); err == nil && stats.Last > o.base.Index {
		o.entries, err = g.Entries(stats.First, stats.Last+1, noLimit)
	}
	return o, err
}

// newest returns when the last entry was written, to the second; zero if there is none.
func (g *Group) newest() time.Time {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if len(g.mu.spans) == 0 {
		return time.Time{}
	}
	return time.Unix(int64(g.mu.spans[len(g.mu.spans)-1].newest), 0)
}

// move lays the op out as records and writes them. aged says that there are entries, whose time the
// frame takes.
func (w *writer) move(o op, aged bool) error {
	if aged {
		w.at = o.location.at
	}
	o.off = len(w.buf)
	w.buf = appendRecord(w.buf, kindReset, 0, o.g.id, o.base.Index, o.base.Term, nil)
	for i := range o.entries {
		w.buf = appendEntry(w.buf, o.g.id, &o.entries[i])
	}
	if !raft.IsEmptyHardState(o.hs) {
		w.buf = appendHardState(w.buf, o.g.id, o.hs)
	}
	w.ops = append(w.ops, o)
	return w.finish(true)
}

// moveLocked points the group to its rewritten records. A truncation that came after moveOp stays
// in force.
func (g *Group) moveLocked(o *op) {
	base, term, truncating := g.mu.base, g.mu.baseTerm, g.mu.truncating
	g.resetLocked(o.base.Index, o.base.Term, o.location.seg)
	p := o.location
	p.off += recordHeaderSize
	g.addAllLocked(p, o.entries)
	if g.mu.hsSeg != nil {
		g.mu.hsSeg = o.location.seg
	}
	if base > o.base.Index {
		g.forgetLocked(base, term)
	}
	g.mu.truncating = truncating
}

const noLimit = ^uint64(0)

// RemoveGroup drops a group with all its data. nil promises that the removal is durable. The
// group's handles return ErrRemoved from then on, and Group(id) returns a new, empty group.
func (l *Log) RemoveGroup(id uint64) error {
	w := &l.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.begin(); err != nil {
		return err
	}
	l.groups.RLock()
	g := l.groups.m[id]
	l.groups.RUnlock()
	if g == nil {
		return nil
	}
	if err := w.add(op{g: g, kind: kindRemove}); err != nil {
		return err
	}
	if err := w.finish(true); err != nil {
		return err
	}
	l.groups.Lock()
	delete(l.groups.m, id)
	l.groups.Unlock()
	return nil
}

// removeLocked drops the group's entire state.
func (g *Group) removeLocked() {
	g.resetLocked(0, 0, nil)
	g.mu.hs, g.mu.hsSeg, g.mu.removed = raftpb.HardState{}, nil, true
}
