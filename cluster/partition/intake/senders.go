package intake

import (
	"cmp"
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/store"
)

// maxSenders bounds the senders of a partition.
const maxSenders = 4096

// SenderStatus describes how far a sender's changes are in this partition.
type SenderStatus struct {
	Sender store.Sender
	// NeedsSync: the sender can't continue from its checkpoint without a full sync. Why gives the
	// reason, for people.
	NeedsSync bool
	Why       string
	Watermark int64
	// MaxEventBytes bounds the size of an event in this partition.
	MaxEventBytes int
	// Position is this replica's applied position.
	Position event.Position
}

// knownSender is a sender and its state here, as applied.
type knownSender struct {
	id store.SenderID
	at store.Sender
	// wall is Origins.Wall of the last complete range, or 0. It isn't stored.
	wall int64
}

// has reports whether a key belongs to the sender.
func (s *knownSender) has(key []byte) bool {
	return s.at.Partitions > 0 && s.at.Partitioning().PartitionOf(key) == s.id.Partition
}

// move is a batch's change of a shared row: a sender's, a peer's, or the conflict log's. No other
// batch changes that row until this one is settled.
type move struct {
	rowKey string
	own    int          // index of the change among the batch's own changes
	to     *knownSender // the sender's new state; nil if the row isn't a sender's
	// removed: the sender is forgotten. switches: the partition keeps tombstones from then on.
	removed, switches bool
	counted           outcomes
	forgotten         []store.Origin // the new content, if the row is that of forgotten clusters
	sync              *SyncState     // the same for the record of a full sync
}

func senderRowKey(id store.SenderID) string { return "s" + string(store.SenderKey(id)) }
func peerRowKey(cluster string) string      { return "p" + cluster }

// OpenSender returns a sender's state here, and registers the sender if it is unknown. Registering
// writes an entry that is a barrier, because the first sender makes the partition keep tombstones.
// partitions and hash say how the sender's namespace is divided. Errors are Replay's.
func (r *Receiver) OpenSender(ctx context.Context, id store.SenderID, partitions uint32, hash string, life Life) (SenderStatus, error) {
	p, known, err := r.lookAtSender(ctx, id, partitions, hash, life)
	if err != nil || known {
		return p, err
	}
	return r.writeSender(ctx, id, life, func(at store.Sender, known bool) (store.Sender, error) {
		if known {
			return at, fits(id, &at, partitions, hash)
		}
		return store.Sender{Partitions: partitions, Hash: hash}, r.admitSender(id, partitions, hash)
	})
}

// AdoptSender sets a sender's checkpoint without changing any data. The caller knows that both
// sides are equal there. A full sync under way is over. Errors are Replay's.
func (r *Receiver) AdoptSender(ctx context.Context, id store.SenderID, partitions uint32, hash string, life Life, position event.Position, time int64) (SenderStatus, error) {
	if _, _, err := r.lookAtSender(ctx, id, partitions, hash, life); err != nil {
		return SenderStatus{}, err
	}
	reached := store.MutationPosition{Position: position, Done: store.AllDone}
	return r.writeSender(ctx, id, life, func(at store.Sender, known bool) (store.Sender, error) {
		if known {
			if err := fits(id, &at, partitions, hash); err != nil {
				return at, err
			}
		} else if err := r.admitSender(id, partitions, hash); err != nil {
			return at, err
		}
		at = asOfHistory(&at, life, event.Gap{})
		at.Partitions, at.Hash, at.Reached, at.Time, at.Sync, at.Regions = partitions, hash, reached, time, nil, nil
		at.Relay.Skips = nil
		return at, nil
	})
}

