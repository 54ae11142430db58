package rdb

import (
	"encoding/binary"
	"errors"
	"reflect"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// sampleStream returns a stream with 250 entries and a group, which has two of them pending.
func sampleStream() *Stream {
	s := &Stream{Last: event.StreamID{Ms: 999, Seq: 5}, MaxDeleted: event.StreamID{Ms: 3}, Added: 300}
	for i := range uint64(250) {
		s.Entries = append(s.Entries, StreamEntry{
			ID: event.StreamID{Ms: 5 + i/2, Seq: i}, Fields: [][]byte{[]byte("field"), make([]byte, 40*i), []byte("12"), []byte("\xff")},
		})
	}
	s.First = s.Entries[0].ID
	first, second := s.Entries[0].ID, s.Entries[9].ID
	s.Groups = []StreamGroup{{
		Name: []byte("g"), Last: second, Read: 10, Pending: []StreamPending{{ID: first, Time: 1000, Count: 3}, {ID: second, Time: 2000, Count: 1}},
		Consumers: []StreamConsumer{{Name: []byte("a"), Seen: 7, Active: -1, Pending: []event.StreamID{first, second}}, {Name: []byte("b"), Seen: 8, Active: -1}},
	}}
	return s
}

// payload writes a stream as it is, be it valid or not.
func (s *Stream) payload() []byte {
	w := &Writer{buf: []byte{typeStreamCounts}}
	w.length(uint64((len(s.Entries) + packEntries - 1) / packEntries))
	for left := s.Entries; len(left) > 0; {
		n := min(len(left), packEntries)
		w.String(appendRawID(nil, left[0].ID))
		var p listpacker
		p.begin(uint64(n))
		for _, e := range left[:n] {
			p.entry(e.ID, left[0].ID, e.Fields)
		}
		w.String(p.finish())
		left = left[n:]
	}
	w.length(uint64(len(s.Entries)))
	w.id(s.Last)
	w.id(s.First)
	w.id(s.MaxDeleted)
	w.length(s.Added)
	w.length(uint64(len(s.Groups)))
	for i := range s.Groups {
		w.group(&s.Groups[i])
	}
	return w.End()
}

func (w *Writer) group(g *StreamGroup) {
	w.String(g.Name)
	w.id(g.Last)
	w.length(uint64(g.Read))
	w.length(uint64(len(g.Pending)))
	for _, p := range g.Pending {
		w.buf = binary.LittleEndian.AppendUint64(appendRawID(w.buf, p.ID), uint64(p.Time))
		w.length(p.Count)
	}
	w.length(uint64(len(g.Consumers)))
	for i := range g.Consumers {
		one := &g.Consumers[i]
		w.String(one.Name)
		w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(one.Seen))
		w.length(uint64(len(one.Pending)))
		for _, id := range one.Pending {
			w.buf = appendRawID(w.buf, id)
		}
	}
}

func TestStream(t *testing.T) {
	s := sampleStream()
	payload := s.payload()
	got, err := Decode(payload, 0)
	if err != nil || !reflect.DeepEqual(got.Stream, s) {
		t.Fatalf("%+v, %v", got.Stream, err)
	}
	body := payload[:len(payload)-10] // without version and checksum
	for i := 1; i < len(body); i += 1 + i/50 {
		if _, err := Decode(seal(string(body[:i])), 0); !errors.Is(err, ErrFormat) {
			t.Errorf("cut at %d of %d: %v", i, len(body), err)
		}
	}
}

// TestStreamRows checks that a stream is the same after it was rows.
func TestStreamRows(t *testing.T) {
	s := sampleStream()
	state, rows, ok := s.Rows()
	if !ok {
		t.Fatal("rows with the same name")
	}
	w, to, err := BeginStream(nil, state)
	for _, r := range rows {
		err = errors.Join(err, to.Row(r.Sub, r.Value))
	}
	if err = errors.Join(err, to.End()); err != nil {
		t.Fatal(err)
	}
	if got, err := Decode(w.End(), 0); err != nil || !reflect.DeepEqual(got.Stream, s) {
		t.Errorf("%+v, %v", got.Stream, err)
	}
	s.Groups = append(s.Groups, s.Groups[0])
	if _, _, ok := s.Rows(); ok {
		t.Error("two groups have the same name")
	}
}

// TestRefusedStreams checks that payloads are refused whose rows the store couldn't hold.
func TestRefusedStreams(t *testing.T) {
	for name, spoil := range map[string]func(*Stream){
		"an entry without fields":       func(s *Stream) { s.Entries[7].Fields = nil },
		"entries out of order":          func(s *Stream) { s.Entries[0].ID, s.Entries[1].ID = s.Entries[1].ID, s.Entries[0].ID },
		"entry 0-0":                     func(s *Stream) { s.Entries = s.Entries[:1]; s.Entries[0].ID = event.StreamID{} },
		"a last id below the entries":   func(s *Stream) { s.Last = s.First },
		"a pending entry of nobody":     func(s *Stream) { s.Groups[0].Consumers = nil },
		"an entry of a consumer alone":  func(s *Stream) { s.Groups[0].Pending = nil },
		"a pending entry of two owners": func(s *Stream) { s.Groups[0].Consumers[1].Pending = s.Groups[0].Consumers[0].Pending },
	} {
		s := sampleStream()
		spoil(s)
		if v, err := Decode(s.payload(), 0); !errors.Is(err, ErrFormat) {
			t.Errorf("%s: %+v, %v", name, v.Type, err)
		}
	}
}
