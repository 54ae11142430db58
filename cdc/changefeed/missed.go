package changefeed

import (
	"fmt"
	"slices"
	"strings"
)

// Missed is a gap that no worker can find, because the changes never came into this cluster's log, or because the
// changefeed lost them in another cluster. It has no position, so it is part of the definition, and moves with that.
// It stops nothing: the stream is already beyond it.
type Missed struct {
	// What describes the changes to an operator, and identifies the gap.
	What string `json:"what"`
	// Found is as in Gap.
	Found int64 `json:"found"`
}

// These limits keep a definition small. The oldest gaps make room for a new one, which is open.
const (
	maxMissed     = 32
	maxMissedText = 1000
)

// AddMissed records a gap, unless the definition has it. So a repeated report reopens no gap that was accepted.
// now is in ns since 1970.
func (s *Spec) AddMissed(what string, now int64) {
	what = fmt.Sprintf("%.*s", maxMissedText, what)
	if slices.ContainsFunc(s.Missed, func(m Missed) bool { return m.What == what }) {
		return
	}
	kept := s.Missed[max(0, len(s.Missed)+1-maxMissed):]
	s.Missed = append(slices.Clone(kept), Missed{What: what, Found: max(now, s.GapsAccepted+1)})
}

// OpenMissed returns those of Missed that aren't accepted.
func (s *Spec) OpenMissed() (open []Missed) {
	for _, m := range s.Missed {
		if m.Found > s.GapsAccepted {
			open = append(open, m)
		}
	}
	return open
}

// OpenGap returns the gap that operators see in a partition, or nil. Partition 0 also shows Spec.Missed.
func (f *Feed) OpenGap(partition uint32) *Gap {
	own, missed := f.Spec.OpenGap(new(f.Progress[partition])), f.Spec.OpenMissed()
	if partition != 0 || len(missed) == 0 {
		return own
	}
	var all []string
	for _, m := range missed {
		all = append(all, m.What)
	}
	text := strings.Join(all, "; ")
	gap := Gap{Count: uint32(len(missed)), Found: missed[len(missed)-1].Found, Why: text}
	if own != nil {
		gap = *own
	}
	gap.missed = text
	return &gap
}

// onlyMissed reports whether the partition has no gap of its own.
func (g *Gap) onlyMissed() bool { return g.missed != "" && g.missed == g.Why }
