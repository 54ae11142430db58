package partition

import (
	"bytes"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// A write reads its key's old row. If the replica's goroutine did that for rows that aren't cached, it would
// read one after the other, and each would hold up all writers of the partition. So a lane with such keys gets
// to that goroutine only after others have loaded them, several at once.
//
// This only saves time. The evaluation reads the rows again, and is the one to report an error.

const (
	// warmPatience is the longest wait of a lane. After that the replica's goroutine meets the slow disk
	// itself, and its rules for a disk that hangs apply.
	warmPatience = 100 * time.Millisecond
	// A lane gets a reader for every keysPerReader of its first warmKeys missing keys, up to laneReaders.
	warmKeys, keysPerReader, laneReaders = 1024, 4, 8
	// mostReaders bounds the readers of a replica. Further lanes don't wait.
	mostReaders = 256
)

// warmer loads the rows of writes before they are evaluated. Any goroutine may use it.
type warmer struct {
	// cold is the store while it misses its cache, else nil. Writes to cached or new keys pay nothing then.
	cold    atomic.Pointer[store.Store]
	readers atomic.Int64
}

// tend is called with each tick.
func (w *warmer) tend(s *store.Store) {
	if !s.TakeMissed() {
		s = nil
	}
	w.cold.Store(s)
}

// missing returns the store, and copies of the keys of writes that its cache lacks. They are copies because
// the requests may be answered while a reader is still waiting for the disk.
func (w *warmer) missing(reqs []*command.Request) (s *store.Store, keys [][]byte) {
	if s = w.cold.Load(); s == nil {
		return nil, nil
	}
	for _, req := range reqs {
		switch flags := demands(req); {
		case flags&command.Blocking != 0: // CLIENT UNBLOCK must find it in the replica
			return nil, nil
		case flags&command.Write != 0:
			eachKey(req, func(key []byte) bool {
				if len(keys) < warmKeys && s.Lacks(key) {
					keys = append(keys, bytes.Clone(key))
				}
				return len(keys) < warmKeys
			})
		}
	}
	return s, keys
}

// warm loads the rows of some keys, and calls then once: when they are loaded, or warmPatience has passed.
func (w *warmer) warm(s *store.Store, keys [][]byte, then func()) {
	readers := int64(min((len(keys)+keysPerReader-1)/keysPerReader, laneReaders))
	if w.readers.Add(readers) > mostReaders {
		w.readers.Add(-readers)
		then()
		return
	}
	var next, ended atomic.Int64
	impatient := time.AfterFunc(warmPatience, then)
	for range readers {
		go func() { // ends with the engine's reads, for which closing the engine waits
			w.read(s, keys, &next)
			w.readers.Add(-1)
			if ended.Add(1) == readers && impatient.Stop() {
				then()
			}
		}()
	}
}

var warmBuffers = sync.Pool{New: func() any { return new([]byte) }}

// read loads the keys that no other reader has taken. A row that isn't worth it ends all loading until the
// next tick, so that large values aren't read twice.
func (w *warmer) read(s *store.Store, keys [][]byte, next *atomic.Int64) {
	buf := warmBuffers.Get().(*[]byte)
	defer warmBuffers.Put(buf)
	for i := next.Add(1); i <= int64(len(keys)) && w.cold.Load() == s; i = next.Add(1) {
		var worth bool
		if *buf, worth = s.Warm(*buf, keys[i-1]); !worth {
			w.cold.Store(nil)
		}
	}
}
