package main

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/event"
)

// partition is the result of one partition's messages so far.
type partition struct {
	// index and seq belong to the last applied change. All changes up to it have been applied.
	index, seq uint64
	began      bool
	// history is the id of the history to which the positions belong. Another history begins with a
	// snapshot.
	history event.History
	// rows counts the rows received of the current snapshot, if inSnapshot.
	rows       uint64
	inSnapshot bool
	// behind says that the topic has messages after the last one.
	behind bool

	part   value
	parser event.Parser
	state  event.Fold
	// whole says that state has everything: it began with the first change of a history or with a
	// snapshot. Otherwise changes may contradict it, such as the removal of an unknown list item.
	whole bool
}

// value is a value that arrives in parts.
type value struct {
	of   string // position and seq
	line []byte
}

// take applies a message and returns the applied line. It returns nil if the message has no
// complete line or was applied before.
func (p *partition) take(m *kafka.Message) ([]byte, error) {
	headers := map[string]string{}
	for _, h := range m.Headers {
		headers[h.Key] = string(h.Value)
	}
	switch headers["type"] {
	case "change", "snapshot-begin", "snapshot-row", "snapshot-end":
	case "tombstone":
		return nil, p.tombstone(m.Key, headers)
	case "heartbeat":
		return nil, p.takeOver(m.Value)
	default:
		// "filtered" messages stand for omitted changes. Fences are for Kafka and ZanKV. Unknown types
		// come from a later version.
		return nil, nil
	}
	line, err := p.join(m.Value, headers)
	if err != nil || line == nil {
		return nil, err
	}
	var l event.Line
	if err := p.parser.Parse(line, &l); err != nil {
		return nil, err
	}
	if err := p.follows(&l); err != nil {
		return nil, err
	}
	fresh, err := p.fresh(headers)
	if err != nil || !fresh {
		return nil, err
	}
	return line, p.apply(&l)
}

// apply applies a line to the state. A topic may begin with changes to a state that it doesn't have:
// it was deleted and recreated, or its first messages expired. A snapshot mends that.
func (p *partition) apply(l *event.Line) error {
	switch {
	case l.Kind == event.LineSnapshotBegin:
		p.state, p.whole = event.Fold{}, true
	case l.Kind == event.LineChange && l.Stamp.Prev.IsZero():
		p.whole = true
	}
	p.state.Line(l)
	if !p.whole {
		return nil
	}
	return p.state.Err()
}

// follows refuses changes of another history that come without a snapshot. Positions begin anew in
// another history, so fresh would drop changes that were never applied.
func (p *partition) follows(l *event.Line) error {
	h := l.Stamp.History
	if h.Differs(p.history) && l.Kind != event.LineSnapshotBegin {
		return fmt.Errorf("position %s is of history %s, what came before is of %s, and no snapshot lies between: this topic doesn't hold the whole state", l.Stamp.Position, h, p.history)
	}
	if h != 0 {
		p.history = h
	}
	return nil
}

// takeOver notices the heartbeat with which another cluster continues the stream after a planned switch.
// The state stays, and the positions begin again.
func (p *partition) takeOver(heartbeat []byte) error {
	if !bytes.Contains(heartbeat, []byte(`"takes_over"`)) {
		return nil
	}
	var l event.Line
	err := p.parser.Parse(heartbeat, &l)
	if l.TakesOver != nil {
		p.history, p.began = 0, false
	}
	return err
}

// tombstone removes a key. The change before it removes the key too, but compaction leaves only the
// tombstone.
func (p *partition) tombstone(key []byte, headers map[string]string) error {
	fresh, err := p.fresh(headers)
	if err == nil && fresh {
		p.state.Apply(&event.Mutation{Op: event.OpDel, Key: key})
	}
	return err
}

// join returns the whole line, or nil while parts are missing.
func (p *partition) join(value []byte, headers map[string]string) ([]byte, error) {
	if headers["part-total"] == "" {
		return value, nil
	}
	offset, err := strconv.Atoi(headers["part-offset"])
	if err != nil {
		return nil, err
	}
	total, err := strconv.Atoi(headers["part-total"])
	if err != nil {
		return nil, err
	}
	of := headers["position"] + "." + headers["seq"]
	switch {
	case offset == 0:
		p.part.of, p.part.line = of, append(p.part.line[:0], value...)
	case p.part.of == of && offset == len(p.part.line):
		p.part.line = append(p.part.line, value...)
	default: // a repeated part, or one that compaction left of a deleted value
		return nil, nil
	}
	if len(p.part.line) < total {
		return nil, nil
	}
	return p.part.line, nil
}

// fresh reports whether a line comes for the first time. Within a partition the index, the second
// number of a position, only grows. Within an event, seq counts the mutations. Within a snapshot,
// it counts the rows.
func (p *partition) fresh(headers map[string]string) (bool, error) {
	_, text, _ := strings.Cut(headers["position"], "-")
	index, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return false, fmt.Errorf("position %q: %w", headers["position"], err)
	}
	seq, err := strconv.ParseUint(headers["seq"], 10, 64)
	if err != nil {
		return false, fmt.Errorf("seq %q: %w", headers["seq"], err)
	}
	switch headers["type"] {
	case "snapshot-begin": // the state follows, in place of lost changes; a repeated snapshot begins from nothing again
		p.inSnapshot, p.rows = true, 0
		return true, nil
	case "snapshot-row":
		if !p.inSnapshot || seq < p.rows {
			return false, nil
		}
		p.rows = seq + 1
		return true, nil
	case "snapshot-end":
		done := p.inSnapshot
		p.inSnapshot = false
		p.index, p.seq, p.began = index, ^uint64(0), true // later changes have positions after the snapshot's
		return done, nil
	}
	if p.began && (index < p.index || index == p.index && seq <= p.seq) {
		return false, nil
	}
	p.index, p.seq, p.began = index, seq, true
	return true, nil
}
