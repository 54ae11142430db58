package wal

import (
	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
)

// replay applies the group's part of a file's summary. Nobody else uses the group yet, so no lock is
// taken.
func (g *Group) replay(seg *segment, s *groupSummary) {
	for i := range s.effects {
		switch e := &s.effects[i]; e.kind {
		case kindEntry:
			g.replayRun(seg, &e.run, e.base.Term)
		case kindReset:
			g.resetLocked(e.base.Index, e.base.Term, seg)
			g.gapErr = nil
		case kindTruncate:
			g.replayTruncate(seg, e)
		case kindRemove:
			g.resetLocked(0, 0, nil)
			g.mu.hs, g.mu.hsSeg, g.gapErr = raftpb.HardState{}, nil, nil
		case kindSettled:
			g.mu.settled = min(e.base.Index, g.mu.last)
		}
	}
	if !raft.IsEmptyHardState(s.hs) {
		g.mu.hs, g.mu.hsSeg = s.hs, seg
	}
}

// replayRun adds consecutive entries of one term.
//
// The oldest segment left may begin in the middle of a group's entries, because the earlier ones
// left with an older segment. Such a gap is right only if a later record drops the entries after
// it, and the group's latest base record always stays in the log. Until that record comes, gapErr
// holds the error to report.
func (g *Group) replayRun(seg *segment, run *span, term uint64) {
	if run.first <= g.mu.base || run.first > g.mu.last+1 {
		g.resetLocked(run.first-1, 0, seg)
		g.gapErr = corrupt(seg.name, int64(run.marks[0].off), "group %d continues with entry %d, and what is before it "+
			"is missing", g.id, run.first)
	}
	g.spanForLocked(seg, run.first, term).extend(run, &g.log.index)
	g.mu.last = run.last
}

// replayTruncate raises the base. Entries up to the base, or up to the floor if there is one, may be
// missing because their segment has left the log.
func (g *Group) replayTruncate(seg *segment, e *effect) {
	gone := e.base
	if e.floor.Index > gone.Index {
		gone = e.floor
	}
	if gone.Index >= g.mu.base {
		g.gapErr = nil
	}
	switch {
	case gone.Index > g.mu.last:
		g.resetLocked(gone.Index, gone.Term, seg)
	case e.base.Index >= g.mu.base:
		g.forgetLocked(e.base.Index, e.base.Term)
	}
	g.mu.baseSeg, g.mu.floor, g.recordedBase = seg, e.floor, e.base
}
