package kafka

import (
	"testing"
	"testing/synctest"
	"time"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/changefeed"
)

// A quota that blocks the writes of a round is seen at once, and causes no repeats.
func TestQuotaWithinARound(t *testing.T) {
	// A slow round looks for a new leader each second. It ends between two of these looks, so that its connection is
	// the next one in the pool.
	for _, delay := range []time.Duration{requestTimeout + 1250*time.Millisecond, 2 * patience} {
		synctest.Test(t, func(t *testing.T) {
			sc := &script{codes: []kafkago.Error{0}, throttle: delay, mutes: true}
			s := sc.stream()
			defer time.Sleep(delay) // until the script sees the connection end
			defer s.sink.Close()
			s.depth.succeeded(time.Now(), time.Time{})
			done := make(chan error)
			go func() { done <- s.Append(t.Context(), batch(filling(1, 3, 6000)...)) }()
			time.Sleep(time.Second)
			if got := time.Duration(s.meter.ThrottledBefore(time.Now())); got != time.Second {
				t.Errorf("%v: after a second, it was throttled for %v", delay, got)
			}
			switch err := <-done; {
			case delay > patience:
				if judge(err).code != changefeed.CodeBrokerThrottled {
					t.Errorf("%v: got %v", delay, err)
				}
			case err != nil || s.meter.Retries.Load() != 0:
				t.Errorf("%v: got %v after %d retries", delay, err, s.meter.Retries.Load())
			default:
				began := time.Now()
				if _, err := s.sink.cluster.lookUp(t.Context(), s.topic); err != nil || time.Since(began) > 0 {
					t.Errorf("the next request waited %v on the throttled connection: %v", time.Since(began), err)
				}
			}
		})
	}
}
