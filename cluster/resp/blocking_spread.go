package resp

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
)

// keyRun is a run of a command's keys in one partition, by their indexes among the arguments.
type keyRun struct {
	partition int
	keys      []int
}

// keyRuns returns the runs of keys that follow each other.
func keyRuns(ns *Namespace, spec *command.Spec, args [][]byte) (runs []keyRun) {
	for _, i := range spec.KeyPositions(nil, args) {
		p := ns.partition(args[i])
		if n := len(runs); n == 0 || runs[n-1].partition != p {
			runs = append(runs, keyRun{partition: p})
		}
		last := &runs[len(runs)-1]
		last.keys = append(last.keys, i)
	}
	return runs
}

// merged returns one run for each partition.
func merged(runs []keyRun) (all []keyRun) {
	at := make(map[int]int)
	for _, run := range runs {
		i, known := at[run.partition]
		if !known {
			i = len(all)
			at[run.partition], all = i, append(all, keyRun{partition: run.partition})
		}
		all[i].keys = append(all[i].keys, run.keys...)
	}
	return all
}

// spreadWait is a blocking command that waits without taking anything (Request.Peek), and then takes from one
// partition. Another client may be faster; then it waits again. Commands on keys in several partitions do
// so, because no two partitions may take an item for them. Commands whose partition another node leads do so,
// too: if that node dies while they wait, they certainly have taken nothing, and can go on waiting.
type spreadWait struct {
	*wait
	t     target // no pointer: the caller's target would move to the heap for every command
	parts []*waitingPart
	won   atomic.Int32 // index of the part that was answered first; -1 if none is
	again retries
	// unknown: a leader runs a former release, which doesn't know how to wait without taking.
	unknown bool
}

// waitingPart is one partition's share of the wait.
type waitingPart struct {
	call
	lane  lane
	lanes lanes // only to start the lane
	keys  []int
}

// mayBlockSpread reports whether a blocking command may have keys in several partitions. BLMOVE may not:
// taking from one partition and adding to another is no single event. Neither may XREADGROUP, because a group's
// entries would be delivered although another stream has an error.
func mayBlockSpread(spec *command.Spec) bool {
	return spec.Flags&command.RepliesKey != 0 || spec.Gather == command.GatherStreams
}

// run runs the command and sets its reply. It returns false, and has changed nothing, if the leader of its only
// partition has to be asked in another way.
func (s *spreadWait) run() bool {
	s.k.Outcome = command.Answered
	if s.k.Spec.Gather == command.GatherStreams {
		s.read()
	} else {
		s.pop()
	}
	if s.unknown && s.t.spread == spreadMany {
		s.k.Reply.Error(crossSlot)
		return true
	}
	return !s.unknown
}

// pop takes from the first key that has something, or waits for one. It sets the reply.
func (s *spreadWait) pop() {
	runs := keyRuns(s.t.ns, s.k.Spec, s.k.Args)
	for _, run := range runs {
		if s.ended() || s.take(run.partition, run.keys...) {
			return
		}
	}
	for {
		part := s.await(merged(runs))
		if part == nil {
			return
		}
		keys := part.keys
		if s.k.Spec.Flags&command.RepliesKey != 0 {
			// Only the key that has something: the type of the others doesn't matter to a client that waits.
			key := bulkOf(part.Reply.Buf[valueHead(part.Reply.Buf):])
			at := slices.IndexFunc(keys, func(i int) bool { return bytes.Equal(s.k.Args[i], key) })
			keys = keys[at : at+1]
		}
		if s.take(part.partition, keys...) {
			return
		}
	}
}

// popSpread answers LMPOP or ZMPOP with keys in several partitions.
func (c *conn) popSpread(t *target, spec *command.Spec, args [][]byte) {
	c.round.finish()
	k := new(call)
	k.Spec, k.Args, k.ns, k.prefixed, k.Outcome = spec, args, t.ns, t.prefixed, command.Answered
	k.Reply.RESP3 = c.session.mu.resp3
	s := &spreadWait{wait: &wait{c: c, k: k}, t: *t}
	if !slices.ContainsFunc(keyRuns(t.ns, spec, args), func(run keyRun) bool { return s.take(run.partition, run.keys...) }) {
		k.Reply.NullArray()
	}
	c.replies.enqueue(k)
	c.round.finish()
}

// read answers XREAD. Reading takes nothing, so the partitions' replies are put together.
func (s *spreadWait) read() {
	if !s.fixStart() {
		return
	}
	if s.await(merged(keyRuns(s.t.ns, s.k.Spec, s.k.Args))) == nil {
		return
	}
	for _, part := range s.parts {
		switch {
		case part.Outcome != command.Answered || string(part.Reply.Buf) == forcedOut: // without a leader at the moment
		case part.Reply.IsError():
			s.k.Reply.Buf = append(s.k.Reply.Buf[:0], part.Reply.Buf...)
			s.k.parts = nil
			return
		default:
			s.k.parts = append(s.k.parts, &part.call)
		}
	}
	s.k.Reply.Account = nil // as in gather
	gatherStreams(s.k)
	s.k.parts = nil
}

// fixStart replaces each $ by the id of the stream's last entry, so that no entry is missed when the wait
// begins again. It returns false if the command has its reply.
func (s *spreadWait) fixStart() bool {
	keys := s.k.Spec.KeyPositions(nil, s.k.Args)
	for _, i := range keys {
		id := &s.k.Args[i+len(keys)]
		if string(*id) != "$" {
			continue
		}
		rd := &s.c.round
		k := rd.replies.newCall()
		k.Spec, k.Args, k.ns, k.partition = xrevrange, [][]byte{[]byte("xrevrange"), s.k.Args[i], []byte("+"), []byte("-"), []byte("count"), []byte("1")}, s.t.ns, s.t.ns.partition(s.k.Args[i])
		reply := rd.askCall(k)
		if reply[0] == '-' {
			s.k.Reply.Buf = append(s.k.Reply.Buf, reply...)
			return false
		}
		*id = []byte("0")
		if entry, found := bytes.CutPrefix(reply, []byte("*1\r\n*2\r\n")); found {
			*id = bytes.Clone(bulkOf(entry))
		}
	}
	return true
}

