package kafka

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/message"
)

// A record batch has Kafka's message format 2, big-endian:
//
//	offset size
//	     0    8  offset of the first record; the broker fills it in
//	     8    4  length of the rest
//	    12    4  leader epoch; the broker's
//	    16    1  2, the format
//	    17    4  CRC-32C of everything from 21 on
//	    21    2  attributes: bits 0-2 compression, bit 5 control
//	    23    4  number of records less 1
//	    27    8  time of the first record, ms since 1970
//	    35    8  latest time of a record
//	    43    8  producer id
//	    51    2  producer epoch
//	    53    4  sequence number of the first record
//	    57    4  number of records
//	    61       records, compressed together
//
// A record has these fields. Every number is a zig-zag varint, and a length of -1 means nil:
//
//	length of the rest, attributes (one byte, 0), time less the batch's, number in the batch,
//	key's length and key, value's length and value, number of headers,
//	for each header: name's length and name, value's length and value
const (
	batchHeader     = 61
	atLength        = 8
	atLeaderEpoch   = 12
	atMagic         = 16
	atCRC           = 17
	atAttributes    = 21
	atLastDelta     = 23
	atFirstTime     = 27
	atMaxTime       = 35
	atProducerID    = 43
	atProducerEpoch = 51
	atSequence      = 53
	atCount         = 57

	magic           = 2
	compressionBits = 7
	controlBit      = 1 << 5
)

