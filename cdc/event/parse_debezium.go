package event

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
)

// debeziumPrefix distinguishes an envelope from a line of AppendJSON.
const debeziumPrefix = `{"before":`

// isEnvelope reports whether a line is in Debezium's envelope.
func isEnvelope(line []byte) bool {
	if !Reordered(line) {
		return bytes.HasPrefix(line, []byte(debeziumPrefix))
	}
	var top struct{ Source *struct{} }
	return json.Unmarshal(line, &top) == nil && top.Source != nil
}

// debeziumSource are the fields of source that carry information of their own. All other fields
// follow from these, and are checked by comparison.
var debeziumSource = map[string]uint64{
	"name": hasCluster, "db": hasNamespace, "ts_ns": hasTS, "table": hasTable, "partition": hasPartition, "history": hasHistory, "position": hasPosition,
	"seq": hasSeq, "of": hasOf, "prev_position": hasPrevPosition, "op": hasOp, "new_version": hasVersion, "prev_version": hasPrev,
	"group": hasGroup, "command": hasCommand, "origin": hasOrigin, "chain": hasChain,
}

// debeziumContent are the fields that before and after may have.
const debeziumContent = hasType | hasEnc | hasKey | hasValue | hasStart | hasEnd | hasExpireAt | hasFields | hasMembers | hasScores | hasItems | hasCount |
	hasIndexes | hasSegments | hasLength | hasWhole | hasRowStrings | hasFieldExpiries | hasExpired

// parseDebezium reads an envelope and encodes the result again. If the two differ, the line was
// altered or another program wrote it.
func (p *Parser) parseDebezium(line []byte, l *Line) error {
	s := lineScanner{b: line}
	var c content
	err := s.object(func(name []byte) error {
		switch string(name) {
		case "before", "after":
			return p.debeziumContent(&s, l, &c)
		case "source":
			return p.debeziumSource(&s, l, &c)
		case "op", "ts_ms":
			return s.scalar()
		}
		return fmt.Errorf("unknown field %q", name)
	})
	if err == nil {
		err = p.finish(l, &c, c.seen|c.forms)
	}
	if err != nil {
		return err
	}
	l.Debezium = true
	p.reencoded = AppendLine(p.reencoded[:0], l, p.Names)
	if cap(p.reencoded) > scratchKept {
		defer func() { p.reencoded = nil }()
	}
	same := bytes.Equal(bytes.TrimSuffix(p.reencoded, []byte("\n")), line)
	if !same && (!Reordered(line) || !sameJSON(p.reencoded, line)) {
		return errors.New("the envelope was altered: its parts contradict each other, or it was re-encoded")
	}
	return nil
}

func (p *Parser) debeziumContent(s *lineScanner, l *Line, c *content) error {
	if s.null() {
		return nil
	}
	return s.object(func(name []byte) error {
		return p.once(s, name, fieldBits[string(name)]&debeziumContent, l, c)
	})
}

func (p *Parser) debeziumSource(s *lineScanner, l *Line, c *content) error {
	return s.object(func(name []byte) (err error) {
		switch string(name) {
		case "version", "connector", "ts_ms":
			return s.scalar()
		case "ts_ns":
			c.seen |= hasTS
			l.Time, err = s.int64()
			return err
		case "snapshot":
			if s.acceptText(`"true"`) {
				l.Kind, l.Mutation.Row = LineSnapshotRow, true
				c.seen |= hasSnapshot
				return nil
			}
			return s.scalar()
		case "table":
			if s.null() {
				return nil
			}
		}
		return p.once(s, name, debeziumSource[string(name)], l, c)
	})
}

// sameJSON reports whether two texts have the same value, and neither repeats a name that the other
// has once.
func sameJSON(a, b []byte) bool {
	var values [2]any
	var tokens [2]int
	for i, text := range [][]byte{a, b} {
		d := json.NewDecoder(bytes.NewReader(text))
		if d.UseNumber(); !json.Valid(text) || d.Decode(&values[i]) != nil {
			return false
		}
		d = json.NewDecoder(bytes.NewReader(text))
		for _, err := d.Token(); err == nil; _, err = d.Token() {
			tokens[i]++
		}
	}
	return tokens[0] == tokens[1] && reflect.DeepEqual(values[0], values[1])
}

// acceptText consumes text if it comes next.
func (s *lineScanner) acceptText(text string) bool {
	rest, ok := bytes.CutPrefix(s.b, []byte(text))
	if ok {
		s.b = rest
	}
	return ok
}

func (s *lineScanner) null() bool { return s.acceptText("null") }

// scalar skips a number or a string without escapes.
func (s *lineScanner) scalar() error {
	if s.next('"') {
		_, err := s.plainString()
		return err
	}
	if s.number() == "" {
		return errors.New("want a number or a string")
	}
	return nil
}
