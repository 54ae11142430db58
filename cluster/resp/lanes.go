package resp

import (
	"slices"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
)

// lane holds one round's commands for one partition, in the order in which they were sent.
type lane struct {
	ns        *Namespace
	partition int
	calls     []*call            // calls without a final outcome
	reqs      []*command.Request // the same calls, for the executor
	local     bool               // the last attempt went to this node's replica, exec
	exec      Executor           // this node's replica, if it was to answer the last attempt
	replica   Executor           // this node's replica, if the last attempt was forwarded past it
	forwarded *forwardedLane     // the last attempt, if it is a forwarded command that blocks
	jammed    bool               // the last attempt failed because too much was to be sent to the leader's node
	settled   bool
	point     command.ReadPoint // the leader's confirmation that exec may answer, or zero
	atLeader  bool              // only the leader may answer
	remote    bool              // another node has answered the last attempt
	shown     command.ReadPoint // that node's progress after its answer
	advanced  bool              // a leader has answered a part of the last attempt, or decided it
	recalls   int               // attempts that a recall has decided
	delays    int               // attempts that reached the leader's node too late
	client    *presence         // nil if the lane has none
}

// maxRecalls bounds how often a lane gets a new RetryFor after a recall. A lane that breaks every stream must end.
const maxRecalls = 8

type laneKey struct {
	ns        *Namespace
	partition int
}

// lanes takes a round's requests to their partitions, on this node or on others, and brings back
// their outcomes.
type lanes struct {
	srv     *Server
	cluster bool    // on a cluster port other nodes' partitions get MOVED
	replica bool    // the client sees a closed namespace as a replica
	relay   bool    // this round is forwarded, whatever the port and the namespace say
	patient bool    // it also waits for a leader, whatever the namespace says
	hurried bool    // this round doesn't wait for a leader
	caches  bool    // the client tracks the keys that it reads
	all     []*lane // pool of lanes; the first open ones belong to this round
	open    int
	index   map[laneKey]*lane // used only for more than 8 lanes
	reads   int               // reads that wait behind writes
	writes  bool              // a lane has a write
	wait    *wait             // the blocking command that is this round's only one, or nil
	end     *pipelineEnd      // nil if the lanes have no client

	pending atomic.Int32 // lanes of the current attempt without an outcome
	wake    chan struct{}
	done    func() // the method oneDone, bound once
}

func (ls *lanes) init(s *Server, cluster bool, end *pipelineEnd) {
	ls.srv, ls.cluster, ls.end = s, cluster, end
	ls.wake = make(chan struct{}, 1)
	ls.done = ls.oneDone
}

// reset forgets the round's lanes.
func (ls *lanes) reset() {
	if ls.open > 8 {
		clear(ls.index)
	}
	ls.open, ls.reads, ls.writes, ls.relay, ls.hurried = 0, 0, false, false, false
}

// find returns the lane of a partition in this round, or nil.
func (ls *lanes) find(ns *Namespace, partition int) *lane {
	if ls.open > 8 {
		return ls.index[laneKey{ns, partition}]
	}
	for _, l := range ls.all[:ls.open] {
		if l.partition == partition && l.ns == ns {
			return l
		}
	}
	return nil
}

// add appends a call to its partition's lane.
func (ls *lanes) add(k *call) {
	l := ls.find(k.ns, k.partition)
	if l == nil {
		l = ls.newLane(k.ns, k.partition)
	}
	if l.calls = append(l.calls, k); ls.end != nil {
		k.turn, k.Sender, l.client = ls.end.turn, ls.end.client, ls.end.client
	}
	if k.isWrite() {
		ls.writes = true
	} else {
		// This read's reply has an unknown size and stays in memory until the writes before it are
		// done.
		ls.reads++
	}
}

func (ls *lanes) newLane(ns *Namespace, partition int) *lane {
	if ls.open == len(ls.all) {
		ls.all = append(ls.all, new(lane))
	}
	l := ls.all[ls.open]
	ls.open++
	*l = lane{ns: ns, partition: partition, calls: l.calls[:0], reqs: l.reqs[:0]}
	if ls.open > 8 {
		if ls.index == nil {
			ls.index = make(map[laneKey]*lane)
		}
		for _, l := range ls.all[len(ls.index):ls.open] {
			ls.index[laneKey{l.ns, l.partition}] = l
		}
	}
	return l
}

// run runs all lanes in parallel until each call has its final reply. After an attempt, a
// lane's remaining calls are sent again together and in order.
func (ls *lanes) run() {
	if ls.open == 0 {
		return
	}
	for _, l := range ls.all[:ls.open] {
		if l.ns.standIn != nil && !l.settled {
			ls.runUnused(l)
		}
	}
	defer ls.end.finish()
	again := retries{srv: ls.srv, backoff: leaderBackoff, hurried: ls.hurried}
	for {
		if ls.wait != nil {
			ls.wait.prepareAttempt()
		}
		ls.end.enforce(ls.all[:ls.open], ls.writes, again.longHold())
		started := ls.attempt()
		preloadConfirmed(ls.all[:ls.open])
		advanced := false
		for _, l := range ls.all[:ls.open] {
			if l.point.Term != 0 {
				ls.readHere(l)
			}
			if l.remote && ls.caches {
				ls.srv.catchUp(l)
			}
			l.remote = false
			l.settled = l.settled || ls.settle(l)
			advanced, l.advanced = advanced || l.advanced, false
		}
		l := ls.unsettled()
		if l == nil {
			return
		}
		if ls.wait != nil && ls.wait.moved() {
			return
		}
		if advanced || ls.wait != nil && ls.wait.reachedLeader(ls.srv.now()) {
			again = retries{srv: ls.srv, backoff: leaderBackoff, hurried: ls.hurried}
		}
		if ls.wait != nil && ls.wait.over() || !again.next(l, started) {
			ls.giveUp()
			return
		}
	}
}

