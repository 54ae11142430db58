package testkit

import (
	"testing"
	"testing/synctest"
	"time"
)

// bubbleStart is the time at which a test in a bubble begins. synctest's own, the year 2000, lies
// before the times in recorded data.
var bubbleStart = time.Date(2030, time.June, 1, 12, 0, 0, 0, time.UTC)

// Bubble runs test on a virtual clock, which advances only while all goroutines of the test are
// blocked. So a busy machine causes no timeout, and a pause costs no real time. Bubble returns when
// all those goroutines have ended.
//
// A goroutine that loops without a pause, waits for a mutex or reads a socket keeps the clock from
// advancing. test can't call t.Run or t.Parallel: call Bubble inside the subtest, after t.Parallel.
func Bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(bubbleStart))
		test(t)
	})
}

// Within fails the test unless do takes less than limit on a bubble's clock. In a bubble a long timeout
// doesn't show that nobody waits for it, because it passes in no real time.
func Within(t testing.TB, limit time.Duration, what string, do func()) {
	t.Helper()
	began := time.Now()
	do()
	if took := time.Since(began); took >= limit {
		t.Errorf("%s took %s, want less than %s", what, took, limit)
	}
}
