package partition

import (
	"encoding/binary"

	"github.com/zankv/zankv/cluster/command"
)

// The receipts of an entry are a sequence of items. write_ticket.go decides which replies get one. Numbers are unsigned
// varints, unless their size is given:
//
//	0 sender          the following lanes are those of this sender (8 bytes, little-endian)
//	1 number first    the following replies are those of this lane, from its request number first on
//	2                 a reply that was too large
//	n reply           n > 2: a reply of n-2 bytes
//
// A second reply to a request replaces the first. No ticket has the number 0, so release 1.5.0 skips that lane. Its
// "reply" holds the messages that the request of the next reply has published. Each message is:
//
//	flags             1 byte: bit 0 for a shard channel, and a command.Loss above it
//	size channel
//	size payload
const (
	itemSender  = 0
	itemLane    = 1
	itemNoReply = 2

	messagesLane = 0
)

// Receipts don't count as bytes of the event, so they don't change which commands fit. These limits and mostBacklog
// keep those of one entry within the room that limits.Message has beyond the largest event.
const (
	// receiptReply is the largest reply that is logged. It also bounds the messages of a request.
	receiptReply = 1 << 20
	// batchReceipts closes a batch to further commands.
	batchReceipts = 1 << 20
)

// receipts are those of one batch.
type receipts struct {
	data []byte
	last *command.Ticket // of the last reply
}

func (r *receipts) full() bool { return len(r.data) >= batchReceipts }

// add adds the reply to a lane's request with the given number. The lane's last reply in this batch must be that of
// the request before.
func (r *receipts) add(t *command.Ticket, number int, reply []byte, published []command.Publication) {
	if r.last == nil || r.last.Sender != t.Sender {
		r.data = binary.LittleEndian.AppendUint64(append(r.data, itemSender), t.Sender)
	}
	if len(published) > 0 {
		r.beginLane(messagesLane, 0)
		r.addReply(encodeMessages(published))
	}
	if r.last != t || len(published) > 0 {
		r.beginLane(t.Number, number)
	}
	if r.last = t; len(reply) > receiptReply {
		reply = nil
	}
	r.addReply(reply)
}

func (r *receipts) beginLane(number uint64, first int) {
	r.data = binary.AppendUvarint(binary.AppendUvarint(append(r.data, itemLane), number), uint64(first))
}

func (r *receipts) addReply(reply []byte) {
	r.data = append(binary.AppendUvarint(r.data, itemNoReply+uint64(len(reply))), reply...)
}

// messageBytes returns at least the encoded size of some messages.
func messageBytes(published []command.Publication) (n int) {
	const flagsAndSizes = 9
	for i := range published {
		n += flagsAndSizes + len(published[i].Channel) + len(published[i].Message)
	}
	return n
}

// encodeMessages leaves out as much as it must to stay within receiptReply.
func encodeMessages(published []command.Publication) []byte {
	if messageBytes(published) > receiptReply {
		published = command.WithoutMessages(published)
	}
	if messageBytes(published) > receiptReply {
		published = []command.Publication{{Loss: command.ChannelsLost}}
	}
	data := make([]byte, 0, messageBytes(published))
	for _, p := range published {
		flags := byte(p.Loss) << 1
		if p.Sharded {
			flags |= 1
		}
		data = append(binary.AppendUvarint(append(data, flags), uint64(len(p.Channel))), p.Channel...)
		data = append(binary.AppendUvarint(data, uint64(len(p.Message))), p.Message...)
	}
	return data
}

// decodeMessages returns messages that point into data, or false if it is malformed.
func decodeMessages(data []byte) (published []command.Publication, ok bool) {
	for len(data) > 0 {
		p := command.Publication{Sharded: data[0]&1 != 0, Loss: command.Loss(data[0] >> 1)}
		data = data[1:]
		for _, text := range [...]*[]byte{&p.Channel, &p.Message} {
			size, n := binary.Uvarint(data)
			if n <= 0 || size > uint64(len(data)-n) {
				return nil, false
			}
			*text, data = data[n:][:size], data[n:][size:]
		}
		published = append(published, p)
	}
	return published, true
}

// receipt is one logged reply. Its slices point into the entry.
type receipt struct {
	sender, lane, request uint64
	reply                 []byte // empty if it was too large
	messages              []byte // for decodeMessages
}

// readReceipts visits the receipts of an entry. It returns false if they are malformed, or if visit does.
func readReceipts(data []byte, visit func(*receipt) bool) (ok bool) {
	number := func() uint64 {
		v, n := binary.Uvarint(data)
		ok = ok && n > 0
		data = data[max(n, 0):]
		return v
	}
	var r receipt
	for ok = true; ok && len(data) > 0; {
		switch item := number(); {
		case !ok:
		case item == itemSender && len(data) >= 8:
			r.sender, data = binary.LittleEndian.Uint64(data), data[8:]
		case item == itemLane:
			r.lane = number()
			r.request = number()
		case item < itemNoReply || item-itemNoReply > uint64(len(data)):
			return false
		case r.lane == messagesLane:
			r.messages, data = data[:item-itemNoReply], data[item-itemNoReply:]
		default:
			r.reply, data = data[:item-itemNoReply], data[item-itemNoReply:]
			ok = visit(&r)
			r.request, r.messages = r.request+1, nil
		}
	}
	return ok
}
