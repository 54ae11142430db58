package worker

import (
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/catchup"
	"github.com/zankv/zankv/cdc/changefeed"
)

// Signs is the input of a diagnosis.
type Signs struct {
	Changefeed string
	Figures    changefeed.Figures
	// Failure is a failure that repeats, Tries the number of times in a row.
	Failure *changefeed.Error
	Tries   int
	// Trying is the error after which the sink itself repeats a request, and TryingFor for how long
	// it has done so; nil if it doesn't.
	Trying    *changefeed.Error
	TryingFor time.Duration
	// Outage is the last value of Trying in the time that the shares in Figures cover, or nil.
	Outage *changefeed.Error
	// Linger is how many seconds the sink lets changes gather before it writes them. MovesEvery is
	// Meter.MovesEvery in seconds.
	Linger, MovesEvery float64
	// Held is the number of bytes that the log holds for the changefeed; 0 if unknown.
	Held uint64
	// Registry is the error of the last save, or nil.
	Registry error
	// Doubt is why the sink is unsuitable for the changefeed; nil if it is suitable.
	Doubt *changefeed.Error
	// Lost describes a lost place in the log and how it is being replaced. Behind describes what
	// the sink lost. Both are "" otherwise.
	Lost, Behind string
	// Gap describes a gap that isn't accepted; nil if there is none.
	Gap *changefeed.Trouble
	// Rates compares the changefeed's throughput with that of the writers.
	Rates catchup.Rates
	// FullSync says that Lost describes a full sync that the sink asked for, and no loss.
	FullSync bool
	// Broker says that the sink is a changefeed.BrokerSink.
	Broker bool
	// BudgetUsed and BudgetTotal describe the process's byte budget. Bandwidth is the definition's
	// limit in bytes a second.
	BudgetUsed, BudgetTotal, Bandwidth int64
	// SinkCall is the average duration of a write. Retried is the number of recent retries.
	SinkCall time.Duration
	Retried  uint64
	// Stalled is for how long the writer has held changes without finishing a write.
	Stalled time.Duration
	// LagGrowth is the growth of the lag in bytes a second.
	LagGrowth float64
	// Link says that the changefeed replicates between clusters.
	Link bool
	// FallsBehind is how long a link's lag has grown, once that is worth a warning; otherwise 0.
	FallsBehind time.Duration
	// SourceBusy is the share of the time in which a link's feed waited for the source. TargetBusy is the share
	// of the writes' duration in which its target applied them. Each is 0 if it isn't known.
	SourceBusy, TargetBusy float64
	// Copying says that a link has been copying a snapshot for hintLag seconds: for its own sink, or beside the stream
	// for a target behind Kafka. WaitRows and RowsBusy are Figures.WaitSource and SourceBusy for the snapshot's rows.
	Copying            bool
	WaitRows, RowsBusy float64
}

// KeepMoreLog tells an operator how the log can keep a position for longer.
const KeepMoreLog = "let the log keep more (a larger disk, wal_max_disk_bytes, wal_consumer_seconds, wal_consumer_bytes)"

// RiskWithin is the longest notice that an operator gets before a position is lost.
const RiskWithin = 6 * time.Hour

// Thresholds of a diagnosis.
const (
	// hintLag is the lag in seconds from which a slow stage is reported. A smaller lag is normal.
	hintLag = 3
	// A place in the log is at risk in two cases: the headroom is less than a quarter of the lag,
	// or it will be used up soon while the lag is at least riskLag seconds and grows. Soon means within
	// the lag's own duration, but at least riskSeconds and at most RiskWithin.
	riskSeconds, riskLag = 60, 10
	// largeShare is the share of time from which a stage counts as what holds a changefeed back.
	largeShare = 0.3
)

// Diagnose names what holds a changefeed back. In the state Warning that is a problem. In the state
// Normal it is the stage that takes most of the time, if the changefeed lags or copies a snapshot
// for a target. It returns nil if nothing holds it back, and sets Trouble.Since only for a gap.
func Diagnose(s *Signs) (changefeed.State, *changefeed.Trouble) {
	warnings := []func(*Signs) *changefeed.Trouble{atRisk, failing, lost, behind, unsaved, doubtful, fallsBehind}
	for _, warning := range warnings {
		if t := warning(s); t != nil {
			return changefeed.Warning, withRates(s, t)
		}
	}
	if s.Gap != nil {
		return changefeed.Warning, withRates(s, s.Gap)
	}
	if s.keepsUp() && !s.Copying {
		return changefeed.Normal, nil
	}
	return changefeed.Normal, withRates(s, slow(s))
}

