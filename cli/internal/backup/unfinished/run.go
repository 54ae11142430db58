package unfinished

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// confirmEvery is how often a run asks whether the record is still its own. It also bounds that question.
const confirmEvery = 2 * time.Second

// Run is one process's part of a restore. It is for one goroutine.
type Run struct {
	ledger    *Ledger
	record    Record
	confirmed time.Time
}

// Begin records a restore. It takes over the record of the same id, with its claims. It fails if somebody has
// changed that record since Read.
func (l *Ledger) Begin(ctx context.Context, id string, plan Plan) (*Run, error) {
	r := &Run{ledger: l, record: Record{Plan: plan, ID: id, run: rand.Text()}}
	r.record.Format = planFormat
	after := ""
	for i := range l.records {
		if old := &l.records[i]; old.ID == id {
			after, r.record.Claims = old.run, slices.Clone(old.Claims)
		}
	}
	return r, r.save(ctx, after)
}

func (r *Run) save(ctx context.Context, after string) error {
	plan, err := json.Marshal(&r.record.Plan)
	if err != nil {
		return err
	}
	r.confirmed = time.Now()
	return r.ledger.change(ctx, meta.RestoreChange{ID: r.record.ID, Run: r.record.run, Plan: string(plan), After: after})
}

// Claimed reports whether a key of a database may be half written, by this restore or by another one.
func (r *Run) Claimed(namespace string, key []byte) bool {
	claim := Digest(namespace, string(key))
	return slices.Contains(r.record.Claims, claim) || slices.ContainsFunc(r.ledger.records, func(other Record) bool {
		return other.ID != r.record.ID && slices.Contains(other.Claims, claim)
	})
}

// SetClaimed records that a key is about to be written in pieces, or that it is complete.
func (r *Run) SetClaimed(ctx context.Context, namespace string, key []byte, claimed bool) error {
	claim := Digest(namespace, string(key))
	r.record.Claims = slices.DeleteFunc(r.record.Claims, func(c string) bool { return c == claim })
	if claimed {
		r.record.Claims = append(r.record.Claims, claim)
	}
	return r.save(ctx, r.record.run)
}

// Confirm returns an error if the record is known to be another run's, or gone. It may be called often.
func (r *Run) Confirm(ctx context.Context) error {
	if r.ledger.local[r.record.ID] != nil || time.Since(r.confirmed) < confirmEvery {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, confirmEvery)
	defer cancel()
	all, stale, err := r.ledger.Cluster.List(ctx)
	r.confirmed = time.Now()
	if err == nil && !stale && all[r.record.ID].Run != r.record.run {
		return errTaken
	}
	return nil
}

// Finish removes the record. It fails unless that is still this run's.
func (r *Run) Finish(ctx context.Context) error {
	// A removal may be repeated, so it wouldn't notice that the namespace was recreated under this run.
	if err := r.save(ctx, r.record.run); err != nil {
		return err
	}
	return r.ledger.Abandon(ctx, &r.record)
}