// ForgetSender removes a sender and its checkpoint, if it is known. Nothing waits for the sender
// after that. If it comes back, it begins with a full sync. Other senders that have relayed changes
// of it that never arrived need a full sync from then on. It is a barrier, because it changes their
// rows. Errors are Replay's.
func (r *Receiver) ForgetSender(ctx context.Context, id store.SenderID) error {
	rowKey := senderRowKey(id)
	return r.senderError(id, r.core.Run(ctx, r.task(Barrier, rowKey, func() (Ending, error) {
		known := r.senders[rowKey]
		if known == nil {
			return Unchanged, nil
		}
		b := r.core.Open()
		if err := r.keepOrigins(b); err != nil {
			return 0, err
		}
		r.closeSkips(b, id)
		r.SyncRecords().forget(b, id.Cluster)
		r.moveRow(b, move{rowKey: rowKey, to: known, removed: true}, store.SenderChange(id, nil))
		return Written, nil
	})))
}

// lookAtSender is OpenSender for a sender that is already registered. known is false if it isn't.
func (r *Receiver) lookAtSender(ctx context.Context, id store.SenderID, partitions uint32, hash string, life Life) (p SenderStatus, known bool, err error) {
	if err := r.checkSender(id, partitions, hash); err != nil {
		return p, false, r.senderError(id, err)
	}
	cut := store.Partitioning{Hash: hash, Partitions: partitions}
	if err := r.followGrowth(ctx, id, cut, life.Descent); err != nil {
		return p, false, r.senderError(id, err)
	}
	rowKey := senderRowKey(id)
	err = r.core.Run(ctx, r.task(Reads, rowKey, func() (Ending, error) {
		held := r.senders[rowKey]
		if known = held != nil && r.replicates; !known {
			return Unchanged, nil
		}
		p = r.describeSender(&held.at, life)
		return Unchanged, fits(id, &held.at, partitions, hash)
	}))
	return p, known, r.senderError(id, err)
}

// writeSender writes the state that change returns for a sender. It is a barrier, because it may
// switch tombstones on.
func (r *Receiver) writeSender(ctx context.Context, id store.SenderID, life Life, change func(at store.Sender, known bool) (store.Sender, error)) (p SenderStatus, err error) {
	rowKey := senderRowKey(id)
	err = r.core.Run(ctx, r.task(Barrier, rowKey, func() (Ending, error) {
		if err := r.Restored().refuse(); err != nil {
			return 0, err
		}
		var at store.Sender
		held := r.senders[rowKey]
		if held != nil {
			at = held.at
		} else if len(r.senders) >= maxSenders {
			return 0, refusal(RefusedState, &at, "%d senders are known here, and there can be no more: forget those that are gone", len(r.senders))
		}
		to, err := change(at, held != nil)
		if err != nil {
			return 0, err
		}
		b := r.core.Open()
		r.switchOn(b)
		if held == nil {
			r.dropForgotten(b, id.Cluster)
		}
		known := &knownSender{id: id, at: to}
		r.SyncRecords().adopt(b, &at, known, life)
		r.moveRow(b, move{rowKey: rowKey, to: known, switches: true}, store.SenderChange(id, &to))
		p = r.describeSender(&to, life)
		return Written, nil
	}))
	if err != nil {
		return SenderStatus{}, r.senderError(id, err)
	}
	return p, nil
}

// checkSender validates the description of a sender, without regard to its state here.
func (r *Receiver) checkSender(id store.SenderID, partitions uint32, hash string) error {
	switch {
	case id.Cluster == r.opts.Cluster:
		return refusal(RefusedState, nil, "the changes come from this cluster, %s, itself: source and target must be two clusters, with cluster ids of their own", id.Cluster)
	case id.Cluster == "" || id.Namespace == "" || id.Partition >= partitions || hash != meta.HashCRC16 && hash != meta.HashMurmur3:
		return fmt.Errorf("%w: a sender of %d partitions, cut by %q", ErrMalformed, partitions, hash)
	}
	return nil
}

// shares reports whether a sender can have keys of this partition. A sender that can't must not
// hold anything up, because nobody writes its changes here.
func (r *Receiver) shares(id store.SenderID, at *store.Sender) bool {
	return at.Partitioning().Shares(id.Partition, r.opts.Cut, r.opts.Partition)
}

