package rdb

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
)

// Stream is the value of a stream.
type Stream struct {
	Entries                 []StreamEntry
	Last, First, MaxDeleted event.StreamID
	Added                   uint64
	Groups                  []StreamGroup
	// Producers is the number of producers whose ids Redis remembered for XADD IDMP. The ids are dropped.
	Producers uint64
}

// StreamEntry is an entry, with fields and values in turn.
type StreamEntry struct {
	ID     event.StreamID
	Fields [][]byte
}

// StreamGroup is a consumer group. Read is how many entries it has read, or -1.
type StreamGroup struct {
	Name      []byte
	Last      event.StreamID
	Read      int64
	Pending   []StreamPending
	Consumers []StreamConsumer
}

// StreamPending is an entry that was delivered and not acknowledged.
type StreamPending struct {
	ID    event.StreamID
	Time  int64 // of the last delivery, in ms
	Count uint64
}

// StreamConsumer is a consumer, with the ids of its pending entries.
type StreamConsumer struct {
	Name         []byte
	Seen, Active int64
	Pending      []event.StreamID
}

// A stream consists of:
//
//	entries    number of packs; each has the id that its entries count from (16 bytes), and a listpack
//	state      number of entries; last id; from type 19 on: first id, highest deleted id, entries added
//	groups     number; each has name, last id, from type 19 on the entries read, its pending entries,
//	           its consumers, and from type 27 on the number and ids of the entries that XNACK released
//	pending    number; each has id (16 bytes), time (8 bytes) and number of deliveries
//	consumers  number; each has name, time seen, from type 21 on the time active, and the number and ids
//	           of its pending entries
//	producers  from type 26 on: two settings; number; each has name, and the number of its messages, each
//	           with name and id; two counters
//
// Numbers and both parts of an id are lengths. A listpack begins with the numbers of entries and of
// deleted ones, and with fields that entries may share.
const (
	typeStream          = 15
	typeStreamCounts    = 19
	typeStreamActive    = 21
	typeStreamProducers = 26
	typeStreamReleased  = 27

	entryDeleted = 1
	entryShares  = 2 // the entry has the fields that are at the front of the listpack
	// packEntries is the number of entries in a pack that Writer writes.
	packEntries = 100
)

func (w *Writer) id(id event.StreamID) {
	w.length(id.Ms)
	w.length(id.Seq)
}

