package forecast

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/conflict"
)

// Effect is what delivery would do to one key. "Clients" are those of the target.
type Effect struct {
	Key []byte
	// Touches: the stored key changes, visibly or not, or it diverges.
	Touches bool
	// Diverges: the link leaves the key different in the two clusters.
	Diverges bool
	// Changes: clients see another content or expiry afterwards. Deletes: they see no key.
	Changes, Deletes bool
	// Written: clients have written the key.
	// Loses: one of their writes is undone, or expires earlier than they were told.
	Written, Loses bool
	// Merges: the changed key keeps a write of the clients, so it differs from the source's key.
	Merges bool
	// Flushes: a flush or a deletion by prefix causes the change. Without a log, any deletion may be one.
	Flushes bool
	// Ordered: the source has written a list or a stream.
	Ordered bool
	// Uncombined describes the source's result of an increment, or a similar write, that meets a write of the
	// clients. The later result stays. It is "" if there is none.
	Uncombined string
	// Deadline is an expiry (ms) that delivery brings, and that would also end the clients' future writes; 0 for none.
	Deadline int64
	// Last is the time (ns) of the source's last unsent write, or 0. Read is that of the target's last write.
	Last, Read int64
	// Writes are the source's unsent writes. A full sync has none.
	Writes []Write
}

// Write is one mutation in the source's log.
type Write struct {
	Op event.Op
	// Void: the target's log won't get it, or only a part of it.
	Void      bool
	Partition uint32
	Position  event.Position
	Time      int64 // of its version, in ns
}

// Voids reports whether the decision on a register keeps a write, or a part of it, out of the target's log. A write
// of content arrives even if the target keeps its own expiry.
func Voids(op event.Op, register conflict.Register, action conflict.Action) bool {
	return action == conflict.Diverge ||
		action == conflict.Ignore && (register != conflict.RegisterExpiry || op.ChangesExpiry())
}

// compare sets the fields that follow from the key before and after delivery. now is in ms.
func (e *Effect) compare(before, after *key, now int64, byClients func(event.Version) bool) {
	was, is := &before.meta, &after.meta
	saw, sees := before.visible(now), after.visible(now)
	e.Changes, e.Deletes = saw != sees, saw && !sees
	register := func(v event.Version, differs bool) {
		e.Changes = e.Changes || differs
		if byClients(v) {
			e.Written, e.Loses = true, e.Loses || differs
		}
	}
	replaced := saw != sees || saw && was.Type != is.Type
	switch {
	case was.Type.OneValue():
		register(was.Version, replaced || saw && !bytes.Equal(was.Value, is.Value))
	case was.Type.Undivided():
		register(was.Version, replaced || saw && was.Version != is.Version)
	case !before.exists(): // a deletion is undone only by a later write
		register(was.Version, sees && was.Version != is.Version)
	default:
		e.Changes = e.Changes || replaced || saw && was.Count != is.Count
	}
	for sub, old := range before.elements {
		next := after.elements[sub]
		had, has := saw && old.Exists, sees && next.Exists
		differs := replaced || old.Score != next.Score || !bytes.Equal(old.Value, next.Value)
		register(old.Version, had != has || had && differs)
	}
	for sub, next := range after.elements {
		e.Changes = e.Changes || sees && next.Exists && !before.elements[sub].Exists
		e.Merges = e.Merges || byClients(next.Version)
	}
	if is.ExpireAt != 0 && is.ExpiryVersion != was.ExpiryVersion &&
		(!before.exists() || saw && (was.ExpireAt == 0 || is.ExpireAt < was.ExpireAt)) {
		e.Deadline, e.Loses = is.ExpireAt, e.Loses || saw && e.Written
	}
	rewritten := e.Changes && was.ExpiryVersion != is.ExpiryVersion
	register(was.ExpiryVersion, e.Deletes || rewritten || sees && was.ExpireAt != is.ExpireAt)
	e.Merges = sees && (e.Merges || byClients(is.Version) || byClients(is.ExpiryVersion))
	e.Flushes = e.Flushes && saw && e.Changes
	e.Read = max(was.Version.Time, was.Floor.Time, was.ExpiryVersion.Time)
}
