package changefeed

import (
	"cmp"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// OnGap says what a changefeed does when only a snapshot could take the place of changes that its sink lacks.
type OnGap string

const (
	// GapSnapshot records the gap, and continues with a snapshot. So does an empty OnGap, but only
	// GapSnapshot asks for a snapshot in a takeover too: see Spec.ContinuesFromLog.
	GapSnapshot OnGap = "snapshot"
	// GapFail records the gap, and stops until an operator accepts it.
	GapFail OnGap = "fail"
)

// Gap records changes of a partition that the sink never got. Gaps that follow each other before the first is
// accepted share one record. Times are in ns since 1970.
type Gap struct {
	// After is the last position before the first gap, and From its time; 0 if that is unknown.
	After event.Position `json:"after"`
	From  int64          `json:"from"`
	// Through is the position of the snapshot that ends the last gap, and Until its time. Both are zero before
	// that snapshot begins.
	Through event.Position `json:"through"`
	Until   int64          `json:"until"`
	// Count is the number of gaps. The last one begins after LastAfter, and was noticed at Found.
	Count     uint32         `json:"count"`
	LastAfter event.Position `json:"last_after"`
	Found     int64          `json:"found"`
	// Why is the cause of the last one; "" if the log has dropped the changes.
	Why string `json:"why,omitempty"`

	// missed describes the open ones of Spec.Missed. Only Feed.OpenGap sets it.
	missed string
}

// OpenGap returns a partition's gap, or nil if it has none that isn't accepted.
func (s *Spec) OpenGap(p *Progress) *Gap {
	if p.Gap == nil || p.Gap.Found <= s.GapsAccepted {
		return nil
	}
	return p.Gap
}

// NewestGap returns when the last open gap of any partition was found, or 0. As Spec.GapsAccepted, it accepts
// all of them.
func (f *Feed) NewestGap() (found int64) {
	for _, m := range f.Spec.OpenMissed() {
		found = max(found, m.Found)
	}
	for _, p := range f.Progress {
		if g := f.Spec.OpenGap(&p); g != nil {
			found = max(found, g.Found)
		}
	}
	return found
}

// SnapshotEndsGap reports whether the sink wants only the state, so that a snapshot makes up for lost changes.
func (s *Spec) SnapshotEndsGap() bool { return s.IsLink() || s.Records == States }

// NeedsEveryChange reports whether no snapshot may take the place of changes, unless an operator agrees.
func (s *Spec) NeedsEveryChange() bool { return s.OnGap == GapFail && !s.SnapshotEndsGap() }

// Restorable reports whether the sink is an archive that a point-in-time recovery can use.
func (s *Spec) Restorable() bool { return s.IsArchive() && s.Filter.IsZero() }

// Trouble describes the gap of a changefeed to an operator.
func (g *Gap) Trouble(s *Spec) *Trouble {
	from := "its start"
	if g.From != 0 {
		from = time.Unix(0, g.From).UTC().Format(time.RFC3339)
	}
	t := &Trouble{Stage: StageCompaction, Code: CodeGap, Since: g.Found}
	t.Reason = fmt.Sprintf("the log has dropped changes that the sink lacks: those after %s (%s)", g.After, from)
	if g.Why != "" {
		t.Stage, t.Reason = StageSink, fmt.Sprintf("%s, so the sink lacks changes: those from %s", g.Why, from)
	}
	if g.Until != 0 {
		t.Reason += fmt.Sprintf(" up to %s (%s)", g.Through, time.Unix(0, g.Until).UTC().Format(time.RFC3339))
	}
	if g.Count > 1 {
		t.Reason += fmt.Sprintf(", in %d gaps", g.Count)
	}
	accept := "zankv-cdc changefeed accept-gap -c " + cmp.Or(s.Parent, s.ID)
	if g.missed != "" {
		t.Reason += "; " + g.missed
	}
	switch {
	case g.onlyMissed():
		t.Stage, t.Reason = StageSink, g.missed
		t.Action = "the changefeed goes on without these changes. Tell its readers, and then: " + accept
	case g.Until == 0 && s.OnGap == GapFail && g.Why != "":
		t.Action = "continue with a snapshot: " + accept + ". To get the changes that the log still has instead, " +
			"first pause it, and run zankv-cdc checkpoint set"
	case g.Until == 0 && s.OnGap == GapFail:
		t.Action = "name an archive that has them (zankv-cdc changefeed update --archive), or continue with a " +
			"snapshot: " + accept
	case g.ofFullSync() && s.OnGap == GapFail:
		t.Action = "tell the sink's readers, and continue with the copied keys: " + accept
	case g.ofFullSync() && s.Restorable():
		t.Action = "take a backup with --archive when the sync has ended. If no backup uses this archive: " + accept
	case g.ofFullSync():
		t.Action = "the sink gets the copied keys instead. Tell its readers, and then: " + accept
	case s.SnapshotEndsGap():
		t.Action = "let it run: the gap ends when the sink has a whole snapshot"
	case s.Restorable():
		t.Reason += fmt.Sprintf("; no moment from %s until the next backup can be restored", from)
		t.Action = "take a backup with --archive. If no backup uses this archive: " + accept
	default:
		t.Action = "the sink gets a snapshot of the state instead. Tell its readers, and then: " + accept
	}
	return t
}

func (s *Spec) validateOnGap() error {
	switch {
	case s.OnGap != "" && s.OnGap != GapSnapshot && s.OnGap != GapFail:
		return fmt.Errorf("changefeed %s: on a gap %.40q: want %s or %s", s.ID, s.OnGap, GapSnapshot, GapFail)
	case s.OnGap == GapFail && s.IsLink():
		return fmt.Errorf("changefeed %s: a link can't fail on a gap, because a full sync repairs that", s.ID)
	}
	return nil
}
