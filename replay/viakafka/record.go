package viakafka

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cdc/kafka"
)

// A frame is a header and a body of items (items.go). It is stored as one Kafka record, or as
// several if the body is too large for one. Each record has the whole header and a part of the body
// in its value, and neither key nor Kafka headers. Numbers are little-endian. A position is a term
// and an index of 8 bytes each.
//
//	offset size
//	     0    4  magic "ZKVR"
//	     4    1  version, 1
//	     5    1  kind of the topic: 1 catalog, 2 log, 3 state, 4 acks
//	     6    2  flags, 0
//	     8    4  CRC-32C of everything after this field
//	    12    8  writer: a random number
//	    20    8  number of the frame among the writer's frames, from 0
//	    28    4  size of the body
//	    32    4  offset of this record's part within the body
//	    36    8  when the frame was written, ns since 1970; in a log, when the source last delivered
//	    44    4  partition of the source                           (log, state)
//	    48    8  its history                                       (log, state)
//	    56    8  when that began                                   (log, state)
//	    64    8  the request that the frame answers                (state)
//	    72   16  position of the last event before the frame       (log)
//	    88   32  chain at that event                               (log)
//	   120   16  position of the last event up to the frame's end  (log)
//	   136   16  position up to which the frame reaches            (log)
//	   152    4  number of the source's partitions                 (log, state)
//	   156       the source's cluster id, the namespace, and its partition hash: each a uvarint
//	             length and text
//	             the part of the body
const (
	magic      = "ZKVR"
	version    = 1
	checkedAt  = 12
	fixedBytes = 156
	// maxBody bounds a frame. It has room for the largest event, or row of a snapshot.
	maxBody = limits.Message + frameBytes
	// partBytes bounds a record, and with it the memory of a reader.
	partBytes = 512 << 10
)

// kind is the kind of a topic.
type kind uint8

const (
	kindCatalog kind = 1
	kindLog     kind = 2
	kindState   kind = 3
	kindAcks    kind = 4
)

var (
	errForeign = errors.New("it wasn't written by zankv-cdc sync")
	errNewer   = errors.New("it was written by a later release")
	errDamaged = errors.New("it is damaged")
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	le         = binary.LittleEndian
)

// header is the header of a record.
type header struct {
	kind           kind
	writer, number uint64
	size, offset   uint32
	written        int64
	partition      uint32
	history        event.History
	born           int64
	request        uint64
	prev           event.Position
	prevChain      event.Chain
	last, reached  event.Position
	partitions     uint32

	cluster, namespace, hash string
}

// appendRecord appends the record that has a part of the body.
func (h *header) appendRecord(b, part []byte) []byte {
	begin := len(b)
	b = append(append(b, magic...), version, byte(h.kind), 0, 0, 0, 0, 0, 0)
	b = le.AppendUint64(le.AppendUint64(b, h.writer), h.number)
	b = le.AppendUint32(le.AppendUint32(b, h.size), h.offset)
	b = le.AppendUint32(le.AppendUint64(b, uint64(h.written)), h.partition)
	b = le.AppendUint64(le.AppendUint64(b, uint64(h.history)), uint64(h.born))
	b = le.AppendUint64(b, h.request)
	b = append(appendPosition(b, h.prev), h.prevChain[:]...)
	b = le.AppendUint32(appendPosition(appendPosition(b, h.last), h.reached), h.partitions)
	b = append(appendText(appendText(appendText(b, h.cluster), h.namespace), h.hash), part...)
	le.PutUint32(b[begin+checkedAt-4:], crc32.Checksum(b[begin+checkedAt:], castagnoli))
	return b
}

// parse reads a record into h and returns its part of the body. The error is or wraps errForeign,
// errNewer or errDamaged.
func (h *header) parse(b []byte) (part []byte, err error) {
	switch {
	case len(b) < checkedAt || string(b[:len(magic)]) != magic:
		return nil, errForeign
	case b[4] != version:
		return nil, fmt.Errorf("%w: it has version %d of the format, and this program knows %d", errNewer, b[4],
			version)
	case le.Uint16(b[6:]) != 0:
		return nil, fmt.Errorf("%w: it has the flags %#x", errNewer, le.Uint16(b[6:]))
	case len(b) < fixedBytes || le.Uint32(b[8:]) != crc32.Checksum(b[checkedAt:], castagnoli):
		return nil, fmt.Errorf("%w: its checksum is wrong", errDamaged)
	}
	h.kind, h.writer, h.number = kind(b[5]), le.Uint64(b[12:]), le.Uint64(b[20:])
	h.size, h.offset, h.written = le.Uint32(b[28:]), le.Uint32(b[32:]), int64(le.Uint64(b[36:]))
	h.partition, h.history, h.born = le.Uint32(b[44:]), event.History(le.Uint64(b[48:])), int64(le.Uint64(b[56:]))
	h.request, h.prev, h.prevChain = le.Uint64(b[64:]), positionAt(b[72:]), event.Chain(b[88:120])
	h.last, h.reached, h.partitions = positionAt(b[120:]), positionAt(b[136:]), le.Uint32(b[152:])
	cluster, part, _ := cutText(b[fixedBytes:])
	namespace, part, _ := cutText(part)
	hash, part, ok := cutText(part)
	if !ok || h.size > maxBody || int64(h.offset)+int64(len(part)) > int64(h.size) {
		return nil, fmt.Errorf("%w: its lengths don't add up", errDamaged)
	}
	if h.cluster != string(cluster) || h.namespace != string(namespace) || h.hash != string(hash) {
		h.cluster, h.namespace, h.hash = string(cluster), string(namespace), string(hash)
	}
	return part, nil
}

// ends reports whether a record's part is the last one of its frame.
func (h *header) ends(part []byte) bool { return int(h.offset)+len(part) == int(h.size) }

// parts cuts a body into records of at most limit bytes, and calls emit with each. h.offset is then
// that of the part.
func (h *header) parts(body []byte, limit int, emit func(part []byte) error) error {
	texts := len(h.cluster) + len(h.namespace) + len(h.hash) + 3*binary.MaxVarintLen16
	room := max(min(limit, partBytes)-fixedBytes-texts, 1)
	h.size = uint32(len(body))
	for at := 0; at == 0 || at < len(body); at += room {
		h.offset = uint32(at)
		if err := emit(body[at:min(at+room, len(body))]); err != nil {
			return err
		}
	}
	return nil
}

// batch gathers records for one call of Append.
type batch struct {
	buf     []byte
	records []kafka.RawRecord
}

func (b *batch) add(h *header, part []byte) {
	begin := len(b.buf)
	b.buf = h.appendRecord(b.buf, part)
	b.records = append(b.records, kafka.RawRecord{Value: b.buf[begin:]})
}

func (b *batch) reset() {
	clear(b.records)
	b.buf, b.records = b.buf[:0], b.records[:0]
}

func appendPosition(b []byte, p event.Position) []byte {
	return le.AppendUint64(le.AppendUint64(b, p.Term), p.Index)
}

func positionAt(b []byte) event.Position {
	return event.Position{Term: le.Uint64(b), Index: le.Uint64(b[8:])}
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func cutText(b []byte) (text, rest []byte, ok bool) {
	n, used := binary.Uvarint(b)
	if used <= 0 || n > uint64(len(b)-used) {
		return nil, nil, false
	}
	return b[used : used+int(n)], b[used+int(n):], true
}
