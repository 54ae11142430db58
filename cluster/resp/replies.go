package resp

import "github.com/zankv/zankv/cluster/command"

// maxCalls ends a round whose commands were split into this many requests.
const maxCalls = 8192

// heldLimit ends a round when this many bytes of replies wait behind earlier commands.
const heldLimit = 4 << 20

// Values of replies.mode: what the client wants, as told by CLIENT REPLY.
const (
	replyOn      = 0
	replyOff     = 1
	replySkip    = 2 // none for the current command
	replySkipOne = 3 // none for the next command
)

// replies puts the replies of a round into the order of its commands. A reply goes straight to the
// output if no earlier one is missing. Otherwise it waits in the queue.
type replies struct {
	session *session
	out     *output
	queue   []*call // calls in the order of their replies
	calls   []*call // pool of calls; the first used ones belong to this round
	used    int
	pooled  int             // bytes of the pool
	held    int             // bytes of replies that wait behind earlier ones
	immed   command.Request // a request that is answered immediately
	failed  bool            // the current command's reply is an error
	mode    uint8
}

// full reports whether the queue can take no further command.
func (q *replies) full() bool {
	return q.used >= maxCalls || q.held >= heldLimit || q.out.account.Used() >= heldLimit
}

// size returns the length of all replies in the queue, parts included.
func (q *replies) size() (n int64) {
	for _, k := range q.calls[:q.used] {
		n += int64(len(k.Reply.Buf))
	}
	return n
}

// reset empties the queue and frees big buffers.
func (q *replies) reset() {
	for _, k := range q.calls[:q.used] {
		if cap(k.Reply.Buf) > keepArgs {
			k.Reply.Buf = nil
		}
		if cap(k.args) > keepArgs {
			k.args = nil
		}
		k.Args, k.ns, k.rest = nil, nil, nil
		k.Queue, k.Watched, k.Published, k.Trace, k.Scripting = nil, nil, nil, nil, command.Scripting{}
		q.pooled += k.reweigh()
	}
	if len(q.calls) > roundLimit {
		for _, k := range q.calls[roundLimit:] {
			q.pooled -= k.weight
		}
		clear(q.calls[roundLimit:])
		q.calls = q.calls[:roundLimit:roundLimit]
	}
	q.queue, q.used, q.held = q.queue[:0], 0, 0
}

// beginCommand and endCommand enclose each command.
func (q *replies) beginCommand() {
	q.failed = false
	if q.mode == replySkipOne {
		q.mode = replySkip
	}
}

func (q *replies) endCommand() {
	if q.mode == replySkip {
		q.mode = replyOn
	}
}

// last returns the latest call in the queue, or nil.
func (q *replies) last() *call {
	if len(q.queue) == 0 {
		return nil
	}
	return q.queue[len(q.queue)-1]
}

func (q *replies) ok() {
	r := q.begin()
	r.OK()
	q.end(r)
}

func (q *replies) integer(n int64) {
	r := q.begin()
	r.Int(n)
	q.end(r)
}

// begin returns the buffer for the next reply. That is out itself unless earlier replies are
// pending. The caller must call end.
func (q *replies) begin() *command.Reply {
	if len(q.queue) == 0 {
		q.immed.Reply = command.Reply{Buf: q.out.buf, RESP3: q.session.mu.resp3}
		return &q.immed.Reply
	}
	k := q.newCall()
	k.Outcome, k.Reply.Account = command.Answered, nil
	q.queue = append(q.queue, k)
	return &k.Reply
}

// bounded adds the reply of a command that changes nothing, or an error if the account can't pay for it.
func (q *replies) bounded(answer func(*command.Reply)) {
	r := q.begin()
	from := len(r.Buf)
	r.Account = &q.out.account
	answer(r)
	if err := r.Err(); err != nil {
		r.Rewind(from)
		r.Error(err.Error())
	}
	q.end(r)
}

// wanted reports whether the client wants a reply to the current command.
func (q *replies) wanted() bool { return q.mode == replyOn || q.mode == replySkipOne }

func (q *replies) end(r *command.Reply) {
	from := 0
	if r == &q.immed.Reply {
		from = len(q.out.buf) // out also holds the replies that are ready
	}
	if len(r.Buf) > from && r.Buf[from] == '-' {
		q.failed = true
		q.session.countError(r.Buf[from:])
	}
	switch {
	case r != &q.immed.Reply:
		q.queue[len(q.queue)-1].skip = !q.wanted()
		q.hold(len(r.Buf))
	case q.wanted():
		q.out.buf = r.Buf
		if len(q.out.buf) >= flushAt {
			if q.out.putFirst != nil {
				q.out.putFirst()
			}
			q.out.flush()
		}
	}
}

// hold counts the bytes of a reply that waits for earlier ones.
func (q *replies) hold(n int) { q.held += n }

func (q *replies) fail(text string) {
	r := q.begin()
	r.Error(text)
	q.end(r)
}

// emitConcat writes the parts' arrays as one. They are long, so they aren't copied; gather has made
// the array's header.
func (q *replies) emitConcat(k *call) {
	q.out.buf = append(q.out.buf, k.Reply.Buf...)
	if k.Reply.IsError() {
		return
	}
	for _, part := range k.parts {
		q.out.add(part.Reply.Buf[valueHead(part.Reply.Buf):])
	}
}

// emitArray writes the elements of the parts' long arrays in the order of the keys, without joining them first.
func (q *replies) emitArray(k *call) {
	k.Reply.Array(len(k.order))
	q.out.add(k.Reply.Buf)
	mergeArrays(k, q.out.add)
}

func (q *replies) newCall() *call {
	if q.used == len(q.calls) {
		q.calls = append(q.calls, new(call))
	}
	k := q.calls[q.used]
	q.used++
	buf := k.Reply.Buf[:0]
	*k = call{parts: k.parts[:0], order: k.order[:0], args: k.args[:0], weight: k.weight}
	k.Reply.Buf, k.Reply.RESP3, k.Client = buf, q.session.mu.resp3, q.session.noLoop
	k.Reply.Account = &q.out.account
	return k
}

// enqueue adds a call to the queue of replies.
func (q *replies) enqueue(k *call) {
	k.skip = !q.wanted()
	q.queue = append(q.queue, k)
}

// emit appends the reply of a call to out.
func (q *replies) emit(k *call) {
	if k.skip {
		return
	}
	if len(k.parts) > 0 && k.Spec.Gather == command.GatherArray && k.size() > flushAt && failure(k) == nil {
		q.emitArray(k)
		return
	}
	if len(k.parts) > 0 {
		gather(k)
	}
	if k.prefixed && k.Spec.Flags&command.RepliesKey != 0 {
		k.Reply.Buf = withNamespace(nil, k.Reply.Buf, k.ns.Name)
	}
	if len(k.parts) > 0 && k.Spec.Gather == command.GatherConcat {
		q.emitConcat(k)
		return
	}
	q.out.add(k.Reply.Buf)
}

// raw sends an encoded reply.
func (q *replies) raw(reply []byte) {
	if len(reply) > flushAt && len(q.queue) == 0 && reply[0] != '-' {
		if q.out.putFirst != nil {
			q.out.putFirst()
		}
		q.rawLarge(reply)
		return
	}
	r := q.begin()
	r.Buf = append(r.Buf, reply...)
	q.end(r)
}

// rawLarge sends an encoded reply without a copy. No earlier reply may be pending.
func (q *replies) rawLarge(reply []byte) {
	if q.wanted() {
		q.out.add(reply)
	}
}
