package transport

import (
	"maps"
	"slices"
	"sync/atomic"
)

// Metrics holds counters since the transport was created, and gauges.
type Metrics struct {
	SentMessages          uint64 // written to a connection
	Writes                uint64 // batches written
	DroppedMessages       uint64 // at the sender: over budget, unreachable, broken connection
	CorruptConnections    uint64 // incoming connections dropped for invalid bytes
	SnapshotsSent         uint64 // by this node as sender
	SnapshotsReceived     uint64 // finished
	SnapshotSentBytes     uint64 // file bytes
	SnapshotReceivedBytes uint64
	QueuedBytes           uint64 // gauge: bytes queued for all nodes
}

type counters struct {
	sent, writes, dropped, corrupt                           atomic.Uint64
	snapSent, snapReceived, snapSentBytes, snapReceivedBytes atomic.Uint64
}

// Metrics returns the current values.
func (t *Transport) Metrics() Metrics {
	c := &t.metrics
	m := Metrics{
		SentMessages: c.sent.Load(), Writes: c.writes.Load(),
		DroppedMessages: c.dropped.Load(), CorruptConnections: c.corrupt.Load(),
		SnapshotsSent: c.snapSent.Load(), SnapshotsReceived: c.snapReceived.Load(),
		SnapshotSentBytes: c.snapSentBytes.Load(), SnapshotReceivedBytes: c.snapReceivedBytes.Load(),
	}
	t.peers.RLock()
	peers := slices.Collect(maps.Values(t.peers.m))
	t.peers.RUnlock()
	for _, p := range peers {
		m.QueuedBytes += uint64(p.queue.heldBytes())
	}
	return m
}
