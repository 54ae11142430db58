package multiraft

import (
	"encoding/binary"

	"go.etcd.io/etcd/raft/v3"
)

// readIndexes holds the reads that wait until a quorum has confirmed that this replica leads. All
// reads that arrive before a round share one confirmation.
type readIndexes struct {
	number  uint64
	asked   []func(ok bool)
	waiting map[uint64][]func(ok bool)
}

// ReadIndex asks a quorum whether this replica still leads the term, and calls done with the
// answer. If it does, and the state had applied an entry of that term, then the state at the time
// of the call contains every write acknowledged before the call. The loop calls done, so done must
// not block. If the node stops, done may never be called.
func (g *Group) ReadIndex(term uint64, done func(ok bool)) {
	g.node.do(nil, func() {
		if g.removed || !g.known.Leading || g.known.Term != term {
			done(false)
			return
		}
		g.reads.asked = append(g.reads.asked, done)
		g.node.include(g)
	})
}

// busy reports whether reads wait.
func (r *readIndexes) busy() bool { return len(r.asked)+len(r.waiting) > 0 }

// ask starts one confirmation for all reads since the last one.
func (r *readIndexes) ask(node *raft.RawNode, c clock) {
	if len(r.asked) == 0 {
		return
	}
	if r.waiting == nil {
		r.waiting = make(map[uint64][]func(bool))
	}
	r.number++
	r.waiting[r.number] = r.asked
	r.asked = nil
	node.ReadIndex(c.heartbeatContext(r.number))
}

func (r *readIndexes) ready(states []raft.ReadState, c clock) {
	for _, s := range states {
		if _, ok := c.sentAt(s.RequestCtx); !ok {
			continue
		}
		number := binary.LittleEndian.Uint64(s.RequestCtx[16:])
		for _, done := range r.waiting[number] {
			done(true)
		}
		delete(r.waiting, number)
	}
}

// confirm answers all waiting reads with true.
func (r *readIndexes) confirm() {
	for number, waiting := range r.waiting {
		for _, done := range waiting {
			done(true)
		}
		delete(r.waiting, number)
	}
}

// fail answers all waiting reads with false, because leadership was lost.
func (r *readIndexes) fail() {
	for _, done := range r.asked {
		done(false)
	}
	r.asked = nil
	for _, waiting := range r.waiting {
		for _, done := range waiting {
			done(false)
		}
	}
	clear(r.waiting)
}
