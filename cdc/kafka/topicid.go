package kafka

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"github.com/segmentio/kafka-go/protocol"
)

// Metadata requests that return a topic's id are encoded by hand, because kafka-go supports only
// versions up to 8.
//
//	length (4), 3 (2), version (2), number of the request (4), client id (2+n), no tags (1)
//	1 topic (1), its id, zero (16), its name (varint n+1, n), no tags (1)
//	create if missing: no (1), include permissions: no (1), no tags (1)
const (
	leastTopicID = 11
	mostTopicID  = 12
	topicIDBytes = 16
)

// topicID returns the id that tells a topic from an earlier one with the same name, in hexadecimal
// digits. It is "" if the brokers have no such ids.
func (cl *cluster) topicID(ctx context.Context, topic string) (id string, err error) {
	err = cl.withAny(ctx, func(c *conn) (err error) {
		id, err = c.topicID(ctx, topic)
		return err
	})
	return id, err
}

func (c *conn) topicID(ctx context.Context, topic string) (string, error) {
	version, err := c.version(protocol.Metadata, leastTopicID, mostTopicID)
	if err != nil {
		return "", nil
	}
	frame, err := c.exchange(ctx, nil, maxAnswer, func(id int32) error {
		_, err := c.Write(topicIDRequest(topic, version, id))
		return err
	})
	if err != nil {
		return "", err
	}
	return parseTopicID(frame)
}

func topicIDRequest(topic string, version int16, correlation int32) []byte {
	b := be.AppendUint32(nil, 0)
	b = be.AppendUint16(b, uint16(protocol.Metadata))
	b = be.AppendUint16(b, uint16(version))
	b = be.AppendUint32(b, uint32(correlation))
	b = append(be.AppendUint16(b, uint16(len(clientID))), clientID...)
	b = append(b, 0, 2)
	b = append(b, make([]byte, topicIDBytes)...)
	b = append(binary.AppendUvarint(b, uint64(len(topic)+1)), topic...)
	b = append(b, 0, 0, 0, 0)
	be.PutUint32(b, uint32(len(b)-4))
	return b
}

func parseTopicID(frame []byte) (string, error) {
	w := wire{b: frame}
	w.take(answerHeader)
	w.tags()
	w.int32() // throttled
	for n := w.compact(); n > 0 && !w.short; n-- {
		w.int32()           // a broker's number
		w.take(w.compact()) // host
		w.int32()           // port
		w.take(w.compact()) // rack
		w.tags()
	}
	w.take(w.compact()) // the cluster's id
	w.int32()           // the controller
	topics := w.compact()
	refused := w.int16()
	w.take(w.compact()) // name
	id := w.take(topicIDBytes)
	if w.short || topics != 1 {
		return "", fmt.Errorf("%w (%w)", errShort, errNotKafka)
	}
	return hex.EncodeToString(id), code(refused)
}
