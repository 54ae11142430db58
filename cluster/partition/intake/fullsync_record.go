package intake

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"math"

	"github.com/zankv/zankv/cluster/store"
)

// SyncRecords keeps a partition's record of the last full sync from each cluster. Only barriers change a record,
// except that any range may end it. So the applied record is always the one to build on.
//
// A record is in one of these states. A dash is a flag that is clear, and a star may be either.
//
//	state     Ended  Changed  Orphaned  Halted  Torn  meaning
//	running   0      -        -         -       no    no key has changed yet, or an operator has accepted the keys
//	torn      0      set      -         -       yes   old keys stand beside the sync's
//	orphaned  0      set      set       -       yes   torn, and the rest of the sync can't repair that
//	halted    0      set      *         set     yes   the sync is being taken back; the cluster's changes are refused
//	accepted  0      -        -         set     no    halted, and an operator has accepted the keys
//	ended     > 0    *        -         -       no    the keys of each sender are from one position
//
// These steps lead from one to another:
//
//	step                                        from                    to
//	begin                                       no record, ended        running; torn if closed to clients
//	begin, by a rebuilt sender                  running                 as from no record
//	begin or adopt, by a rebuilt sender         torn                    orphaned
//	advance, with changes of the sync           running                 torn
//	advance or adopt, all senders complete      running, torn           ended
//	Halt                                        any record              halted
//	Accept                                      torn, orphaned          running
//	Accept                                      halted                  accepted
//	Resume                                      halted                  orphaned
//	Resume                                      accepted                running
//
// The other two flags don't change the state, and last until a fresh record. SyncFirst is only shown to tools.
// SyncForgotten makes each sender that was born after the sync began count as rebuilt.
type SyncRecords struct{ r *Receiver }

// SyncRecords returns the partition's records.
func (r *Receiver) SyncRecords() SyncRecords { return SyncRecords{r} }

// SyncState is a record as tools see it.
type SyncState struct {
	Cluster string
	store.SyncRecord
	// Progress changes whenever something arrives from the cluster.
	Progress uint64
}

// Decision is an operator's word about an unfinished full sync.
type Decision uint8

const (
	// Halt refuses the cluster's changes, so that the sync can be taken back. The node holds the partition's links
	// meanwhile.
	Halt Decision = iota + 1
	// Accept takes the keys as they are.
	Accept
	// Resume ends a Halt. Nothing else does: a source that was forgotten, or has rebuilt one partition, may still have
	// writes that the links would overwrite.
	Resume
)

// Applied returns the leader's records by cluster, without reading the store. The caller doesn't change them.
func (s SyncRecords) Applied() map[string]store.SyncRecord {
	if all := s.r.syncs.Load(); all != nil {
		return *all
	}
	return nil
}

// Halted reports whether any cluster's sync is halted, by the leader's records.
func (s SyncRecords) Halted() bool {
	for _, rec := range s.Applied() {
		if rec.Has(store.SyncHalted) {
			return true
		}
	}
	return false
}

// Decide carries out a decision. Halt is refused unless the sync still has that progress. Errors are Replay's.
func (s SyncRecords) Decide(ctx context.Context, cluster string, d Decision, progress uint64) error {
	r := s.r
	err := r.core.Run(ctx, &Task{Kind: Barrier, Run: func() (Ending, error) {
		rec, open := s.unfinished(cluster)
		switch {
		case d == Halt && (rec.Began == 0 || progress != r.sources.progress(cluster)):
			return 0, refusal(RefusedState, nil, "its link has gone on since the plan was made")
		case d == Halt: // a sync that has ended here is taken back with those of other partitions
			rec.Flags, rec.Ended = rec.Flags|store.SyncHalted|store.SyncChanged, 0
		case !open:
			return Unchanged, nil
		case d == Accept:
			rec.Flags &^= store.SyncChanged | store.SyncOrphaned
		case d == Resume && rec.Has(store.SyncHalted) && rec.Torn():
			// Keys that were put back have new versions, so the rest of the sync leaves them.
			rec.Flags = rec.Flags&^store.SyncHalted | store.SyncOrphaned
		case d == Resume:
			rec.Flags &^= store.SyncHalted
		}
		s.put(r.core.Open(), cluster, rec)
		return Written, nil
	}})
	if err != nil {
		return fmt.Errorf("partition %s: full sync from %.64s: %w", r.opts.Name, cluster, err)
	}
	return nil
}

func (s SyncRecords) unfinished(cluster string) (store.SyncRecord, bool) {
	rec, ok := s.Applied()[cluster]
	return rec, ok && rec.Ended == 0
}

// refuse returns a refusal while a sync is halted. Its rest would put new keys beside those that were put back.
func (s SyncRecords) refuse(held *knownSender) error {
	if rec, _ := s.unfinished(held.id.Cluster); !rec.Has(store.SyncHalted) {
		return nil
	}
	return refusal(RefusedState, &held.at, "cluster %s has taken back a full sync from %s, and its rest would make "+
		"the data inconsistent again: go on with zankv-repair failback", s.r.opts.Cluster, held.id.Cluster)
}

// rebuiltSince reports whether a sender has lost the state from which a sync began. The times alone don't tell that,
// because the clock of a new database may be ahead of ours.
func rebuiltSince(rec store.SyncRecord, at *store.Sender, life Life) bool {
	return life.Born > rec.Began && (life.follows(at) || rec.Has(store.SyncForgotten))
}

