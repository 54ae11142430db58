package worker

import (
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// repair is a snapshot that is due because the sink has lost state records (Resume.Lost). The zero repair means that
// none is due.
//
// The attempt first catches up with the log. A reader may have seen a lost record whose key was deleted after the
// checkpoint. Neither the sink nor the snapshot has that key, so only the log can give it a tombstone.
type repair struct {
	why   string
	found int64 // ns since 1970
}

// planRepair makes a snapshot due if the sink has lost state records.
func (a *attempt) planRepair(s *startPoint, r *changefeed.Resume) error {
	if r.Lost == "" {
		return nil
	}
	if !a.to.isZero() {
		return endsBeforeSnapshot(a.w.spec, r.Lost)
	}
	s.behind = r.Lost + "; a snapshot of the state repairs that"
	a.repair = repair{why: s.behind, found: time.Now().UnixNano()}
	return nil
}

// maybeRepair returns changefeed.ErrNeedsState if a snapshot is due and the attempt has caught up with an item.
func (a *attempt) maybeRepair(item *changefeed.Item) error {
	if a.repair.why == "" || item.Event != nil && item.Event.Time < a.repair.found {
		return nil
	}
	if err := a.flush(); err != nil {
		return err
	}
	return changefeed.ErrNeedsState
}

// endRepair follows each snapshot. The keeper can't tell that a repair is durable, because the checkpoint of an idle
// partition doesn't move.
func (a *attempt) endRepair() {
	if a.repair.why == "" {
		return
	}
	a.repair = repair{}
	a.w.mu.Lock()
	defer a.w.mu.Unlock()
	a.w.mu.progress.InSnapshot, a.w.mu.snapshotAfter = false, nil
}
