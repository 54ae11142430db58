package feed

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
)

// Mark is a log index with the state of the chain at it. Reading can begin after it.
type Mark struct {
	Index     uint64
	LastEvent event.Position // the last event at or before Index
	Chain     event.Chain    // the chain after that event
}

// State is a replica's state at one moment.
type State struct {
	// Applied is the position of the last applied entry. Head is the chain's state there, so
	// Head.Index is Applied.Index.
	Applied event.Position
	Head    Mark
	// Oldest is the first mark after which the log can be read: it still has entry Oldest.Index+1.
	Oldest Mark
	// Names are all cluster ids that have a number at Applied. The caller doesn't change them.
	Names event.Names
	// Growth is the growth of the namespace with which the log begins, or nil.
	Growth *event.Growth
	// History is the history of all these positions; zero if it has no id yet.
	History event.History
	// Bytes is the size of the log's entries. SpreadBytes is that of the full files over which they are spread, among
	// those of other partitions. Both may be 0.
	Bytes, SpreadBytes uint64
	// AfterDamage says that a damaged file has cost the entries before Oldest.
	AfterDamage bool
}

// Source is the feed's interface to a replica of a partition. Its methods may be called from any
// goroutine. They fail once the replica is closed or removed.
type Source interface {
	// ClusterID returns the id of the partition's cluster.
	ClusterID() string
	State() (State, error)
	// Mark returns the last mark whose Index is at most index, or false if there is none.
	Mark(index uint64) (Mark, bool, error)
	// NewLogReader returns a reader of the entries from index from on.
	NewLogReader(from uint64) LogReader
	// WaitApplied waits until the index of the last applied entry is above the given one, and
	// returns it. It returns ctx's error if ctx ends first.
	WaitApplied(ctx context.Context, above uint64) (uint64, error)
}

// LedSource is a Source that can tell whether it knows a leader. Without one it doesn't hear of
// newly committed entries. A Source without this method is assumed to have a leader.
type LedSource interface {
	// Led reports whether the replica knows a leader, which it may be itself.
	Led() bool
}

// SlowSource is a Source that can tell whether other replicas would serve a reader much sooner.
type SlowSource interface{ Slow() bool }

func slow(src Source) bool {
	with, ok := src.(SlowSource)
	return ok && with.Slow()
}

// led reports whether the replica's applied entries are all that exist, except for those in flight.
func led(src Source) bool {
	with, ok := src.(LedSource)
	return !ok || with.Led()
}

// timeOf returns the time for bookmarks. A source that has a method Now knows better than the system's
// clock: a recovery to a point in time takes a bookmark's time on trust.
func timeOf(src Source) time.Time {
	if with, ok := src.(interface{ Now() time.Time }); ok {
		return with.Now()
	}
	return time.Now()
}

// StateSource is a Source whose whole state can be read.
type StateSource interface {
	// OpenState opens the current rows of all keys above afterKey. With tombstones it includes the
	// rows of deleted elements and keys, and expired keys, as in store.Snapshot's FullRows. It
	// neither waits for anybody nor blocks anybody. The caller closes the reader.
	OpenState(afterKey []byte, tombstones bool) (StateReader, error)
}

// StateReader reads a state as of one moment. It is for one goroutine, but Close may be called from
// any.
type StateReader interface {
	Cut() Cut
	// Next returns the next rows in the order of the keys: about 256 KiB, or a single larger row.
	// No rows without an error mean that the scan goes on but has found nothing yet. io.EOF means
	// that all rows were returned. Rows are valid until the next call. Next fails once the reader
	// is closed, which the replica does if its state is replaced.
	Next() ([]event.Mutation, error)
	Close()
}

// Cut describes the point in the log at which a state was taken.
type Cut struct {
	Applied   event.Position // the last entry in it
	LastEvent event.Position // the last event at or before Applied
	Chain     event.Chain    // the chain there
	// Names are all cluster ids that have a number there. The caller doesn't change them.
	Names event.Names
	// Wall is the partition's wall clock there, ms since 1970. Keys that had expired by then have
	// no rows.
	Wall int64
	Time int64  // the partition's hybrid clock there, ns since 1970
	Keys uint64 // number of all keys there
	// Horizons are watermarks (ns) by cluster id, as in store.Snapshot: up to that time the state
	// has all changes that the cluster made. Gaps are the exceptions. The caller doesn't change
	// them.
	Horizons map[string]int64
	Gaps     map[string]event.Gap
	// History is the history of the positions; zero if it has no id yet. Born is when it began, or
	// 0 if the state has everything that the partition ever made, as in store.State.
	History event.History
	Born    int64
	// Partitions is the count in the namespace that the state belongs to, or 0 if it isn't known.
	Partitions uint32
}

// ConsumerSource is a Source that keeps its log for registered consumers.
type ConsumerSource interface {
	// Leading reports whether this replica serves as the leader.
	Leading() bool
	// Holding returns how much of the log is retained, and for which consumers.
	Holding() (Holding, error)
	// MoveConsumer registers a consumer or moves it to a position; the zero position removes it. It
	// works only on the leader. Without back, a consumer at or above the position stays where it
	// is. The errors are ErrNotLeader, and an *Error of kind Ahead if the position is beyond the
	// end of the log.
	MoveConsumer(ctx context.Context, id string, position event.Position, back bool) error
}

// Holding describes the retained part of a replica's log.
type Holding struct {
	First      uint64 // index of the oldest retained entry
	Bytes      uint64 // size of all retained entries
	LimitBytes uint64 // maximum size that consumers can hold back
	LimitAge   time.Duration
	Consumers  []Consumer // in the order of their ids
}

// LogReader reads a log's entries in order. *wal.Reader implements it. It is for one goroutine.
type LogReader interface {
	// Next returns the next entries up to index upTo, inclusive. It returns at least one, or none
	// if all were read. They are valid until the next call. Next fails with raft.ErrCompacted if
	// the next entry was truncated.
	Next(upTo uint64) ([]raftpb.Entry, error)
	Close()
}

// Partition lists the addresses, host:port, at which a partition's replicas serve the feed.
type Partition struct {
	Number   uint32
	Leader   string // "" if there is currently none
	Replicas []string
}

// Directory finds the replicas of this node and the addresses of the others.
type Directory interface {
	// Source returns this node's replica. It fails with ErrUnknown if the namespace or partition
	// doesn't exist, and with ErrNotHere if this node has no replica of it.
	Source(namespace string, partition uint32) (Source, error)
	// Partitions returns all partitions of a namespace. It fails with ErrUnknown if the namespace
	// doesn't exist.
	Partitions(ctx context.Context, namespace string) ([]Partition, error)
}

var (
	// ErrUnknown means that the namespace or partition doesn't exist.
	ErrUnknown = errors.New("no such namespace or partition")
	// ErrNotHere means that this node has no replica of the partition.
	ErrNotHere = errors.New("no replica on this node")
	// ErrNotLeader means that this node's replica isn't the leader.
	ErrNotLeader = errors.New("this replica doesn't lead")
)
