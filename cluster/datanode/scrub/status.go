package scrub

import (
	"cmp"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/redact"
)

// State sums up a partition's comparisons.
type State string

const (
	Never   State = "never"   // no pass has begun
	Running State = "running" // a pass is under way
	Equal   State = "equal"   // all voters were equal in the last pass
	// Alone means that the only replica's files were read, and nothing was compared.
	Alone State = "alone"
	// Incomplete means that a voter has missed a part of the last pass. The others were equal.
	Incomplete State = "incomplete"
	Repairing  State = "repairing" // an odd replica is about to be rebuilt, or is being rebuilt
	// Undecided means that replicas differ, and none is known to be right everywhere.
	Undecided State = "undecided"
)

// overduePeriods is the number of periods without a complete pass after which one is overdue.
const overduePeriods = 3

// Status is what a partition's leader knows about its comparisons.
type Status struct {
	Partition string `json:"partition"`
	State     State  `json:"state"`
	// Compared is the end of the last pass in which every voter had answered for every part.
	Compared time.Time `json:"compared,omitzero"`
	Overdue  bool      `json:"overdue"`
	// Pass is the number of the last or running pass, Bytes the size of the rows that it has read
	// on each replica. Missing says why it is incomplete.
	Pass    uint64 `json:"pass"`
	Bytes   int64  `json:"bytes"`
	Missing string `json:"missing,omitempty"`

	Differences []Difference `json:"differences,omitempty"`
	// Rebuilt is the last difference for which a replica was rebuilt, with the time of the order.
	Rebuilt *Difference `json:"rebuilt,omitempty"`
}

// Status returns the status of a partition. The caller owns it.
func (s *Scrubber) Status(r Replica) Status {
	rec := s.recordOf(r)
	st := Status{
		Partition: r.Name(), State: rec.state(), Compared: rec.Compared,
		Pass: rec.Pass, Bytes: rec.Bytes, Missing: rec.Missing,
	}
	if last := cmp.Or(rec.Compared, rec.Since); !last.IsZero() && !s.opts.Off {
		st.Overdue = time.Since(last)/overduePeriods > s.opts.Period
	}
	for _, d := range rec.Found {
		st.Differences = append(st.Differences, d.Difference)
	}
	if rec.Rebuilt != nil {
		rebuilt := *rec.Rebuilt
		st.Rebuilt = &rebuilt
	}
	return st
}

func (r *record) state() State {
	tie := slices.ContainsFunc(r.Found, func(d difference) bool { return d.Odd == 0 })
	switch {
	case r.Pass == 0:
		return Never
	case r.Running:
		return Running
	case tie, len(r.Found) > 0 && len(r.Good) == 0:
		return Undecided
	case len(r.Found) > 0:
		return Repairing
	case r.Missing != "":
		return Incomplete
	case r.Voters == 1:
		return Alone
	}
	return Equal
}

// HideKeys removes the keys from a status.
func (st *Status) HideKeys() {
	st.Missing = redact.Data(st.Missing)
	for i := range st.Differences {
		st.Differences[i].Where = ""
	}
	if st.Rebuilt != nil {
		st.Rebuilt.Where = ""
	}
}

// Differs reports whether a partition's replicas are known to differ. Its leadership should stay
// where it is then, because a rebuilt replica gets the leader's content.
func (s *Scrubber) Differs(partition string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	rec := s.mu.records[partition]
	return rec != nil && len(rec.Found) > 0
}

// Odd reports whether this node's replica is known to differ from the majority.
func (s *Scrubber) Odd(r Replica) bool {
	return slices.ContainsFunc(s.recordOf(r).Found, func(d difference) bool { return d.Odd == s.opts.Node })
}

// Totals returns the bytes that this node's replicas have summed up since its start, and the
// differences that it has found as a leader.
func (s *Scrubber) Totals() (bytes, differences int64) { return s.bytes.Load(), s.differences.Load() }
