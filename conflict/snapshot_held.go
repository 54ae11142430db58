package conflict

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/event"
)

// A snapshot's watermarks also cover the writes that its cluster has held back. Such a write would
// pass for an ancestor, and the only full copy of it would be replaced. So the rows of a diverged key
// have a mark in their Command, which earlier releases don't read:
//
//	diverged TIME@CLUSTER …
//
// Each word names a cluster with other content, and the time (ns) of the latest write held back.
const divergedMark = "diverged"

// Mark adds the record to its key's mark, which is empty at first. It adds nothing for content that
// is only too old: that was deleted here, and a full sync is meant to delete it in the source, too.
func (d *Diverged) Mark(mark string) string {
	if d.Reason == TooOld {
		return mark
	}
	at := " " + strconv.FormatInt(d.Latest.Time, 10) + "@"
	mark = cmp.Or(mark, divergedMark) + at + d.Source
	if d.Latest.Cluster != d.Source {
		mark += at + d.Latest.Cluster
	}
	return mark
}

// Disputed reports whether the snapshot's cluster has held back the stored content of a key. row is
// the key's first row. If so, call Hold instead of Begin.
func (t *SnapshotMerger) Disputed(row *event.Mutation, st *Stored) bool {
	words, marked := strings.CutPrefix(row.Command, divergedMark)
	if !marked {
		return false
	}
	switch head := HeadOf(row); {
	case !st.Exists && head.Type == event.TypeNone, st.Exists && single(st.Type) && st.Version == head.Version:
		return false // both have the same
	case !t.Ancestor(st.Floor) && t.Env.Compare(st.Floor, head.Version) > 0:
		return false // a write of the whole key is on its way, and ends the divergence
	}
	for word := range strings.FieldsSeq(words) {
		digits, cluster, _ := strings.Cut(word, "@")
		if time, err := strconv.ParseInt(digits, 10, 64); err == nil && t.stores(st, Version{time, cluster}) {
			return true
		}
	}
	return false
}

// stores reports whether the stored key is the result of a write that was held back. An absent key
// counts, because the write may have emptied it. A cluster that was rebuilt since has lost the write.
func (t *SnapshotMerger) stores(st *Stored, held Version) bool {
	env := t.Env
	if held.Cluster != env.Names.ID(env.Self) {
		return versionOf(env, st.Version) == held
	}
	rebuilt := env.Gap != nil && held.Time < env.Gap(env.Self).Before
	return !rebuilt && (!st.Exists || st.Version.Time >= held.Time)
}

// Hold is Begin for a disputed key. The stored content stays, and is recorded as diverged.
func (t *SnapshotMerger) Hold(key []byte, st *Stored, row *event.Mutation) {
	head := HeadOf(row)
	t.Resume(key, st, head, foundStuck)
	o := Outcome{Register: RegisterKey, Action: Diverge, Reason: NotPrev, Rule: RuleStrict, Stored: st.Version}
	m := *row
	switch {
	case head.Type == event.TypeNone:
		removed := cmp.Or(head.Version, t.Base)
		m = event.Mutation{Op: event.OpDel, Type: st.Type, Version: removed, Floor: removed}
	case st.Exists && st.Type != head.Type:
		o.Reason = TypesClash
	}
	t.record(o, m, nil)
}
