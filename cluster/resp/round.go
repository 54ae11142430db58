package resp

import "github.com/zankv/zankv/cluster/command"

const (
	roundLimit = 1024      // commands in a round
	bigReply   = 256 << 10 // see limitDeferred
)

// round runs the commands that were read together. It answers a read immediately if it can and
// gives everything else to the lanes. At its end it runs the lanes and writes the replies.
type round struct {
	srv     *Server
	session *session
	out     *output
	meter   *meter
	replies *replies
	lanes   *lanes

	large    bool       // a reply may be large: see separateLargeReads
	maxReads int        // limit of reads that wait behind writes: see limitDeferred
	borrowed int64      // bytes to give back to the node's budget at the end of the round
	wrote    *Namespace // namespace of the connection's last write
	partOf   []int32    // see partIndex
	scripts  roundScripts
	progress progress
	// putPushes adds pushes to the output. It is nil if the client gets none.
	putPushes func()
}

// full reports whether no further command may join this round.
func (rd *round) full() bool { return rd.replies.full() || rd.lanes.reads >= rd.maxReads }

// separateLargeReads ends the round before a write that would follow a read with a possibly large
// reply, and before such a read that would follow a write. A large reply is written in parts, so
// its command must be free to run again, with the same result.
func (rd *round) separateLargeReads(write bool) {
	if write && rd.large || !write && rd.lanes.writes {
		rd.finish()
	}
}

// send appends a call to its partition's lane.
func (rd *round) send(k *call) {
	rd.attachScriptOptions(k)
	rd.lanes.add(k)
	if k.isWrite() {
		rd.wrote = k.ns
	}
	rd.large = rd.large || k.mayBeLarge() && !k.isWrite()
}

// finish runs the waiting calls and appends all replies to out.
func (rd *round) finish() {
	rd.progress.finishing, rd.progress.answerFrom = true, rd.out.offset()
	rd.lanes.run()
	if rd.out.putFirst != nil {
		rd.out.putFirst()
	}
	end := rd.meter.began
	if len(rd.replies.queue) > 0 {
		end = rd.srv.sinceStart()
	}
	if rd.lanes.open > 0 { // commands that had to wait for these lanes begin at this time
		rd.meter.began = end
	}
	if held := rd.out.unpaid(rd.replies.size()); held > 0 {
		if !rd.srv.budget.reserve(held) {
			rd.out.drop(errBuffersAreFull)
		} else {
			defer rd.srv.budget.reserve(-held)
		}
	}
	biggest := 0
	for i, k := range rd.replies.queue {
		rd.progress.answering, rd.progress.answerFrom = k, rd.out.offset()
		rd.publish(k)
		rd.answer(k, rd.replies.queue[i+1:])
		if len(k.Published) > 0 && rd.putPushes != nil { // the client may have subscribed to its own messages
			rd.putPushes()
		}
		rd.meter.noteCall(k, end)
		biggest = max(biggest, k.size())
		k.dropLongReplies()
	}
	rd.end(biggest)
	rd.out.settle()
}

// answer writes the reply of a call whose turn has come. later are the calls behind it.
func (rd *round) answer(k *call, later []*call) {
	switch {
	case arrayLackedMemory(k, later):
		rd.streamArray(k)
	case !k.skip && (k.isLarge || command.LackedMemory(k.Reply.Buf) && k.mayRunAgain(later)):
		k.Reply.Buf = k.Reply.Buf[:0]
		rd.stream(k)
	default:
		rd.replies.emit(k)
	}
}

// end makes room for the next round. biggest is the length of the biggest reply of this one.
func (rd *round) end(biggest int) {
	rd.progress.endRound(rd.replies)
	rd.limitDeferred(biggest)
	rd.replies.reset()
	rd.lanes.reset()
	if rd.borrowed != 0 {
		rd.srv.budget.reserve(-rd.borrowed)
	}
	rd.borrowed, rd.large = 0, false
	rd.scripts.shown, rd.scripts.shared.current = false, false
}

// Limits of the reads that may wait behind writes in a round. Their replies have unknown sizes and
// must be kept in memory. A connection begins with firstDeferred; each round without a big reply
// doubles it, up to mostDeferred.
const (
	firstDeferred = 4
	mostDeferred  = 128
)