var xrevrange = command.Lookup([]byte("xrevrange"))

// take runs the command on some keys of one partition, without waiting. It returns false if they have
// nothing.
func (s *spreadWait) take(partition int, keys ...int) bool {
	rd := &s.c.round
	k := newExec(rd.replies, execArgs, s.t.ns, partition)
	k.Queue = []command.Queued{{Spec: s.k.Spec, Args: s.k.Spec.WithKeys(s.k.Args, keys...)}}
	reply := bytes.TrimPrefix(rd.askCall(k), []byte("*1\r\n"))
	switch {
	case isNull(reply) || isNullArray(reply):
		rd.lanes.end.turn++ // the command hasn't begun, so its next try may still be dropped
		return false
	case bytes.HasPrefix(reply, []byte("-"+command.ErrSyncerOnly)): // it names EXEC
		s.k.Reply.Error(closedRefusal(s.c.lanes.replica, s.k))
	default:
		s.k.Reply.Buf = append(s.k.Reply.Buf[:0], reply...)
	}
	return true
}

var execArgs = [][]byte{[]byte("exec")}

func isNullArray(b []byte) bool {
	return len(b) > 0 && b[0] == '_' || bytes.HasPrefix(b, []byte("*-1"))
}

// ended reports whether the wait has to end before anything is taken, and sets the reply then.
func (s *spreadWait) ended() bool {
	select {
	case how := <-s.told:
		s.how = how
	default:
	}
	if s.client != nil {
		select {
		case <-s.client.gone:
			s.how = command.UnblockGone
		default:
		}
	}
	s.over()
	switch r := &s.k.Reply; s.how {
	case 0:
		return false
	case command.UnblockTimeout:
		r.NullArray()
	default:
		r.Error(command.ErrUnblocked)
	}
	return true
}

// await waits until one partition has something for the command, and returns its part, with the reply that
// the command would get there. It returns nil if the command has its reply: after the timeout, after an
// error, or if the wait had to end.
func (s *spreadWait) await(runs []keyRun) *waitingPart {
	for {
		s.attemptAll(runs)
		if s.ended() {
			return nil
		}
		part := s.decisive()
		reply := part.Reply.Buf
		switch {
		case part.Outcome == command.Answered && string(reply) != forcedOut:
			s.again = retries{}
			if s.unknown = string(reply) == noPeek; s.unknown {
				return nil
			}
			switch {
			case string(reply) == syncerOnly:
				s.k.Reply.Error(closedRefusal(s.c.lanes.replica, s.k))
			case part.Reply.IsError() || isNullArray(reply):
				s.k.Reply.Buf = append(s.k.Reply.Buf, reply...)
			default:
				return part
			}
			return nil
		case s.reachedLeader(s.c.srv.now()) || s.again.srv == nil:
			s.again = retries{srv: s.c.srv, backoff: leaderBackoff}
		}
		if !s.again.next(&part.lane, true) {
			s.k.Reply.Error(noLeader)
			return nil
		}
	}
}

// decisive returns the part whose answer counts: the first one, unless that is a timeout. One partition can
// time out before another has looked at its keys, so a timeout counts only if all report it.
func (s *spreadWait) decisive() *waitingPart {
	first := s.parts[s.won.Load()]
	if !first.timedOut() {
		return first
	}
	for _, part := range s.parts {
		if !part.timedOut() {
			return part
		}
	}
	return first
}

func (p *waitingPart) timedOut() bool {
	return p.Outcome == command.Answered && isNullArray(p.Reply.Buf)
}

// attemptAll waits in all partitions until one has an answer, and then until all have.
func (s *spreadWait) attemptAll(runs []keyRun) {
	one, all := make(chan struct{}), make(chan struct{})
	var pending atomic.Int32
	pending.Store(int32(len(runs)))
	s.won.Store(-1)
	s.attempt = s.c.srv.now()
	s.parts = s.parts[:0]
	var waiting []*lane
	for i, run := range runs {
		done := func() {
			if s.won.CompareAndSwap(-1, int32(i)) {
				close(one)
			}
			if pending.Add(-1) == 0 {
				close(all)
			}
		}
		p := s.newPart(run, done)
		s.parts, waiting = append(s.parts, p), append(waiting, &p.lane)
		if !p.lanes.start(&p.lane) {
			done()
		}
	}
	s.wait.await(waiting, all, one)
}

func (s *spreadWait) newPart(run keyRun, done func()) *waitingPart {
	p := &waitingPart{keys: run.keys}
	p.Spec, p.Args, p.Peek, p.inspected = s.k.Spec, s.k.Spec.WithKeys(s.k.Args, run.keys...), true, true
	p.Reply.RESP3, p.Reply.Account = s.k.Reply.RESP3, &s.c.out.account
	p.ns, p.partition, p.prefixed = s.t.ns, run.partition, s.t.prefixed
	if s.total > 0 {
		s.setTimeLeft(p.Spec, p.Args, s.attempt)
	}
	p.lane = lane{ns: p.ns, partition: p.partition, calls: []*call{&p.call}}
	p.lanes = lanes{srv: s.c.srv, replica: s.c.lanes.replica, done: done}
	return p
}
