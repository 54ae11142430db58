package worker

import (
	"cmp"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/perpartition"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// startPoint describes where a partition's stream starts.
type startPoint struct {
	at changefeed.Place
	// durable is the checkpoint at the start: what the sink already has.
	durable changefeed.Reached
	// began is Progress.Began if the start comes from there.
	began string
	// rewind says that the checkpoint was set by hand. snapshot says that a snapshot comes first:
	// it was asked for, or the sink's last one is incomplete, or the sink lost everything. first says
	// that the definition asks for it.
	rewind, snapshot, first bool
	// behind describes what the sink lost and how that is repaired; "" if it lost nothing. emptied
	// says that it lost everything, so it gets a snapshot.
	behind  string
	emptied bool
	// grown says that the snapshot is that of the partition's first state.
	grown bool
	// inherited says that the sink has that state already.
	inherited bool
}

// startOf chooses where to start. The order of precedence is: a sink that decides, a checkpoint set
// by hand, the sink's end, the checkpoint, the definition. A sink that lost everything up to the
// checkpoint gets a snapshot.
func startOf(spec *changefeed.Spec, partition uint32, p *changefeed.Progress, r changefeed.Resume) (startPoint, error) {
	saved := reachedOf(p)
	switch {
	case r.Decides && p.Forced: // a checkpoint set by hand is no evidence of the sink's content
		return startAtSink(spec, partition, &changefeed.Progress{}, r)
	case r.Decides:
		return startAtSink(spec, partition, p, r)
	case p.Forced && p.Snapshot:
		return startPoint{rewind: true, snapshot: true}, nil
	case p.Forced && (p.Position.IsZero() || p.Began != ""):
		s, err := startBegin(spec, partition, p)
		s.rewind = true
		return s, err
	case p.Forced:
		s := startAfter(saved, !p.Chain.IsZero())
		s.rewind = true
		return s, nil
	case whyEmptied(p, &r) != "":
		return startOver(spec, p, &r)
	case r.Known && !(r.Sparse && reaches(p, &r)):
		return startAtSink(spec, partition, p, r)
	case p.Began == "" && !p.Position.IsZero():
		return startAfter(saved, !p.Chain.IsZero()), nil
	}
	return startBegin(spec, partition, p)
}

// whyEmptied returns why the sink can't have the events up to the checkpoint, or "" if it can.
// Continuing after the checkpoint would leave those events out for ever.
func whyEmptied(p *changefeed.Progress, r *changefeed.Resume) string {
	switch {
	case p.Position.IsZero() || p.Began != "":
		return ""
	case p.Store != "" && r.Store != "" && p.Store != r.Store:
		return "the sink was deleted and recreated"
	case !r.Known && !r.Expired, r.InSnapshot && r.After.IsZero():
		return "the sink is empty"
	}
	return ""
}

// reaches reports whether a checkpoint is at least as far as the end of a sparse sink.
func reaches(p *changefeed.Progress, r *changefeed.Resume) bool {
	return !p.History.Differs(r.History) && p.Position.Compare(r.After) >= 0
}

// startOver starts with a snapshot that is at least as new as anything the sink got since it was
// emptied.
func startOver(spec *changefeed.Spec, p *changefeed.Progress, r *changefeed.Resume) (startPoint, error) {
	why := fmt.Sprintf("%s, although it had acknowledged everything up to %s", whyEmptied(p, r), p.Position)
	if spec.To != "" {
		return startPoint{}, endsBeforeSnapshot(spec, why)
	}
	return startPoint{durable: reachedOf(p), at: changefeed.Place{After: r.After, History: r.History}, snapshot: true, emptied: true, behind: why + "; a snapshot of the state replaces it"}, nil
}

// endsBeforeSnapshot returns the error for a changefeed with an end whose sink needs a snapshot.
func endsBeforeSnapshot(spec *changefeed.Spec, why string) error {
	return &changefeed.Error{
		Stage: changefeed.StageSink, Code: changefeed.CodeSinkBehind, Final: true,
		What: why + "; a snapshot would be of a later state than that at the changefeed's end",
		Action: fmt.Sprintf("set the checkpoint to where the sink should begin (zankv-cdc checkpoint set -c %s), "+
			"then resume", spec.ID),
	}
}

func reachedOf(p *changefeed.Progress) changefeed.Reached {
	return changefeed.Reached{Position: p.Position, Chain: p.Chain, History: p.History, Time: p.Time}
}

// acknowledged returns the checkpoint if it comes from a sink, and otherwise zero.
func acknowledged(p *changefeed.Progress) changefeed.Reached {
	if p.Began != "" || p.Forced {
		return changefeed.Reached{}
	}
	return reachedOf(p)
}

// startBegin starts at the partition's beginning: the saved one if it was determined before,
// otherwise the definition's From.
func startBegin(spec *changefeed.Spec, partition uint32, p *changefeed.Progress) (startPoint, error) {
	if p.Began == "" {
		return startFrom(spec, partition)
	}
	s := startAfter(reachedOf(p), p.Position.IsZero() || !p.Chain.IsZero())
	if s.began = p.Began; p.Position.IsZero() {
		s.at.From = "earliest"
	}
	return s, nil
}

func startAfter(d changefeed.Reached, chainKnown bool) startPoint {
	return startPoint{durable: d, at: changefeed.Place{After: d.Position, Chain: d.Chain, ChainKnown: chainKnown, History: d.History}}
}

func startFrom(spec *changefeed.Spec, partition uint32) (startPoint, error) {
	from, err := forPartition(spec.Start(), partition, "earliest")
	if from == changefeed.FromSnapshot {
		return startPoint{snapshot: true, first: true}, nil
	}
	if err == nil {
		_, err = feed.ParseFrom(from)
	}
	if err != nil {
		return startPoint{}, badDefinition(spec, "from", err)
	}
	return startPoint{at: changefeed.Place{From: from}}, nil
}

// startAtSink continues where the sink ends.
func startAtSink(spec *changefeed.Spec, partition uint32, p *changefeed.Progress, r changefeed.Resume) (startPoint, error) {
	if r.After.IsZero() && r.InSnapshot {
		s, err := startBegin(spec, partition, p)
		s.snapshot = true
		return s, err
	}
	saved := reachedOf(p)
	// this checkpoint says nothing about the sink's content
	if p.Began != "" || p.History.Differs(r.History) {
		saved = changefeed.Reached{}
	}
	end := changefeed.Reached{Position: r.After, Chain: r.Chain, History: cmp.Or(r.History, saved.History), Time: r.Time}
	known := r.ChainKnown
	if !known && r.After == saved.Position && !saved.Chain.IsZero() {
		end.Chain, known = saved.Chain, true
	}
	s := startAfter(end, known)
	s.snapshot = r.InSnapshot
	if r.After.IsZero() { // at most a part of the partition's first event is there
		s.at = changefeed.Place{From: "earliest", ChainKnown: true}
	}
	if r.After.Compare(saved.Position) < 0 && !r.InSnapshot && !r.Lags && !leftOut(spec, &saved, &r) {
		s.behind = fmt.Sprintf("the sink ends at %s, but had acknowledged everything up to %s: it lost what came between, which is written again from the log", r.After, saved.Position)
	}
	return s, nil
}

// leftOut reports whether the filter explains why a sink ends before the checkpoint. Events that
// the filter drops leave nothing in the sink until the next heartbeat.
func leftOut(spec *changefeed.Spec, saved *changefeed.Reached, r *changefeed.Resume) bool {
	const margin = 5 * time.Second // a busy partition reads the clock only now and then
	return !spec.Filter.IsZero() && !spec.Digests && r.Time != 0 && saved.Time-r.Time <= int64(2*time.Duration(spec.Heartbeat)+margin)
}

// forPartition reads a definition's From or To. The list is either one value for all partitions, or
// has the form "0=2-1041,1=2-99". A partition that isn't in such a list gets absent.
func forPartition(list string, partition uint32, absent string) (string, error) {
	if !perpartition.IsList(list) {
		return list, nil
	}
	all, err := perpartition.Parse(list)
	return cmp.Or(all[partition], absent), err
}

// until is where a partition's stream ends: after a position, or before a time. The zero until
// means never. A position may name its history.
type until struct {
	position event.Position
	history  event.History
	time     int64
}

// bookmarkMargin is how far a bookmark's time must lie after an end time before the end counts as
// reached: events may carry the clock of another machine.
const bookmarkMargin = int64(time.Second)

func parseUntil(spec *changefeed.Spec, partition uint32) (until, error) {
	to, err := forPartition(spec.To, partition, "")
	if err != nil {
		return until{}, badDefinition(spec, "to", err)
	}
	if to == "" {
		return until{}, nil
	}
	if p, history, err := event.ParsePositionOf(to); err == nil {
		return until{position: p, history: history}, nil
	}
	t, err := time.Parse(time.RFC3339Nano, to)
	if err != nil {
		return until{}, badDefinition(spec, "to", fmt.Errorf("invalid end %q: want a position as 2-1041, or a time "+
			"as 2026-11-21T10:00:00Z", to))
	}
	return until{time: t.UnixNano()}, nil
}

func (u until) isZero() bool { return u == until{} }

// excludes reports whether an event lies after the end. passed reports whether every later event
// does.
func (u until) excludes(p event.Position, t int64) bool {
	return !u.position.IsZero() && p.Compare(u.position) > 0 || u.time != 0 && t >= u.time
}

func (u until) reachedBy(p event.Position) bool {
	return !u.position.IsZero() && p.Compare(u.position) >= 0
}

// reachedByBookmark reports whether a bookmark shows that the end was reached.
func (u until) reachedByBookmark(p event.Position, t int64) bool {
	return u.reachedBy(p) || u.time != 0 && t >= u.time+bookmarkMargin
}

func badDefinition(spec *changefeed.Spec, what string, err error) error {
	return &changefeed.Error{
		Code: changefeed.CodeDefinition, Final: true, What: fmt.Sprintf("changefeed %s: %s", spec.ID, what), Err: err,
		Action: fmt.Sprintf("correct it: zankv-cdc changefeed update -c %s --%s …", spec.ID, what),
	}
}
