package partition

import (
	"container/heap"
	"container/list"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// wait is a blocking command that found nothing and waits for its keys. Its lane stands still
// meanwhile.
type wait struct {
	lane *queuedLane
	req  *command.Request
	kind event.Type // type of the keys
	keys []string
	// order is the order of arrival. deadline is when the wait times out, zero for never. Both stay
	// the same when the command is run again and finds nothing.
	order    uint64
	deadline time.Time
	reply    []byte // to send at the timeout
	// due is when the command runs again even if no key is written: at the deadline, or earlier when a
	// key expires. The expiry's event wouldn't do, because a partition that replicates delays it.
	due time.Time
	// final: the wait has timed out. The command runs once more as an ordinary one, so that its
	// answer is as reliable as a read's.
	final bool
	// deferred: the command was woken, and waits like other writers because some of its keys are in
	// flight.
	deferred      bool
	queueElements []*list.Element // its elements in the queues of its keys
	at            int             // index in blocked.timed, -1 if it isn't there
}

// blocked holds the waits of a replica, in a queue per key: first come, first served.
type blocked struct {
	lists, zsets, streams map[string]*list.List
	waits                 map[*command.Request]*wait
	timed                 waitHeap
	requests              int // in the lanes that stand still
	orders                uint64
	// held are the keys with an item for a client that only waited (Request.Peek) and takes it next. Those
	// behind it go on waiting, so that one item doesn't wake them all. They are served when the key
	// changes, or at the latest when releases says so, in case the client doesn't come.
	held     map[offer]bool
	releases []release
}

// release is the time at which a held key is offered to those who wait for it.
type release struct {
	offer
	at time.Time
}

// takeTime is how long a key is held for a client.
const takeTime = 100 * time.Millisecond

func (b *blocked) hold(o offer, now time.Time) {
	o.key = strings.Clone(o.key)
	if b.held == nil {
		b.held = map[offer]bool{}
	}
	b.held[o] = true
	b.releases = append(b.releases, release{o, now.Add(takeTime)})
}

// released removes and returns the keys whose time is over.
func (b *blocked) released(now time.Time) (offers []offer) {
	for len(b.releases) > 0 && !b.releases[0].at.After(now) {
		offers = append(offers, b.releases[0].offer)
		delete(b.held, b.releases[0].offer)
		b.releases = b.releases[1:]
	}
	return offers
}

// next returns the time at which a wait or the hold of a key ends, or zero.
func (b *blocked) next() (at time.Time) {
	if len(b.timed) > 0 {
		at = b.timed[0].due
	}
	if len(b.releases) > 0 && (at.IsZero() || b.releases[0].at.Before(at)) {
		at = b.releases[0].at
	}
	return at
}

// queues returns the queues of the keys of one type, or nil for a type that no command waits for.
func (b *blocked) queues(kind event.Type) map[string]*list.List {
	switch kind {
	case event.TypeList:
		return b.lists
	case event.TypeZSet:
		return b.zsets
	case event.TypeStream:
		return b.streams
	}
	return nil
}

func (b *blocked) any() bool { return len(b.waits) > 0 }

// enter queues a wait at each of its keys, in order of arrival.
func (b *blocked) enter(w *wait) {
	if b.waits == nil {
		b.waits = map[*command.Request]*wait{}
		b.lists, b.zsets, b.streams = map[string]*list.List{}, map[string]*list.List{}, map[string]*list.List{}
	}
	if w.order == 0 {
		b.orders++
		w.order = b.orders
	}
	queues := b.queues(w.kind)
	for _, key := range w.keys {
		q := queues[key]
		if q == nil {
			q = list.New()
			queues[key] = q
		}
		w.queueElements = append(w.queueElements, insert(q, w))
	}
	b.waits[w.req] = w
	b.requests += len(w.lane.reqs)
}

// schedule sets when a queued wait is due. recheck is that of command.Block.
func (b *blocked) schedule(w *wait, recheck int64) {
	due := w.deadline
	if recheck > 0 {
		if at := time.Now().Add(time.Duration(recheck) * time.Millisecond); due.IsZero() || at.Before(due) {
			due = at
		}
	}
	if w.at >= 0 {
		if due.Equal(w.due) {
			return
		}
		heap.Remove(&b.timed, w.at)
	}
	if w.due = due; !due.IsZero() {
		heap.Push(&b.timed, w)
	}
}

// insert searches for w's place from the back of the queue. Only a command that waits again belongs
// further forward.
func insert(q *list.List, w *wait) *list.Element {
	for e := q.Back(); e != nil; e = e.Prev() {
		if e.Value.(*wait).order < w.order {
			return q.InsertAfter(w, e)
		}
	}
	return q.PushFront(w)
}

// leave removes a wait from all queues, if it is there.
func (b *blocked) leave(w *wait) {
	if b.waits[w.req] != w {
		return
	}
	queues := b.queues(w.kind)
	for i, key := range w.keys {
		q := queues[key]
		q.Remove(w.queueElements[i])
		if q.Len() == 0 {
			delete(queues, key)
		}
	}
	w.queueElements = w.queueElements[:0]
	delete(b.waits, w.req)
	b.requests -= len(w.lane.reqs)
	if w.at >= 0 {
		heap.Remove(&b.timed, w.at)
	}
}

// overdue removes and returns a wait that is due, or returns nil.
func (b *blocked) overdue(now time.Time) *wait {
	if len(b.timed) == 0 || b.timed[0].due.After(now) {
		return nil
	}
	w := b.timed[0]
	b.leave(w)
	return w
}

// waitHeap is a heap with the wait that is due first at its top.
type waitHeap []*wait

func (h waitHeap) Len() int           { return len(h) }
func (h waitHeap) Less(i, j int) bool { return h[i].due.Before(h[j].due) }
func (h waitHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i]; h[i].at, h[j].at = i, j }

// Push implements heap.Interface.
func (h *waitHeap) Push(x any) {
	w := x.(*wait)
	w.at = len(*h)
	*h = append(*h, w)
}

// Pop implements heap.Interface.
func (h *waitHeap) Pop() any {
	last := len(*h) - 1
	w := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	w.at = -1
	return w
}

// waitedKeys returns the keys that can serve a blocking command. Those are all its keys, or only
// the first one if LastKey is fixed (BLMOVE's second key is its destination).
func waitedKeys(req *command.Request) (keys []string) {
	seen := map[string]bool{}
	add := func(key []byte) bool {
		if !seen[string(key)] {
			keys = append(keys, string(key))
			seen[keys[len(keys)-1]] = true
		}
		return req.Spec.LastKey <= 0
	}
	eachKey(req, add)
	return keys
}

// kindOf returns the type of the keys that can serve a blocking command.
func kindOf(s *command.Spec) event.Type {
	switch s.Group {
	case "list":
		return event.TypeList
	case "stream":
		return event.TypeStream
	}
	return event.TypeZSet
}
