package kafka

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/metadata"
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
	// leastLeaderEpoch is the first version whose answer has leader epochs.
	leastLeaderEpoch = 7
)

// lookUp asks the broker for a topic. It returns the topic's id too, which is "" before Kafka 2.8.
func (c *conn) lookUp(ctx context.Context, topic string) (m *metadata.Response, id string, err error) {
	version, err := c.version(protocol.Metadata, leastTopicID, mostTopicID)
	if err != nil {
		m, err = c.lookUpWithoutID(ctx, topic)
		return m, "", err
	}
	frame, err := c.exchange(ctx, maxAnswer, func(id int32) error {
		_, err := c.Write(lookUpRequest(topic, version, id))
		return err
	})
	if err != nil {
		return nil, "", err
	}
	if m, id, err = parseLookUp(frame); err == nil {
		c.noteDelay(time.Duration(m.ThrottleTimeMs) * time.Millisecond)
	}
	return m, id, err
}

func (c *conn) lookUpWithoutID(ctx context.Context, topic string) (*metadata.Response, error) {
	m, err := c.describe(ctx, topic, false)
	if err == nil && c.versions[protocol.Metadata].max < leastLeaderEpoch {
		for i := range m.Topics[0].Partitions {
			m.Topics[0].Partitions[i].LeaderEpoch = -1 // a broker may refuse a fetch with 0
		}
	}
	return m, err
}

// describe asks for a topic without its id. If rights is set, the answer also has the user's rights to the topic.
func (c *conn) describe(ctx context.Context, topic string, rights bool) (*metadata.Response, error) {
	request := &metadata.Request{TopicNames: []string{topic}, IncludeTopicAuthorizedOperations: rights}
	answer, err := c.roundTrip(ctx, request)
	if err != nil {
		return nil, err
	}
	m := answer.(*metadata.Response)
	if len(m.Topics) != 1 {
		return nil, fmt.Errorf("asked for topic %s, the broker told of %d", topic, len(m.Topics))
	}
	return m, nil
}

func lookUpRequest(topic string, version int16, correlation int32) []byte {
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

// parseLookUp decodes the brokers, and the topic with the leaders of its partitions.
func parseLookUp(frame []byte) (*metadata.Response, string, error) {
	w := wire{b: frame}
	w.take(answerHeader)
	w.tags()
	m := &metadata.Response{ThrottleTimeMs: w.int32()}
	for n := w.compact(); n > 0 && !w.short; n-- {
		b := metadata.ResponseBroker{NodeID: w.int32(), Host: string(w.take(w.compact())), Port: w.int32()}
		m.Brokers = append(m.Brokers, b)
		w.take(w.compact()) // rack
		w.tags()
	}
	m.ClusterID = string(w.take(w.compact()))
	w.int32() // the controller
	topics := w.compact()
	t := metadata.ResponseTopic{ErrorCode: w.int16(), Name: string(w.take(w.compact()))}
	id := w.take(topicIDBytes)
	w.take(1) // whether it is internal
	for n := w.compact(); n > 0 && !w.short; n-- {
		t.Partitions = append(t.Partitions, metadata.ResponsePartition{
			ErrorCode: w.int16(), PartitionIndex: w.int32(), LeaderID: w.int32(), LeaderEpoch: w.int32(),
		})
		for range 3 { // all replicas, those in sync, and those that are offline
			w.take(4 * w.compact())
		}
		w.tags()
	}
	if w.short || topics != 1 {
		return nil, "", fmt.Errorf("%w (%w)", errShort, errNotKafka)
	}
	m.Topics = []metadata.ResponseTopic{t}
	return m, hex.EncodeToString(id), nil
}
