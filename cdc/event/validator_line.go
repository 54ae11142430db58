package event

import "github.com/zankv/zankv/cdc/base/multisha"

// Line checks the next line of the JSON. names are those of the parser that read it.
func (v *Validator) Line(l *Line, names Names) error {
	switch l.Kind {
	case LineChange:
		return v.mutations(l, 1, names)
	case LineFiltered:
		return v.mutations(l, len(l.Digests), names)
	}
	if err := v.samePartition(&l.Stamp); err != nil {
		return err
	}
	if l.Stamp.Prev.Compare(l.Stamp.Position) > 0 {
		return violation(Ordered, l.Stamp.Position, "a %s names %s as the event before it", l.Kind, l.Stamp.Prev)
	}
	switch l.Kind {
	case LineHeartbeat:
		return v.heartbeat(l)
	case LineSnapshotBegin:
		return v.beginSnapshot(l)
	case LineSnapshotRow:
		return v.row(l, names)
	}
	return v.endSnapshot(l)
}

// End reports the end of the lines. An incomplete event or snapshot is then a violation.
func (v *Validator) End() error {
	if v.digests.Len() > 0 {
		return violation(Atomic, v.line.Position, "%d of %d mutations came before the end", v.digests.Len(), v.of)
	}
	if v.snapshot.open {
		return violation(Atomic, v.snapshot.stamp.Position, "%d rows of a snapshot came before the end, but not all", v.snapshot.rows)
	}
	return nil
}

// mutations checks a line that stands for n consecutive mutations of an event. l.Seq is the number
// of the first one.
func (v *Validator) mutations(l *Line, n int, names Names) error {
	if err := v.leaveSnapshot(l.Stamp.Position, l); err != nil {
		return err
	}
	if v.begins(l) {
		v.line, v.of, v.time = l.Stamp, l.Of, l.Time
		v.digests.Reset()
		v.tail = v.repeats(l.Stamp.Position) && l.Seq > 0
		v.lost = lostOrders{}
	}
	if l.Stamp.Position != v.line.Position {
		return violation(Atomic, v.line.Position, "%d of %d mutations came before %s", v.digests.Len(), v.of, l.Stamp.Position)
	}
	if l.Stamp != v.line || l.Of != v.of || l.Time != v.time {
		return violation(Atomic, l.Stamp.Position, "mutation %d gives the event another header or chain than those before it", l.Seq)
	}
	if v.tail {
		return v.endOfTail(l, n)
	}
	if v.AnyOrder {
		v.lost.add(l, l.Seq, names, &v.scratch)
	}
	if err := v.add(l, names); err != nil || v.digests.Len() < int(v.of) {
		return err
	}
	digests := v.digests.Sums()
	_, err := v.next(&v.line, func(prev Chain) Chain {
		return v.chainInAnyOrder(&v.lost, digests, &v.line, func() Chain {
			return CloseChain(prev, &v.line, v.time, digests, &v.scratch)
		})
	}, nil)
	v.digests.Reset()
	return err
}

// add stores the digests of an event's mutations from l.Seq on. After a reconnect, mutations may
// come again; their digests must then be the same.
func (v *Validator) add(l *Line, names Names) error {
	have, digests := uint32(v.digests.Len()), l.Digests
	if l.Kind == LineChange {
		if l.Seq == have && l.Large.Bytes == 0 && multisha.Pays(int(l.Of)) {
			// Only the event's last line needs this digest, so it can wait for others.
			addDigest(&v.digests, &l.Mutation, names)
			return nil
		}
		digests = []Digest{l.Digest(names, &v.scratch)}
	}
	again := l.Seq < have && v.AllowReplays
	for i := 0; again && i < len(digests) && int(l.Seq)+i < int(have); i++ {
		again = digests[i] == v.digests.Sums()[int(l.Seq)+i]
	}
	if l.Seq != have && !again {
		return violation(Atomic, l.Stamp.Position, "mutation %d came where %d of %d was due", l.Seq, have, v.of)
	}
	v.digests.Truncate(int(l.Seq))
	v.digests.AddSums(digests...)
	return nil
}

// begins reports whether a line is the first one received of an event. After a reconnect, that may
// happen while another event is incomplete. The lines of the incomplete event are then discarded.
func (v *Validator) begins(l *Line) bool {
	if !v.tail && v.digests.Len() == 0 {
		return true
	}
	return v.AllowReplays && l.Stamp.Position != v.line.Position && (v.tail || v.repeats(l.Stamp.Position))
}

