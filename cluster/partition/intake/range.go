package intake

import (
	"cmp"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// Replication configures how changes from other clusters are taken.
type Replication struct {
	Policy conflict.Policy // default conflict.PolicyDefault
	// MaxClockOffset is how far a version may be ahead of the clock here (60 s).
	MaxClockOffset time.Duration
	// TombstoneTTL is the longest time for which a tombstone is kept (10 days).
	TombstoneTTL time.Duration
	// Patience is how long a change waits for the change of a third cluster that it builds upon (30
	// s).
	Patience time.Duration
	// ConflictAge and ConflictBytes bound the age of a record in the conflict log and the size of a
	// partition's log (30 days, 256 MiB).
	ConflictAge   time.Duration
	ConflictBytes int64
	// ContentLimit is the most content, in bytes, that a record shows for each side of a conflict.
	// Of larger content it holds size and digest (16 KiB).
	ContentLimit int
}

func (o *Replication) setDefaults() {
	o.Policy = cmp.Or(o.Policy, conflict.PolicyDefault)
	o.MaxClockOffset = cmp.Or(o.MaxClockOffset, time.Minute)
	o.TombstoneTTL = cmp.Or(o.TombstoneTTL, 10*24*time.Hour)
	o.Patience = cmp.Or(o.Patience, 30*time.Second)
	o.ConflictAge = cmp.Or(o.ConflictAge, 30*24*time.Hour)
	o.ConflictBytes = cmp.Or(o.ConflictBytes, 256<<20)
	o.ContentLimit = cmp.Or(o.ContentLimit, 16<<10)
}

// Life identifies one history of a sender's log: by its id, and by the time when it began (ns, the
// sender's hybrid clock; 0: it has everything that the sender ever made). The zero Life is an
// unknown history, and never counts as a different one.
type Life struct {
	History event.History
	Born    int64
	// Descent is nil unless the sender names the growth that has made it.
	Descent *Descent
}

// follows reports whether this history replaced the one that the sender's state here is from. A
// state without a history's id is from an earlier one if this history began after it.
func (l Life) follows(at *store.Sender) bool {
	last := at.Time
	if at.Sync != nil {
		last = max(last, at.Sync.Time)
	}
	return at.History.Differs(l.History) || at.History == 0 && last > 0 && l.Born > last
}

// Range holds the changes in a sender's log, after From up to and including To, that belong to this
// partition.
type Range struct {
	Sender   store.SenderID
	Life     Life
	From, To store.MutationPosition
	// Time is the sender's hybrid clock at To (ns): all changes that it made up to then are in. 0
	// if unknown.
	Time int64
	// Origins are the sender's, at To or earlier; nil if an earlier release sent the range.
	Origins *Origins
	// Names are the sender's cluster ids, by the numbers that the slices' versions use.
	Names  event.Names
	Slices []Slice
}

// Slice holds the mutations of one event that belong to this partition.
type Slice struct {
	Position event.Position
	// Numbers are the mutations' numbers in their event. Without them, the numbers run from 0.
	Numbers []uint32
	// Event holds the mutations. Its memory must stay unchanged until the call that gets it
	// returns. The call itself changes the cluster numbers in the versions.
	Event *event.Event
}

// Chunk holds a part of a sender's state at Base: the keys after After, up to and including
// Through, that belong to this partition.
type Chunk struct {
	Sender store.SenderID
	Life   Life
	Base   event.Position
	After  []byte
	// Through is the last key. With End the chunk covers all keys after After.
	Through []byte
	End     bool
	// Part is FullSync.Parts from the last answer. 0 starts with the first key after After.
	Part  uint32
	Names event.Names
	// Rows are as store.RowReader returns them, with tombstones, in order of key. The last key may
	// have only a part of its rows. Then Through is before that key, and the next chunk continues
	// it.
	Rows []event.Mutation
}

// Begin holds the arguments of BeginSync.
type Begin struct {
	Sender   store.SenderID
	Life     Life
	Base     event.Position
	Time     int64
	Horizons map[string]int64
	Gaps     map[string]event.Gap
	// Anew restarts the sync from the first key, whatever has arrived.
	Anew bool
}

// Replayed is the outcome of a range or chunk.
type Replayed struct {
	Sender store.Sender
	// Numbers of mutations: those written, those already here, and those with a record in the
	// conflict log (whatever was decided).
	Applied, Skipped, Conflicts uint64
}

// Refusal is the reason why a range, or another call about a sender, was refused. The numbers are
// those of replaypb.Problem.
type Refusal uint8

const (
	RefusedGap        Refusal = 3
	RefusedSuperseded Refusal = 4
	RefusedNeedsSync  Refusal = 5
	RefusedClock      Refusal = 6
	RefusedWaits      Refusal = 7
	RefusedState      Refusal = 10
	RefusedHistory    Refusal = 11
)

// ReplayError is a refusal; nothing was changed.
type ReplayError struct {
	Refusal Refusal
	// Sender is the sender's state here.
	Sender store.Sender
	// OffsetMS is how far a version is ahead of the clock here, for RefusedClock.
	OffsetMS int64
	What     string
}

func (e *ReplayError) Error() string { return fmt.Sprintf("partition: replay refused: %s", e.What) }
