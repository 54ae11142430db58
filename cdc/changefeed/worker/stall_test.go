package worker

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// While the writer has room, the worker waits for the feed, whatever the cause of the lag is.
func TestCauseWhileWaitingForTheFeed(t *testing.T) {
	began := time.Unix(1000, 0)
	for want, eachSecond := range map[changefeed.Code]func(*changefeed.Meter){
		changefeed.CodeSourceSlow:      func(m *changefeed.Meter) { m.SinkCalls.Add(1) },
		changefeed.CodeBrokerSlow:      func(*changefeed.Meter) {},
		changefeed.CodeBrokerThrottled: func(m *changefeed.Meter) { m.Throttle(began, time.Minute) },
	} {
		var k keeper
		var m changefeed.Meter
		m.Buffered.Store(100)
		for lag := time.Duration(0); lag < time.Minute; lag += time.Second {
			eachSecond(&m)
			s := Signs{Broker: true, Stalled: k.stall.observe(began.Add(lag), &m),
				Figures: changefeed.Figures{LagSeconds: lag.Seconds(), HeadroomBytes: -1}}
			k.window.add(began.Add(lag), &m, lag)
			k.window.rates(&s.Figures)
			if _, got := Diagnose(&s); lag.Seconds() >= hintLag && (got == nil || got.Code != want) {
				t.Fatalf("after %v: got %+v, want %s", lag, got, want)
			}
		}
	}
}

func TestOutdatedDiagnosisIsReplaced(t *testing.T) {
	now := time.Unix(1000, 0)
	w := &worker{o: &Options{SaveEvery: time.Second, SavesEvery: time.Minute, RestEvery: time.Hour}}
	slow := &changefeed.Trouble{Code: changefeed.CodeBrokerSlow}
	w.keeper.saved.Trouble, w.keeper.savedAt, w.keeper.paidFor = slow, now.Add(-time.Second), now.Add(time.Hour)
	for _, trouble := range []*changefeed.Trouble{slow, nil, {Code: changefeed.CodeBrokerThrottled}} {
		if due := w.saveDue(&changefeed.Progress{Trouble: trouble}, now); due != (trouble != slow) {
			t.Errorf("%+v: a save is due: %t", trouble, due)
		}
	}
}

func TestLagAfterAnOutage(t *testing.T) {
	now := time.Unix(1000, 0)
	for later, want := range map[time.Duration]changefeed.Code{
		time.Second: changefeed.CodeBrokerDown, time.Minute: changefeed.CodeSourceSlow,
	} {
		var o outage
		o.observe(now, &changefeed.Error{Code: changefeed.CodeBrokerDown})
		s := Signs{Outage: o.observe(now.Add(later), nil), Figures: changefeed.Figures{LagSeconds: 20, WaitSource: 1}}
		if _, got := Diagnose(&s); got.Code != want {
			t.Errorf("after %v: got %+v, want %s", later, got, want)
		}
	}
}
