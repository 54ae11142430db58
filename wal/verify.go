package wal

import (
	"context"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// Settle tells the log that the group's store has the entries up to index durably, so that only readers
// need them. Open doesn't read a full segment whose entries are all settled, and leaves that to Verify.
func (g *Group) Settle(index uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.settled = min(index, g.mu.last)
}

// verifyUnsettled checks the segments that have entries which a store needs.
func (l *Log) verifyUnsettled() error {
	for _, g := range l.groups.m {
		for _, s := range g.mu.spans[g.spanAfterLocked(g.mu.settled):] {
			if s.seg.lost != nil {
				return s.seg.lost
			}
			if !s.seg.unchecked.Swap(false) {
				continue
			}
			if err := eachFrame(s.seg, func(frameHeader, []byte) error { return nil }); err != nil {
				return err
			}
		}
	}
	return nil
}

// Verify reads the files that Open has skipped, newest first, at about the given throughput. It reports
// damage through GroupStats.DamagedIndex and Stats.DamagedFile. Its only error is that of ctx.
func (l *Log) Verify(ctx context.Context, bytesPerSecond int64) error {
	unpaid := int64(0)
	pace := func(_ frameHeader, b []byte) error {
		if unpaid += int64(len(b)); unpaid < largeBuffer {
			return nil
		}
		pause := time.Duration(unpaid) * time.Second / time.Duration(bytesPerSecond)
		unpaid = 0
		return wait.For(ctx, pause)
	}
	for _, s := range slices.Backward(append(l.segs.sideFiles(), l.segs.snapshot()...)) {
		if !s.unchecked.Load() || !l.segs.acquire(s) {
			continue
		}
		if err := eachFrame(s, pace); isDamage(err) {
			l.noteDamagedFile(s.name, err)
			for _, g := range l.Groups() {
				g.readThrough(s)
			}
		}
		l.releaseSegment(s)
		if err := ctx.Err(); err != nil {
			return err
		}
		s.unchecked.Store(false)
	}
	return nil
}

// readThrough reads the group's entries in a file. Like every reader, it notes damage that it meets.
func (g *Group) readThrough(file *segment) {
	g.mu.RLock()
	from, to := g.spansInLocked(file)
	spans := slices.Clone(g.mu.spans[from:to])
	settled := g.mu.settled
	g.mu.RUnlock()
	for _, s := range spans {
		r, last := g.NewReader(s.first), min(s.last, settled)
		for err := error(nil); err == nil && r.Index() <= last; {
			_, err = r.Next(last)
		}
		r.Close()
	}
}

// noteDamage records that the group's entries in a file, up to index, can't be read, if err says so.
func (g *Group) noteDamage(file *segment, index uint64, err error) {
	if !isDamage(err) {
		return
	}
	g.log.noteDamagedFile(file.name, err)
	g.mu.Lock()
	defer g.mu.Unlock()
	if from, to := g.spansInLocked(file); from < to {
		g.mu.damaged = max(g.mu.damaged, min(index, g.mu.last))
		g.mu.harmed = g.mu.damaged
	}
}

// damagedFile is a file in which damage was found, with the time.
type damagedFile struct {
	name string
	at   time.Time
}

func (l *Log) noteDamagedFile(name string, err error) {
	if was := l.damaged.Swap(&damagedFile{name, l.opts.Now()}); was == nil || was.name != name {
		l.opts.Logger.Error("wal: a file is damaged; the log can't be read across it", "file", name, "err", err)
	}
}

// BeginsAfterDamage reports whether the group's log was last shortened because of a damaged file, since Open.
func (g *Group) BeginsAfterDamage() bool {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.mu.harmed > 0 && g.mu.harmed <= g.mu.base
}
