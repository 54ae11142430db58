package replay

import "sync"

// gateSlots is the maximum number of calls that a sink has in progress at one target partition.
const gateSlots = 16

// gate limits the sublinks that send to one target partition at the same time. The others queue, first
// come first served.
type gate struct {
	running     int
	first, last *sublink // the queue
}

// gates holds the gates of all target partitions.
type gates struct {
	mu  sync.Mutex
	all []gate
}

// enter runs the sublink in a goroutine of its own as soon as there is a free slot.
func (g *gates) enter(l *sublink) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for int(l.n) >= len(g.all) {
		g.all = append(g.all, make([]gate, int(l.n)+1-len(g.all))...)
	}
	at := &g.all[l.n]
	if at.running < gateSlots {
		at.running++
		go l.w.run(l)
		return
	}
	l.waits, l.behind = true, nil
	if at.last == nil {
		at.first = l
	} else {
		at.last.behind = l
	}
	at.last = l
}

// leave passes the caller's slot to the first sublink in the queue.
func (g *gates) leave(n uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	at := &g.all[n]
	next := at.first
	if next == nil {
		at.running--
		return
	}
	if at.first = next.behind; at.first == nil {
		at.last = nil
	}
	next.waits, next.behind = false, nil
	go next.w.run(next)
}

// crowded reports whether other sublinks wait for a slot.
func (g *gates) crowded(n uint32) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.all[n].first != nil
}

// withdraw removes a sublink from the queue. It returns false if the sublink isn't queued.
func (g *gates) withdraw(l *sublink) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !l.waits {
		return false
	}
	at := &g.all[l.n]
	var before *sublink
	for x := at.first; x != l; x = x.behind {
		before = x
	}
	if before == nil {
		at.first = l.behind
	} else {
		before.behind = l.behind
	}
	if at.last == l {
		at.last = before
	}
	l.waits, l.behind = false, nil
	return true
}
