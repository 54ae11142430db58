package kafka

import (
	"errors"
	"sync"
	"time"
)

// A broker enforces a quota for reading by an answer without records, which names a delay (KIP-219). It serves a
// fetch only if that fits into the quota together with those of the last quotaWindow.
const (
	// quotaWindow is a little more than the default of quota.window.num times quota.window.size.seconds.
	quotaWindow = 12 * time.Second
	// leastDelay keeps small fetches from flooding a broker, whose delays for them are milliseconds.
	leastDelay = 50 * time.Millisecond
	// noticeAfter is how long a quota must delay readers before that is worth a finding.
	noticeAfter = 5 * time.Second
	// sparingFetch is the size of a fetch of small batches under a quota.
	sparingFetch = 256 << 10
)

var errReadQuota = errors.New("the broker delays reading, because a quota is used up")

// readQuota knows whether a quota delays a client's readers. Its methods may be called from any goroutine.
type readQuota struct {
	mu           sync.Mutex
	since, until time.Time // of the last series of delays
}

func (q *readQuota) note(delay time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if now.Sub(q.until) > quotaWindow {
		q.since = now
	}
	if until := now.Add(delay); until.After(q.until) {
		q.until = until
	}
}

// delaying returns the length of the present series of delays, or 0 if there is none.
func (q *readQuota) delaying() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Since(q.until) > quotaWindow {
		return 0
	}
	return q.until.Sub(q.since)
}

// sparingSize returns the bytes to ask for under a quota. A large fetch fits only into an idle window, and the batch
// that its end cuts off counts although it is useless. A fetch of 1 byte gets exactly one batch.
func sparingSize(usual, lastBatch, refusals int) int {
	if lastBatch == 0 || lastBatch > sparingFetch/16 {
		return 1
	}
	return max(min(usual, sparingFetch)>>refusals, 1)
}