// unsettled returns the first lane that has to be sent again.
func (ls *lanes) unsettled() *lane {
	for _, l := range ls.all[:ls.open] {
		if !l.settled {
			return l
		}
	}
	return nil
}

// runBlocking runs the round's only lane, whose only command may block.
func (ls *lanes) runBlocking(w *wait) {
	ls.wait = w
	ls.run()
	ls.wait = nil
	ls.all[0].exec, ls.all[0].forwarded = nil, nil
}

// forwards reports whether a lane may be sent to another node.
func (ls *lanes) forwards(l *lane) bool { return ls.relay || !ls.cluster && l.ns.Forward }

// sendsBack reports whether the client has to find the leader itself if a lane can't run at once.
func (ls *lanes) sendsBack(l *lane) bool { return !ls.patient && !ls.cluster && !l.ns.Forward }

// attempt starts each unsettled lane where it can run and waits for all of them.
func (ls *lanes) attempt() (started bool) {
	ls.pending.Store(1)
	for _, l := range ls.all[:ls.open] {
		if !l.settled {
			ls.refuseFenced(l)
		}
		if !l.settled && ls.start(l) {
			started = true
		}
	}
	ls.oneDone()
	if ls.wait != nil && started {
		ls.wait.await(ls.all[:1], ls.wake, nil)
		return started
	}
	<-ls.wake
	return started
}

func (ls *lanes) oneDone() {
	if ls.pending.Add(-1) == 0 {
		ls.wake <- struct{}{}
	}
}

// start sends a lane to this node's replica or to the leader's node. It returns false if no leader
// is known or the lane was answered with errors.
func (ls *lanes) start(l *lane) bool {
	exec := ls.srv.backend.Executor(l.ns, l.partition)
	leader, known := ls.srv.backend.Leader(l.ns, l.partition)
	away := known && leader.ID != ls.srv.opt.NodeID
	l.jammed = false
	l.reqs = l.reqs[:0]
	for _, k := range l.calls {
		k.Result = command.Result{}
		l.reqs = append(l.reqs, &k.Request)
	}
	switch held := ls.end.holds(l); {
	case !held && exec != nil && (exec.Leading() || !away || stale(l)):
		l.local, l.exec = true, exec
		ls.pending.Add(1)
		exec.Submit(l.reqs, ls.done)
		return true
	case !held && away && ls.forwards(l) && !ls.srv.contact.stillLost(l.ns, l.partition):
		l.local, l.replica = false, exec
		ls.pending.Add(1)
		if exec != nil {
			exec.ExpectReads()
		}
		if exec != nil && l.mayReadHere() {
			l.exec = exec
			ls.srv.forwarder.confirm(leader, l, ls.done)
		} else {
			ls.srv.forwarder.send(leader, l, ls.done)
		}
		return true
	case ls.cluster && away && leader.ClusterPort != 0:
		refuse(l, func(k *call) string { return moved(k, leader) })
	case ls.sendsBack(l):
		refuse(l, func(k *call) string { return notHere(k, exec != nil) })
	default:
		for _, k := range l.calls {
			k.Outcome = command.Elsewhere
		}
	}
	return false
}

// stale reports whether every call of a lane may be answered by any replica.
func stale(l *lane) bool {
	return !slices.ContainsFunc(l.calls, func(k *call) bool { return !k.ReadStale })
}

// refuse answers a whole lane with errors.
func refuse(l *lane, text func(*call) string) {
	for _, k := range l.calls {
		k.Discard(command.Answered)
		k.Reply.Error(text(k))
	}
}

// settle keeps the calls that have to be sent again. It returns true if there are none.
func (ls *lanes) settle(l *lane) bool {
	left := l.calls[:0]
	for _, k := range l.calls {
		switch k.Outcome {
		case command.Answered, command.Unknown:
			if ls.wait != nil && string(k.Reply.Buf) == forcedOut {
				// The command changed nothing, and prepareAttempt gives the new leader the time left.
				k.Discard(command.Elsewhere)
				left = append(left, k)
				continue
			}
			if ls.end.note(k); k.MayBeginAgain() {
				k.Discard(command.Elsewhere)
				k.Paged, left = true, append(left, k)
				continue
			}
			switch {
			case len(k.Reply.Buf) == 0 && !k.isLarge:
				k.Reply.Error(unknownOutcome)
			case string(k.Reply.Buf) == syncerOnly:
				k.Reply.Buf = k.Reply.Buf[:0]
				k.Reply.Error(closedRefusal(ls.replica, k))
			}
		case command.Elsewhere:
			k.Discard(command.Elsewhere)
			left = append(left, k)
		default:
			k.Reply.Buf = k.Reply.Buf[:0]
			k.Reply.Error(unknownOutcome)
		}
	}
	l.advanced = l.advanced || 0 < len(left) && len(left) < len(l.calls)
	l.calls = left
	if len(left) > 0 && l.local && ls.sendsBack(l) {
		refuse(l, func(k *call) string { return notHere(k, true) })
		l.calls = l.calls[:0]
	}
	l.settled = len(l.calls) == 0
	return l.settled
}

// giveUp answers every unsettled lane with an error: the leader is missing or can't be sent more.
func (ls *lanes) giveUp() {
	for _, l := range ls.all[:ls.open] {
		if !l.settled {
			refuse(l, func(*call) string {
				switch {
				case ls.cluster:
					return clusterDown
				case l.jammed:
					return lineBusy
				}
				return noLeader
			})
			for _, k := range l.calls {
				k.AdmitPages()
			}
			l.settled = true
		}
	}
}
