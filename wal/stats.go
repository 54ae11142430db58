package wal

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"
)

// SyncBounds are the upper bounds of the buckets in Stats.SyncBuckets. One more bucket, without a
// bound, follows.
var SyncBounds = [...]time.Duration{
	50 * time.Microsecond, 100 * time.Microsecond, 200 * time.Microsecond, 400 * time.Microsecond, 800 * time.Microsecond,
	1600 * time.Microsecond, 3200 * time.Microsecond, 6400 * time.Microsecond, 12800 * time.Microsecond,
	25600 * time.Microsecond, 51200 * time.Microsecond, 102400 * time.Microsecond, 409600 * time.Microsecond,
}

// counters never decrease.
type counters struct {
	frames, entries, bytes, syncs atomic.Uint64
	syncNanos                     atomic.Int64
	buckets                       [len(SyncBounds) + 1]atomic.Uint64
}

func (c *counters) frame(size int64) {
	c.frames.Add(1)
	c.bytes.Add(uint64(size))
}

func (c *counters) sync(took time.Duration) {
	c.syncs.Add(1)
	c.syncNanos.Add(int64(took))
	i := 0
	for i < len(SyncBounds) && took > SyncBounds[i] {
		i++
	}
	c.buckets[i].Add(1)
}

// Stats describes the log. The fields from Frames to SyncBuckets count since Open.
type Stats struct {
	Segments  int
	DiskBytes int64 // of the log's segments and side files, without SpareBytes
	// SpareBytes is the size of the files outside the log: spares for reuse, the prepared next
	// segment, and retired segments that wait for their deletion.
	SpareBytes int64
	// OverCap is the number of bytes by which the log exceeds Options.MaxDiskBytes. Side files count in
	// whole segments, rounded down.
	OverCap     int64
	Groups      int
	CacheBytes  int64
	IndexBytes  int64
	Frames      uint64 // written
	Entries     uint64 // written
	Bytes       uint64 // written, padding included
	Syncs       uint64
	SyncTime    time.Duration // total over all syncs
	SyncBuckets [len(SyncBounds) + 1]uint64
	// SideBytes is the part of DiskBytes that is in side files.
	SideBytes int64
	// LeastIndexBytes is the part of IndexBytes that only truncation can free.
	LeastIndexBytes int64
	// DamagedFile names the last file in which damage was found since Open, at DamagedAt.
	DamagedFile string
	DamagedAt   time.Time
}

// Stats returns the log's statistics. They are gathered one after another, not at one instant.
func (l *Log) Stats() Stats {
	live := l.segs.snapshot()
	c := &l.stats
	s := Stats{
		Segments: len(live), SpareBytes: l.keeper.bytes() + l.keeper.retirer.bytes.Load(), CacheBytes: l.cached.Load(),
		IndexBytes: l.index.bytes(), Frames: c.frames.Load(), Entries: c.entries.Load(),
		Bytes: c.bytes.Load(),
		Syncs: c.syncs.Load(), SyncTime: time.Duration(c.syncNanos.Load()), OverCap: l.overCap(),
		SideBytes: l.segs.sideBytes.Load(), LeastIndexBytes: l.index.spans.Load() * (spanBytes + markBytes),
	}
	s.DiskBytes = l.segmentBytes(live) + s.SideBytes
	if d := l.damaged.Load(); d != nil {
		s.DamagedFile, s.DamagedAt = d.name, d.at
	}
	for i := range c.buckets {
		s.SyncBuckets[i] = c.buckets[i].Load()
	}
	l.groups.RLock()
	s.Groups = len(l.groups.m)
	l.groups.RUnlock()
	return s
}

func (k *keeper) bytes() (n int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range k.mu.ready {
		n += s.size
	}
	if k.mu.next != nil {
		n += k.size
	}
	return n
}

// GroupPin describes how much of the log a group keeps from being freed.
type GroupPin struct {
	Group   uint64
	Segment uint64 // the oldest segment that the group needs
	Behind  int64  // bytes of the log from that segment up to the active one
	Entries uint64 // bytes of the group's retained entries, in all segments
	// Rewritable says that Rewrite can free the segment without truncating the group first.
	Rewritable bool
}

// Pinning returns the groups that need a segment other than the active one, furthest behind first.
func (l *Log) Pinning() []GroupPin {
	live := l.segs.snapshot()
	active := live[len(live)-1]
	var out []GroupPin
	for _, g := range l.Groups() {
		g.mu.RLock()
		pin, bytes := g.mu.pin, g.bytesLocked()
		g.mu.RUnlock()
		if pin == nil || pin.id >= active.id {
			continue
		}
		out = append(out, GroupPin{Group: g.id, Segment: pin.id, Behind: active.start - pin.start, Entries: bytes, Rewritable: bytes <= MaxRewriteBytes})
	}
	slices.SortStableFunc(out, func(a, b GroupPin) int { return cmp.Compare(a.Segment, b.Segment) })
	return out
}
