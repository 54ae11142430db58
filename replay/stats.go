package replay

import (
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// Stats are a sink's counters and state.
type Stats struct {
	// Target is the target cluster's id, "" until known. Namespace is the target's namespace. Nodes
	// are the configured addresses.
	Target, Namespace string
	Nodes             []string
	// BytesSent counts ranges and chunks on the wire, BytesPlain the same data before compression.
	BytesSent, BytesPlain uint64
	// Partitions are the source partitions that this sink carries, in order.
	Partitions []PartitionStats
}

// PartitionStats describe one source partition.
type PartitionStats struct {
	Partition uint32
	// Reached is the position up to which the source was read, and Time the source's clock there
	// (ns). The source knows that the target has everything up to the time Confirmed.
	Reached   event.Position
	Time      int64
	Confirmed int64
	// Syncing: a full sync is in progress or needed. Held is the memory in use, in bytes.
	Syncing bool
	Held    int64
	Targets []TargetStats
}

// TargetStats describe one target partition. Counters start when the writer is opened.
type TargetStats struct {
	Partition uint32
	// Leader is the node that is believed to lead it, "" if unknown.
	Leader string
	// Reached is the target's checkpoint, and Time the source's clock there (ns).
	Reached store.MutationPosition
	Time    int64
	// Syncing: it needs or gets a full sync, and has the keys up to Through.
	Syncing bool
	Through []byte
	// The lag between the source's stream and the target: in log entries, in bytes, and in seconds
	// of the source's clock.
	LagEntries uint64
	LagBytes   uint64
	LagSeconds float64

	Ranges, Chunks, Retries uint64
	// Applied, Skipped and Conflicts count mutations by outcome.
	Applied, Skipped, Conflicts uint64
	// LastError is the latest error of a call, "" if there was none.
	LastError   string
	LastErrorAt time.Time
}

// Stats returns the sink's counters and state.
func (s *Sink) Stats() Stats {
	s.mu.Lock()
	writers := slices.Clone(s.mu.writers)
	stats := Stats{Target: s.mu.cluster, Namespace: s.namespace, Nodes: slices.Clone(s.config.Nodes), BytesSent: s.sent.Load(), BytesPlain: s.content.Load()}
	s.mu.Unlock()
	slices.SortFunc(writers, func(a, b *Writer) int { return int(a.target.Partition) - int(b.target.Partition) })
	for _, w := range writers {
		stats.Partitions = append(stats.Partitions, w.stats())
	}
	return stats
}

func (w *Writer) stats() PartitionStats {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := PartitionStats{Partition: w.target.Partition, Reached: w.mu.reached, Time: w.mu.time, Confirmed: w.mu.confirmed, Held: w.share.Held()}
	p.Targets = make([]TargetStats, len(w.mu.sublinks))
	for i := range w.mu.sublinks {
		l := &w.mu.sublinks[i]
		p.Targets[i] = l.statsLocked()
		p.Syncing = p.Syncing || p.Targets[i].Syncing
		p.Targets[i].Leader = w.sink.client.cluster.Leader(w.sink.namespace, l.n)
	}
	return p
}

func (l *sublink) statsLocked() TargetStats {
	f := &l.figures
	t := TargetStats{Partition: l.n, Reached: l.checkpoint, Time: l.time, Syncing: l.needs || l.syncing, Ranges: f.ranges, Chunks: f.chunks, Retries: f.retries,
		Applied: f.applied, Skipped: f.skipped, Conflicts: f.conflicts}
	if s := l.state; s != nil {
		t.Through, t.LastError, t.LastErrorAt = s.through, s.problem, s.at
	}
	for p := l.first; p != nil; p = p.next {
		t.LagBytes += uint64(len(p.buf))
	}
	w := l.w
	if reached := w.mu.reached.Index; reached > l.checkpoint.Position.Index && (l.first != nil || t.Syncing) {
		t.LagEntries = reached - l.checkpoint.Position.Index
	}
	if w.mu.time > l.time && l.time > 0 {
		t.LagSeconds = time.Duration(w.mu.time - l.time).Seconds()
	}
	return t
}
