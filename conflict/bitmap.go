package conflict

import (
	"bytes"
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
)

// To clients a bitmap is a string, so the timestamp rule holds for both. A bitmap's segments are
// registers of their own. If one cluster writes a string while the other one sets bits of it, the
// string counts as a write of all segments. So the clusters end up with the string and the later
// bits.

// textUnderBits decides a string if the stored bitmap has later segments.
func (r *decider) textUnderBits() {
	m, st := *r.m, &r.st
	m.Op, m.Type, m.Whole, m.Floor = event.OpBits, event.TypeBitmap, true, m.Version
	m.Elements, m.Count, m.Value = segments(m.Value), uint64(len(m.Value)), nil
	r.m = &m
	stored := make(map[string]*Element, len(st.All))
	for i := range st.All {
		stored[string(st.All[i].Sub)] = &st.All[i]
	}
	st.Elements = make([]Element, len(m.Elements))
	for i := range m.Elements {
		if e := stored[string(m.Elements[i].Sub)]; e != nil {
			st.Elements[i] = *e
		}
	}
	r.wholeAmongLater()
}

// bitsOverText turns the stored string into a bitmap, for later segments that follow.
func (r *decider) bitsOverText() {
	st := &r.st
	all := segments(st.Value)
	out := r.emit(event.OpBits, event.TypeBitmap, st.Version)
	out.Version, out.KeyVersion, out.Whole = st.Version, st.Version, true
	out.ExpireAt, out.ExpiryVersion = st.ExpireAt, st.ExpiryVersion
	out.Elements, out.Count, out.Generation = all, uint64(len(st.Value)), r.env.Generation
	stored := make(map[string][]byte, len(all))
	for i := range all {
		stored[string(all[i].Sub)] = all[i].Value
	}
	st.Elements = make([]Element, len(r.m.Elements))
	for i := range r.m.Elements {
		if value := stored[string(r.m.Elements[i].Sub)]; len(value) > 0 {
			st.Elements[i] = Element{Sub: r.m.Elements[i].Sub, Value: value, Version: st.Version, Exists: true}
		}
	}
	st.Type, st.Floor, st.Generation, st.Count, st.Value = event.TypeBitmap, st.Version, out.Generation, out.Count, nil
}

// segments cuts a string into a bitmap's segments. Zeros at the end of a segment are left out, and
// so are segments without a bit. But a write needs an element, so the last segment always comes.
func segments(value []byte) (all []event.Element) {
	if len(value) == 0 {
		return []event.Element{{Sub: make([]byte, 4)}}
	}
	for n := 0; n*event.SegmentBytes < len(value); n++ {
		part := value[n*event.SegmentBytes : min((n+1)*event.SegmentBytes, len(value))]
		last := (n+1)*event.SegmentBytes >= len(value)
		if part = bytes.TrimRight(part, "\x00"); len(part) > 0 || last && len(all) == 0 {
			all = append(all, event.Element{Sub: binary.BigEndian.AppendUint32(nil, uint32(n)), Value: part})
		}
	}
	return all
}

// lengthWithout returns the length that the stored bitmap needs without some of its segments.
func (r *decider) lengthWithout(gone []int) (length uint64) {
	for i := range r.st.All {
		if len(gone) > 0 && gone[0] == i {
			gone = gone[1:]
			continue
		}
		length = max(length, endOf(&r.st.All[i]))
	}
	return length
}

// shortens reports whether the stored bitmap is longer than its segments need. After a write of the
// whole key, only their length counts.
func (r *decider) shortens() bool {
	return r.st.Type == event.TypeBitmap && len(r.st.All) > 0 && r.lengthWithout(nil) != r.st.Count
}

// lengthOf returns the length that a mutation's segments give a bitmap, even if later ones replace
// them. The length at the origin doesn't count if it may come from before a write of the whole key,
// which the origin didn't know.
func (r *decider) lengthOf(floor event.Version) (length uint64) {
	m := r.m
	if whole(m) || r.env.Compare(m.Floor, floor) >= 0 {
		return m.Count
	}
	for i := range m.Elements {
		length = max(length, endOf(&Element{Sub: m.Elements[i].Sub, Value: m.Elements[i].Value}))
	}
	return length
}

// extends reports whether a mutation makes the stored bitmap longer, although all its segments lost
// to later ones.
func (r *decider) extends(floor event.Version) bool {
	m, st := r.m, &r.st
	return m.Type == event.TypeBitmap && st.Exists && st.Type == m.Type && r.env.Compare(m.Version, floor) > 0 &&
		r.lengthOf(floor) > st.Count
}

// onlyLength reports whether the mutation's element i has no row, neither in the stored bitmap nor
// at the origin. Such a segment only accompanies a new length.
func (r *decider) onlyLength(i int, e *Element) bool {
	return r.m.Type == event.TypeBitmap && r.st.Exists && r.st.Type == event.TypeBitmap && !e.Exists && len(r.m.Elements[i].Value) == 0
}

// behind returns an empty segment behind a bitmap's end. A mutation that changes only the length
// needs an element, and this one has no row.
func behind(length uint64) event.Element {
	return event.Element{Sub: binary.BigEndian.AppendUint32(nil, uint32(length/event.SegmentBytes+1))}
}

// CutText turns a snapshot's string into the row of a bitmap if later bits are stored here.
func (t *SnapshotMerger) CutText(m *event.Mutation, st *Stored) {
	if m.Op != event.OpSet || !st.Exists || st.Type != event.TypeBitmap || t.Ancestor(st.Version) || t.Env.Compare(st.Version, m.Version) <= 0 {
		return
	}
	m.Op, m.Type, m.Whole, m.KeyVersion, m.Floor = event.OpBits, event.TypeBitmap, true, m.Version, m.Version
	m.Elements, m.Count, m.Value = segments(m.Value), uint64(len(m.Value)), nil
	for i := range m.Elements {
		m.Elements[i].Prev, m.Elements[i].Exists = m.Version, true
	}
}