// limitDeferred adapts the limit of waiting reads to the biggest reply of the round.
func (rd *round) limitDeferred(biggest int) {
	switch {
	case biggest > bigReply:
		rd.maxReads = max(1, (16<<20)/biggest/4)
	case rd.srv.pressed():
		rd.maxReads = firstDeferred
	case rd.lanes.reads > 0:
		rd.maxReads = min(2*rd.maxReads, mostDeferred)
	}
}

// single runs a request for one partition. A read is answered immediately if possible; anything
// else joins the partition's lane.
func (rd *round) single(t *target, spec *command.Spec, args [][]byte, stale bool) {
	write := spec.Flags&command.Write != 0
	if write || spec.Flags&command.ManyRows != 0 {
		rd.separateLargeReads(write)
	}
	tried := len(rd.replies.queue) == 0
	if tried && !write {
		r := &rd.replies.immed
		r.Spec, r.Args, r.ReadStale = spec, args, stale
		if exec := rd.srv.backend.Executor(t.ns, t.partition); exec != nil && rd.direct(exec, r, rd.replies.wanted()) {
			rd.replies.end(&r.Reply)
			return
		}
	}
	k := rd.replies.newCall()
	k.Spec, k.Args, k.ReadStale, k.prefixed = spec, args, stale, t.prefixed
	k.ns, k.partition = t.ns, t.partition
	rd.replies.enqueue(k)
	if tried {
		rd.send(k)
		return
	}
	rd.start(k)
}

// start answers a read immediately if this round has no earlier command for its partition. Every
// other call is sent to its lane.
func (rd *round) start(k *call) {
	if !k.isWrite() && rd.lanes.find(k.ns, k.partition) == nil {
		exec := rd.srv.backend.Executor(k.ns, k.partition)
		if exec != nil && readBounded(exec, &k.Request, k.mayBeLarge(), &k.isLarge) {
			k.Outcome = command.Answered
			rd.replies.hold(len(k.Reply.Buf))
			rd.large = rd.large || k.isLarge
			return
		}
	}
	rd.send(k)
}

// ask runs one command on one partition, after all earlier commands of the connection, and waits
// for the reply. The reply is valid until the next command.
func (rd *round) ask(partition int, spec *command.Spec, args [][]byte) []byte {
	return rd.askCall(rd.soleCall(partition, spec, args))
}

// askCovered is ask for a part of a command on the namespace. A cluster port forwards it, because the client can't
// follow a MOVED for one part.
func (rd *round) askCovered(partition int, spec *command.Spec, args [][]byte) []byte {
	k := rd.soleCall(partition, spec, args)
	rd.lanes.relay = rd.lanes.cluster
	return rd.askCall(k)
}

// soleCall ends the round, and returns a call for the next one.
func (rd *round) soleCall(partition int, spec *command.Spec, args [][]byte) *call {
	rd.finish()
	k := rd.replies.newCall()
	k.Spec, k.Args, k.ReadStale = spec, args, rd.session.readonly
	k.ns, k.partition = rd.session.ns, partition
	return k
}

// askCall runs a call that is the only one of its round, like ask.
func (rd *round) askCall(k *call) []byte {
	k.inspected = true
	rd.start(k)
	rd.lanes.run()
	rd.publish(k)
	reply := k.Reply.Buf
	rd.end(len(reply))
	return reply
}

// askParts runs a command on the partitions of its keys, like ask, and gathers their replies.
func (rd *round) askParts(t *target, spec *command.Spec, args [][]byte) []byte {
	rd.finish()
	whole := rd.replies.newCall()
	whole.Spec, whole.Args = spec, args
	rd.split(whole, t, args, false)
	for _, part := range whole.parts {
		rd.start(part)
	}
	rd.lanes.run()
	gather(whole)
	reply := whole.Reply.Buf
	rd.end(len(reply))
	return reply
}

// giveBack returns memory to the node's budget at the end of the round. Until then the round's
// requests may use it.
func (rd *round) giveBack(n int64) { rd.borrowed += n }
