package changefeed

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// Item is an event or a bookmark (Event is nil) of a Stream. Its content is valid until the next
// call of Next.
type Item struct {
	Event *event.Event
	// Stamp belongs to the event, or to the last event before a bookmark.
	Stamp *event.Stamp
	Names event.Names
	// Position is the position up to which the stream has delivered everything.
	Position event.Position
	// Time is set for bookmarks: the wall clock of the replica that made it, in ns since 1970.
	Time int64
	// Sealed is that of feed.Item.
	Sealed bool
	// Reading and Checking are those of feed.Item, for a stream that comes over the network.
	Reading, Checking time.Duration
}

// Stream reads a partition's feed from a place on. It is for one goroutine.
type Stream interface {
	// Next waits for the next item. If ctx ends during the wait, the stream can only be closed. A
	// *feed.Error says that the feed can't continue. io.EOF is the end of an archive.
	Next(ctx context.Context) (*Item, error)
	// Buffered reports whether Next can return an event without waiting.
	Buffered() bool
	Close() error
}

// Base is the place in the log at which a snapshot was taken.
type Base struct {
	// Stamp is that of the last event before the snapshot, with its chain. If the log has no events
	// and the snapshot has tombstones, Stamp has the last entry's position. Time is when the rows
	// were read, on the partition's hybrid clock. No version in the rows is above it.
	Stamp event.Stamp
	Time  int64
	// Horizons maps cluster ids, including the partition's own cluster, to times. The partition had
	// applied every change that the cluster made up to that time. Clusters whose time is unknown
	// are missing. Keys is the approximate number of keys.
	Horizons map[string]int64
	Keys     uint64
	// Gaps maps ids of rebuilt clusters to times. The partition may lack changes that such a
	// cluster made in that time, even below its horizon.
	Gaps map[string]event.Gap
}

// Want describes the snapshot that a caller needs.
type Want struct {
	// AtLeast is the earliest acceptable position of the snapshot.
	AtLeast event.Position
	// Start prefers the state at AtLeast, which is the first one after a growth.
	Start bool
	// AfterKey leaves out all keys up to this one.
	AfterKey []byte
	// Tombstones adds the tombstones of keys and elements to the rows, as the mutations that
	// removed them.
	Tombstones bool
	// Keys asks for these keys only, in ascending order, and goes with AtLeast alone.
	Keys [][]byte
	// MostBytes is feed.SnapshotConfig.MostBytes: the rows of a larger collection may end early.
	MostBytes uint64
}

// Rows reads a snapshot of a partition's state. It is for one goroutine.
type Rows interface {
	// Base returns the snapshot's place in the log.
	Base() *Base
	// Next returns the next rows as event.Mutations, each of which writes a whole key or adds to
	// one. io.EOF means that the snapshot arrived complete and unaltered.
	Next(ctx context.Context) (*event.Event, event.Names, error)
	Close() error
}

// Place says where a stream starts: after a position, or, if that is zero, where From says (see
// feed.ParseFrom).
type Place struct {
	After      event.Position
	Chain      event.Chain
	ChainKnown bool
	History    event.History // After's history; zero if unknown
	From       string
}

// Head describes how far a partition's log reaches.
type Head struct {
	Applied event.Position
	// Last is the position of the last event. The entries after it are none.
	Last event.Position
	// Oldest is the position of the event before the oldest retained one. BytesPerEntry is the
	// average size of an entry, to estimate the bytes between a position and the head.
	Oldest        event.Position
	BytesPerEntry float64
	// HeadroomBytes is how much can still be written before the log drops entries that a registered
	// consumer hasn't read; -1 if unknown.
	HeadroomBytes int64
	// Headroom is HeadroomBytes for each consumer for which it is known.
	Headroom map[string]int64
	// Held is the exact number of bytes in the log after each consumer's registered position. It
	// covers the consumers in Headroom.
	Held map[string]uint64
	// Lost has the registered positions that this replica's log has dropped, by consumer.
	Lost map[string]event.Position

	consumers []event.Consumer
}

// Lag returns a bound of the age of the first event after a position. It is exact if a consumer is registered there,
// as a changefeed is at its checkpoint while nothing changes. ok is false if no consumer tells.
func (h *Head) Lag(after event.Position) (lag time.Duration, ok bool) {
	for _, c := range h.consumers {
		if !c.Lost && c.LagEntries > 0 && c.Position.Index <= after.Index && (!ok || c.Lag < lag) {
			lag, ok = c.Lag, true
		}
	}
	return lag, ok
}

// SetConsumers fills in Headroom, Held and Lost.
func (h *Head) SetConsumers(all []event.Consumer) {
	h.Headroom, h.Held, h.Lost = map[string]int64{}, map[string]uint64{}, map[string]event.Position{}
	h.consumers = all
	for _, c := range all {
		h.Headroom[c.ID], h.Held[c.ID] = Headroom(c.HeadroomBytes, c.HeadroomDisk, c.Lost), c.LagBytes
		if c.Lost {
			h.Lost[c.ID] = c.Position
		}
	}
}

// Headroom returns how many bytes can be written before a consumer's place is lost: the smaller of
// the remaining bytes under both limits. disk is -1 if the node's log has no cap.
func Headroom(bytes, disk int64, lost bool) int64 {
	if lost {
		return 0
	}
	if disk >= 0 {
		bytes = min(bytes, disk)
	}
	return max(bytes, 0)
}

// Source reads a cluster for a worker. Its methods may be called from any goroutine.
type Source interface {
	// Cluster returns the cluster's id. Partitions returns the number of a namespace's partitions,
	// or 0 and feed.ErrUnknown if the namespace doesn't exist.
	Cluster() string
	Partitions(ctx context.Context, namespace string) (uint32, error)
	// Open opens a stream. ctx covers only the opening.
	Open(ctx context.Context, namespace string, partition uint32, at Place) (Stream, error)
	// Snapshot opens a snapshot. ctx covers only the opening.
	Snapshot(ctx context.Context, namespace string, partition uint32, want Want) (Rows, error)
	Head(ctx context.Context, namespace string, partition uint32) (Head, error)
	// Hold has the log keep everything after a position for a consumer. The zero position ends the
	// hold. Each call costs an entry of the log.
	Hold(ctx context.Context, namespace string, partition uint32, consumer string, position event.Position) error
	// Preference returns how long this process should leave a partition to processes that are
	// nearer to it.
	Preference(namespace string, partition uint32) time.Duration
}
