package changefeed

import (
	"context"
	"slices"
)

// Revision is an update after which the sink's records of States don't fit the definition. worker/DESIGN.md
// explains how a partition catches up with it.
type Revision struct {
	// Generation is the one that the update made. A child has its parent's.
	Generation uint64 `json:"generation"`
	// Before is the filter until then. It is nil if all keys must be written again.
	Before *Filter `json:"before,omitempty"`
}

// mostRevisions bounds Spec.Revisions. A partition that is further behind writes all keys again.
const mostRevisions = 8

// Revise adds a Revision to the definition that replaces old, if it needs one.
func (s *Spec) Revise(old *Spec) {
	narrows, widens := !s.Filter.covers(&old.Filter), !old.Filter.covers(&s.Filter)
	if s.Records != States || !narrows && !widens && s.Format == old.Format {
		return
	}
	r := Revision{Generation: old.Generation + 1}
	if s.Format == old.Format && (s.Keyed() || !narrows) { // only Kafka can list the keys to remove
		r.Before = new(old.Filter)
	}
	if s.Revisions = append(slices.Clone(old.Revisions), r); len(s.Revisions) > mostRevisions {
		s.Revisions = s.Revisions[1:]
		s.Revisions[0].Before = nil
	}
}

// covers reports whether every key that passes other also passes f. It compares patterns as texts, so it may
// miss that one includes another.
func (f *Filter) covers(other *Filter) bool {
	includes := func(all, some []string) bool {
		lacks := func(entry string) bool { return !slices.Contains(all, entry) }
		return len(all) == 0 || len(some) > 0 && !slices.ContainsFunc(some, lacks)
	}
	return includes(f.Tables, other.Tables) && includes(f.Keys, other.Keys)
}

// Rework describes how a partition's records are brought in line with the definition.
type Rework struct {
	// Revision is Progress.Revision afterwards.
	Revision uint64
	// Whole asks for a snapshot, which replaces the following steps.
	Whole bool
	// Prune says that the sink may have keys that the filter excludes.
	Prune bool
	// The keys with one of the Prefixes need a record, unless they pass all Earlier filters.
	Prefixes []string
	Earlier  []Filter
}

// Rework returns the work that updates have left for a partition, or nil. Each of them may be half done.
func (s *Spec) Rework(p *Progress) *Rework {
	var work Rework
	for _, r := range s.Revisions {
		if r.Generation <= p.Revision {
			continue
		}
		if work.Revision = r.Generation; r.Before == nil {
			work.Whole = true
			continue
		}
		work.Earlier = append(work.Earlier, *r.Before)
		work.Prune = work.Prune || !s.Filter.covers(r.Before)
	}
	if work.Revision == 0 {
		return nil
	}
	add := func(prefix string, part *Filter) {
		if slices.ContainsFunc(work.Earlier, func(f Filter) bool { return !f.covers(part) }) {
			work.Prefixes = append(work.Prefixes, prefix)
		}
	}
	if len(s.Filter.Tables) == 0 {
		add("", &s.Filter)
	}
	for _, table := range s.Filter.Tables {
		add(table+":", &Filter{Tables: []string{table}, Keys: s.Filter.Keys})
	}
	return &work
}

// ReworkWriter is a Writer of States that can do a Rework. None of these methods moves its position.
type ReworkWriter interface {
	// Used reports whether the sink is known to have records of the partition.
	Used(ctx context.Context) (bool, error)
	// Prune removes the keys that the definition excludes.
	Prune(ctx context.Context) error
	// Backfill writes the keys of rows, except those that pass all earlier filters.
	Backfill(ctx context.Context, rows Rows, earlier []Filter) error
	// Sync returns nil when all records so far are durable.
	Sync(ctx context.Context) error
}
