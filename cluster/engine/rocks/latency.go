package rocks

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/engine"
)

// A read can be timed only if it tries the caches first, which makes a miss dearer. So one read in sampleEvery
// is timed, until a miss has waited. The other constants are thresholds for the mean wait of a miss.
const (
	sampleEvery = 32
	// From suspectWait on, all reads are timed.
	suspectWait = 4 * time.Microsecond
	// The disk is slow from slowWait on, which is about the cost of handing a read to another thread. It stays so
	// down to fastWait.
	slowWait, fastWait = 40 * time.Microsecond, 15 * time.Microsecond
	// The mean covers about meanOf misses. None counts as more than longestWait, so one stall changes little.
	meanOf, longestWait = 128, time.Millisecond
	// recentTicks is the number of ticks that ReadStats.Waiting covers.
	recentTicks = 5
)

// That sample alone may pass over a hundred misses among hits, or over all if they alternate. So the clock alone
// watches one in watchEvery of the other gets. After one that took longGet, the next sampleEvery reads are timed.
const watchEvery, longGet = 4, suspectWait * meanOf

// latency measures the misses of all databases, and decides whether their disk is slow.
type latency struct {
	reads         atomic.Uint64
	_             [64]byte // each read changes the counter, and reads the flags
	suspect, slow atomic.Bool
	timedUntil    atomic.Uint64 // a value of reads
	mu            struct {
		sync.Mutex
		mean      time.Duration
		all, slow missTotal
		ticks     []missTotal // slow at the last ticks, oldest first
	}
}

type missTotal struct {
	count  uint64
	waited time.Duration
	at     time.Time
}

// sample counts a read. It returns the number of reads that this one stands for, or 0 if it isn't to be timed.
func (l *latency) sample() uint64 {
	switch n := l.reads.Add(1); {
	case l.suspect.Load() || n <= l.timedUntil.Load():
		return 1
	case n%sampleEvery == 0:
		return sampleEvery
	}
	return 0
}

// watches reports whether to call noteGet for a get that isn't timed. No pattern of reads can avoid a random choice.
func (*latency) watches() bool { return rand.Uint32()%watchEvery == 0 }

// noteGet takes the duration of such a get. A busy machine makes it long too, so it only asks for a closer look.
func (l *latency) noteGet(took time.Duration) {
	if took >= longGet {
		l.timedUntil.Store(l.reads.Load() + sampleEvery)
	}
}

// noteMiss records a miss that stands for so many. took is its caller's time, and waited that for the disk.
func (l *latency) noteMiss(weight uint64, took, waited time.Duration) {
	m := &l.mu
	m.Lock()
	defer m.Unlock()
	m.all.count, m.all.waited = m.all.count+weight, m.all.waited+time.Duration(weight)*took
	m.mean += (min(waited, longestWait) - m.mean) / meanOf
	slow := m.mean >= slowWait || l.slow.Load() && m.mean >= fastWait
	if slow {
		m.slow.count, m.slow.waited = m.slow.count+1, m.slow.waited+took
	}
	l.suspect.Store(m.mean >= suspectWait)
	l.slow.Store(slow)
}

// tick ends an interval. After one without misses the disk doesn't count as slow until the next miss, so that
// loads which fit into the caches prepare for none.
func (l *latency) tick(now time.Time) {
	m := &l.mu
	m.Lock()
	defer m.Unlock()
	if n := len(m.ticks); n > 0 && m.ticks[n-1].count == m.slow.count {
		l.slow.Store(false)
	}
	m.slow.at = now
	m.ticks = append(m.ticks[max(len(m.ticks)-recentTicks, 0):], m.slow)
}

// ReadStats describes the reads of all databases.
func (s *Shared) ReadStats() engine.ReadStats {
	m := &s.latency.mu
	m.Lock()
	defer m.Unlock()
	stats := engine.ReadStats{Reads: s.latency.reads.Load(), Misses: m.all.count, Waited: m.all.waited}
	if len(m.ticks) > recentTicks {
		first, last := m.ticks[0], m.ticks[recentTicks]
		waited := last.waited - first.waited
		stats.Waiting = waited.Seconds() / last.at.Sub(first.at).Seconds()
		stats.Latency = waited / time.Duration(max(last.count-first.count, 1))
	}
	return stats
}
