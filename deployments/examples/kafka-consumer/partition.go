package main

import (
	"bytes"
	"fmt"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/murmur3"
)

// partition is the result of one Kafka partition's messages so far. It has one stream, until the namespace grows
// while the topic keeps its partitions.
type partition struct {
	streams map[source]*stream
	// next is the offset after the last message. behind says that the topic has messages from there on.
	next   int64
	behind bool
}

// source is a partition of the namespace. It is zero for one that has the Kafka partition to itself.
type source struct {
	number, partitions uint32
	hash               string
}

// take passes a message to its stream, and returns the applied line or nil.
func (p *partition) take(m *kafka.Message) ([]byte, error) {
	if p.behind = m.Offset+1 < m.HighWaterMark; m.Offset < p.next {
		return nil, nil // a rebalance repeats the messages that weren't committed, even those of an earlier history
	}
	p.next = m.Offset + 1
	headers := map[string]string{}
	for _, h := range m.Headers {
		headers[h.Key] = string(h.Value)
	}
	from, err := sourceOf(headers)
	if err != nil {
		return nil, err
	}
	if p.streams[from] == nil {
		p.streams[from] = p.inherit(from)
	}
	return p.streams[from].take(m, headers)
}

// inherit returns a new stream with the keys that it gets from its ancestors. All their changes have come before.
func (p *partition) inherit(child source) *stream {
	s := &stream{whole: p.streams[source{}] != nil}
	for from, earlier := range p.streams {
		if from.partitions < child.partitions {
			s.state.Take(&earlier.state, child.has)
			s.whole = s.whole && earlier.whole
		}
	}
	return s
}

func sourceOf(headers map[string]string) (from source, err error) {
	if headers["partitions"] == "" {
		return source{}, nil
	}
	from.hash = headers["partition-hash"]
	_, err = fmt.Sscan(headers["partition"]+" "+headers["partitions"], &from.number, &from.partitions)
	return from, err
}

// has reports whether a key belongs to the partition.
func (s source) has(key []byte) bool {
	if s.hash == "murmur3" {
		return murmur3.Sum32(key)%s.partitions == s.number
	}
	return slot(key)*s.partitions/slots == s.number
}

const slots = 16384

// slot returns a key's hash slot in Redis Cluster: the CRC-16/XMODEM of its hash tag, or of the whole key.
func slot(key []byte) uint32 {
	_, rest, _ := bytes.Cut(key, []byte("{"))
	if tag, _, closed := bytes.Cut(rest, []byte("}")); closed && len(tag) > 0 {
		key = tag
	}
	var crc uint16
	for _, b := range key {
		crc ^= uint16(b) << 8
		for range 8 {
			crc = crc<<1 ^ 0x1021*(crc>>15)
		}
	}
	return uint32(crc) % slots
}
