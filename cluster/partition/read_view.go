package partition

import (
	"errors"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// stateView reads applied state for one read command. Without a snapshot, each row is as it is at
// the moment of its read.
type stateView struct {
	applier *applier
	store   *store.Store
	snap    *store.Snapshot
	// While current is true, nothing was committed since the moment before the snapshot. The cache of rows then
	// answers for the snapshot.
	moment  uint64
	current bool
	buf     []byte
	late    latePreload
}

// errTorn is returned by a stateView without a snapshot if it may have read rows of different
// states. The command must then be evaluated again on a snapshot.
var errTorn = errors.New("partition: the key changed while it was read")

// Meta implements command.View.
func (v *stateView) Meta(key []byte) (m event.Meta, ok bool, err error) {
	v.late.beforeLookup(v)
	if v.snap == nil || v.current {
		m, v.buf, ok, err = v.store.LoadMeta(v.buf[:0], key)
		if v.snap == nil || v.store.Unchanged(v.moment) {
			return m, ok, err
		}
		v.current = false
	}
	m, v.buf, ok, err = v.snap.Meta(v.buf[:0], key)
	return m, ok, err
}

// Keys implements command.View.
func (v *stateView) Keys(in command.Range, visit func([]byte, *event.Meta) bool) error {
	if v.snap == nil {
		return errTorn
	}
	return v.snap.KeysIn(in, visit)
}

// PreloadBranches implements command.BranchPreloader.
func (v *stateView) PreloadBranches(prefix []byte, first, last byte) {
	v.snap.PreloadAhead(0, int(last-first)+1, func(rows *store.Snapshot, i int) {
		_ = rows.Keys(append(slices.Clip(prefix), first+byte(i)), func([]byte, *event.Meta) bool { return false })
	})
}

// Len implements command.View.
func (v *stateView) Len() int64 { return v.store.State().Keys }

// Element implements command.View. Without a snapshot, an element that is found existed at the time
// when m was read or later, within the same generation of the key. An element that isn't found may
// have been cleaned up after the key was removed or replaced. But if the key still has m's
// generation afterwards, it had that generation during the read, so the element was absent.
func (v *stateView) Element(key []byte, m *event.Meta, sub []byte) (e command.Element, ok bool, err error) {
	v.late.beforeLookup(v)
	if v.snap != nil {
		e, v.buf, ok, err = v.snap.Element(v.buf[:0], key, m, sub)
		return e, ok, err
	}
	e, v.buf, ok, err = v.store.Element(v.buf[:0], key, m, sub)
	if err != nil || ok || m.Generation == 0 {
		return e, ok, err
	}
	now, buf, there, err := v.store.Meta(v.buf[:0], key)
	v.buf = buf
	if err == nil && (!there || now.Generation != m.Generation) {
		err = errTorn
	}
	return e, false, err
}

// needsSnapshot reports whether a command reads more of a key than one row and one element, or
// reads keys that only the command itself can find. It then needs one consistent state from the
// beginning.
func needsSnapshot(s *command.Spec) bool {
	return s.Scope != command.ScopeKeys || s.Flags&(command.ManyRows|command.MovableKeys) != 0
}

// severalKeys reports whether a command reads several keys. They are read one by one, which the
// cache makes fast. If something was committed meanwhile, they are read again from a snapshot.
func severalKeys(s *command.Spec, args int) bool {
	last := s.LastKey
	if last < 0 {
		last += args
	}
	return last > s.FirstKey
}
