package kafka

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// maxRecord bounds the size of an uncompressed record.
const maxRecord = 2 * maxBatchBytes

// records reads the records of one batch after the other, with one uncompressed record in memory.
// It is for one goroutine.
type records struct {
	batch batchInfo
	left  int32
	plain wire          // for an uncompressed batch
	body  io.ReadCloser // for a compressed one
	in    *bufio.Reader
	buf   []byte
}

// open begins a batch.
func (r *records) open(b batchInfo) error {
	r.close()
	r.batch, r.left = b, b.count
	if b.compression == CompressNone {
		r.plain = wire{b: b.records}
		return nil
	}
	if int(b.compression) >= len(codecs) {
		return fmt.Errorf("offset %d: %w: compression %d is unknown", b.offset, errCorrupt, b.compression)
	}
	r.body = codecs[b.compression].NewReader(bytes.NewReader(b.records))
	if r.in == nil {
		r.in = bufio.NewReaderSize(r.body, 64<<10)
	} else {
		r.in.Reset(r.body)
	}
	return nil
}

func (r *records) close() {
	if r.body != nil {
		r.body.Close()
		r.body = nil
	}
	r.left = 0
}

// parser decodes a record of a batch, and may refer to b afterwards.
type parser interface {
	parse(b []byte, batch *batchInfo) error
}

// next reads a record. Its bytes are valid until the next call. It returns false after the last
// record.
func (r *records) next(rec parser) (bool, error) {
	if r.left <= 0 {
		r.close()
		return false, nil
	}
	r.left--
	b, err := r.cut()
	if err == nil {
		err = rec.parse(b, &r.batch)
	}
	if err != nil {
		return false, fmt.Errorf("batch at offset %d: %w: %w", r.batch.offset, errCorrupt, err)
	}
	return true, nil
}

func (r *records) cut() ([]byte, error) {
	if r.body == nil {
		b := r.plain.varBytes()
		if r.plain.short {
			return nil, errShort
		}
		return b, nil
	}
	n, err := binary.ReadVarint(r.in)
	if err != nil {
		return nil, noEOF(err)
	}
	if n < 0 || n > maxRecord {
		return nil, fmt.Errorf("a record of %d bytes", n)
	}
	if cap(r.buf) < int(n) {
		r.buf = make([]byte, n)
	}
	_, err = io.ReadFull(r.in, r.buf[:n])
	return r.buf[:n], noEOF(err)
}

func noEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// record is a record of a topic. If a changefeed wrote it, it is decoded as a message.
type record struct {
	offset int64
	// ours says that the record has the header type. The following fields are set only then.
	ours      bool
	fence     bool
	message   message.Message
	cluster   string
	namespace string
	partition uint32
	format    string
	// partitions and hash are set if the record's stream shares the Kafka partition.
	partitions uint32
	hash       string
	// changefeed and epoch name the owner. Only fences and the last record of each batch have them;
	// changefeed is "" otherwise.
	changefeed string
	epoch      uint64
	// founder and turn come with them after a takeover.
	founder string
	turn    uint64
}

// parse decodes a record. rec refers to b afterwards.
func (rec *record) parse(b []byte, batch *batchInfo) error {
	w := wire{b: b}
	w.take(1)
	delta := w.varint()
	offset := w.varint()
	key, value := w.varBytes(), w.varBytes()
	last := *rec
	*rec = record{offset: batch.offset + offset, cluster: last.cluster, namespace: last.namespace, format: last.format,
		hash: last.hash}
	m := &rec.message
	m.Key, m.Value, m.Time = key, value, (batch.time+delta)*int64(time.Millisecond)
	for n := w.varint(); n > 0 && !w.short; n-- {
		name, value := w.varBytes(), w.varBytes()
		if err := rec.header(name, value); err != nil {
			return fmt.Errorf("header %s: %w", name, err)
		}
	}
	if w.short {
		return errShort
	}
	m.Key = userKey(m)
	return nil
}

// header decodes one header. Unknown headers are ignored.
func (rec *record) header(name, value []byte) (err error) {
	m := &rec.message
	switch string(name) {
	case HeaderType:
		rec.ours, rec.fence = true, string(value) == typeFence
		m.Kind = kind(value)
	case HeaderCluster:
		keep(&rec.cluster, value)
	case HeaderNamespace:
		keep(&rec.namespace, value)
	case HeaderFormat:
		keep(&rec.format, value)
	case HeaderPartition:
		rec.partition, err = number[uint32](value, 32)
	case HeaderPartitions:
		rec.partitions, err = number[uint32](value, 32)
	case HeaderPartitionHash:
		keep(&rec.hash, value)
	case HeaderPosition:
		m.Position, err = event.ParsePosition(string(value))
	case HeaderSeq:
		m.Seq, err = number[uint32](value, 32)
	case HeaderOf:
		m.Of, err = number[uint32](value, 32)
	case HeaderPartOffset:
		m.Offset, err = number[uint64](value, 64)
	case HeaderPartTotal:
		m.Total, err = number[uint64](value, 64)
	case HeaderPrevPosition:
		m.Prev, err = event.ParsePosition(string(value))
	case HeaderChain:
		m.Chain, err = event.ParseChain(string(value))
	case HeaderHistory:
		m.History, err = event.ParseHistory(string(value))
	case HeaderTime:
		m.Time, err = strconv.ParseInt(string(value), 10, 64)
	case HeaderChangefeed:
		rec.changefeed = string(value)
	case HeaderFounder:
		rec.founder = string(value)
	case HeaderTurn:
		rec.turn, err = number[uint64](value, 64)
	case HeaderEpoch:
		rec.epoch, err = number[uint64](value, 64)
	}
	return err
}

// kind returns a message's kind, without an allocation for known kinds.
func kind(value []byte) message.Kind {
	for _, k := range kinds {
		if string(value) == string(k) {
			return k
		}
	}
	return message.Kind(value)
}

var kinds = []message.Kind{message.Change, message.Tombstone, message.Filtered, message.Heartbeat, message.SnapshotBegin, message.SnapshotRow,
	message.SnapshotEnd, message.State, message.StateGone}

// keep sets *s, and allocates only if the value changes. Nearly all records have the same value.
func keep(s *string, value []byte) {
	if *s != string(value) {
		*s = string(value)
	}
}

func number[T uint32 | uint64](value []byte, bits int) (T, error) {
	n, err := strconv.ParseUint(string(value), 10, bits)
	return T(n), err
}

// userKey removes the prefix that a message's key has on a compacted topic. It returns nil for the
// stream's own messages.
func userKey(m *message.Message) []byte {
	rest, ok := bytes.CutPrefix(m.Key, []byte(reservedPrefix))
	if !ok {
		return m.Key
	}
	switch name, _, _ := bytes.Cut(rest, []byte("/")); {
	case string(name) == string(m.Kind) || string(name) == typeFence || bytes.HasPrefix(m.Key, []byte(rangePrefix)):
		return nil
	case bytes.HasPrefix(m.Key, []byte(expiryPrefix)):
		m.Expiry = true
		return m.Key[len(expiryPrefix):]
	case m.Offset == 0:
		return m.Key
	}
	prefix := partPrefix + strconv.FormatUint(m.Offset, 10) + "/"
	return bytes.TrimPrefix(m.Key, []byte(prefix))
}
