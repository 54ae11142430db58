// Package writestats counts times and sizes in the buckets of ZanKV's write statistics.
package writestats

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// counters has 16 buckets, like ZanKV's write statistics.
type counters [16]atomic.Uint64

func (c *counters) load() (all [16]uint64) {
	for i := range c {
		all[i] = c[i].Load()
	}
	return all
}

// Latency counts durations. Bucket 0 is under 1024 µs, bucket n from 1 to 14 is from 2^(n-1) ms to
// under 2^n ms, and bucket 15 is from 16384 ms. As in the original, bucket 1 begins at 1024 µs.
type Latency struct {
	counters
	total atomic.Int64
}

// Observe counts a duration. A negative one counts as 0; it happens when another cluster's clock is
// ahead.
func (l *Latency) Observe(d time.Duration) { l.add(d, 1) }

// add counts a duration n times.
func (l *Latency) add(d time.Duration, n uint64) {
	us := max(d.Microseconds(), 0)
	bucket := 0
	if us >= 1024 {
		bucket = min(max(bits.Len64(uint64(us/1000)), 1), 15)
	}
	l.counters[bucket].Add(n)
	l.total.Add(int64(n) * max(int64(d), 0))
}

// Counts returns the buckets.
func (l *Latency) Counts() [16]uint64 { return l.load() }

// Total returns the sum of all durations.
func (l *Latency) Total() time.Duration { return time.Duration(l.total.Load()) }

// Buckets returns the count of all latencies, and of those up to each bound in seconds.
func (l *Latency) Buckets() (count uint64, upTo map[float64]uint64) {
	counts, upTo := l.Counts(), map[float64]uint64{}
	for i, n := range counts {
		if count += n; i < len(counts)-1 {
			upTo[(time.Millisecond << i).Seconds()] = count
		}
	}
	return count, upTo
}

// Sizes counts sizes in bytes. Bucket 0 is under 100 bytes, bucket 1 under 1 KiB, bucket n from 2
// to 14 is from 2^(n-2) KiB to under 2^(n-1) KiB, and bucket 15 is from 8 MiB.
type Sizes struct{ counters }

// Observe counts a size.
func (s *Sizes) Observe(n uint64) { s.counters[sizeBucket(n)].Add(1) }

func sizeBucket(n uint64) int {
	switch {
	case n >= 1024:
		return min(bits.Len64(n/1024)+1, 15)
	case n >= 100:
		return 1
	}
	return 0
}

// Counts returns the buckets.
func (s *Sizes) Counts() [16]uint64 { return s.load() }

// Stats is the JSON form of ZanKV's write statistics.
type Stats struct {
	Sizes     [16]uint64 `json:"value_size_stats"`
	Latencies [16]uint64 `json:"write_latency_stats"`
}

// WriteStats counts each write once by its size and once by its latency:
//
//	bucket  value_size_stats            write_latency_stats
//	0       under 100 bytes             under 1024 µs
//	1       under 1 KiB                 under 2 ms
//	n       2^(n-2) KiB to 2^(n-1) KiB  2^(n-1) ms to 2^n ms
//	15      from 8 MiB                  from 16384 ms
//
// Any goroutine may use it.
type WriteStats struct {
	sizes   Sizes
	latency Latency
}

// Tally collects the sizes of writes that end together, so that they share one update of a
// WriteStats. It is for one goroutine.
type Tally struct {
	sizes  [16]uint32
	writes uint64
}

// Add adds a write of so many bytes.
func (t *Tally) Add(size int) {
	t.sizes[sizeBucket(uint64(size))]++
	t.writes++
}

// Empty reports whether no write was added.
func (t *Tally) Empty() bool { return t.writes == 0 }

// Record counts the writes of a tally, each with the same latency, and empties the tally.
func (w *WriteStats) Record(t *Tally, latency time.Duration) {
	if t.Empty() {
		return
	}
	for i, n := range &t.sizes {
		if n > 0 {
			w.sizes.counters[i].Add(uint64(n))
		}
	}
	w.latency.add(latency, t.writes)
	*t = Tally{}
}

// Stats returns the buckets.
func (w *WriteStats) Stats() Stats {
	return Stats{Sizes: w.sizes.Counts(), Latencies: w.latency.Counts()}
}
