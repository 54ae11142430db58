package intake

import (
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// This file removes only-here records that have become untrue. A full sync records the content that
// its sender lacks, unless it knows that the sender will get it. The links of a ring begin one
// after the other, so at first nobody knows that.

// retractInterval is the pause after a page of the conflict log in which nothing was removed.
const retractInterval = 5 * time.Second

// retraction is a leader's progress in looking for such records.
type retraction struct {
	heard map[source][]store.Origin // the last list of each sender
	next  time.Time
	after []byte // the last row that was read; nil at the beginning of the log
	// found: this pass has met a record that may become untrue. done: the log has none.
	found, done bool
}

// hear notes how far a sender has the changes of other clusters, this one included.
func (t *retraction) hear(id store.SenderID, listed *Origins) {
	if listed == nil || listed.Time == 0 {
		return
	}
	if t.heard == nil {
		t.heard = make(map[source][]store.Origin)
	}
	t.heard[sourceOf(id)] = listed.Of
}

// untrue reports whether a record is about content that its source lacked, and has got since.
func (r *Receiver) untrue(rec *conflict.Record, _ *conflict.Diverged) bool {
	if rec == nil || !retractable(rec) {
		return false
	}
	t, v := &r.retraction, rec.Here.Version
	if t.found = true; rec.Reason == conflict.TooOld { // the removal's version is forgotten
		v = conflict.Version{Cluster: r.opts.Cluster, Time: rec.DecidedAt}
	}
	return slices.ContainsFunc(t.heard[source{rec.Source.Cluster, rec.Source.Partition}], func(o store.Origin) bool {
		return o.Cluster == v.Cluster && o.Has(v.Time)
	})
}

// retractable reports whether a record says that a snapshot lacked a write, or an old removal.
func retractable(rec *conflict.Record) bool {
	return rec.Reason == conflict.OnlyHere || rec.Reason == conflict.TooOld && rec.Command == conflict.TakeoverCommand
}

// withDiverged appends the id of a record's row, and that of the key's divergence if it has no
// other cause.
func (r *Receiver) withDiverged(ids [][]byte, row ConflictRow) ([][]byte, error) {
	ids = append(ids, row.ID)
	rec, _, err := conflict.Row(row.ID, row.Value)
	if err != nil || rec.Action != conflict.Diverge {
		return ids, err
	}
	id := (&conflict.Diverged{ID: conflict.DivergedID(rec.Key, rec.Source.Cluster)}).RowID()
	value, err := r.conflictRow(id)
	if err != nil || value == nil {
		return ids, err
	}
	_, d, err := conflict.Row(id, value)
	if err == nil && d.Reason == conflict.TooOld && d.Latest == rec.There.Version {
		ids = append(ids, id)
	}
	return ids, err
}

// retract removes the untrue records in the next page of the conflict log.
func (r *Receiver) retract(now time.Time) error {
	t := &r.retraction
	if t.done || len(t.heard) == 0 || r.conflicts.counts.records == 0 || now.Before(t.next) ||
		r.moving[conflictLogRowKey] != nil {
		return nil
	}
	rows, next, err := conflictPage(r.core.Store(), t.after, purgeRows/2, r.untrue)
	if err != nil { // a newer release may have written the row, and listing the log reports it
		t.done = true
		return nil
	}
	if t.after = next; next == nil {
		t.done, t.found = !t.found, false
	}
	if len(rows) == 0 {
		t.next = now.Add(retractInterval)
	}
	var ids [][]byte
	for _, row := range rows {
		if ids, err = r.withDiverged(ids, row); err != nil {
			return fmt.Errorf("partition %s: conflict log: %w", r.opts.Name, err)
		}
	}
	return r.trim(ids)
}
