package drills

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/zankv/zankv/cdc/base/database"
)

// bridge connects the network in memory to a real broker. The virtual clock stands still while the broker works
// on a request, so the bridge does the waiting of a fetch itself.
type bridge struct {
	d      *drill
	broker string
	topics map[string]string // by source
	// refused, unless it is nil, is part of the names of topics that nobody can read or write. Their metadata is served.
	refused atomic.Pointer[string]
}

func (d *drill) bridgeTo(broker string) *bridge {
	b := &bridge{d: d, broker: broker, topics: map[string]string{"dc-a": rand.Text(), "dc-b": rand.Text()}}
	l := sure(d.office.Listen(broker))(d)
	d.Cleanup(func() { l.Close() })
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go b.serve(client)
		}
	}()
	return b
}

func (b *bridge) uri(cluster string) string { return "kafka://" + b.broker + "/" + b.topics[cluster] }

func readFrame(from io.Reader) ([]byte, error) {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(from, frame); err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	_, err := io.ReadFull(from, frame[4:])
	return frame, err
}

func (b *bridge) exchange(broker net.Conn, request []byte) []byte {
	sure(broker.Write(request))(b.d)
	return sure(readFrame(broker))(b.d)
}

func (b *bridge) serve(client net.Conn) {
	defer client.Close()
	broker := sure(net.Dial("tcp", b.broker))(b.d)
	defer broker.Close()
	for request, err := readFrame(client); err == nil; request, err = readFrame(client) {
		// Size, key, version, correlation id, and the client's id with its length precede the body.
		asked := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(request[4:])))
		asked.SetVersion(int16(binary.BigEndian.Uint16(request[6:])))
		body := request[14+max(int16(binary.BigEndian.Uint16(request[12:])), 0):]
		if asked.IsFlexible() {
			body = body[1:]
		}
		name := b.refused.Load()
		if name != nil && asked.Key() < kmsg.Metadata.Int16() && bytes.Contains(body, []byte(*name)) {
			return
		}
		if fetch, ok := asked.(*kmsg.FetchRequest); ok {
			b.d.must(fetch.ReadFrom(body))
			pass(min(time.Duration(fetch.MaxWaitMillis)*time.Millisecond, time.Second/2))
			fetch.MaxWaitMillis = 0
			fetch.AppendTo(body[:0])
		}
		answer := b.exchange(broker, request)
		if create, ok := asked.(*kmsg.CreateTopicsRequest); ok && create.ReadFrom(body) == nil && !create.ValidateOnly {
			for _, topic := range create.Topics {
				b.awaitPartitions(broker, topic.Topic, 1)
			}
		}
		if add, ok := asked.(*kmsg.CreatePartitionsRequest); ok && add.ReadFrom(body) == nil && !add.ValidateOnly {
			for _, topic := range add.Topics {
				b.awaitPartitions(broker, topic.Topic, int(topic.Count))
			}
		}
		client.Write(answer) // the next read fails, too
	}
}

func (b *bridge) ask(broker net.Conn, request kmsg.Request) kmsg.Response {
	request.SetVersion(1)
	answer := request.ResponseKind()
	b.d.must(answer.ReadFrom(b.exchange(broker, kmsg.NewRequestFormatter().AppendRequest(nil, request, 0))[8:]))
	return answer
}

// partitions counts those of a topic that the broker knows, and those that it serves.
func (b *bridge) partitions(broker net.Conn, topic string) (known, served int) {
	asked := kmsg.ListOffsetsRequestTopic{Topic: topic}
	for n := range int32(16) {
		asked.Partitions = append(asked.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: n, Timestamp: -1})
	}
	request := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{asked}}
	const unknown = 3 // the error code for a topic or a partition that doesn't exist
	for _, p := range b.ask(broker, request).(*kmsg.ListOffsetsResponse).Topics[0].Partitions {
		if p.ErrorCode != unknown {
			known++
		}
		if p.ErrorCode == 0 {
			served++
		}
	}
	return known, served
}

// awaitPartitions holds the clock until a topic serves at least so many partitions, or with 0 until it is gone.
// The broker answers before either is so.
func (b *bridge) awaitPartitions(broker net.Conn, topic string, least int) {
	for {
		if known, served := b.partitions(broker, topic); known == served && served >= least && (least > 0 || known == 0) {
			return
		}
	}
}

// deleteLogs deletes the topics with the changes of a cluster that is rebuilt. If the cluster has died right
// after a growth, its other topics lack partitions, and the syncer asks the operator to add them.
func (b *bridge) deleteLogs(cluster string, databases, partitions int) {
	broker := sure(net.Dial("tcp", b.broker))(b.d)
	defer broker.Close()
	for db := range databases {
		topic := b.topics[cluster] + ".log." + database.Name("default", db)
		b.ask(broker, &kmsg.DeleteTopicsRequest{TopicNames: []string{topic}, TimeoutMillis: 60000})
		b.awaitPartitions(broker, topic, 0)
		topic = strings.Replace(topic, ".log.", ".state.", 1)
		if known, _ := b.partitions(broker, topic); known > 0 && known < partitions {
			more := []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: int32(partitions)}}
			b.ask(broker, &kmsg.CreatePartitionsRequest{Topics: more, TimeoutMillis: 60000})
			b.awaitPartitions(broker, topic, partitions)
		}
	}
}
