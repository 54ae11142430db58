package kafka

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/rawproduce"
)

const (
	leastProduce = 3 // the first version with record batches of format 2
	mostProduce  = 8 // the last version that parseProduced can read
)

// produceHeader encodes the part of a Produce request that precedes its record batch. size is the
// batch's. kafka-go would copy the batch, so it only gets the batch's length.
func produceHeader(topic string, partition uint32, size int, version int16, id int32) ([]byte, error) {
	length := bytes.NewReader(be.AppendUint32(nil, uint32(size)))
	request := &rawproduce.Request{Acks: int16(kafkago.RequireAll), Timeout: int32(ackTimeout.Milliseconds()),
		Topics: []rawproduce.RequestTopic{{Topic: topic, Partitions: []rawproduce.RequestPartition{{
			Partition: int32(partition), RecordSet: protocol.RawRecordSet{Reader: length}}}}}}
	var b bytes.Buffer
	if err := protocol.WriteRequest(&b, version, id, clientID, request); err != nil {
		return nil, err
	}
	be.PutUint32(b.Bytes(), uint32(b.Len()-4+size))
	return b.Bytes(), nil
}

// produced is the answer for one partition.
type produced struct {
	code      int16
	message   string
	offset    int64
	throttled time.Duration
}

// produce sends a record batch to the leader of a partition. The caller has called bound.
func (c *conn) produce(topic string, partition uint32, version int16, batch []byte) error {
	c.correlation++
	header, err := produceHeader(topic, partition, len(batch), version, c.correlation)
	if err == nil {
		_, err = (&net.Buffers{header, batch}).WriteTo(c.Conn)
	}
	return err
}

// produced reads the answer to the Produce request with this number.
func (c *conn) produced(ctx context.Context, request int32, version int16) (produced, error) {
	frame, err := c.answerTo(ctx, request, maxAnswer)
	if err != nil {
		return produced{}, err
	}
	return parseProduced(frame, version)
}

func parseProduced(frame []byte, version int16) (p produced, err error) {
	w := wire{b: frame}
	w.take(answerHeader)
	topics := w.count()
	w.string()
	partitions := w.count()
	w.int32()
	p.code = w.int16()
	p.offset = w.int64()
	w.int64() // time of the append
	if version >= 5 {
		w.int64() // the log's first offset
	}
	if version >= 8 {
		for n := w.count(); n > 0 && !w.short; n-- {
			w.int32()
			if text := w.string(); text != "" {
				p.message = text
			}
		}
		if text := w.string(); text != "" {
			p.message = text
		}
	}
	p.throttled = time.Duration(w.int32()) * time.Millisecond
	if w.short || topics != 1 || partitions != 1 {
		return p, fmt.Errorf("%w (%w)", errShort, errNotKafka)
	}
	return p, nil
}

// err returns the broker's refusal, or nil.
func (p *produced) err() error {
	e := code(p.code)
	if e != nil && p.message != "" {
		return fmt.Errorf("%w: %s", e, p.message)
	}
	return e
}
