package intake

import (
	"errors"
	"fmt"
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// Options describe the partition that a Receiver belongs to. All are required.
type Options struct {
	Cluster   string
	Name      string // the partition's, for errors
	Partition uint32
	// Cut says how the namespace is divided into partitions. It decides which partitions of other
	// clusters share keys with this one. Without it, all of them may.
	Cut           store.Partitioning
	MaxEventBytes int
	Replication   Replication
	Clock         func() time.Time
	// IndexFormat returns the partition's event format, or 0 if its database allows no secondary indexes.
	IndexFormat func() byte
	// EventFormat returns the partition's event format.
	EventFormat func() byte
	// Fatal is called when the partition's rows can't be read. It ends the replica.
	Fatal func(error)
}

// Receiver takes the changes of other clusters into one partition. Any goroutine may call its
// methods.
type Receiver struct {
	core Core
	opts Options
	*term
	replaying replaying
	sinking   watermarkCheck
	outcomes  outcomeCounters
	syncs     atomic.Pointer[map[string]store.SyncRecord] // see SyncRecords.Applied
}

// term is what the leader of one term knows about other clusters: copies of the partition's rows,
// and the changes of these rows that aren't applied yet. Begin replaces it as a whole. A batch of
// an earlier term changes only the term that it belongs to.
type term struct {
	clusters   *Clusters
	replicates bool                    // tombstones are kept
	senders    map[string]*knownSender // as applied, by the key of their row
	// sources indexes senders, and senderCounts counts them by cluster.
	sources      sources
	senderCounts map[string]int
	forgotten    []store.Origin // as applied
	syncedUntil  int64          // see noteSynced
	recent       recentChanges
	retraction   retraction
	// moving holds the batches in flight, by the sender's or peer's row that they change.
	moving   map[string]*Batch
	patience map[string]dependencyWait
	partial  map[source]partialList
	// sending caches, for sends, whether a cluster has senders with a checkpoint here.
	sending   map[string]bool
	conflicts conflictLog
}

func newTerm(c *Clusters) *term {
	return &term{
		clusters: c, senders: make(map[string]*knownSender), moving: make(map[string]*Batch),
		sources: make(sources), senderCounts: make(map[string]int), recent: recentChanges{seed: maphash.MakeSeed()},
		patience: make(map[string]dependencyWait), sending: make(map[string]bool), partial: make(map[source]partialList),
		conflicts: conflictLog{flying: make(map[string]flyingRow), keys: make(map[uint64]struct{}), sources: make(map[string]struct{})},
	}
}

// Hooks are the calls by which the replica's goroutine tells a Receiver what happens.
type Hooks struct{ *Receiver }

// New returns the Receiver of a replica, and the hooks that the replica has to call.
func New(core Core, opts Options) (*Receiver, Hooks) {
	opts.Replication.setDefaults()
	r := &Receiver{core: core, opts: opts, term: newTerm(&Clusters{})}
	return r, Hooks{r}
}

// Begin reads the rows about other clusters anew. It is called before the replica serves a term as
// leader.
func (r Hooks) Begin(c *Clusters) error {
	r.term = newTerm(c)
	r.outcomes.reset()
	since, err := r.core.Store().Replicates()
	r.replicates = !since.IsZero()
	return errors.Join(err, r.readSenders(), r.SyncRecords().load(), r.readConflictLog(), r.noteSynced())
}

func (r *Receiver) readSenders() error {
	err := r.core.Store().Senders(func(id store.SenderID, at store.Sender) bool {
		r.updateSender(&move{rowKey: senderRowKey(id), to: &knownSender{id: id, at: at}})
		return true
	})
	if err != nil {
		return err
	}
	r.assumeSkips(r.sources)
	r.forgotten, err = r.core.Store().Forgotten()
	return err
}

// Wrote is called for each mutation that a client's command adds to the open batch. A write of the
// whole key heals the key, if it has diverged.
func (r Hooks) Wrote(b *Batch, m *event.Mutation) {
	if len(r.conflicts.keys) > 0 && m.WritesWhole() {
		r.heal(b, m.Key)
	}
}

// Revert reverts what followed from the batch's mutations after the first n. It is called before
// they are removed.
func (r Hooks) Revert(b *Batch, n int) { b.cut(b.rows.upTo(b, n)) }

// Settle updates the copies of the rows that a settled batch has changed. applied is false if the
// batch was dropped, or its outcome isn't known.
func (r Hooks) Settle(b *Batch, applied bool) {
	if b.term != r.term {
		return
	}
	r.settleMoves(b, applied)
	r.settleRows(b, applied)
}

// Tick does the periodic work. It is called while the replica serves as leader and writes may be
// evaluated.
func (r Hooks) Tick(now time.Time) error {
	r.recent.age(now)
	if err := r.trimConflicts(now); err != nil {
		return err
	}
	if err := r.retract(now); err != nil {
		return err
	}
	if err := r.raiseWatermark(now); err != nil {
		return fmt.Errorf("partition %s: tombstone watermark: %w", r.opts.Name, err)
	}
	return nil
}

// Replicates reports whether the partition keeps tombstones.
func (r Hooks) Replicates() bool { return r.replicates }

// SetReplication takes the policy and the life of tombstones from o. The rest stays as it was when
// the Receiver was made.
func (r Hooks) SetReplication(o Replication) {
	o.setDefaults()
	r.opts.Replication.Policy, r.opts.Replication.TombstoneTTL = o.Policy, o.TombstoneTTL
}

// task returns a task that reads or changes one of the rows about other clusters. It waits until no
// other change of that row is in flight.
func (r *Receiver) task(kind Kind, rowKey string, run func() (Ending, error)) *Task {
	return &Task{Kind: kind, Free: func() bool { return r.moving[rowKey] == nil }, Run: run}
}
