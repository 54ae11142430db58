package rdb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
)

// StreamWriter writes a stream from its rows, in the form that Redis 7.0 and later accept. It holds at
// most a pack of entries, and about 50 bytes for each pending entry.
type StreamWriter struct {
	w                       *Writer
	last, first, maxDeleted event.StreamID
	added, entries          uint64
	left                    uint64 // entries that are still to come
	master                  event.StreamID
	pack                    listpacker
	inPack                  uint64
	groups                  map[string]*writtenGroup
	order                   []*writtenGroup
	held                    int // bytes of the groups
}

// writtenGroup has the parts of a group as they are in the payload.
type writtenGroup struct {
	name           []byte
	last           event.StreamID
	read           int64
	pending        Writer
	pendings       uint64
	consumers      []*writtenConsumer
	consumerByName map[string]*writtenConsumer
}

type writtenConsumer struct {
	name    []byte
	seen    int64
	pending Writer
	count   uint64
}

// BeginStream starts a payload with a stream, whose state is given. Row and End follow, then the End
// of the Writer.
func BeginStream(dst []byte, state []byte) (*Writer, *StreamWriter, error) {
	w := &Writer{buf: append(dst, typeStreamCounts)}
	s, err := w.stream(state)
	return w, s, err
}

func (w *Writer) stream(state []byte) (*StreamWriter, error) {
	s := &StreamWriter{w: w, groups: map[string]*writtenGroup{}}
	words := bytes.Split(state, []byte{' '})
	if len(words) != 5 {
		return nil, fmt.Errorf("rdb: %q isn't a stream's state", state)
	}
	s.last, s.first, s.maxDeleted = parseID(words[0]), parseID(words[1]), parseID(words[2])
	s.added, _ = strconv.ParseUint(string(words[3]), 10, 64)
	s.entries, _ = strconv.ParseUint(string(words[4]), 10, 64)
	s.left = s.entries
	w.length((s.entries + packEntries - 1) / packEntries)
	return s, nil
}

func parseID(text []byte) (id event.StreamID) {
	ms, seq, _ := bytes.Cut(text, []byte{'-'})
	id.Ms, _ = strconv.ParseUint(string(ms), 10, 64)
	id.Seq, _ = strconv.ParseUint(string(seq), 10, 64)
	return id
}

// Row adds a row. Rows come in the order of their names.
func (s *StreamWriter) Row(name, value []byte) error {
	var texts [][]byte
	for text, rest, ok := event.RowString(value); ok; text, rest, ok = event.RowString(rest) {
		texts = append(texts, text)
	}
	if id, ok := event.ParseSub(name); ok {
		if id != (event.StreamID{}) {
			return s.entry(id, texts)
		}
		return nil
	}
	if !s.describe(name, texts) {
		return fmt.Errorf("rdb: row %.60q of a stream isn't known", name)
	}
	return nil
}

func (s *StreamWriter) entry(id event.StreamID, fields [][]byte) error {
	if s.left == 0 {
		return fmt.Errorf("rdb: a stream has more than its %d entries", s.entries)
	}
	if s.inPack == 0 {
		s.master, s.inPack = id, min(s.left, packEntries)
		s.pack.begin(s.inPack)
	}
	s.pack.entry(id, s.master, fields)
	s.left--
	if s.inPack--; s.inPack == 0 {
		s.w.String(appendRawID(nil, s.master))
		s.w.String(s.pack.finish())
	}
	return nil
}

// describe reads a row about a group. It returns false if the row isn't one.
func (s *StreamWriter) describe(name []byte, texts [][]byte) bool {
	number := func(i int) int64 {
		n, _ := strconv.ParseInt(string(texts[i]), 10, 64)
		return n
	}
	kind, rest := name[0], name[1:]
	if kind == 'g' && len(texts) == 4 {
		g := s.group(rest)
		g.last, g.read = parseID(texts[0]), number(1)
		s.order = append(s.order, g)
		return true
	}
	of, rest, ok := CutRowName(rest)
	if !ok {
		return false
	}
	g := s.group(of)
	switch {
	case kind == 'c' && len(texts) == 3:
		g.consumer(rest).seen = number(0)
	case kind == 'o':
		consumer, _, ok := CutRowName(rest)
		if !ok {
			return false
		}
		one := g.consumer(consumer)
		one.pending.buf = appendRawID(one.pending.buf, RowID(name))
		one.count++
		s.held += 16
	case kind == 'p' && len(texts) == 3:
		g.pending.buf = binary.LittleEndian.AppendUint64(appendRawID(g.pending.buf, RowID(name)), uint64(number(1)))
		g.pending.length(uint64(number(2)))
		g.pendings++
		s.held += 25
	default:
		return false
	}
	return true
}

func (s *StreamWriter) group(name []byte) *writtenGroup {
	g := s.groups[string(name)]
	if g == nil {
		g = &writtenGroup{name: bytes.Clone(name), consumerByName: map[string]*writtenConsumer{}}
		s.groups[string(name)] = g
	}
	return g
}

func (g *writtenGroup) consumer(name []byte) *writtenConsumer {
	one := g.consumerByName[string(name)]
	if one == nil {
		one = &writtenConsumer{name: bytes.Clone(name)}
		g.consumerByName[string(name)] = one
		g.consumers = append(g.consumers, one)
	}
	return one
}

// Held returns the size of what the writer holds beside the payload.
func (s *StreamWriter) Held() int { return len(s.pack.buf) + s.held }

// End writes the state and the groups.
func (s *StreamWriter) End() error {
	if s.left > 0 {
		return fmt.Errorf("rdb: a stream lacks %d of its %d entries", s.left, s.entries)
	}
	w := s.w
	w.length(s.entries)
	w.id(s.last)
	w.id(s.first)
	w.id(s.maxDeleted)
	w.length(s.added)
	w.length(uint64(len(s.order)))
	for _, g := range s.order {
		w.String(g.name)
		w.id(g.last)
		w.length(uint64(g.read))
		w.length(g.pendings)
		w.buf = append(w.buf, g.pending.buf...)
		w.length(uint64(len(g.consumers)))
		for _, one := range g.consumers {
			w.String(one.name)
			w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(one.seen))
			w.length(one.count)
			w.buf = append(w.buf, one.pending.buf...)
		}
	}
	return nil
}
