package partition

import (
	"encoding/binary"

	"github.com/zankv/zankv/cluster/command"
)

// When a forwarded request changes something, its reply goes into the same entry, as a receipt. So do the replies of
// the lane's earlier requests that aren't logged yet: run again, a read would see the later write. Thus the committed
// receipts of a lane are the replies of its first requests, and all other requests took no effect.
//
// The receipts of an entry are a sequence of items. Numbers are unsigned varints, unless their size is given:
//
//	0 sender          the following lanes are those of this sender (8 bytes, little-endian)
//	1 number first    the following replies are those of this lane, from its request number first on
//	2                 a reply that was too large
//	n reply           n > 2: a reply of n-2 bytes
const (
	itemSender  = 0
	itemLane    = 1
	itemNoReply = 2
)

// Receipts don't count as bytes of the event, so they don't change which commands fit. These limits keep those of one
// entry within the room that limits.Message has beyond the largest event.
const (
	// receiptReply is the largest reply that is logged.
	receiptReply = 1 << 20
	// receiptBacklog bounds the replies of requests that changed nothing, and would be logged with a later write.
	receiptBacklog = 256 << 10
	// batchReceipts closes a batch to further commands.
	batchReceipts = 1 << 20
)

// receipts are those of one batch.
type receipts struct {
	data []byte
	last *command.Ticket // of the last reply
}

func (r *receipts) full() bool { return len(r.data) >= batchReceipts }

// add adds the reply to a lane's request with the given number. The lane's last reply must be that of the request
// before.
func (r *receipts) add(t *command.Ticket, number int) {
	if r.last == nil || r.last.Sender != t.Sender {
		r.data = binary.LittleEndian.AppendUint64(append(r.data, itemSender), t.Sender)
	}
	if r.last != t {
		r.data = binary.AppendUvarint(binary.AppendUvarint(append(r.data, itemLane), t.Number), uint64(number))
	}
	r.last = t
	reply := t.Requests[number].Reply.Buf
	if len(reply) > receiptReply {
		reply = nil
	}
	r.data = append(binary.AppendUvarint(r.data, itemNoReply+uint64(len(reply))), reply...)
}

// receipt is one logged reply.
type receipt struct {
	sender, lane, request uint64
	reply                 []byte // points into the entry; empty if it was too large
}

// readReceipts visits the receipts of an entry. It returns false if they are malformed.
func readReceipts(data []byte, visit func(*receipt)) (ok bool) {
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
		case item >= itemNoReply && item-itemNoReply <= uint64(len(data)):
			r.reply, data = data[:item-itemNoReply], data[item-itemNoReply:]
			visit(&r)
			r.request++
		default:
			return false
		}
	}
	return ok
}

// ticketed is a lane's progress with its receipts. Its ticket is nil unless the lane needs them.
type ticketed struct {
	ticket  *command.Ticket
	logged  int // the number of requests whose replies are in a batch
	reached int // the number of the request whose turn it is
	backlog int // bytes of the replies between these two
}

// reach notes that it is the turn of req, and returns the bytes of the earlier replies that aren't logged.
func (t *ticketed) reach(req *command.Request) (backlog int) {
	for all := t.ticket.Requests; all[t.reached] != req; t.reached++ {
		t.backlog += len(all[t.reached].Reply.Buf)
	}
	return t.backlog
}

// logBefore adds the replies before that of req to the batch in which req has changed something.
func (t *ticketed) logBefore(req *command.Request, b *batch) {
	if t.ticket == nil {
		return
	}
	for t.reach(req); t.logged < t.reached; t.logged++ {
		b.receipts.add(t.ticket, t.logged)
	}
	t.backlog = 0
}

// log is logBefore for a request that has its reply, which is logged too.
func (t *ticketed) log(req *command.Request, b *batch) {
	if t.ticket == nil {
		return
	}
	t.logBefore(req, b)
	b.receipts.add(t.ticket, t.logged)
	t.logged++
	t.reached++
}

// sendsBack reports whether a forwarded lane has to end Elsewhere from req on.
func (ld *leader) sendsBack(l *lane, req *command.Request) bool {
	t := &l.ticketed
	if t.ticket == nil {
		return false
	}
	// Long replies needn't be logged if the sender has them before it sends the next write again.
	return ld.void(t.ticket) || demands(req)&command.Write != 0 && t.reach(req) > receiptBacklog
}

// void reports whether a recall wouldn't find the receipts of a lane that ran now. The lane may have waited in a socket
// or a queue since an earlier term of this leader, or since it was recalled, and may have run elsewhere meanwhile.
func (ld *leader) void(t *command.Ticket) bool {
	return t.Term != ld.proposer.term || t.After > ld.applier.Applied() ||
		t.History != 0 && t.History != ld.applier.history.Load() || ld.recalled.covers(t)
}
