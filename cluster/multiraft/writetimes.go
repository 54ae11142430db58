package multiraft

import (
	"sync"
	"time"
)

// writeTimes sums up the loop's writes to the log.
type writeTimes struct {
	sync.Mutex
	sum, squares float64 // of their seconds
	largest      int64
}

func (w *writeTimes) add(took time.Duration, bytes int64) {
	w.Lock()
	defer w.Unlock()
	w.sum += took.Seconds()
	w.squares += took.Seconds() * took.Seconds()
	w.largest = max(w.largest, bytes)
}

// TakeWrites describes the writes to the log that have ended since its last call. typical is their mean time, weighted
// by that time: a command more likely arrives during a long write. largest is the most bytes of entries in one.
func (n *Node) TakeWrites() (typical time.Duration, largest int64) {
	w := &n.disks.times
	w.Lock()
	defer w.Unlock()
	if largest = w.largest; w.sum > 0 {
		typical = time.Duration(w.squares / w.sum * float64(time.Second))
	}
	w.sum, w.squares, w.largest = 0, 0, 0
	return typical, largest
}
