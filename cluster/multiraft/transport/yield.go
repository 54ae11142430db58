package transport

import (
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/zankv/zankv/cdc/base/wait"
)

// yield slows copies down so that clients' writes keep most of their speed. Each write waits for a
// sync of the node's log, and a disk that is busy with copies makes the syncs longer.
//
// Time is cut into turns. In the first of every twenty, all copies pause, which shows how long syncs
// take without them. In the others the copies' speed follows how much longer the syncs take.
type yield struct {
	syncs  func() (count uint64, took time.Duration) // see Options.LogSyncs
	bucket *rate.Limiter
	mu     struct {
		sync.Mutex
		turn  int       // 0 is the pause
		ends  time.Time // the turn's end
		count uint64    // syncs before the turn
		took  time.Duration
		alone time.Duration // how long a sync takes without copies; 0 if there was none
	}
}

const (
	turn  = 100 * time.Millisecond
	turns = 20
	// tolerated is how much longer syncs may take beside copies.
	tolerated = 1.25
	// Copies never get slower than slowest, in bytes per second, so that each one ends.
	slowest, fastest = 32 << 20, 4 << 30
)

func newYield(syncs func() (uint64, time.Duration)) *yield {
	y := &yield{syncs: syncs, bucket: rate.NewLimiter(2*slowest, burst)}
	y.mu.turn = turns - 1 // begin with a pause
	return y
}

// wait returns when n more bytes may be moved, or when ctx ends. n is at most burst.
func (y *yield) wait(ctx context.Context, n int) error {
	if y.syncs == nil {
		return nil
	}
	for {
		pause := y.look(time.Now())
		if pause <= 0 {
			return y.bucket.WaitN(ctx, n)
		}
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
	}
}

// look begins the next turn if the last one has ended. It returns how long the copies have to
// pause.
func (y *yield) look(now time.Time) (pause time.Duration) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if late := now.Sub(y.mu.ends); late >= 0 {
		count, took := y.syncs()
		if late < turn || y.mu.turn == 0 { // otherwise the copies paused for a part of the time
			y.learn(count-y.mu.count, took-y.mu.took)
		}
		y.mu.count, y.mu.took = count, took
		y.mu.turn, y.mu.ends = (y.mu.turn+1)%turns, now.Add(turn)
	}
	if y.mu.turn == 0 {
		return y.mu.ends.Sub(now)
	}
	return 0
}

// learn takes the syncs of a turn into account.
func (y *yield) learn(count uint64, took time.Duration) {
	speed := float64(y.bucket.Limit())
	switch {
	case count == 0 && y.mu.turn == 0:
		y.mu.alone = 0
	case count == 0 && y.mu.alone > 0: // a sync may be under way for all this time
	case y.mu.turn == 0:
		y.mu.alone = took / time.Duration(count)
	case y.mu.alone == 0:
		speed *= 2
	default:
		longer := float64(took) / float64(count) / float64(y.mu.alone)
		speed *= min(max(tolerated/longer, 0.5), 1.25)
	}
	y.bucket.SetLimit(rate.Limit(min(max(speed, slowest), fastest)))
}
