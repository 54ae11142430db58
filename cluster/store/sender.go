package store

import (
	"bytes"
	"cmp"
	"math"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
)

// AllDone as MutationPosition.Done means that all mutations of the event at the position are applied.
const AllDone = math.MaxUint32

// MutationPosition is a position in the log of another cluster's partition, down to the mutation. Everything
// before the event at Position is applied here, and so are the first Done of its mutations. The
// zero value is before everything.
type MutationPosition struct {
	Position event.Position
	Done     uint32
}

// Cursor is for programs that use this name, because replay.TargetStats mentions the type.
//
// Deprecated: Use MutationPosition.
type Cursor = MutationPosition

// Compare orders the cursors of one log.
func (c MutationPosition) Compare(d MutationPosition) int {
	if n := c.Position.Compare(d.Position); n != 0 {
		return n
	}
	return cmp.Compare(c.Done, d.Done)
}

// String returns the position, followed by Done if only a part of the event is applied: "2-1041",
// "2-1041.3".
func (c MutationPosition) String() string {
	if c.Done == AllDone || c.Position.IsZero() {
		return c.Position.String()
	}
	return c.Position.String() + "." + strconv.FormatUint(uint64(c.Done), 10)
}

// SenderID names a partition of another cluster that sends its changes here.
type SenderID struct {
	Cluster   string
	Namespace string
	Partition uint32
}

// String returns cluster/namespace-n.
func (s SenderID) String() string {
	return s.Cluster + "/" + s.Namespace + "-" + strconv.FormatUint(uint64(s.Partition), 10)
}

// Sender records how far a sender's changes are applied in this partition. It is the row of kind
// OwnSender whose id is SenderKey(id).
type Sender struct {
	// Partitions and Hash say how the sender's namespace is partitioned: see Cut.
	Partitions uint32
	Hash       string
	// Reached is the position up to which everything is applied. It is zero until the first full
	// sync, or adoption, is complete.
	Reached MutationPosition
	// Time is the sender's hybrid clock at Reached (ns). Everything that the sender made up to this
	// time is applied.
	Time int64
	// Sync is the full sync under way, or nil.
	Sync *FullSync
	// Regions are key ranges that are ahead of Reached. They arise when a full sync is resumed with
	// another base. The rows of a region already contain every change at or before its base.
	// Regions are dropped when Reached has passed them.
	Regions []Region

	// The fields below are in a row of their own, of kind OwnSenderHistory.

	// History is the history of the sender's log, to which Reached belongs; zero if it is unknown.
	History event.History
	// Gap is the span of time, before Time, from which this partition may lack changes of the
	// sender's cluster: those of the cluster's earlier histories.
	Gap event.Gap
	// RecoveredUntil concerns the writes of this cluster's own earlier histories. At the last complete full
	// sync the sender had those up to this time (ns), so they are here again.
	RecoveredUntil int64
	// Stream identifies one stream of a full sync's rows. It is the index of the last entry that
	// was applied here when the stream began.
	Stream uint64

	// Relay is in a row of its own, of kind OwnRelay.
	Relay Relay
}

// Partitioning returns how the sender's namespace is partitioned.
func (s *Sender) Partitioning() Partitioning {
	return Partitioning{Hash: s.Hash, Partitions: s.Partitions}
}

// FullSync is the progress of a full sync: the transfer of a sender's whole state to this
// partition.
type FullSync struct {
	// Base is the last event that the transferred state contains.
	Base event.Position
	// Time is the sender's hybrid clock at Base (ns).
	Time int64
	// Through is the key up to which all rows are applied; empty if there is none yet.
	Through []byte
	// Parts numbers the chunks of the key after Through, whose rows may take several. The number
	// only grows.
	Parts uint32
	// Within is the last applied element of the key after Through, if that key comes in parts;
	// otherwise empty.
	Within []byte
	// Watermarks has a watermark for each cluster id: the sender had applied that cluster's changes
	// up to this time (ns). Gaps has the spans of time before it from which changes may be missing.
	Watermarks map[string]int64
	Gaps       map[string]event.Gap
	// Absent is the first key that is noted as missing in the sender's state, if HasAbsent is set:
	// see AbsentChange.
	Absent    []byte
	HasAbsent bool
}

// ResumeAfter returns the key after which the next stream of the full sync has to start; nil if none is
// under way or it must start at the first key. Only the end of a stream proves that the stream had
// all rows. So if a key was missing in an unfinished stream, the next stream must repeat everything
// from that key on.
func (s *Sender) ResumeAfter() []byte {
	switch {
	case s.Sync == nil:
		return nil
	case !s.Sync.HasAbsent:
		return s.Sync.Through
	}
	before := s.Sync.Absent[:max(len(s.Sync.Absent)-1, 0)]
	if n := len(s.Regions); n > 0 && bytes.Compare(before, s.Regions[n-1].Through) < 0 {
		return s.Regions[n-1].Through // the stream began at this key
	}
	return before
}

// Region is the range of keys after the previous region, up to and including Through. An empty
// Through means all remaining keys.
type Region struct {
	Through []byte
	Base    event.Position
	Time    int64
}

// Peer is another cluster that receives this partition's changes. It is the row of kind OwnPeer
// whose id is the cluster's.
type Peer struct {
	// Confirmed is the time (ns) up to which the peer has all changes made here.
	Confirmed int64
}

// RegionOf returns the region that contains a key. It returns false if there is none: then all
// changes of the key after Reached are still to come.
func (s *Sender) RegionOf(key []byte) (*Region, bool) {
	for i := range s.Regions {
		if g := &s.Regions[i]; len(g.Through) == 0 || bytes.Compare(key, g.Through) <= 0 {
			return g, true
		}
	}
	return nil, false
}
