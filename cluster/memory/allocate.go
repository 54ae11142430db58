package memory

import (
	"context"
	"slices"
	"time"
)

const (
	// bufferCopies is how often the content of a buffer from Allocate may be in memory: a reader of the
	// log copies an event for its digest, and into its message.
	bufferCopies = 3
	// settling is the time after which a look is trusted to see a buffer and its copies.
	settling = time.Second
)

// allocation is memory that Allocate has granted.
type allocation struct {
	at    time.Time
	bytes int64
}

// Allocate returns a buffer of n bytes when there is room for it and its copies, or ctx's error. Callers
// take turns, and each leaves room for those before it.
func (g *Guard) Allocate(ctx context.Context, n int) ([]byte, error) {
	if g == nil || g.last.Load() == nil { // nobody watches
		return make([]byte, n), nil
	}
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	need := bufferCopies * int64(n)
	for !g.fits(need) {
		if err := g.pause(ctx); err != nil {
			return nil, err
		}
	}
	g.recent = append(g.recent, allocation{time.Now(), need})
	return make([]byte, n), nil
}

// fits reports whether there is room for need bytes beside the recent allocations.
func (g *Guard) fits(need int64) bool {
	s := g.look()
	g.recent = slices.DeleteFunc(g.recent, func(a allocation) bool { return time.Since(a.at) > settling })
	if len(g.recent) == 0 {
		return leastRoom+need <= s.room
	}
	for _, a := range g.recent {
		need += a.bytes
	}
	return leastRoom+need <= min(s.room, s.heap-s.use.live)
}