// begin notes that a sender begins or continues a sync.
func (s SyncRecords) begin(b *Batch, held *knownSender, life Life) {
	cluster := held.id.Cluster
	rec, open := s.unfinished(cluster)
	switch {
	case open && !rebuiltSince(rec, &held.at, life):
		return
	case rec.Torn(): // the sync from a rebuilt cluster ends without bringing the keys that it has lost
		rec = orphaned(rec)
	default:
		rec = s.fresh(b, cluster)
	}
	s.put(b, cluster, rec)
}

// adopt is advance for a state that is set, and not reached. A rebuilt cluster may be equal to a torn partition,
// because it was filled from here.
func (s SyncRecords) adopt(b *Batch, was *store.Sender, to *knownSender, life Life) {
	if rec, _ := s.unfinished(to.id.Cluster); rec.Torn() && rebuiltSince(rec, was, life) {
		s.put(b, to.id.Cluster, orphaned(rec))
	} else {
		s.advance(b, to, false)
	}
}

func orphaned(rec store.SyncRecord) store.SyncRecord {
	rec.Flags |= store.SyncOrphaned
	return rec
}

// fresh returns the record of a sync that begins with this batch.
func (s SyncRecords) fresh(b *Batch, cluster string) store.SyncRecord {
	state := s.r.core.Store().State()
	rec := store.SyncRecord{After: state.Applied, Began: b.Event.Time, Had: math.MaxInt64}
	for _, held := range s.r.senders {
		if held.id.Cluster == cluster && s.r.shares(held.id, &held.at) {
			rec.Had = min(rec.Had, held.at.Time)
		}
	}
	if rec.Had == 0 && state.Keys == 0 {
		rec.Flags = store.SyncFirst
	}
	// A standby's other partitions may finish before the first row comes here, and then none would show the sync.
	if s.r.core.ClosedToClients() {
		rec.Flags |= store.SyncChanged
	}
	return rec
}

// advance notes a sender's next state. copied says that the batch has changes of its sync. An open partition is torn
// only from then on, because the first link from its standby is a sync that changes nothing.
func (s SyncRecords) advance(b *Batch, to *knownSender, copied bool) {
	was, open := s.unfinished(to.id.Cluster)
	if !open && !copied {
		return
	}
	rec := was
	if !open { // a leader without records has begun the sync, and brought no row
		rec = s.fresh(b, to.id.Cluster)
	}
	if copied {
		rec.Flags |= store.SyncChanged
	}
	if !rec.Has(store.SyncOrphaned|store.SyncHalted) && s.complete(to) {
		rec.Ended = b.Event.Time
	}
	if rec != was {
		s.put(b, to.id.Cluster, rec)
	}
}

// complete reports whether the keys of each sender of a cluster are from one position, given one sender's next state.
// If two senders get there in batches that are in flight together, the next range notices it.
func (s SyncRecords) complete(to *knownSender) bool {
	for n := range s.r.opts.Cut.Sharing(s.r.opts.Partition, to.at.Partitioning()).All() {
		held := s.r.sources[source{to.id.Cluster, n}]
		if n == to.id.Partition {
			held = to
		}
		// Regions are ahead of the other keys until the log has passed them. A sender with its parent's row has yet to
		// begin its sync, and shares the parent's transactions with its siblings.
		if held == nil || held.at.Sync != nil || len(held.at.Regions) > 0 || held.at.Reached.Position.IsZero() ||
			held.at.History == store.FormerHistory {
			return false
		}
	}
	return true
}

// forget notes that a sender is forgotten. The record stays, because the keys do.
func (s SyncRecords) forget(b *Batch, cluster string) {
	if rec, open := s.unfinished(cluster); open {
		rec.Flags |= store.SyncForgotten
		s.put(b, cluster, rec)
	}
}

func (s SyncRecords) put(b *Batch, cluster string, rec store.SyncRecord) {
	own := b.Put(store.SyncRecordChange(cluster, rec))
	s.r.hold(b, move{rowKey: "y" + cluster, own: own, sync: &SyncState{Cluster: cluster, SyncRecord: rec}})
}

// settle takes a record that has been applied.
func (s SyncRecords) settle(to *SyncState) {
	all := maps.Clone(s.Applied())
	all[to.Cluster] = to.SyncRecord
	s.r.syncs.Store(&all)
}

// load reads the records for a new term, after the senders.
func (s SyncRecords) load() error {
	snap := s.r.core.Store().Snapshot()
	defer snap.Close()
	all, err := s.r.sources.syncRecords(snap)
	s.r.syncs.Store(&all)
	return err
}

// syncRecords reads the records, and adds one for each sync that a release without records has left unfinished.
func (all sources) syncRecords(snap *store.Snapshot) (map[string]store.SyncRecord, error) {
	records, err := snap.SyncRecords()
	for of, held := range all {
		rec, ok := records[of.cluster]
		if sync := held.at.Sync; (!ok || rec.Ended != 0) && sync != nil && len(sync.Through)+len(sync.Within) > 0 {
			records[of.cluster] = store.SyncRecord{Flags: store.SyncChanged, Began: sync.Time}
		}
	}
	return records, err
}

// progress returns a digest of the checkpoints of a cluster's senders.
func (all sources) progress(cluster string) (sum uint64) {
	for of, held := range all {
		if of.cluster == cluster {
			h := fnv.New64a()
			h.Write(store.SenderChange(held.id, &held.at).Value)
			sum += h.Sum64()
		}
	}
	return sum
}
