package iobudget

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	// Writes of heavyBytes or more share heavyRoom, and none takes more than half. A light write then waits behind few
	// others, in its partition and in the log.
	heavyBytes, heavyRoom = 16 << 10, 512 << 10
	// The room grows in proportion on a disk that writes more than heavyDisk bytes a second.
	heavyDisk = 128 << 20
	// Writes keep their room for at most heavyFor, because they may wait for something else than this disk.
	heavyFor = 100 * time.Millisecond

	// The pause for a MiB begins at leastPrice. At mostPrice, even a write of 100 bytes waits 10 ms.
	leastPrice, mostPrice = 20 * time.Millisecond, 100 * time.Second
	// In each interval, the price changes by one of these factors.
	dearer, cheaper = 1.15, 0.95
	// Shorter pauses than leastPause aren't worth a timer. mostPause stays below clients' timeouts.
	leastPause, mostPause = 500 * time.Microsecond, time.Second
	// The writers' recent and usual throughputs are means over so many intervals.
	recentIntervals, usualIntervals = 10, 400
	leastBytesPerSecond             = 1 << 20
)

// writers slows down the clients that write more than the disk takes. A pause in proportion to the bytes limits each
// connection to the same throughput, so light writers don't notice it.
type writers struct {
	room      *semaphore.Weighted
	queued    atomic.Int64 // writers that wait for room
	price     atomic.Int64 // a time.Duration for each MiB
	diskBytes atomic.Int64 // that the disk writes in a second
	// These are bytes a second. Run owns them.
	recent, usual float64
}

// AdmitWrites calls start when a client's writes of so many bytes may be evaluated: at once, or within a few seconds
// on another goroutine. The caller calls end when they are answered. Unless the disk is Tight, it needn't ask.
func (b *Budget) AdmitWrites(bytes int, start func(end func())) {
	w := &b.writers
	pause := time.Duration(min(float64(w.price.Load())*float64(bytes)/(1<<20), float64(mostPause)))
	if pause < leastPause && bytes < heavyBytes {
		start(func() {})
		return
	}
	wait.Then(pause, func() { start(w.takeRoom(bytes)) })
}

// takeRoom waits for at most mostPause. After that, the partitions' own bounds decide whether the writes are refused.
func (w *writers) takeRoom(bytes int) (end func()) {
	n := min(int64(bytes), heavyRoom/2) * heavyDisk / max(w.diskBytes.Load(), heavyDisk)
	if bytes < heavyBytes || !w.awaitRoom(n) {
		return func() {}
	}
	overdue := time.AfterFunc(heavyFor, func() { w.room.Release(n) })
	return func() {
		if overdue.Stop() {
			w.room.Release(n)
		}
	}
}

func (w *writers) awaitRoom(n int64) bool {
	if w.room.TryAcquire(n) {
		return true
	}
	w.queued.Add(1)
	defer w.queued.Add(-1)
	ctx, cancel := context.WithTimeout(context.Background(), mostPause)
	defer cancel()
	return w.room.Acquire(ctx, n) == nil
}

// pausing reports whether writers pause because compactions are behind.
func (w *writers) pausing() bool { return w.price.Load() > 0 }

// adjust sets the price after an interval.
//
// As the debt rises from one half to 1, the writers' share of their usual throughput falls from all to nothing. The
// usual throughput follows slowly, so they settle where the debt stays at one half.
func (w *writers) adjust(bytesPerSecond, debt float64) {
	w.recent += (bytesPerSecond - w.recent) / recentIntervals
	w.usual += (bytesPerSecond - w.usual) / usualIntervals
	if w.price.Load() == 0 && debt < 0.5 {
		w.usual = max(w.usual, w.recent)
	}
	price := float64(w.price.Load())
	if w.recent > max(2*w.usual*(1-debt), leastBytesPerSecond) {
		price = min(max(price*dearer, float64(leastPrice)), float64(mostPrice))
	} else if price *= cheaper; price < float64(leastPrice) {
		price = 0
	}
	w.price.Store(int64(price))
}
