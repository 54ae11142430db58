package scrub

import (
	"cmp"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/nodeapi"
)

// overduePeriods is the number of periods without a complete pass after which one is overdue.
const overduePeriods = 3

// Status returns the status of a partition. The caller owns it.
func (s *Scrubber) Status(r Replica) nodeapi.ScrubStatus {
	rec := s.recordOf(r)
	st := nodeapi.ScrubStatus{
		Partition: r.Name(), State: rec.state(), Compared: rec.Compared,
		Pass: rec.Pass, Bytes: rec.Bytes, Missing: rec.Missing,
	}
	if last := cmp.Or(rec.Compared, rec.Since); !last.IsZero() && !s.opts.Off {
		st.Overdue = time.Since(last)/overduePeriods > s.opts.Period
	}
	for _, d := range rec.Found {
		st.Differences = append(st.Differences, d.ScrubDifference)
	}
	if rec.Rebuilt != nil {
		rebuilt := *rec.Rebuilt
		st.Rebuilt = &rebuilt
	}
	return st
}

func (r *record) state() nodeapi.ScrubState {
	tie := slices.ContainsFunc(r.Found, func(d difference) bool { return d.Odd == 0 })
	switch {
	case r.Pass == 0:
		return nodeapi.ScrubNever
	case r.Running:
		return nodeapi.ScrubRunning
	case tie, len(r.Found) > 0 && len(r.Good) == 0:
		return nodeapi.ScrubUndecided
	case len(r.Found) > 0:
		return nodeapi.ScrubRepairing
	case r.Missing != "":
		return nodeapi.ScrubIncomplete
	case r.Voters == 1:
		return nodeapi.ScrubAlone
	}
	return nodeapi.ScrubEqual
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
