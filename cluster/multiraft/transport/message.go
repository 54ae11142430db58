package transport

import (
	"encoding/binary"

	"go.etcd.io/etcd/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
)

// The payload of a frame of messages. The frame's header holds the number of messages, which follow
// each other:
//
//	uvarint  group
//	uvarint  n, the length of the message
//	n bytes  raftpb.Message in protobuf
const (
	// frameTarget is the largest payload of a frame with several messages. Such a frame fits into
	// one small buffer at both ends. A larger message gets its own frame.
	frameTarget = min(chunkSize, readBuffer) - headerSize
	// maxFrameMessages limits the memory that a small frame can expand to.
	maxFrameMessages = 4096
)

// Message is a raft message of one group.
type Message struct {
	Group uint64
	raftpb.Message
}

// encodedSize returns the number of bytes that a message takes in a payload. body is the size of
// its protobuf.
func encodedSize(group uint64, body int) int {
	return protowire.SizeVarint(group) + protowire.SizeVarint(uint64(body)) + body
}

// putMessage encodes m at the start of b and returns the number of bytes written. body is the size
// of its protobuf.
func putMessage(b []byte, m *Message, body int) (int, error) {
	n := binary.PutUvarint(b, m.Group)
	n += binary.PutUvarint(b[n:], uint64(body))
	got, err := m.Message.MarshalToSizedBuffer(b[n : n+body])
	if err != nil {
		return 0, err
	}
	return n + got, nil
}

// decodeMessages appends the count messages in payload to dst. It copies the data, so payload may
// be reused.
func decodeMessages(dst []Message, payload []byte, count uint16) ([]Message, error) {
	if count == 0 || count > maxFrameMessages {
		return dst, corruptf("frame with %d messages, want 1 to %d", count, maxFrameMessages)
	}
	for i := range count {
		group, body, rest, ok := cutMessage(payload)
		if !ok {
			return dst, corruptf("message %d of %d: %d bytes left are too few", i, count, len(payload))
		}
		dst = append(dst, Message{Group: group})
		if err := dst[len(dst)-1].Message.Unmarshal(body); err != nil {
			return dst, corruptf("message %d of %d, group %d: %v", i, count, group, err)
		}
		payload = rest
	}
	if len(payload) != 0 {
		return dst, corruptf("%d bytes behind the last of %d messages", len(payload), count)
	}
	return dst, nil
}

func cutMessage(b []byte) (group uint64, body, rest []byte, ok bool) {
	group, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil, nil, false
	}
	b = b[n:]
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return 0, nil, nil, false
	}
	b = b[n:]
	return group, b[:size], b[size:], true
}
