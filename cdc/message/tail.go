package message

import (
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// Tail is the end of a partition's stream, as the sink found it. The zero Tail means that the
// stream is empty.
type Tail struct {
	// Last is the last message. Its Kind is "" if there is none. If its Value isn't a whole line,
	// because it is a part or a tombstone, it needs Prev and Chain, or Whole must be set.
	Last Message
	// Whole is the line that Last is a part of, if it is known.
	Whole []byte
	// Inherited is the last message of a stream that the changefeed takes over from the cluster
	// InheritedFrom, which wrote it in InheritedTurn. Last is empty then.
	Inherited     Message
	InheritedFrom string
	InheritedTurn uint64
	// Expired, Inherits, Store and Lost are copied to Resume. Inherits needs Target.Lineage.
	Expired, Inherits bool
	Store, Lost       string
}

// TailOfLine returns the Tail for a sink of lines, given its last line.
func TailOfLine(line []byte) (Tail, error) {
	var p event.Parser
	var l event.Line
	if err := p.Parse(line, &l); err != nil {
		return Tail{}, err
	}
	m := messageOf(&l)
	m.Value = line
	if n := len(line); n > 0 && line[n-1] == '\n' {
		m.Value = line[:n-1]
	}
	return Tail{Last: m}, nil
}

// messageOf returns the message for a line, without key and value.
func messageOf(l *event.Line) Message {
	m := Message{Kind: KindOf(l.Kind), Position: l.Stamp.Position, Prev: l.Stamp.Prev, Chain: l.Stamp.Chain, History: l.Stamp.History, Seq: l.Seq, Of: l.Of, Time: l.Time}
	switch l.Kind {
	case event.LineSnapshotEnd:
		m.Chain = l.Stamp.PrevChain
	case event.LineSnapshotRow:
		m.Chain = event.Chain{} // a row's line has the rolling chain instead
	}
	return m
}

// inherited returns how far a stream with Tail.Inherits is complete. Without heartbeats it may never write a line, and
// the next growth would wait for it.
func inherited(t *changefeed.Target) changefeed.Reached {
	if g := &t.Lineage.Growth; t.Acknowledged.Position.Compare(g.Start) < 0 {
		return changefeed.Reached{Position: g.Start, Time: g.Time}
	}
	return t.Acknowledged
}

// eventProgress says how much of an event is in the stream. Mutation seq is the first that is incomplete.
type eventProgress struct {
	position event.Position
	chain    event.Chain
	seq      uint32
	// offset is the number of bytes of mutation seq's line in the stream, and total the line's
	// length. tombstone says that the whole line is there, but not its tombstone, if it needs one.
	offset, total uint64
	tombstone     bool
	// undivided says that the line must not be split.
	undivided bool
}

// streamEnd is the end of a stream, worked out from its Tail.
type streamEnd struct {
	resume changefeed.Resume
	// last is the last complete event, if it is known.
	last      event.Position
	lastKnown bool
	// partial is the incomplete event, if open.
	partial eventProgress
	open    bool
	begun   []byte             // the line of a snapshot's begin, if that is the last message
	attempt changefeed.Reached // the base of an incomplete snapshot
	beat    changefeed.Reached
}

// read works out where the stream ends.
func (t *Tail) read(tombstones bool) (streamEnd, error) {
	m := t.Last
	if m.Kind == "" {
		return streamEnd{}, nil
	}
	if m.Kind.OfStates() {
		resume := changefeed.Resume{Known: true, Sparse: true, After: m.Prev, Chain: m.Chain, ChainKnown: !m.Chain.IsZero() || m.Prev.IsZero(), History: m.History, Time: m.Time}
		return streamEnd{resume: resume}, nil
	}
	digests, err := t.complete(&m)
	if err != nil {
		return streamEnd{}, diverged("what stands last in the sink can't be read", err)
	}
	e := streamEnd{resume: changefeed.Resume{Known: true, After: m.Position, History: m.History, Time: m.Time}, last: m.Position, lastKnown: true}
	e.resume.Chain, e.resume.ChainKnown = m.Chain, !m.Chain.IsZero() || m.Position.IsZero()
	switch m.Kind {
	case Heartbeat:
		e.last, e.beat = m.Prev, changefeed.Reached{Position: m.Position, Time: m.Time}
		e.resume.ChainKnown = !m.Chain.IsZero() || m.Prev.IsZero()
	case SnapshotBegin, SnapshotRow:
		e.resume = changefeed.Resume{Known: true, After: m.Prev, History: m.History, InSnapshot: true}
		e.last, e.attempt = m.Prev, changefeed.Reached{Position: m.Position, Time: m.Time}
		if m.Kind == SnapshotBegin {
			e.begun = m.Value
		}
	case Change, Tombstone, Filtered:
		e.event(&m, digests, tombstones)
	case SnapshotEnd:
	default:
		return streamEnd{}, diverged(fmt.Sprintf("the last message in the sink is a %.40q, which isn't known: a newer version wrote it", m.Kind), nil)
	}
	return e, nil
}

// event works out which part of the last event is in the stream.
func (e *streamEnd) event(m *Message, digests int, tombstones bool) {
	p := eventProgress{position: m.Position, chain: m.Chain, seq: m.Seq + 1}
	switch stop := m.Offset + uint64(len(m.Value)); {
	case m.Kind == Filtered:
		p.seq = m.Seq + uint32(digests)
	case m.Kind == Change && m.Total != 0 && stop < m.Total:
		p.seq, p.offset, p.total = m.Seq, stop, m.Total
	case m.Kind == Change && tombstones:
		p.seq, p.tombstone = m.Seq, true
	}
	if p.seq < m.Of {
		e.partial, e.open, e.last = p, true, m.Prev
		// Everything before this event is in the stream.
		e.resume = changefeed.Resume{Known: true, After: m.Prev, History: m.History, Time: m.Time}
	}
}

// complete fills in the fields that the message lacks from its line. For filtered mutations it
// returns the number of digests.
func (t *Tail) complete(m *Message) (digests int, err error) {
	line := t.Whole
	if line == nil && m.Total == 0 && m.Kind != Tombstone {
		line = m.Value
	}
	if line == nil {
		if m.Chain.IsZero() {
			return 0, fmt.Errorf("a %s of %s.%d from byte %d on doesn't say which event comes before", m.Kind, m.Position, m.Seq, m.Offset)
		}
		return 0, nil
	}
	var p event.Parser
	var l event.Line
	if err := p.Parse(line, &l); err != nil {
		return 0, err
	}
	of := messageOf(&l)
	if m.Kind != Tombstone && m.Kind != of.Kind || m.Position != of.Position || m.Seq != of.Seq {
		return 0, fmt.Errorf("a %s of %s.%d has the line of a %s of %s.%d", m.Kind, m.Position, m.Seq, of.Kind, of.Position, of.Seq)
	}
	m.Prev, m.Chain, m.History, m.Of, m.Time = of.Prev, of.Chain, of.History, of.Of, of.Time
	return len(l.Digests), nil
}

func diverged(what string, err error) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkDiverged, Final: true, What: what, Err: err,
		Action: "look with `zankv-cdc verify` at what the sink holds. Then pause the changefeed, and give it a " +
			"topic or directory of its own, or write a snapshot (zankv-cdc checkpoint set -c ID " +
			"--partition all --snapshot), and resume"}
}
