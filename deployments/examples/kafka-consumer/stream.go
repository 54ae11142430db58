package main

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/event"
)

// stream is the result of the messages of one of the namespace's partitions so far.
type stream struct {
	// index and seq belong to the last applied change. All changes up to it have been applied.
	index, seq uint64
	began      bool
	// history is the id of the history to which the positions belong. Another history begins with a
	// snapshot.
	history event.History
	// rows counts the rows received of the current snapshot, if inSnapshot.
	rows       uint64
	inSnapshot bool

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
func (s *stream) take(m *kafka.Message, headers map[string]string) ([]byte, error) {
	switch headers["type"] {
	case "change", "snapshot-begin", "snapshot-row", "snapshot-end":
	case "tombstone":
		return nil, s.tombstone(m.Key, headers)
	case "heartbeat":
		return nil, s.takeOver(m.Value)
	default:
		// "filtered" messages stand for omitted changes. Fences are for Kafka and ZanKV. Unknown types
		// come from a later version.
		return nil, nil
	}
	line, err := s.join(m.Value, headers)
	if err != nil || line == nil {
		return nil, err
	}
	var l event.Line
	if err := s.parser.Parse(line, &l); err != nil {
		return nil, err
	}
	if err := s.follows(&l); err != nil {
		return nil, err
	}
	fresh, err := s.fresh(headers)
	if err != nil || !fresh {
		return nil, err
	}
	return line, s.apply(&l)
}

// apply applies a line to the state. A topic may begin with changes to a state that it doesn't have:
// it was deleted and recreated, or its first messages expired. A snapshot mends that.
func (s *stream) apply(l *event.Line) error {
	switch {
	case l.Kind == event.LineSnapshotBegin:
		s.state, s.whole = event.Fold{}, true
	case l.Kind == event.LineChange && l.Stamp.Prev.IsZero():
		s.whole = true
	}
	s.state.Line(l)
	if !s.whole {
		return nil
	}
	return s.state.Err()
}

// follows refuses changes of another history that come without a snapshot. Positions begin anew in
// another history, so fresh would drop changes that were never applied.
func (s *stream) follows(l *event.Line) error {
	h := l.Stamp.History
	if h.Differs(s.history) && l.Kind != event.LineSnapshotBegin {
		return fmt.Errorf("position %s is of history %s, what came before is of %s, and no snapshot lies between: this topic doesn't hold the whole state", l.Stamp.Position, h, s.history)
	}
	if h != 0 {
		s.history = h
	}
	return nil
}

// takeOver notices the heartbeat with which another cluster continues the stream without a snapshot.
// The state stays, and the positions begin again.
func (s *stream) takeOver(heartbeat []byte) error {
	if !bytes.Contains(heartbeat, []byte(`"takes_over"`)) {
		return nil
	}
	var l event.Line
	err := s.parser.Parse(heartbeat, &l)
	if l.TakesOver != nil {
		s.history, s.began, s.whole = 0, false, false // after a failover, the state may have more than the new cluster
	}
	return err
}

// tombstone removes a key. The change before it removes the key too, but compaction leaves only the
// tombstone.
func (s *stream) tombstone(key []byte, headers map[string]string) error {
	fresh, err := s.fresh(headers)
	if err == nil && fresh {
		s.state.Apply(&event.Mutation{Op: event.OpDel, Key: key})
	}
	return err
}

// join returns the whole line, or nil while parts are missing.
func (s *stream) join(value []byte, headers map[string]string) ([]byte, error) {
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
		s.part.of, s.part.line = of, append(s.part.line[:0], value...)
	case s.part.of == of && offset == len(s.part.line):
		s.part.line = append(s.part.line, value...)
	default: // a repeated part, or one that compaction left of a deleted value
		return nil, nil
	}
	if len(s.part.line) < total {
		return nil, nil
	}
	return s.part.line, nil
}

// fresh reports whether a line comes for the first time. Within a partition the index, the second
// number of a position, only grows. Within an event, seq counts the mutations. Within a snapshot,
// it counts the rows.
func (s *stream) fresh(headers map[string]string) (bool, error) {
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
		s.inSnapshot, s.rows = true, 0
		return true, nil
	case "snapshot-row":
		if !s.inSnapshot || seq < s.rows {
			return false, nil
		}
		s.rows = seq + 1
		return true, nil
	case "snapshot-end":
		done := s.inSnapshot
		s.inSnapshot = false
		s.index, s.seq, s.began = index, ^uint64(0), true // later changes have positions after the snapshot's
		return done, nil
	}
	if s.began && (index < s.index || index == s.index && seq <= s.seq) {
		return false, nil
	}
	s.index, s.seq, s.began = index, seq, true
	return true, nil
}
