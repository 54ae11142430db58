package kafka

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/fetch"
)

const (
	leastFetch = 4  // the first version with record batches of format 2
	mostFetch  = 11 // the last version that parseFetched can read
	// delaysAfterAnswer is the first version in which a quota's delay follows the answer, instead of preceding it.
	delaysAfterAnswer = 8
	// fetchBytes is the size of one fetch, unless a single batch is larger.
	fetchBytes = 1 << 20
	// maxFetched bounds an answer: the largest possible batch and its surroundings.
	maxFetched = maxBatchBytes + pollBytes + 1<<16
)

// errCorrupt says that a broker returned damaged data.
var errCorrupt = errors.New("corrupt record batch")

// wanted asks for the records of a partition from an offset on. The answer exceeds bytes only if
// its first record batch does.
type wanted struct {
	place
	leader leader
	offset int64
	bytes  int
}

// fetched is the answer for one partition.
type fetched struct {
	end     int64 // the offset after the partition's last record
	batches []byte
	err     error // the broker's refusal
}

// fetch asks for the records of several different partitions, with a limit of bytes for all together. It waits up to
// wait for the first. The broker serves them in the given order. delay is how long it wants no further request; if a
// quota has refused this one, the answer has no partition.
func (c *conn) fetch(ctx context.Context, wants []wanted, bytes int, wait time.Duration,
) (all map[place]fetched, delay time.Duration, err error) {
	version, err := c.version(protocol.Fetch, leastFetch, mostFetch)
	if err != nil {
		return nil, 0, err
	}
	request := &fetch.Request{ReplicaID: -1, MaxWaitTime: int32(wait.Milliseconds()), MinBytes: 1,
		MaxBytes: int32(bytes), SessionEpoch: -1}
	for i, w := range wants {
		if i == 0 || w.topic != wants[i-1].topic {
			request.Topics = append(request.Topics, fetch.RequestTopic{Topic: w.topic})
		}
		t := &request.Topics[len(request.Topics)-1]
		// Without the epoch, a former leader would serve the fetch as a follower, however far it lags.
		t.Partitions = append(t.Partitions, fetch.RequestPartition{
			Partition: int32(w.partition), CurrentLeaderEpoch: w.leader.epoch,
			FetchOffset: w.offset, LogStartOffset: -1, PartitionMaxBytes: int32(w.bytes),
		})
	}
	frame, err := c.exchange(ctx, maxFetched, func(id int32) error {
		return protocol.WriteRequest(c, version, id, clientID, request)
	})
	if err != nil {
		return nil, 0, err
	}
	if all, delay, err = parseFetched(frame, version); version < delaysAfterAnswer {
		delay = 0
	}
	return all, delay, err
}

// parseFetched decodes an answer without its records. kafka-go would uncompress all of them into
// memory, skip damaged batches that follow a whole one, and forget each batch's last offset.
func parseFetched(frame []byte, version int16) (map[place]fetched, time.Duration, error) {
	w := wire{b: frame}
	w.take(answerHeader)
	delay := time.Duration(max(w.int32(), 0)) * time.Millisecond
	var whole int16
	if version >= 7 {
		whole = w.int16()
		w.int32() // session
	}
	if err := code(whole); err != nil {
		return nil, 0, err
	}
	all := map[place]fetched{}
	for topics := w.count(); topics > 0 && !w.short; topics-- {
		topic := w.string()
		for n := w.count(); n > 0 && !w.short; n-- {
			partition := uint32(w.int32())
			all[place{topic, partition}] = parsePartition(&w, version)
		}
	}
	if w.short {
		return nil, 0, fmt.Errorf("%w (%w)", errShort, errNotKafka)
	}
	return all, delay, nil
}

func parsePartition(w *wire, version int16) (f fetched) {
	if f.err = code(w.int16()); f.err == kafkago.OffsetOutOfRange {
		f.err = errOffset
	}
	f.end = w.int64()
	w.int64() // last stable offset
	if version >= 5 {
		w.int64() // first offset
	}
	for n := w.count(); n > 0 && !w.short; n-- { // aborted transactions, of which we have none
		w.take(16)
	}
	if version >= 11 {
		w.int32() // preferred replica
	}
	f.batches = w.bytes()
	return f
}

// errOffset says that an offset doesn't exist yet, or no longer exists.
var errOffset = errors.New("the topic doesn't have that offset")

// batchInfo has the fields of a record batch's header that reading needs.
type batchInfo struct {
	offset, next int64 // of the first record, and after the last one
	leaderEpoch  int32 // of the leader that has appended it
	producer     producer
	time         int64
	compression  Compression
	control      bool
	count        int32
	records      []byte
}

// cutBatch splits off the first batch of b. It returns false at the end, where the broker may have
// cut off a batch.
func cutBatch(b []byte) (batch batchInfo, rest []byte, ok bool, err error) {
	if len(b) < batchHeader {
		return batch, nil, false, nil
	}
	size := int64(be.Uint32(b[atLength:])) + atLeaderEpoch
	if size > int64(len(b)) {
		return batch, nil, false, nil
	}
	offset := int64(be.Uint64(b))
	if b[atMagic] != magic {
		return batch, nil, false, fmt.Errorf("offset %d: %w: message format %d: want 2", offset, errCorrupt, b[atMagic])
	}
	if size < batchHeader {
		return batch, nil, false, fmt.Errorf("offset %d: %w: of %d bytes", offset, errCorrupt, size)
	}
	b, rest = b[:size], b[size:]
	if sum := be.Uint32(b[atCRC:]); sum != crc32.Checksum(b[atAttributes:], castagnoli) {
		return batch, nil, false, fmt.Errorf("offset %d: %w: its checksum doesn't match", offset, errCorrupt)
	}
	attributes := be.Uint16(b[atAttributes:])
	return batchInfo{
		offset:      offset,
		next:        offset + int64(be.Uint32(b[atLastDelta:])) + 1,
		leaderEpoch: int32(be.Uint32(b[atLeaderEpoch:])),
		producer:    producer{int64(be.Uint64(b[atProducerID:])), int16(be.Uint16(b[atProducerEpoch:])), int32(be.Uint32(b[atSequence:]))},
		time:        int64(be.Uint64(b[atFirstTime:])),
		compression: Compression(attributes & compressionBits),
		control:     attributes&controlBit != 0,
		count:       int32(be.Uint32(b[atCount:])),
		records:     b[batchHeader:],
	}, rest, true, nil
}
