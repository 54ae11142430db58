package worker

import (
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/changefeed"
)

const (
	// slipsAfter is how long a link's lag has to grow before it gets a warning.
	slipsAfter = 2 * time.Minute
	// recovered is the share of the highest lag below which a link counts as catching up.
	recovered = 0.8
	// idleShare is the share of the time below which a cluster isn't a link's bottleneck.
	idleShare = 0.5
	// longWriteTime is the duration from which writes are the cause of a lag.
	longWriteTime = 900 * time.Millisecond
)

// slipping tells whether a link falls behind for good. One that catches up after an outage doesn't.
type slipping struct {
	since          time.Time // zero while the lag is normal
	first, highest float64   // the lag then, and the highest one since
}

// observe takes the present lag in seconds. It returns for how long the lag has grown, or 0 if that is less than
// slipsAfter.
func (s *slipping) observe(now time.Time, lag float64) time.Duration {
	if lag < hintLag {
		*s = slipping{}
		return 0
	}
	if s.since.IsZero() || lag < recovered*s.highest || lag < s.first {
		*s = slipping{since: now, first: lag}
	}
	s.highest = max(s.highest, lag)
	if grown := now.Sub(s.since); grown >= slipsAfter && lag >= s.first+hintLag {
		return grown
	}
	return 0
}

// fallsBehind names the bottleneck of a link whose lag has grown for minutes.
func fallsBehind(s *Signs) *changefeed.Trouble {
	if s.FallsBehind == 0 {
		return nil
	}
	t := slow(s)
	if t != nil {
		t.Reason = fmt.Sprintf("the link has been falling behind for %s, and a failover would lose %.0f s of "+
			"writes: %s", s.FallsBehind.Round(time.Second), s.Figures.LagSeconds, t.Reason)
	}
	return t
}

// slowCopy names the bottleneck of a full sync. Its stages are those of a stream, with the rows in place of the feed.
func slowCopy(s *Signs) *changefeed.Trouble {
	if s.Doubt != nil && s.Doubt.Code == changefeed.CodeBrokerThrottled { // a quota for reading
		return doubtful(s)
	}
	copying := *s
	copying.Figures.WaitSource, copying.SourceBusy = s.WaitRows, s.RowsBusy
	t := slowStage(&copying)
	if t != nil && s.Lost == "" { // no other trouble tells of the sync
		t.Reason = "it is copying a snapshot for a full sync: " + t.Reason
	}
	return t
}

// slowRows is for a source that doesn't say how busy it is: a topic, or a node of release 1.5.0.
func slowRows(s *Signs) *changefeed.Trouble {
	return &changefeed.Trouble{
		Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceSlow,
		Reason: fmt.Sprintf("it waits for the snapshot's rows %s of the time", percent(s.Figures.WaitSource)),
		Action: "check the source's nodes: load, disk, network between them and this process",
	}
}

// waitsInWriter reports whether much of the lag is in the writer's memory. Until that is full, the worker reads the
// log to its end and waits for the feed, although the sink is the slower side.
func waitsInWriter(f *changefeed.Figures) bool {
	return f.Buffered > 0 && uint64(f.Buffered) >= f.LagBytes/4
}

// stall measures for how long a writer has held changes without finishing a write.
type stall struct {
	since time.Time // zero while it holds nothing
	calls int64     // the number of finished writes then
}

func (s *stall) observe(now time.Time, m *changefeed.Meter) time.Duration {
	if m.Buffered.Load() == 0 {
		*s = stall{}
		return 0
	}
	if calls := m.SinkCalls.Load(); s.since.IsZero() || calls != s.calls {
		*s = stall{now, calls}
	}
	return now.Sub(s.since)
}

// outage remembers the sink's last error for a while, because the lag outlasts it.
type outage struct {
	err  *changefeed.Error
	seen time.Time
}

// observe takes the error after which the sink repeats a request, or nil. It returns the last recent one.
func (o *outage) observe(now time.Time, trying *changefeed.Error) *changefeed.Error {
	if trying != nil || now.Sub(o.seen) > warnAfter {
		*o = outage{trying, now}
	}
	return o.err
}

func afterOutage(s *Signs) *changefeed.Trouble {
	t := troubleOf(s.Changefeed, s.Outage)
	t.Reason, t.Action = "it is catching up after an error: "+t.Reason, "nothing, unless the error returns"
	return t
}

// writesTakeLong reports whether the duration of writes explains a lag. The worker then waits for the feed only
// because the writer's memory isn't full yet.
func writesTakeLong(s *Signs) bool {
	return (max(s.Stalled, s.SinkCall) - longWriteTime).Seconds() >= s.Linger
}

// longWrite names the cause of writes that take long. A dead machine doesn't refuse requests, and a leader waits
// for a dead replica, so neither causes an error at first.
func longWrite(s *Signs) *changefeed.Trouble {
	if atBandwidth(s) {
		t := quota(s)
		t.Reason = fmt.Sprintf("the definition's limit of %s a second delays its writes", bytesize.Text(s.Bandwidth))
		return t
	}
	t := slowSink(s)
	t.Reason = fmt.Sprintf("a write to the sink takes %s", s.SinkCall.Round(time.Millisecond))
	if s.Stalled > s.SinkCall {
		t.Reason = fmt.Sprintf("the sink has acknowledged nothing for %s", s.Stalled.Round(time.Second))
		t.Action = "check that the sink and all its replicas are up and can be reached, and their load and disks"
	}
	return t
}

// heldUpBySink names the bottleneck between the writer and the sink.
func heldUpBySink(s *Signs) *changefeed.Trouble {
	switch {
	case s.Link && s.Figures.WaitQuota >= largeShare:
		return quota(s)
	case idles(s.TargetBusy):
		return slowLine(s, changefeed.StageSink, "the target applies changes", s.TargetBusy)
	case s.TargetBusy > 0:
		return slowTarget(s)
	}
	return slowSink(s)
}

func idles(busy float64) bool { return busy > 0 && busy < idleShare }

func slowLine(s *Signs, stage changefeed.Stage, work string, busy float64) *changefeed.Trouble {
	return &changefeed.Trouble{
		Stage: stage, Code: changefeed.CodeLineSlow,
		Reason: fmt.Sprintf("the line is the bottleneck: %s only %s of the time, and a round trip takes %.0f ms",
			work, percent(busy), 1000*s.Figures.RoundTripSeconds),
		Action: "check the bandwidth and the packet loss between the sites, and that the link is compressed",
	}
}

func slowTarget(s *Signs) *changefeed.Trouble {
	return &changefeed.Trouble{
		Stage: changefeed.StageSink, Code: changefeed.CodeSinkSlow,
		Reason: fmt.Sprintf("the target is the bottleneck: it applies changes %s of the time", percent(s.TargetBusy)),
		Action: "check the target's leaders: CPU, disk, and replicas that are slow to follow",
	}
}

func slowSource(s *Signs) *changefeed.Trouble {
	return &changefeed.Trouble{
		Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceSlow,
		Reason: fmt.Sprintf("the source is the bottleneck: the feed waits for it %s of the time",
			percent(s.SourceBusy)),
		Action: "check the source's nodes that serve the feed: CPU, disk, and whether they keep up with their leaders",
	}
}
