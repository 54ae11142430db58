package conflict

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// Each cluster removes expired keys and fields by itself, and at another time. That is no write, and a key leaves no
// tombstone. This file keeps a full sync from taking such a difference for a change of the snapshot's cluster.

// meetHead sets the snapshot's registers for the current key, and finds out what they prove.
func (t *SnapshotMerger) meetHead(head event.Meta) {
	st := t.st
	t.head, t.known = head, t.hadAll(&head)
	prolonged := !t.Ancestor(st.ExpiryVersion)

	// The snapshot's row is a remnant. Taking it would bring back a key that has ended here.
	ended := t.known && (!st.Exists || prolonged || !t.Ancestor(st.Version)) ||
		!st.Exists && head.ExpireAt <= t.ExpiredUntil
	t.void = ended && head.Type != event.TypeNone && t.passed(head.ExpireAt)

	// After tombstone_ttl, a cluster removes a key by the last expiry that it knows. It gets the content back only at
	// the end of a full sync. Until then it has at most parts of the key, with versions beyond its watermarks.
	refilling := t.known && !(t.Ancestor(head.ExpiryVersion) && t.Ancestor(head.Version))
	// A tombstone that has been here tells nothing of why the content is missing.
	if t.void || head.Type == event.TypeNone && t.known && (prolonged && refilling || t.Expires(&st.Meta)) {
		t.head = event.Meta{}
	}
	t.spared = prolonged && (refilling || t.snapshotLacksKey())
}

// hadAll reports whether the writes of all of a key's registers have been here.
func (t *SnapshotMerger) hadAll(head *event.Meta) bool {
	for _, v := range [...]event.Version{head.Version, head.Floor, authored(head.ExpiryVersion)} {
		if !v.IsZero() && !t.had(v) {
			return false
		}
	}
	return true
}

// passed reports whether an expiry (ms) may have passed when the snapshot was taken.
func (t *SnapshotMerger) passed(expireAt int64) bool {
	return expireAt != 0 && expireAt <= max(t.Base.Time, t.Env.Watermark)/int64(time.Millisecond)
}

// Expires reports whether a stored key that the snapshot lacks is left to this cluster's own expiry. A removal by the
// sync would make every reader of this cluster record a gap. If the snapshot's cluster creates the key again, that
// write ends the stored row (see ended).
func (t *SnapshotMerger) Expires(stored *event.Meta) bool {
	return stored.Type != event.TypeNone && t.passed(stored.ExpireAt)
}

// Removed reports whether the snapshot's cluster has removed stored content of the current key, given that the snapshot
// lacks it.
func (t *SnapshotMerger) Removed(e *Element) bool {
	return t.Ancestor(e.Version) && !t.spared && !t.expiresHere(e)
}

// expiresHere reports whether stored content that the snapshot lacks is left to this cluster's own expiry.
func (t *SnapshotMerger) expiresHere(e *Element) bool {
	if t.snapshotLacksKey() && t.Expires(&t.st.Meta) {
		return true
	}
	stays := t.head.Type == event.TypeHash || t.head.Type == event.TypeNone
	return stays && t.st.Type == event.TypeHash && t.passed(int64(e.Score)) && t.Env.Compare(e.Version, t.limit()) >= 0
}

// lapsed reports whether a snapshot's field may have expired here first. It isn't needed for a late extension, which
// brings the value again.
func (t *SnapshotMerger) lapsed(field *event.Element) bool {
	return field.Score != 0 && int64(field.Score) <= t.Env.Time/int64(time.Millisecond)
}

// onlyTraces reports whether the snapshot's key differs from the stored one at most in versions that one of the
// clusters has forgotten. Writing them would change nothing for clients, and still count as a gap.
func (t *SnapshotMerger) onlyTraces() bool {
	st := t.st
	if !st.Diverged.IsZero() || (st.Exists || st.ExpireAt != 0) && st.ExpireAt != t.expireAt {
		return false
	}
	old := func(decided, stored event.Version) bool {
		return decided == stored || authored(decided).Time <= t.Env.Watermark
	}
	return t.known || t.version == st.Version && old(t.floor, st.Floor) && old(t.expiryVersion, st.ExpiryVersion)
}
