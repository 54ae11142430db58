// Package limits derives message and buffer sizes from the size of the largest change event.
//
// max_event_bytes limits the events that one node creates. Everything that transports events
// accepts the largest event that any node can be configured for, not only the node's own limit. So
// nodes with different configurations understand each other, and raising the limit on one node
// can't block a partition.
//
//	max_event_bytes ≤ MaxEvent ─▶ entry of raft's log ─▶ raft message ≤ Message ─▶ frame of the transport
//	                          └─▶ gRPC message ≤ Message: feed, forwarded commands and their replies
package limits

const (
	// DefaultEvent is the default of max_event_bytes, and MaxEvent its highest permitted value.
	DefaultEvent = 64 << 20
	MaxEvent     = 256 << 20
	// Message is the largest message between nodes: the largest event, and what raft, the feed or a
	// command adds to it.
	Message = MaxEvent + 8<<20
	// Queue is the largest amount of data that may wait to be sent to one node before more is
	// dropped. CatchUp is the part of it for entries that a node missed while it was away. The rest
	// is for heartbeats and new entries.
	Queue   = 64 << 20
	CatchUp = Queue / 2
	// Value is the highest permitted max_value_bytes. An event has room for two values, so that a
	// change can include its key.
	Value = 32 << 20
	// Key is the highest permitted max_key_bytes. Other clusters refuse much longer keys.
	Key = 64 << 10
	// SubKey is the highest permitted max_subkey_bytes. Fields and members are parts of RocksDB's
	// keys, which its indexes and the cursors of scans hold in memory.
	SubKey = 1 << 20
)

// Elements is a number of keys or elements that no event has room for. Each counts with more than
// 32 bytes.
func Elements(event int) int { return event / 32 }

// Argument is the largest command argument that the front end reads. RESTORE may need as much as an
// event can hold.
func Argument(event int) int { return event }

// Query is the largest command that the front end reads. It exceeds the size of an event, so that a
// command that is a little too large still gets a specific error.
func Query(event int) int { return event + 1<<20 }

// Replay is the least memory for changes from other clusters. It must hold a range of one event,
// both packed and unpacked.
func Replay(event int) int64 { return 3 * int64(event) }
