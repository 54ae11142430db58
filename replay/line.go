package replay

import (
	"sync"
	"time"
)

const (
	// farFrom is the round-trip time from which a line counts as distant. Such a line is shared or
	// paid for by the byte, and limits what is in flight.
	farFrom = 10 * time.Millisecond
	// A request is late if the target waited for it longer than lateBy, plus the time that zstd takes
	// for it on a slow core at zstdBytesPerSecond.
	lateBy             = 5 * time.Millisecond
	zstdBytesPerSecond = 50 << 20
	// lateInARow late requests show a narrow line. A busy machine delays only some.
	lateInARow = 8
	// narrowFor is how long a line counts as narrow. Compression may hide the symptom, so only plain
	// requests can show whether the line has become wider.
	narrowFor = time.Minute
)

// line learns from a sink's answers whether the network is slower than compression. Any goroutine
// may call its methods.
type line struct {
	mu struct {
		sync.Mutex
		// quickest is the shortest call, or 0 before the first. Load only ever prolongs a call.
		quickest    time.Duration
		late        int // consecutive late requests
		narrowUntil time.Time
	}
}

// observeCall notes the duration of a call, which is at least a round trip.
func (l *line) observeCall(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.quickest == 0 || took < l.mu.quickest {
		l.mu.quickest = max(took, 1)
	}
}

// observeWait notes how long the target had nothing to do while a request of size bytes was under way.
func (l *line) observeWait(size uint64, waited time.Duration, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if waited <= lateBy+time.Duration(size)*time.Second/zstdBytesPerSecond {
		l.mu.late = 0
	} else if l.mu.late++; l.mu.late >= lateInARow {
		l.mu.narrowUntil = now.Add(narrowFor)
	}
}

// slow reports whether the line is distant or narrow.
func (l *line) slow(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.quickest >= farFrom || now.Before(l.mu.narrowUntil)
}

// compressionPays reports whether the way to the target is limited, distant or narrow. Otherwise
// compression would cost a fifth of a full sync's CPU time, and save nothing.
func (w *Writer) compressionPays() bool {
	limited := w.limit.PerSecond > 0 || w.sink.limit.PerSecond > 0
	return limited || w.sink.line.slow(time.Now())
}
