package store

import (
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// A record is a small hash or set. A client's read of all its elements puts their rows into the Cache as one entry:
//
//	8 bytes epoch · famRecord · the rows' prefix → engine.Packed
//
// A commit that changes one of the elements empties the entry. The next read fills it again, even in a full cache.
const (
	famRecord = 0xff // no row has it
	// recordElements bounds the elements of a record.
	recordElements = 128
)

func mayBeRecord(t event.Type) bool { return t == event.TypeHash || t == event.TypeSet }

// recordStamps tells whether a record may have changed since a moment. Store.Unchanged can't: on a busy partition,
// something is committed during each read from the disk.
type recordStamps struct {
	// each has the moment of the last commit that changed a record, by the hash of its prefix.
	each [512]atomic.Uint64
}

var recordSeed = maphash.MakeSeed()

func (r *recordStamps) of(prefix []byte) *atomic.Uint64 {
	return &r.each[maphash.Bytes(recordSeed, prefix)%uint64(len(r.each))]
}

func appendRecordKey(dst []byte, epoch uint64, prefix []byte) []byte {
	return append(appendCacheKey(dst, epoch, []byte{famRecord}), prefix...)
}

// ClientSnapshot is Snapshot for a client's read. It takes records from the cache, and adds those that it misses.
func (s *Store) ClientSnapshot() *Snapshot {
	moment, epoch := s.moment.Load(), s.recordEpoch.Load()
	n := s.Snapshot()
	n.client = true
	n.moment, n.epoch = moment&^1, epoch // it may lack a commit that is under way
	return n
}

var recordBuffers = sync.Pool{New: func() any { return new([]byte) }}

// visitRecord visits all rows of a record, without their prefix. It visits none and returns false if they are too
// long to be read at once.
func (n *Snapshot) visitRecord(prefix []byte, visit func(sub, row []byte) (bool, error)) (bool, error) {
	buf := recordBuffers.Get().(*[]byte)
	defer recordBuffers.Put(buf)
	key := appendRecordKey((*buf)[:0], n.epoch, prefix)
	entry, ok, err := n.appendRecord(key, prefix)
	*buf = entry
	for sub, row := range engine.Packed(entry[len(key):]).Rows() {
		if more, err := visit(sub, row); err != nil || !more {
			return true, err
		}
	}
	return ok, iterateError(prefix, err)
}

// appendRecord appends a record's rows to its key in the cache.
//
// A commit stamps its records under the lock for loading, and empties their entries before it ends. So if no stamp
// is later than the snapshot's moment, the snapshot has the current rows, and so has any entry.
func (n *Snapshot) appendRecord(key, prefix []byte) (entry []byte, ok bool, err error) {
	s := n.of
	stamp := s.stamps.of(prefix)
	entry, known := s.cache.rows.Get(key, key)
	if len(entry) > len(key) && stamp.Load() <= n.moment {
		return entry, true, nil
	}
	if entry, ok, err = engine.Pack(n.reader, key, prefix); !ok || !s.loading.TryRLock() {
		return entry, ok, err
	}
	defer s.loading.RUnlock()
	if current := stamp.Load() <= n.moment; current && known {
		s.cache.rows.Set(key, entry[len(key):])
	} else if current {
		s.cache.rows.Offer(key, entry[len(key):])
	}
	return entry, true, nil
}

// changedRecords has the prefixes of the hashes and sets whose elements a batch changes.
type changedRecords struct {
	prefixes []byte
	ends     []int
}

func (c *changedRecords) add(prefix []byte) {
	c.prefixes = append(c.prefixes, prefix...)
	c.ends = append(c.ends, len(c.prefixes))
}

func (c *changedRecords) each(yield func(prefix []byte) bool) {
	begin := 0
	for _, end := range c.ends {
		if !yield(c.prefixes[begin:end]) {
			return
		}
		begin = end
	}
}

func (c *changedRecords) reset() { c.prefixes, c.ends = c.prefixes[:0], c.ends[:0] }