func (v *Validator) repeats(p Position) bool {
	return v.AllowReplays && v.started && p.Compare(v.stamp.Position) <= 0
}

// endOfTail checks a line of a replayed event whose first lines didn't come again. Without them the
// chain can't be computed, so the event's last line is taken at its word.
func (v *Validator) endOfTail(l *Line, n int) error {
	if int(l.Seq)+n < int(l.Of) {
		return nil
	}
	v.tail, v.replaying = false, false // a new replay begins
	_, err := v.next(&v.line, func(Chain) Chain { return v.line.Chain }, nil)
	return err
}

// leaveEvent prepares for a line that doesn't belong to an event. An incomplete event is then a
// violation, unless a reconnect went back to a point before it. last is the last event before l.
func (v *Validator) leaveEvent(last Position, l *Line) error {
	if !v.tail && v.digests.Len() == 0 {
		return nil
	}
	if !v.repeats(last) {
		return violation(Atomic, v.line.Position, "%d of %d mutations came before a %s", v.digests.Len(), v.of, l.Kind)
	}
	v.tail = false
	v.digests.Reset()
	return nil
}

// leaveSnapshot prepares for a line that isn't part of a snapshot. An incomplete snapshot is then a
// violation, unless a reconnect went back to a point before it. In that case last is at or before
// the event that precedes the snapshot.
func (v *Validator) leaveSnapshot(last Position, l *Line) error {
	s := &v.snapshot
	if !s.open {
		return nil
	}
	if !v.repeats(last) || last.Compare(s.stamp.Prev) > 0 {
		return violation(Atomic, s.stamp.Position, "%d rows of a snapshot came, then a %s at %s instead of its end", s.rows, l.Kind, l.Stamp.Position)
	}
	s.open = false
	return nil
}

// heartbeat checks a report that the stream is complete up to a position.
func (v *Validator) heartbeat(l *Line) error {
	at, last := l.Stamp.Position, l.Stamp.Prev
	if want := l.Stamp.check(heartbeatFormat, l.Time, &v.scratch); want != l.Check {
		return violation(Reliable, at, "a heartbeat's digest is %s, computed from its content %s: something was altered", Chain(l.Check), Chain(want))
	}
	if err := v.leaveEvent(last, l); err != nil {
		return err
	}
	if err := v.leaveSnapshot(last, l); err != nil {
		return err
	}
	if !v.started {
		v.stamp, v.started = l.Stamp, true
		v.stamp.Position = last
	}
	switch c := last.Compare(v.stamp.Position); {
	case c > 0:
		return violation(Reliable, at, "a gap: a heartbeat says that the last event was %s, but the last one that came was %s", last, v.stamp.Position)
	case c < 0:
		return v.oldHeartbeat(l)
	case v.replaying:
		return violation(Reliable, at, "a replay that reached %s continued without coming by %s, where it had been "+
			"before", v.replayed, v.stamp.Position)
	case l.Stamp.Chain != v.stamp.Chain:
		return violation(Reliable, at, "a heartbeat says that the chain at %s was %s, but it was %s", last, l.Stamp.Chain, v.stamp.Chain)
	}
	return v.beats(l)
}

// beats checks that a heartbeat after the last event is later than the previous heartbeat.
func (v *Validator) beats(l *Line) error {
	at := l.Stamp.Position
	if at.Index < v.bookmark.Index || at == v.bookmark && l.Time <= v.beat {
		if v.AllowReplays {
			return nil
		}
		return violation(Unique, at, "a heartbeat that came before, or belongs before the last one at %s", v.bookmark)
	}
	v.bookmark, v.beat = at, l.Time
	return nil
}

// oldHeartbeat checks a heartbeat that follows an event before the last one. A replay begins there,
// or has reached that event.
func (v *Validator) oldHeartbeat(l *Line) error {
	at, last := l.Stamp.Position, l.Stamp.Prev
	if !v.AllowReplays {
		return violation(Ordered, at, "a heartbeat after %s came after %s", last, v.stamp.Position)
	}
	if v.replaying {
		switch c := last.Compare(v.replayed); {
		case c > 0:
			return violation(Reliable, at, "a gap in a replay: a heartbeat says that the last event was %s, but the last one was %s", last, v.replayed)
		case c == 0 && l.Stamp.Chain != v.replayChain:
			return violation(Reliable, at, "in a replay: a heartbeat says that the chain at %s was %s, but it was %s", last, l.Stamp.Chain, v.replayChain)
		}
	}
	v.replaying, v.replayed, v.replayChain = true, last, l.Stamp.Chain
	return nil
}
