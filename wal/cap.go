package wal

// SetMaxDiskBytes replaces Options.MaxDiskBytes. Any goroutine may call it, and it never waits.
func (l *Log) SetMaxDiskBytes(n int64) { l.diskCap.Store(n) }

// Reclaim frees the segments that truncations have made superfluous. Otherwise that happens with the
// next synced Append, and on a full disk none may come.
//
// A group's hard state or base record may be older than its entries. If it lies in a segment that is
// over the disk cap, Reclaim writes it again. No group's content changes. nil promises that everything
// written is durable.
func (l *Log) Reclaim() error {
	w := &l.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.begin(); err != nil {
		return err
	}
	last := l.capSegment()
	over := func(s *segment) bool { return s != nil && s.id <= last }
	for _, g := range l.Groups() {
		g.mu.Lock()
		hs, moves := g.mu.hs, over(g.mu.hsSeg)
		if over(g.mu.baseSeg) && !g.mu.truncating {
			g.mu.truncating = true
			l.queueTruncation(g)
		}
		g.mu.Unlock()
		if !moves {
			continue
		}
		if err := w.add(op{g: g, kind: kindHardState, hs: hs}); err != nil {
			return err
		}
	}
	if err := w.truncations(); err != nil {
		return err
	}
	return w.finish(true)
}