// keepsUp reports whether the lag is normal. A link between many partitions moves its checkpoint seldom.
func (s *Signs) keepsUp() bool { return s.Figures.LagSeconds < max(hintLag, 2*s.MovesEvery)+s.Linger }

func failing(s *Signs) *changefeed.Trouble {
	if s.Failure == nil && s.Trying != nil && s.TryingFor >= warnAfter {
		return trying(s)
	}
	if s.Failure == nil {
		return nil
	}
	t := troubleOf(s.Changefeed, s.Failure)
	if s.Tries > 1 {
		t.Reason = fmt.Sprintf("%s; tried %d times, still retrying", t.Reason, s.Tries)
	}
	return t
}

func trying(s *Signs) *changefeed.Trouble {
	t := troubleOf(s.Changefeed, s.Trying)
	t.Reason = fmt.Sprintf("%s; retrying for %s", t.Reason, s.TryingFor.Round(time.Second))
	return t
}

// lost describes how a lost place is being replaced, and what holds that back.
func lost(s *Signs) *changefeed.Trouble {
	t := replacing(s)
	if t != nil && s.Copying {
		t.Bottleneck = slow(s)
	}
	return t
}

func replacing(s *Signs) *changefeed.Trouble {
	switch s.Lost {
	case "":
		return nil
	case s.Behind:
		return behind(s)
	}
	if s.FullSync {
		return &changefeed.Trouble{Stage: changefeed.StageSink, Code: changefeed.CodeNeedsSync, Reason: s.Lost,
			Action: "nothing: the stream continues afterwards; the owner's /logsync/stats shows the progress"}
	}
	return &changefeed.Trouble{
		Stage: changefeed.StageCompaction, Code: changefeed.CodeLogCompacted, Reason: s.Lost,
		Action: "it continues by itself; to avoid this, speed up the sink, or " + KeepMoreLog,
	}
}

// atRisk is checked before the problems that cause the risk: people must learn in time that a place
// in the log will be lost. Its text includes the cause.
func atRisk(s *Signs) *changefeed.Trouble {
	f := &s.Figures
	if f.HeadroomBytes < 0 || f.LagBytes == 0 || f.LagSeconds < hintLag || s.Lost != "" {
		return nil
	}
	left := -1.0
	if s.LagGrowth > 0 {
		left = float64(f.HeadroomBytes) / s.LagGrowth
	}
	soon := left >= 0 && left < min(max(f.LagSeconds, riskSeconds), RiskWithin.Seconds()) && f.LagSeconds >= riskLag
	lag := max(f.LagBytes, s.Held) // LagBytes assumes entries of average size
	if uint64(f.HeadroomBytes) >= lag/4 && !soon {
		return nil
	}
	t := &changefeed.Trouble{Stage: changefeed.StageCompaction, Code: changefeed.CodePlaceAtRisk}
	t.Reason = fmt.Sprintf("it is %s behind, and will lose its position in the log when %s more are written",
		bytesize.Text(int64(lag)), bytesize.Text(f.HeadroomBytes))
	if left >= 0 {
		t.Reason += fmt.Sprintf(": in %s at the present rate", time.Duration(left*float64(time.Second)).Round(time.Second))
	}
	t.Action = "write less meanwhile, or " + KeepMoreLog
	if why := holding(s); why != nil {
		t.Reason += "; what holds it back: " + why.Reason
		t.Action += "; " + why.Action
	}
	return t
}

// holding returns the problem that holds the changefeed back, or else the slow stage.
func holding(s *Signs) *changefeed.Trouble {
	if t := failing(s); t != nil {
		return t
	}
	return slow(s)
}

func behind(s *Signs) *changefeed.Trouble {
	if s.Behind == "" {
		return nil
	}
	return &changefeed.Trouble{
		Stage: sinkStage(s), Code: changefeed.CodeSinkBehind, Reason: s.Behind,
		Action: "find the cause: an unclean leader election, a deleted topic, or an emptied or restored directory",
	}
}

func unsaved(s *Signs) *changefeed.Trouble {
	if s.Registry == nil {
		return nil
	}
	return &changefeed.Trouble{
		Stage: changefeed.StageNone, Code: changefeed.CodeRegistry, Reason: fmt.Sprintf("the checkpoint can't be saved: %v", s.Registry),
		Action: "check that etcd is up and can be reached from this process",
	}
}

func doubtful(s *Signs) *changefeed.Trouble {
	if s.Doubt == nil {
		return nil
	}
	return troubleOf(s.Changefeed, s.Doubt)
}

// slow names the stage that takes most of the time.
func slow(s *Signs) *changefeed.Trouble {
	if s.Copying {
		return slowCopy(s)
	}
	return slowStage(s)
}

