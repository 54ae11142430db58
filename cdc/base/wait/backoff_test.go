package wait

import (
	"math"
	"slices"
	"testing"
	"time"
)

func TestBackoffDoublesUpToTheLongest(t *testing.T) {
	b := Backoff{First: 3, Longest: 20}
	for range 2 {
		got := []time.Duration{b.Next(), b.Next(), b.Next(), b.Next(), b.Next()}
		if want := []time.Duration{3, 6, 12, 20, 20}; !slices.Equal(got, want) {
			t.Errorf("pauses %v, want %v", got, want)
		}
		b.Reset()
	}
	if d := (Backoff{First: time.Hour, Longest: math.MaxInt64}).Pause(math.MaxInt); d != math.MaxInt64 {
		t.Errorf("after countless failures: %s", d)
	}
}

func TestJitterTakesUpToHalf(t *testing.T) {
	b, seen := Backoff{First: 4, Longest: 8, Jitter: true}, map[time.Duration]bool{}
	for range 1000 {
		seen[b.Pause(1)] = true
	}
	if len(seen) != 5 || !seen[4] || !seen[8] {
		t.Errorf("pauses %v, want 4 to 8", seen)
	}
}