var (
	be         = binary.BigEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// producer identifies the writer to the broker. sequence is the number of the next record.
type producer struct {
	id       int64
	epoch    int16
	sequence int32
}

// after returns the sequence number n records later. It wraps at 2^31.
func (p *producer) after(n int) int32 { return int32((int64(p.sequence) + int64(n)) & (1<<31 - 1)) }

// putHeader fills in the header of a batch whose records begin at batchHeader.
func putHeader(b []byte, p *producer, c Compression, n int, first, latest int64) {
	clear(b[:atLength])
	be.PutUint32(b[atLength:], uint32(len(b)-atLeaderEpoch))
	be.PutUint32(b[atLeaderEpoch:], 0xffffffff)
	b[atMagic] = magic
	be.PutUint16(b[atAttributes:], uint16(c))
	be.PutUint32(b[atLastDelta:], uint32(n-1))
	be.PutUint64(b[atFirstTime:], uint64(first))
	be.PutUint64(b[atMaxTime:], uint64(latest))
	be.PutUint64(b[atProducerID:], uint64(p.id))
	be.PutUint16(b[atProducerEpoch:], uint16(p.epoch))
	be.PutUint32(b[atSequence:], uint32(p.sequence))
	be.PutUint32(b[atCount:], uint32(n))
	be.PutUint32(b[atCRC:], crc32.Checksum(b[atAttributes:], castagnoli))
}

// recordEncoder encodes the records of one partition's stream. It is for one goroutine.
type recordEncoder struct {
	common         []byte // headers of every record
	closing        []byte // further headers of a batch's last record
	closingHeaders int    // the number of those
	compacted      bool
	fenceKey       string
	headers        []byte // scratch

	commonHeaders int    // number of the headers in common
	keySuffix     string // see identity.keySuffix
}

const (
	commonHeaders = 4
	// varHeaders bounds the size of the headers that differ between records, with their names and
	// with numbers of maximal length.
	varHeaders = 450
	// varRecord bounds the size of a record's numbers: its length, its times, and the lengths of
	// key, value and headers.
	varRecord = 40
)

func newRecordEncoder(id identity, compacted bool) *recordEncoder {
	e := &recordEncoder{compacted: compacted, keySuffix: id.keySuffix(), commonHeaders: commonHeaders}
	e.fenceKey = cmp.Or(id.fence, reservedKey(typeFence)+e.keySuffix)
	e.common = appendHeader(e.common, HeaderCluster, id.cluster)
	e.common = appendHeader(e.common, HeaderNamespace, id.namespace)
	e.common = appendHeader(e.common, HeaderPartition, strconv.FormatUint(uint64(id.partition), 10))
	e.common = appendHeader(e.common, HeaderFormat, id.format)
	if id.partitions != 0 {
		e.common = appendHeader(e.common, HeaderPartitions, strconv.FormatUint(uint64(id.partitions), 10))
		e.common = appendHeader(e.common, HeaderPartitionHash, id.hash)
		e.commonHeaders += 2
	}
	e.closing = appendHeader(e.closing, HeaderChangefeed, id.changefeed)
	e.closing = appendHeader(e.closing, HeaderEpoch, strconv.FormatUint(id.epoch, 10))
	if e.closingHeaders = 2; id.turn > 0 {
		e.closing = appendHeader(e.closing, HeaderFounder, id.founder)
		e.closing = appendHeader(e.closing, HeaderTurn, strconv.FormatUint(id.turn, 10))
		e.closingHeaders += 2
	}
	return e
}

// overhead bounds the size of a record batch with one record, without key and value.
func (e *recordEncoder) overhead() int {
	return batchHeader + varRecord + len(e.common) + len(e.closing) + varHeaders + maxReservedKey
}

// bound returns an upper bound of the size of the record that append writes.
func (e *recordEncoder) bound(m *message.Message) int {
	return varRecord + len(e.common) + varHeaders + maxReservedKey + len(m.Key) + len(m.Value)
}

// append writes a message as record number i of a batch. first is the time of the batch's first
// record and at is the time of this one, in ms. last says that no other record follows.
func (e *recordEncoder) append(dst []byte, m *message.Message, first, at int64, i int, last bool) []byte {
	n := e.commonHeaders + e.own(m, at)
	if last {
		e.headers = append(e.headers, e.closing...)
		n += e.closingHeaders
	}
	prefix, key := e.key(m)
	return appendRecord(dst, at-first, i, prefix, key, m.Value, n, e.common, e.headers)
}

// own encodes the message's own headers and returns their number. Facts that are in the value are
// repeated only if the value isn't a whole line.
func (e *recordEncoder) own(m *message.Message, at int64) int {
	h := appendHeader(e.headers[:0], HeaderType, string(m.Kind))
	var text [64]byte
	h = appendHeader(h, HeaderPosition, m.Position.Append(text[:0]))
	h = appendHeader(h, HeaderSeq, strconv.AppendUint(text[:0], uint64(m.Seq), 10))
	h = appendHeader(h, HeaderOf, strconv.AppendUint(text[:0], uint64(m.Of), 10))
	n := 4
	if m.Total != 0 {
		h = appendHeader(h, HeaderPartOffset, strconv.AppendUint(text[:0], m.Offset, 10))
		h = appendHeader(h, HeaderPartTotal, strconv.AppendUint(text[:0], m.Total, 10))
		n += 2
	}
	if m.Total != 0 || m.Value == nil || m.Kind == message.State {
		h = appendHeader(h, HeaderPrevPosition, m.Prev.Append(text[:0]))
		h = appendHeader(h, HeaderChain, m.Chain.String())
		n += 2
		if m.History != 0 {
			h = appendHeader(h, HeaderHistory, m.History.Append(text[:0]))
			n++
		}
	}
	if m.Total != 0 || m.Value == nil || at != ms(m.Time) {
		h = appendHeader(h, HeaderTime, strconv.AppendInt(text[:0], m.Time, 10))
		n++
	}
	e.headers = h
	return n
}

// farthest is the largest distance between a record's time and the time of writing. Kafka uses the
// records' times to expire things. If old events kept their times, the broker would forget the
// batch's producer (producer.id.expiration.ms, 1 day). Earlier owners would then no longer be
// fenced, and repeats would no longer be recognized. It would also delete records that nobody has
// read yet (retention.ms). Kafka refuses times that are an hour ahead.
const farthest = 30 * time.Minute

// recordTime returns the time of a message's record in ms: the event's time, moved to at most
// farthest from now.
func recordTime(m *message.Message, now time.Time) int64 {
	return min(max(ms(m.Time), now.Add(-farthest).UnixMilli()), now.Add(farthest).UnixMilli())
}

func ms(ns int64) int64 { return ns / int64(time.Millisecond) }

// key returns the record's key in two pieces. On a compacted topic only the last record of a key
// survives, so records that must survive together need different keys.
func (e *recordEncoder) key(m *message.Message) (prefix string, key []byte) {
	switch {
	case !e.compacted:
		return "", m.Key
	case m.Key == nil && m.Kind == message.Change: // a range of keys: no change may replace another
		return fmt.Sprintf("%s%s.%d/%d%s", rangePrefix, m.Position, m.Seq, m.Offset, e.keySuffix), nil
	case m.Key == nil:
		return reservedKey(string(m.Kind)) + e.keySuffix, nil
	case m.Expiry:
		return expiryPrefix, m.Key
	case m.Offset != 0:
		return partPrefix + strconv.FormatUint(m.Offset, 10) + "/", m.Key
	}
	return "", m.Key
}

// fence encodes a record without content. It only announces the new writer.
func (e *recordEncoder) fence(dst []byte) []byte {
	e.headers = append(appendHeader(e.headers[:0], HeaderType, typeFence), e.closing...)
	return appendRecord(dst, 0, 0, e.fenceKey, nil, nil, e.commonHeaders+1+e.closingHeaders, e.common, e.headers)
}

func appendRecord(dst []byte, delta int64, i int, prefix string, key, value []byte, headers int, common, own []byte) []byte {
	keySize := len(prefix) + len(key)
	if key == nil && prefix == "" {
		keySize = -1
	}
	valueSize := len(value)
	if value == nil {
		valueSize = -1
	}
	size := 1 + varintSize(delta) + varintSize(int64(i)) + varintSize(int64(keySize)) + max(keySize, 0) +
		varintSize(int64(valueSize)) + max(valueSize, 0) + varintSize(int64(headers)) + len(common) + len(own)
	dst = binary.AppendVarint(dst, int64(size))
	dst = append(dst, 0)
	dst = binary.AppendVarint(dst, delta)
	dst = binary.AppendVarint(dst, int64(i))
	dst = binary.AppendVarint(dst, int64(keySize))
	dst = append(append(dst, prefix...), key...)
	dst = binary.AppendVarint(dst, int64(valueSize))
	dst = append(dst, value...)
	dst = binary.AppendVarint(dst, int64(headers))
	return append(append(dst, common...), own...)
}

func appendHeader[T string | []byte](dst []byte, name string, value T) []byte {
	dst = append(binary.AppendVarint(dst, int64(len(name))), name...)
	return append(binary.AppendVarint(dst, int64(len(value))), value...)
}

// varintSize returns the number of bytes that binary.AppendVarint writes.
func varintSize(v int64) int {
	u := uint64(v)<<1 ^ uint64(v>>63)
	n := 1
	for ; u >= 1<<7; u >>= 7 {
		n++
	}
	return n
}