// fits returns an error if a sender's namespace isn't divided as it was when the sender was
// registered.
func fits(id store.SenderID, at *store.Sender, partitions uint32, hash string) error {
	if at.Partitions == partitions && at.Hash == hash {
		return nil
	}
	return refusal(RefusedState, at, "%s is known with %d partitions (%s), but has %d (%s): if its namespace was "+
		"recreated, forget the sender first",
		id, at.Partitions, at.Hash, partitions, hash)
}

// admitSender returns an error if an unknown sender may not be registered.
//
// Only one namespace of a cluster is replicated into this one, because a key doesn't tell from which
// of two it came. A full sync of one would delete the keys of the other.
//
// A partition that a growth has replaced may call after its children. Its row would never advance.
func (r *Receiver) admitSender(id store.SenderID, partitions uint32, hash string) error {
	for _, held := range r.senders {
		switch other := &held.id; {
		case other.Cluster != id.Cluster:
		case other.Namespace == id.Namespace && held.at.Partitions > partitions:
			return fits(id, &held.at, partitions, hash)
		case other.Namespace != id.Namespace:
			return refusal(RefusedState, nil, "namespace %s of cluster %s is carried here already: a full sync of %s would delete what came from there; carry it to a namespace of its own, or forget the senders of %s first",
				other.Namespace, id.Cluster, id.Namespace, other.Namespace)
		}
	}
	return nil
}

func (r *Receiver) senderError(id store.SenderID, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("partition %s: sender %s: %w", r.opts.Name, id, err)
}

// refusal returns a ReplayError with the sender's state at.
func refusal(why Refusal, at *store.Sender, format string, args ...any) *ReplayError {
	e := &ReplayError{Refusal: why, What: fmt.Sprintf(format, args...)}
	if at != nil {
		e.Sender = *at
	}
	return e
}

// describeSender describes a sender's state as it counts for one history of the sender.
func (r *Receiver) describeSender(at *store.Sender, life Life) SenderStatus {
	watermark := r.core.Store().Watermark()
	why, here := r.sources.needsSync(at, watermark), *at
	if life.follows(at) {
		why, here = anotherHistory(at, life), asOfHistory(at, life, event.Gap{})
	}
	return SenderStatus{
		Sender: here, NeedsSync: why != "", Why: why, Watermark: watermark, MaxEventBytes: r.opts.MaxEventBytes, Position: r.core.Store().State().Applied,
	}
}

const neverSynced = "there was no full sync yet"

// needsSync returns the reason why a sender can't continue from its checkpoint, or "" if it can.
func (all sources) needsSync(at *store.Sender, watermark int64) string {
	switch {
	case at.Sync != nil:
		return fmt.Sprintf("a full sync from %s is under way: rows are here up to key %q", at.Sync.Base, clipKey(at.Sync.Through))
	case at.Reached.Position.IsZero():
		return neverSynced
	case at.Time < watermark:
		return fmt.Sprintf("its position, %s at time %d, is older than the tombstone watermark, %d: keys that were "+
			"deleted here could come back", at.Reached, at.Time, watermark)
	}
	return all.lost(at)
}

func anotherHistory(at *store.Sender, life Life) string {
	switch {
	case life.inherits(at):
		return "the sender's namespace has grown before all its changes were here"
	case at.History == store.FormerHistory && at.Time == 0: // no time tells a child from a rebuilt partition
		return neverSynced
	}
	return fmt.Sprintf("its position, %s, belongs to another history (%s) than the sender's (%s), which was "+
		"rebuilt or restored: a full sync follows, which deletes nothing that the sender lost",
		at.Reached, cmp.Or(at.History.String(), "before ids"), life.History)
}