func appendRawID(dst []byte, id event.StreamID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

// listpacker writes what listpackEntry reads.
type listpacker struct {
	buf   []byte
	count int
}

// begin starts a pack of a stream's entries, which share no fields.
func (p *listpacker) begin(entries uint64) {
	p.buf, p.count = append(p.buf[:0], make([]byte, 6)...), 0
	for _, n := range []uint64{entries, 0, 0, 0} { // entries, deleted ones, shared fields, end
		p.number(n)
	}
}

// entry adds an entry to a pack that counts ids from master.
func (p *listpacker) entry(id, master event.StreamID, fields [][]byte) {
	p.number(0)
	p.number(id.Ms - master.Ms)
	p.number(id.Seq - master.Seq)
	p.number(uint64(len(fields) / 2))
	for _, text := range fields {
		p.string(text)
	}
	p.number(uint64(len(fields)) + 4)
}

func (p *listpacker) finish() []byte {
	p.buf = append(p.buf, 0xFF)
	binary.LittleEndian.PutUint32(p.buf, uint32(len(p.buf)))
	binary.LittleEndian.PutUint16(p.buf[4:], uint16(min(p.count, math.MaxUint16)))
	return p.buf
}

func (p *listpacker) number(n uint64) {
	start := len(p.buf)
	if n < 128 {
		p.buf = append(p.buf, byte(n))
	} else {
		p.buf = binary.LittleEndian.AppendUint64(append(p.buf, 0xF4), n)
	}
	p.end(start)
}

func (p *listpacker) string(s []byte) {
	start := len(p.buf)
	switch n := len(s); {
	case n < 1<<6:
		p.buf = append(p.buf, 0x80|byte(n))
	case n < 1<<12:
		p.buf = append(p.buf, 0xE0|byte(n>>8), byte(n))
	default:
		p.buf = binary.LittleEndian.AppendUint32(append(p.buf, 0xF0), uint32(n))
	}
	p.buf = append(p.buf, s...)
	p.end(start)
}

// end writes the length of an entry for readers that go backward: 7 bits a byte, the highest first. All
// bytes but the first have their high bit set.
func (p *listpacker) end(start int) {
	n := len(p.buf) - start
	size := int(backLength(n))
	for i := size - 1; i >= 0; i-- {
		b := byte(n>>(7*i)) & 0x7F
		if i < size-1 {
			b |= 0x80
		}
		p.buf = append(p.buf, b)
	}
	p.count++
}

// stream reads a stream of type t.
func (r *reader) stream(t byte) Value {
	s := &Stream{}
	for range r.count(2) {
		first := r.rawID(r.string())
		s.Entries = r.unpack(s.Entries, first, r.listpack(r.string()))
	}
	if n, _ := r.length(); n != uint64(len(s.Entries)) {
		r.fail("a stream has another number of entries than it says")
	}
	s.Last = r.id()
	if s.Added = uint64(len(s.Entries)); t >= typeStreamCounts {
		s.First, s.MaxDeleted = r.id(), r.id()
		s.Added, _ = r.length()
	}
	for range r.count(4) {
		s.Groups = append(s.Groups, r.group(t))
	}
	if t >= typeStreamProducers {
		s.Producers = r.producers()
	}
	r.checkStream(s)
	return Value{Type: event.TypeStream, Stream: s}
}

// producers passes over the state of XADD IDMP, and returns the number of producers.
func (r *reader) producers() uint64 {
	r.length()
	r.length()
	n := r.count(2)
	for range n {
		r.skipString()
		for range r.count(3) {
			r.skipString()
			r.id()
		}
	}
	r.length()
	r.length()
	return n
}

// checkStream refuses ids that aren't in order.
func (r *reader) checkStream(s *Stream) {
	last := event.StreamID{}
	for _, e := range s.Entries {
		if !before(last, e.ID) {
			r.fail("the entries of a stream aren't in order")
		}
		last = e.ID
	}
	if before(s.Last, last) {
		r.fail("a stream's last id is below its last entry")
	}
	if s.First = (event.StreamID{}); len(s.Entries) > 0 {
		s.First = s.Entries[0].ID
	}
}

func before(a, b event.StreamID) bool { return a.Ms < b.Ms || a.Ms == b.Ms && a.Seq < b.Seq }

func (r *reader) id() event.StreamID {
	ms, _ := r.length()
	seq, _ := r.length()
	return event.StreamID{Ms: ms, Seq: seq}
}

func (r *reader) rawID(b []byte) event.StreamID {
	if len(b) != 16 {
		r.fail("an id of a wrong length")
		return event.StreamID{}
	}
	return event.StreamID{Ms: binary.BigEndian.Uint64(b), Seq: binary.BigEndian.Uint64(b[8:])}
}

func (r *reader) time() int64 {
	if b := r.take(8); b != nil {
		return int64(binary.LittleEndian.Uint64(b))
	}
	return 0
}

// unpack appends the entries of a listpack.
func (r *reader) unpack(all []StreamEntry, first event.StreamID, pack [][]byte) []StreamEntry {
	next := func() []byte {
		if len(pack) == 0 {
			r.fail("a part of a stream is cut short")
			return nil
		}
		one := pack[0]
		pack = pack[1:]
		return one
	}
	number := func() uint64 {
		n, err := strconv.ParseInt(string(next()), 10, 64)
		if err != nil {
			r.fail("a part of a stream has no number where one is due")
		}
		return uint64(n)
	}
	count := func() uint64 {
		n := number()
		if n > uint64(len(pack)) {
			r.fail("a part of a stream is cut short")
			return 0
		}
		return n
	}
	entries, deleted := number(), number()
	shared := make([][]byte, count())
	for i := range shared {
		shared[i] = next()
	}
	number()
	for range entries + deleted {
		if r.problem != "" {
			return nil
		}
		flags := number()
		e := StreamEntry{ID: event.StreamID{Ms: first.Ms + number(), Seq: first.Seq + number()}}
		if flags&entryShares != 0 {
			for _, field := range shared {
				e.Fields = append(e.Fields, field, next())
			}
		} else {
			for range count() {
				e.Fields = append(e.Fields, next(), next())
			}
		}
		number()
		if len(e.Fields) == 0 {
			r.fail("an entry of a stream has no fields")
		}
		if flags&entryDeleted == 0 {
			all = append(all, e)
		}
	}
	return all
}

func (r *reader) group(t byte) StreamGroup {
	g := StreamGroup{Name: r.string(), Last: r.id(), Read: -1}
	if t >= typeStreamCounts {
		n, _ := r.length()
		g.Read = int64(n)
	}
	known := map[event.StreamID]bool{}
	for range r.count(25) {
		p := StreamPending{ID: r.rawID(r.take(16)), Time: r.time()}
		p.Count, _ = r.length()
		known[p.ID] = true
		g.Pending = append(g.Pending, p)
	}
	for range r.count(10) {
		one := StreamConsumer{Name: r.string(), Seen: r.time(), Active: -1}
		if t >= typeStreamActive {
			one.Active = r.time()
		}
		one.Pending = r.owned(known)
		g.Consumers = append(g.Consumers, one)
	}
	if t >= typeStreamReleased {
		g.adopt(r.owned(known))
	}
	if len(known) > 0 {
		r.fail("a pending entry without a consumer")
	}
	return g
}

// owned reads ids of pending entries, and removes them from those that have no owner yet.
func (r *reader) owned(unowned map[event.StreamID]bool) (ids []event.StreamID) {
	for range r.count(16) {
		id := r.rawID(r.take(16))
		if !unowned[id] {
			r.fail("a consumer has an entry that isn't pending, or that another one has too")
		}
		delete(unowned, id)
		ids = append(ids, id)
	}
	return ids
}

// adopt gives the entries that XNACK released to the consumer with the empty name, because every
// pending entry has a consumer here. XPENDING of Redis shows them under that name, too. Their time of
// delivery is 0, so any consumer can claim them at once.
func (g *StreamGroup) adopt(released []event.StreamID) {
	if len(released) == 0 {
		return
	}
	i := slices.IndexFunc(g.Consumers, func(c StreamConsumer) bool { return len(c.Name) == 0 })
	if i < 0 {
		i, g.Consumers = len(g.Consumers), append(g.Consumers, StreamConsumer{Active: -1})
	}
	g.Consumers[i].Pending = append(g.Consumers[i].Pending, released...)
}
