package forecast

import (
	"cmp"
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/conflict"
)

// key is the copy of a stored key. A list or a stream is one register, so its version stands for its items.
type key struct {
	meta event.Meta // of its tombstone if the type is event.TypeNone
	// elements includes tombstones.
	elements map[string]conflict.Element
}

// keyOf returns the key that the rows of a snapshot describe.
func keyOf(rows []event.Mutation) *key {
	k := &key{elements: map[string]conflict.Element{}}
	for i := range rows {
		m := &rows[i]
		k.meta = conflict.HeadOf(m)
		k.meta.Generation = m.Generation
		for _, e := range registersOf(m) {
			k.put(m, &e, e.Prev)
		}
	}
	return k
}

// registersOf returns the elements of a mutation if each is a register.
func registersOf(m *event.Mutation) []event.Element {
	if m.Type.Undivided() {
		return nil
	}
	return m.Elements
}

func (k *key) clone() *key { return &key{k.meta, maps.Clone(k.elements)} }

func (k *key) exists() bool { return k.meta.Type != event.TypeNone }

// visible reports whether clients see the key at a time (ms).
func (k *key) visible(now int64) bool { return k.exists() && !k.meta.Expired(now) }

func (k *key) put(m *event.Mutation, e *event.Element, v event.Version) {
	switch {
	case !m.Op.Clears(e):
		k.elements[string(e.Sub)] = conflict.Element{
			Sub: e.Sub, Value: e.Value, Score: e.Score, Version: v, Exists: true,
		}
	case m.Type == event.TypeBitmap:
		delete(k.elements, string(e.Sub))
	default:
		k.elements[string(e.Sub)] = conflict.Element{Sub: e.Sub, Version: v}
	}
}

// apply projects an emitted mutation, as the store does.
func (k *key) apply(m *event.Mutation) {
	next := event.Meta{Floor: m.Floor, ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion}
	switch {
	case m.Op.ChangesExpiry():
		k.meta.Floor, k.meta.ExpireAt, k.meta.ExpiryVersion = m.Floor, m.ExpireAt, m.ExpiryVersion
		return
	case !m.RemovesKey():
		next = conflict.HeadOf(m)
		next.Generation = m.Generation
	case m.Tombstone:
		next.Version = cmp.Or(m.KeyVersion, m.Floor)
	default:
		next = event.Meta{}
	}
	// An op on elements that empties the key names all of them. Skipping the search keeps a queue's history linear.
	if emptied := m.Op.OnElements() && m.Count == 0; k.exists() && !emptied && next.Generation != k.meta.Generation {
		maps.DeleteFunc(k.elements, func(_ string, e conflict.Element) bool { return e.Exists })
	}
	k.meta = next
	for _, e := range registersOf(m) {
		k.put(m, &e, m.Version)
	}
}

// stored returns the key without elements.
func (k *key) stored() *conflict.Stored {
	return &conflict.Stored{Meta: k.meta, Exists: k.exists(), MadeAt: int64(k.meta.Generation)}
}

// named returns the state of the elements that a mutation names.
func (k *key) named(m *event.Mutation) (all []conflict.Element) {
	for _, e := range registersOf(m) {
		stored := k.elements[string(e.Sub)]
		stored.Sub = e.Sub
		all = append(all, stored)
	}
	return all
}

// sorted returns the existing elements, the tombstones, or both, in byte order.
func (k *key) sorted(existing, tombstones bool) (all []conflict.Element) {
	for _, sub := range slices.Sorted(maps.Keys(k.elements)) {
		if e := k.elements[sub]; e.Exists && existing || !e.Exists && tombstones {
			all = append(all, e)
		}
	}
	return all
}

// mayRevive reports whether the key has gained content that is older than the tombstone watermark (ns). A client may
// have deleted that, and no trace of it is left.
func (k *key) mayRevive(before *key, watermark int64) bool {
	for sub, e := range k.elements {
		if e.Exists && e.Version.Time <= watermark && !before.elements[sub].Exists {
			return true
		}
	}
	return k.exists() && !before.exists() && k.meta.Version.Time <= watermark
}
