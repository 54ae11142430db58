package multiraft

import (
	"slices"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/wal"
)

const (
	// readBytes is the part of a file that one read covers.
	readBytes = 4 << 20
	// Reads go from old to new. A group that has waited for starvedTicks gets a read out of turn, because its quorum
	// may depend on it.
	starvedTicks = 3
	// Entries that nobody has released for unusedTimeouts election timeouts are dropped.
	unusedTimeouts = 3
)

// readAhead gets the entries that have left the log's cache, so that the loop never waits for a read. There is one for
// each other node, and one for this node's state machines. A node that was away lacks the same part of the log in all
// groups, so each read serves all of them.
//
// It runs one read at a time, and begins one while it holds less than Options.MaxCatchUp, or twice that for a starved
// group. Only the loop calls its methods.
type readAhead struct {
	node    *Node
	buffers map[*Group]*readBuffer
	bytes   int64
	reading bool
	favored int // the tick at which the last read out of turn ended
}

// readBuffer has the entries of one group that were read, and not released yet.
type readBuffer struct {
	entries []raftpb.Entry // they end before want.Next
	want    wal.Want
	// wake is set while the group waits for entries.
	wake func()
	// flowing says that entries were released. Before that, nothing is read in advance.
	flowing bool
	moved   int // the tick of the last progress
}

func (n *Node) newReadAhead() *readAhead {
	return &readAhead{node: n, buffers: map[*Group]*readBuffer{}}
}

// entries is raft.Storage.Entries for entries in memory. If lo isn't, it returns none, and calls wake when that has
// changed.
func (r *readAhead) entries(g *Group, lo, hi, maxSize uint64, wake func()) ([]raftpb.Entry, error) {
	if entries, err := g.log.Cached(lo, hi, maxSize); len(entries) > 0 || err != nil {
		return entries, err
	}
	b := r.buffers[g]
	if b == nil || lo < b.first() || lo > b.want.Next || !b.current() {
		r.drop(g)
		b = &readBuffer{want: wal.Want{Group: g.log, Next: lo}, moved: r.node.ticks}
		r.buffers[g] = b
	}
	if b.want.Last = hi - 1; lo < b.want.Next {
		return limitSize(b.entries[lo-b.first():min(hi, b.want.Next)-b.first()], maxSize), nil
	}
	if b.want.Err == nil {
		b.want.Done, b.wake = false, wake
	}
	return nil, b.want.Err
}

func (b *readBuffer) first() uint64 { return b.want.Next - uint64(len(b.entries)) }

// current reports whether the log still has the entries. Logs that agree on an entry's term agree on all before it.
func (b *readBuffer) current() bool {
	if len(b.entries) == 0 {
		return true
	}
	last := &b.entries[len(b.entries)-1]
	term, err := b.want.Group.Term(last.Index)
	return err == nil && term == last.Term
}

// limitSize returns a copy of the first entries that fit into maxSize, and at least one.
func limitSize(entries []raftpb.Entry, maxSize uint64) []raftpb.Entry {
	size := uint64(0)
	for i := range entries {
		if size += uint64(entries[i].Size()); i > 0 && size > maxSize {
			return slices.Clone(entries[:i])
		}
	}
	return slices.Clone(entries)
}

func memoryOf(entries []raftpb.Entry) (bytes int64) {
	const overhead = 64
	for i := range entries {
		bytes += overhead + int64(len(entries[i].Data))
	}
	return bytes
}

// release drops a group's entries up to index, because their receiver has them.
func (r *readAhead) release(g *Group, index uint64) {
	switch b := r.buffers[g]; {
	case b == nil || index < b.first():
	case index >= b.want.Next:
		r.drop(g)
	default:
		gone := b.entries[:index+1-b.first()]
		r.bytes -= memoryOf(gone)
		clear(gone)
		b.entries, b.flowing, b.moved = b.entries[len(gone):], true, r.node.ticks
	}
}

func (r *readAhead) drop(g *Group) {
	if b := r.buffers[g]; b != nil {
		r.bytes -= memoryOf(b.entries)
		delete(r.buffers, g)
	}
}

// tick drops the entries that their receiver doesn't take.
func (r *readAhead) tick() {
	for g, b := range r.buffers {
		if !b.hungry() && r.node.ticks-b.moved > unusedTimeouts*r.node.opts.ElectionTicks {
			r.drop(g)
		}
	}
}

func (b *readBuffer) hungry() bool { return len(b.entries) == 0 && !b.want.Done }

// due returns the groups for the next read.
func (r *readAhead) due() (groups []*Group, outOfTurn bool) {
	var all, starved []*Group
	now, most := r.node.ticks, r.node.opts.MaxCatchUp
	if r.bytes >= 2*most {
		return nil, false
	}
	longest := now - starvedTicks
	for g, b := range r.buffers {
		if r.bytes < most && (b.hungry() || b.flowing && !b.want.Done) {
			all = append(all, g)
		}
		if b.hungry() && b.moved < longest {
			longest, starved = b.moved, nil
		}
		if b.hungry() && b.moved == longest {
			starved = append(starved, g)
		}
	}
	if len(starved) > 0 && now-r.favored >= starvedTicks {
		return starved, true
	}
	return all, false
}

// maybeRead begins the next read. The loop calls it after each round.
func (r *readAhead) maybeRead() {
	if r.reading || len(r.buffers) == 0 {
		return
	}
	groups, outOfTurn := r.due()
	if r.reading = len(groups) > 0; !r.reading {
		return
	}
	buffers, wants := make([]*readBuffer, len(groups)), make([]wal.Want, len(groups))
	for i, g := range groups {
		buffers[i], wants[i] = r.buffers[g], r.buffers[g].want
	}
	n := r.node
	n.tasks.Go(func() {
		wal.ReadAhead(wants, min(readBytes, n.opts.MaxCatchUp/2))
		n.do(nil, func() {
			if r.reading = false; outOfTurn {
				r.favored = n.ticks
			}
			for i, g := range groups {
				if r.buffers[g] == buffers[i] {
					r.arrive(g, wants[i])
				}
			}
		})
	})
}

// arrive takes a group's result of a read.
func (r *readAhead) arrive(g *Group, found wal.Want) {
	b := r.buffers[g]
	if !b.current() { // the new entries may be of another log than these
		r.drop(g)
		return
	}
	news := len(found.Entries) > 0 || found.Done
	if news && len(b.entries) == 0 {
		b.moved = r.node.ticks
	}
	r.bytes += memoryOf(found.Entries)
	b.entries = append(b.entries, found.Entries...)
	found.Entries, found.Last = nil, b.want.Last
	b.want = found
	if wake := b.wake; news && wake != nil {
		b.wake = nil
		wake()
		r.node.include(g)
	}
}