func slowStage(s *Signs) *changefeed.Trouble {
	f := &s.Figures
	share := max(f.Throttled, f.WaitQuota, f.WaitSink, f.Encoding, f.WaitSource)
	switch {
	case s.Trying != nil:
		return trying(s)
	case f.Throttled >= largeShare:
		return &changefeed.Trouble{
			Stage: changefeed.StageQuota, Code: changefeed.CodeBrokerThrottled,
			Reason: fmt.Sprintf("the broker throttles it, %s of the time", percent(f.Throttled)),
			Action: "raise the broker's quota of this client " +
				"(producer_byte_rate, consumer_byte_rate, request_percentage)",
		}
	case s.Outage != nil && share == f.WaitSource:
		return afterOutage(s)
	case s.Copying && share == f.WaitSource && share >= largeShare && s.SourceBusy == 0:
		return slowRows(s)
	// A stream waits at the log's end while the writer holds its lag. A snapshot's rows are always there to be read.
	case !s.Copying && s.Link && share == f.WaitSource && waitsInWriter(f):
		return heldUpBySink(s)
	case !s.Copying && s.TargetBusy == 0 && share == f.WaitSource && writesTakeLong(s):
		return longWrite(s)
	case share < largeShare:
		return nil
	case share == f.WaitQuota:
		return quota(s)
	case share == f.WaitSource && idles(s.SourceBusy):
		return slowLine(s, changefeed.StageLogRead, "the feed waits for the source", s.SourceBusy)
	case share == f.WaitSource && s.SourceBusy > 0:
		return slowSource(s)
	case share == f.WaitSink:
		return heldUpBySink(s)
	case share == f.Encoding:
		return &changefeed.Trouble{
			Stage: changefeed.StageDecode, Code: changefeed.CodeDecode,
			Reason: fmt.Sprintf("filtering and encoding take %s of the time", percent(f.Encoding)),
			Action: "give the process more CPU or fewer partitions, or narrow the filter",
		}
	}
	return &changefeed.Trouble{
		Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceSlow,
		Reason: fmt.Sprintf("it waits for the feed %s of the time, although there are %d entries more", percent(f.WaitSource), f.LagEntries),
		Action: "check the nodes that serve the feed: load, disk, network between them and this process",
	}
}

// atBandwidth reports whether the throughput is near the definition's limit.
func atBandwidth(s *Signs) bool {
	return s.Bandwidth > 0 && s.Figures.BytesPerSecond >= 0.7*float64(s.Bandwidth)
}

func quota(s *Signs) *changefeed.Trouble {
	t := &changefeed.Trouble{Stage: changefeed.StageQuota}
	if atBandwidth(s) {
		t.Code = changefeed.CodeBandwidth
		t.Reason = fmt.Sprintf("the definition's limit of %s a second holds it back, %s of the time", bytesize.Text(s.Bandwidth), percent(s.Figures.WaitQuota))
		t.Action = fmt.Sprintf("raise it: zankv-cdc changefeed update -c %s --bandwidth …", s.Changefeed)
		return t
	}
	if s.Link && s.BudgetUsed < s.BudgetTotal/4*3 { // writers' shares take half of it at most
		t.Code, t.Action = changefeed.CodeBandwidth, "raise the syncer's --bandwidth, or the one in the sink's URI"
		t.Reason = fmt.Sprintf("its bandwidth limit holds it back, %s of the time", percent(s.Figures.WaitQuota))
		return t
	}
	t.Code = changefeed.CodeBudget
	t.Reason = fmt.Sprintf("it waits %s of the time for memory: %s of the process's budget of %s are taken", percent(s.Figures.WaitQuota), bytesize.Text(s.BudgetUsed), bytesize.Text(s.BudgetTotal))
	t.Action = "raise the process's byte budget, or find the changefeed whose sink is slow: it holds the memory"
	return t
}

func slowSink(s *Signs) *changefeed.Trouble {
	t := &changefeed.Trouble{Stage: sinkStage(s), Code: changefeed.CodeSinkSlow}
	if t.Stage == changefeed.StageBroker {
		t.Code = changefeed.CodeBrokerSlow
	}
	t.Reason = fmt.Sprintf("it waits for the sink %s of the time; a write takes %s", percent(s.Figures.WaitSink), s.SinkCall.Round(100*time.Microsecond))
	if s.Retried > 0 {
		t.Reason += fmt.Sprintf(", %d were tried again lately", s.Retried)
	}
	t.Action = "check the sink: load, disk, replicas that are slow to follow, network between it and this process"
	return t
}

func sinkStage(s *Signs) changefeed.Stage {
	if s.Broker {
		return changefeed.StageBroker
	}
	return changefeed.StageSink
}

func percent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }
