package command

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
)

// A stream has a row for each entry, and further rows for its consumer groups. Their values are lists
// of strings, and numbers are decimal (see cdc/event, stream.go):
//
//	Sub                                     strings
//	entry's id                              fields and values in turn
//	"g" group                               last delivered id, entries read (-1: unknown), number of
//	                                        pending entries, id below which none is pending
//	"c" length " " group consumer           times seen and active (ms), number of pending entries
//	"p" length " " group id                 consumer, time and count of deliveries
//	"o" length " " group length " " consumer id   one empty string
//
// A length is that of the name after the blank. Ids in a Sub have 16 hexadecimal digits for each part, so
// that they sort. Row "o" finds the pending entries of one consumer.
//
// The Value of the meta row is the stream's state in words: last id, first entry's id, highest id that
// XDEL removed, entries ever added, entries. Reading begins at the first entry, and reading pending
// entries at the group's lowest id. So neither meets the rows that were removed before.
type streamState struct {
	last, first, maxDeleted event.StreamID
	added, length           uint64
}

// counted reports whether the number of entries is known. That of a partition's events isn't.
func (t *streamState) counted() bool { return t.added >= t.length }

// stream is a stream as the view shows it, with the changes that a command makes.
type stream struct {
	*row
	streamState
	was  streamState
	key  []byte
	rows map[string]*streamRow
	// order has the rows in the order in which they were first used.
	order []*streamRow
}

// streamRow is a row that a command has read, and perhaps changed.
type streamRow struct {
	sub, value []byte // an empty value: no row
	exists     bool   // in the view
	changed    bool
}

var anchor = event.StreamID{}.AppendSub(nil)

// lookStream is look for commands on streams. If the key holds another type, it replies WRONGTYPE and
// ok is false. The result is valid until the next look.
func (c *Context) lookStream(key []byte) (s *stream, ok bool, err error) {
	r, ok, err := c.lookType(key, event.TypeStream)
	if !ok {
		return nil, false, err
	}
	s = &stream{row: r, key: key}
	if r.live {
		if !s.parse(r.Value) {
			return nil, false, fmt.Errorf("command: stream %q: state %q", key, r.Value)
		}
		s.was = s.streamState
	}
	return s, true, nil
}

func (t *streamState) append(dst []byte) []byte {
	for _, id := range [...]event.StreamID{t.last, t.first, t.maxDeleted} {
		dst = append(id.Append(dst), ' ')
	}
	return strconv.AppendUint(append(strconv.AppendUint(dst, t.added, 10), ' '), t.length, 10)
}

func (t *streamState) parse(text []byte) (ok bool) {
	words := bytes.Split(text, []byte{' '})
	if len(words) != 5 {
		return false
	}
	var good [5]bool
	t.last, good[0] = parseID(words[0], 0)
	t.first, good[1] = parseID(words[1], 0)
	t.maxDeleted, good[2] = parseID(words[2], 0)
	t.added, good[3] = parseUint(words[3])
	t.length, good[4] = parseUint(words[4])
	return good == [5]bool{true, true, true, true, true}
}

// StreamEntries returns the id of a stream's first entry, and the number of its entries.
func StreamEntries(m *event.Meta) (first event.StreamID, count uint64) {
	var t streamState
	t.parse(m.Value)
	return t.first, t.length
}

// get reads a row with the command's own changes. value is empty if there is none.
func (c *Context) get(s *stream, sub []byte) (r *streamRow, err error) {
	if r = s.rows[string(sub)]; r != nil {
		return r, nil
	}
	r = s.add(sub, nil)
	r.changed = false
	if !s.live {
		return r, nil
	}
	e, ok, err := c.View.Element(s.key, &s.Meta, sub)
	if ok {
		r.value, r.exists = c.hold(e.Value), true
	}
	return r, err
}

// add writes a row that doesn't exist yet.
func (s *stream) add(sub, value []byte) *streamRow {
	r := &streamRow{sub: sub, value: value, changed: true}
	if s.rows == nil {
		s.rows = make(map[string]*streamRow)
	}
	s.rows[string(sub)] = r
	s.order = append(s.order, r)
	return r
}

// absent is get for a row that the view certainly doesn't have.
func (s *stream) absent(sub []byte) *streamRow {
	if r := s.rows[string(sub)]; r != nil {
		return r
	}
	return s.add(sub, nil)
}

func (r *streamRow) set(value []byte) {
	r.changed = r.changed || !bytes.Equal(r.value, value)
	r.value = value
}

// emitStream emits one mutation with the rows and the state of a stream that the command has changed.
func (c *Context) emitStream(s *stream) {
	if !s.live {
		s.add(anchor, []byte{0})
	}
	m := c.change(event.OpXSet, s.key, s.row)
	for _, r := range s.order {
		there := len(r.value) > 0
		if !r.changed || !r.exists && !there {
			continue
		}
		switch {
		case there && !r.exists:
			m.Count++
		case !there:
			m.Count--
		}
		m.Elements = append(m.Elements, event.Element{Sub: r.sub, Value: r.value, Exists: r.exists})
	}
	if cap(m.Elements) <= keptElements {
		c.elements = m.Elements[:0]
	}
	if len(m.Elements) == 0 && s.streamState == s.was {
		if c.Spec.Name == "xsetid" || c.Spec.Name == "xgroup|setid" {
			c.touch(event.OpXSet, s.key, s.row)
		}
		return
	}
	c.text = s.append(c.text[:0])
	m.Value = c.text
	c.Tx.Emit(m)
	clear(m.Elements)
}

// firstRow returns the first row in [from, to) after the command's changes, or nil.
func (c *Context) firstRow(s *stream, from, to []byte) (first []byte, err error) {
	for _, r := range s.order {
		if len(r.value) > 0 && bytes.Compare(r.sub, from) >= 0 && bytes.Compare(r.sub, to) < 0 && (first == nil || bytes.Compare(r.sub, first) < 0) {
			first = r.sub
		}
	}
	if !s.live {
		return first, nil
	}
	err = c.View.Elements(s.key, &s.Meta, Range{From: from, To: to}, func(sub []byte, _ *Element) bool {
		if r := s.rows[string(sub)]; r != nil && len(r.value) == 0 {
			return true
		}
		if first == nil || bytes.Compare(sub, first) < 0 {
			first = c.hold(sub)
		}
		return false
	})
	return first, err
}

// settleFirst finds the first entry again after entries were removed.
func (c *Context) settleFirst(s *stream) error {
	if s.length == 0 {
		s.first = event.StreamID{}
		return nil
	}
	if r := s.rows[string(s.first.AppendSub(nil))]; r == nil || len(r.value) > 0 {
		return nil
	}
	sub, err := c.firstRow(s, s.first.AppendSub(nil), afterEntries)
	s.first, _ = event.ParseSub(sub)
	return err
}

// afterEntries is above the Sub of every entry, and below those of all other rows.
var afterEntries = []byte{0x02}

// entryRange returns the range of entries from one id to another one, both included.
func (s *stream) entryRange(from, to event.StreamID) Range {
	if compareIDs(from, s.first) < 0 {
		from = s.first
	}
	in := Range{From: from.AppendSub(nil), To: afterEntries}
	if compareIDs(to, s.last) < 0 {
		to, _ = nextID(to)
		in.To = to.AppendSub(nil)
	}
	return in
}

// creates reports whether the command may make a stream. Otherwise it has replied an error.
func (c *Context) creates(s *stream) bool {
	if s.live || c.Streams {
		return true
	}
	c.Reply.Error(formatsOff(c.Spec.Name))
	return false
}