// asOfHistory returns a sender's state as it counts for one history of the sender. A history that
// follows another one starts without a checkpoint, and leaves a gap: the earlier history's changes
// after the checkpoint may never have arrived. own is the gap that the sender's own state has in
// its cluster's earlier histories. Changes that the sender itself got back narrow the gap here.
func asOfHistory(at *store.Sender, life Life, own event.Gap) store.Sender {
	to := *at
	switch {
	case life.inherits(at): // its time still holds, and shows a full sync which of the rows are only behind
	case life.follows(at):
		known := at.Time
		if !at.Gap.Empty() {
			known = at.Gap.After
		}
		// The new history's clock may be behind the old one's. Versions that are already here
		// belong to the earlier history in any case.
		gap := event.Gap{After: max(known, own.After), Before: max(life.Born, at.Time+1, at.Gap.Before)}
		to = store.Sender{Partitions: at.Partitions, Hash: at.Hash, RecoveredUntil: at.RecoveredUntil, Stream: at.Stream, Gap: gap}
	case at.History == 0 && life.Born > 0:
		if own.After == 0 { // no earlier history is known
			own.After = life.Born - 1
		}
		to.Gap = to.Gap.Join(event.Gap{After: own.After, Before: life.Born})
	}
	if life.History != 0 {
		to.History = life.History
	}
	return to
}

func clipKey(key []byte) []byte { return key[:min(len(key), 128)] }

// moveRow adds the change of a shared row to the batch.
func (r *Receiver) moveRow(b *Batch, m move, row event.OwnChange) {
	switch held := r.senders[m.rowKey]; {
	case m.removed:
		b.Put(store.SenderHistoryChange(m.to.id, nil))
		b.Put(store.RelayChange(m.to.id, nil))
	case m.to != nil && (held == nil || !held.at.SameHistory(&m.to.at)):
		b.Put(store.SenderHistoryChange(m.to.id, &m.to.at))
	}
	if m.to != nil && !m.removed {
		m.to.at.Relay.Checked = m.to.at.Time
		b.Put(store.RelayChange(m.to.id, &m.to.at.Relay))
	}
	m.own = b.Put(row)
	r.hold(b, m)
}

// hold makes other changes of a row wait until the batch is settled.
func (r *Receiver) hold(b *Batch, m move) {
	b.term = r.term
	b.moves = append(b.moves, m)
	r.moving[m.rowKey] = b
}

// switchOn makes the partition keep tombstones from this batch on. The batch must be a barrier.
func (r *Receiver) switchOn(b *Batch) {
	if !r.replicates {
		b.Put(store.ReplicatesChange())
	}
}

// settleMoves updates the leader's copies of the rows that a settled batch has changed.
func (r *Receiver) settleMoves(b *Batch, applied bool) {
	for i := range b.moves {
		m := &b.moves[i]
		if r.moving[m.rowKey] == b {
			delete(r.moving, m.rowKey)
		}
		if !applied {
			r.recent.old, r.recent.new = nil, nil // they may name changes of this batch
			continue
		}
		if m.rowKey == forgottenRowKey {
			r.forgotten = m.forgotten
		}
		if m.sync != nil {
			r.SyncRecords().settle(m.sync)
		}
		r.outcomes.add(&m.counted)
		r.replicates = r.replicates || m.switches
		if m.to == nil {
			continue
		}
		was := r.senders[m.rowKey]
		r.updateSender(m)
		if was != nil && was.at.Sync != nil && m.to.at.Sync == nil {
			if err := r.noteSynced(); err != nil {
				r.opts.Fatal(err)
			}
		}
	}
}

// updateSender updates the leader's copy of a sender's state.
func (r *Receiver) updateSender(m *move) {
	id, held := m.to.id, r.senders[m.rowKey]
	if m.removed || held == nil || held.at.Reached.Position.IsZero() || m.to.at.Reached.Position.IsZero() {
		clear(r.sending)
	}
	if m.removed {
		delete(r.senders, m.rowKey)
		delete(r.sources, sourceOf(id))
		delete(r.retraction.heard, sourceOf(id))
		delete(r.partial, sourceOf(id))
		if r.senderCounts[id.Cluster]--; r.senderCounts[id.Cluster] == 0 {
			delete(r.senderCounts, id.Cluster)
		}
		return
	}
	if held == nil {
		r.senderCounts[id.Cluster]++
	}
	r.senders[m.rowKey], r.sources[sourceOf(id)] = m.to, m.to
}
