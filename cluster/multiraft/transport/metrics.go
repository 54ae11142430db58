package transport

import (
	"maps"
	"slices"
	"sync/atomic"
)

// Metrics holds counters since the transport was created, and gauges.
type Metrics struct {
	SentMessages, SentBytes         uint64 // written to a connection
	Writes                          uint64 // batches written
	ReceivedMessages, ReceivedBytes uint64 // delivered to the handler; bytes include the framing
	DroppedMessages                 uint64 // at the sender: over budget, unreachable, broken connection
	Connects, ConnectFailures       uint64 // outgoing connections
	CorruptConnections              uint64 // incoming connections dropped for invalid bytes
	RefusedConnections              uint64 // incoming connections refused
	SnapshotsSent, SnapshotsFailed  uint64 // by this node as sender
	SnapshotsReceived               uint64 // finished
	SnapshotsRejected               uint64 // refused or failed
	SnapshotSentBytes               uint64 // file bytes
	SnapshotReceivedBytes           uint64
	QueuedBytes                     uint64 // gauge: bytes queued for all nodes
}

type counters struct {
	sent, sentBytes, writes, received, receivedBytes, dropped atomic.Uint64
	connects, connectFailures, corrupt, refused               atomic.Uint64
	snapSent, snapFailed, snapReceived, snapRejected          atomic.Uint64
	snapSentBytes, snapReceivedBytes                          atomic.Uint64
}

// Metrics returns the current values.
func (t *Transport) Metrics() Metrics {
	c := &t.metrics
	m := Metrics{
		SentMessages: c.sent.Load(), SentBytes: c.sentBytes.Load(), Writes: c.writes.Load(),
		ReceivedMessages: c.received.Load(), ReceivedBytes: c.receivedBytes.Load(),
		DroppedMessages: c.dropped.Load(),
		Connects:        c.connects.Load(), ConnectFailures: c.connectFailures.Load(),
		CorruptConnections: c.corrupt.Load(), RefusedConnections: c.refused.Load(),
		SnapshotsSent: c.snapSent.Load(), SnapshotsFailed: c.snapFailed.Load(),
		SnapshotsReceived: c.snapReceived.Load(), SnapshotsRejected: c.snapRejected.Load(),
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
