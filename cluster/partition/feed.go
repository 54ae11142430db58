package partition

import (
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/wal"
)

// Mark returns the last chain mark at or before index, or false if there is none. The log can be
// read together with its chain from there.
func (a *applier) Mark(index uint64) (mark store.ChainMark, ok bool, err error) {
	err = a.read(func(s *store.Store) (err error) {
		mark, ok, err = s.MarkAtOrBefore(index)
		return err
	})
	return mark, ok, err
}

// FirstIndex returns the index of the oldest entry in the log.
func (r *Replica) FirstIndex() uint64 { return r.log.FirstIndex() }

// NewLogReader reads the log from an index on. The caller must not read above Applied.
func (r *Replica) NewLogReader(from uint64) *wal.Reader { return r.log.NewReader(from) }

// LogTail describes all entries in the log. afterDamage says that a damaged file has cost those before them.
func (r *Replica) LogTail() (tail wal.Tail, afterDamage bool) {
	return r.log.Tail(0), r.log.BeginsAfterDamage()
}
