package worker

import (
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

const (
	// slipsAfter is how long a link's lag has to grow before it gets a warning.
	slipsAfter = 2 * time.Minute
	// recovered is the share of the highest lag below which a link counts as catching up.
	recovered = 0.8
	// idleShare is the share of the time below which a cluster isn't a link's bottleneck.
	idleShare = 0.5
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

// waitsInWriter reports whether much of the lag is in the writer's memory. Until that is full, the worker reads the
// log to its end and waits for the feed, although the sink is the slower side.
func waitsInWriter(f *changefeed.Figures) bool {
	return f.Buffered > 0 && uint64(f.Buffered) >= f.LagBytes/4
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
