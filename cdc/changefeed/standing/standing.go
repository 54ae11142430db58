// Package standing sums up the state and the lag of a changefeed's partitions, for the tools and the
// console.
package standing

import (
	"cmp"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/worker"
)

// Partition is the state of one partition of a changefeed.
type Partition struct {
	Partition uint32
	State     changefeed.State
	Trouble   *changefeed.Trouble
	// Gap is nil unless the partition has one that isn't accepted.
	Gap *changefeed.Gap
	// Owner is the process that runs the partition; "" if none does.
	Owner string
	// Begun is true if the partition has a checkpoint. Otherwise Progress means nothing. Without an
	// owner the rates in Progress are 0.
	Begun    bool
	Progress changefeed.Progress
}

// Troubles returns the partition's trouble with its bottleneck, and its gap if that is another matter.
func (s *Partition) Troubles(spec *changefeed.Spec) (all []*changefeed.Trouble) {
	all = s.Trouble.All()
	if s.Gap != nil && (s.Trouble == nil || s.Trouble.Code != changefeed.CodeGap) {
		all = append(all, s.Gap.Trouble(spec))
	}
	return all
}

// Of returns the state of all partitions, by number.
func Of(s *admin.Status, now time.Time) []Partition {
	all := make([]Partition, 0, s.Partitions)
	for n := range Count(s) {
		st := Partition{Partition: n, Owner: s.Owners[n].Process}
		st.Progress, st.Begun = s.Progress[n]
		st.Gap = s.OpenGap(n)
		st.State, st.Trouble = worker.Standing(&s.Feed, n, now)
		if f := &st.Progress.Figures; st.Owner == "" {
			f.EventsPerSecond, f.BytesPerSecond, f.Buffered = 0, 0, 0
		} else if Rests(&st.Progress, now) {
			f.EventsPerSecond, f.BytesPerSecond = 0, 0
		}
		all = append(all, st)
	}
	return all
}

// restsAfter is twice the average interval at which a worker saves the progress of a partition
// whose events it carries.
const restsAfter = time.Minute

// Rests reports whether the last save is so old that no events can have been carried lately. The
// saved rates are out of date then.
func Rests(p *changefeed.Progress, now time.Time) bool {
	return now.Sub(time.Unix(0, p.Updated)) > restsAfter
}

// State returns the state of a changefeed: the worst of its partitions' states. Paused ranks above
// warning, but below failed and finished.
func State(s *admin.Status, all []Partition) changefeed.State {
	has := func(state changefeed.State) bool {
		return slices.ContainsFunc(all, func(st Partition) bool { return st.State == state })
	}
	switch {
	case s.Partitions == 0:
		return s.State // the namespace is gone
	case has(changefeed.Failed):
		return changefeed.Failed
	case !slices.ContainsFunc(all, func(st Partition) bool { return st.State != changefeed.Finished }):
		return changefeed.Finished
	case s.Spec.Paused:
		return changefeed.Paused
	case has(changefeed.Warning):
		return changefeed.Warning
	}
	return changefeed.Normal
}

// Count returns the number of partitions to show: those of the namespace and, in case their number
// is unknown, all that ever had a checkpoint or an owner.
func Count(s *admin.Status) uint32 {
	n := s.Partitions
	for p := range s.Progress {
		n = max(n, p+1)
	}
	for p := range s.Owners {
		n = max(n, p+1)
	}
	return n
}

// Totals sums up all partitions of a changefeed.
type Totals struct {
	// Time is the time up to which the sink has all events, in ns since 1970. It is 0 as long as a
	// partition has no checkpoint.
	Time int64 `json:"time"`
	// LagEntries and LagBytes are sums, LagSeconds and ETASeconds the worst of all partitions. An
	// ETA of -1 means that some partition isn't catching up.
	LagEntries uint64  `json:"lag_entries"`
	LagBytes   uint64  `json:"lag_bytes"`
	LagSeconds float64 `json:"lag_seconds"`
	ETASeconds float64 `json:"eta_seconds"`

	EventsPerSecond float64 `json:"events_per_second"`
	BytesPerSecond  float64 `json:"bytes_per_second"`
	Retries         uint64  `json:"retries"`
	Buffered        int64   `json:"buffered_bytes"`
	// RoundTripSeconds is the longest of a link's running partitions; 0 if it isn't known.
	RoundTripSeconds float64 `json:"round_trip_seconds,omitempty"`
	// Owned is the number of partitions with an owner.
	Owned int `json:"owned"`
}

// Total sums up the partitions.
func Total(all []Partition) Totals {
	var t Totals
	first, complete, stuck := int64(0), true, false
	for i := range all {
		p := &all[i].Progress
		f := &p.Figures
		complete = complete && p.Time != 0
		if first == 0 || p.Time < first {
			first = p.Time
		}
		t.LagEntries += f.LagEntries
		t.LagBytes += f.LagBytes
		t.LagSeconds = max(t.LagSeconds, f.LagSeconds)
		t.ETASeconds = max(t.ETASeconds, f.ETASeconds)
		stuck = stuck || f.ETASeconds < 0
		t.EventsPerSecond += f.EventsPerSecond
		t.BytesPerSecond += f.BytesPerSecond
		t.Retries += f.Retries
		t.Buffered += f.Buffered
		if all[i].Owner != "" {
			t.Owned++
			t.RoundTripSeconds = max(t.RoundTripSeconds, f.RoundTripSeconds)
		}
	}
	if complete {
		t.Time = first
	}
	if stuck {
		t.ETASeconds = -1
	}
	return t
}

// Worst returns the most serious trouble, or nil if there is none. A failure comes before a
// warning, and an older trouble before a newer one.
func Worst(all []Partition) *changefeed.Trouble {
	var troubled []Partition
	for _, s := range all {
		if s.Trouble != nil {
			troubled = append(troubled, s)
		}
	}
	if len(troubled) == 0 {
		return nil
	}
	rank := func(s Partition) int {
		if s.State == changefeed.Failed {
			return 0
		}
		return 1
	}
	return slices.MinFunc(troubled, func(a, b Partition) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Trouble.Since, b.Trouble.Since))
	}).Trouble
}
