package event

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"
)

// AppendJSON appends mutation i of ev as one line of JSON, with a line feed, and returns dst. It
// allocates only to grow dst. The fields stand in this order; those marked * are left out where
// they have no meaning:
//
//	cluster, namespace, partition
//	                    the event's partition
//	history*            the id of the history that the positions belong to: 16 hexadecimal digits
//	position, seq, of   the event's position; the mutation's number from 0; how many the event has
//	prev_position       the event before; "0-0" for the first event
//	ts                  the event's time, RFC 3339 with nanoseconds, UTC
//	op, type            see Op and Type
//	enc*                "base64": table, key, value, start, end, fields and their values, members
//	                    and items are all base64, because one of them isn't UTF-8.
//	                    "base64-content": all but table and key are; see Lines.PlainKeys
//	table*, key         the key's part before its first colon; the key. For op range: start, end
//	value*              a string's whole value, for set and setvalue; a stream's state, for xset
//	fields*, members* … the elements that the op writes or removes: see appendElements
//	whole*              true: the op on elements writes the whole key; its old content of any
//	                    type is gone
//	expire_at*          the key's expiry, ms since 1970
//	version, prev       "time@cluster", or "absent"; where each field, member or segment has its
//	                    own version, prev is an object with all of them
//	group, command*     number and name of the command or transaction that made the mutation
//	origin*             {cluster, partition, position} where it was first made, if not here
//	chain               the chain after the event, the same on all its lines
//
// An op on elements neither sets nor removes the expiry of an existing key. An op that makes an
// expired key anew has whole. Events of earlier releases lack it: if they show another expire_at
// than the key had (mostly none), the old content is gone. An op that removes the last element
// removes the key.
func AppendJSON(dst []byte, st *Stamp, ev *Event, i int, names Names) []byte {
	return appendChange(dst, st, ev.Time, uint32(i), uint32(len(ev.Mutations)), &ev.Mutations[i], names)
}

func appendChange(dst []byte, st *Stamp, at int64, seq, of uint32, m *Mutation, names Names) []byte {
	dst = strconv.AppendUint(appendUpToSeq(dst, st), uint64(seq), 10)
	dst = appendMutationJSON(appendUpToOp(dst, st, at, of), m, names)
	return appendChainEnd(dst, st.Chain)
}

func appendUpToSeq(dst []byte, st *Stamp) []byte { return append(appendWhere(dst, st), `","seq":`...) }

func appendUpToOp(dst []byte, st *Stamp, at int64, of uint32) []byte {
	dst = strconv.AppendUint(append(dst, `,"of":`...), uint64(of), 10)
	dst = append(dst, `,"prev_position":"`...)
	return append(appendWhen(st.Prev.Append(dst), at), `","op":`...)
}

// Lines writes the same lines as AppendJSON, but formats what they have in common once for each event.
// It is for one goroutine.
type Lines struct {
	// PlainKeys shows a key that is UTF-8 as text, even if its content is base64. Earlier releases
	// can't read such lines.
	PlainKeys bool

	ev             *Event
	head, mid, end []byte
}

// Begin makes ev the event whose lines are written. It must not change meanwhile.
func (l *Lines) Begin(st *Stamp, ev *Event) {
	l.ev = ev
	l.head, l.mid, l.end = appendUpToSeq(l.head[:0], st), appendUpToOp(l.mid[:0], st, ev.Time, uint32(len(ev.Mutations))), appendChainEnd(l.end[:0], st.Chain)
}

// Append appends the line of mutation i.
func (l *Lines) Append(dst []byte, i int, names Names) []byte {
	m := &l.ev.Mutations[i]
	if l.PlainKeys {
		plain := *m
		plain.PlainKey, m = true, &plain
	}
	dst = strconv.AppendUint(append(dst, l.head...), uint64(i), 10)
	return append(appendMutationJSON(append(dst, l.mid...), m, names), l.end...)
}

// appendWhere appends the fields that begin every line, up to the position. It leaves the
// position's quote open.
func appendWhere(dst []byte, st *Stamp) []byte {
	dst = append(dst, `{"cluster":`...)
	dst = appendString(dst, st.Cluster)
	dst = append(dst, `,"namespace":`...)
	dst = appendString(dst, st.Namespace)
	dst = append(dst, `,"partition":`...)
	dst = strconv.AppendUint(dst, uint64(st.Partition), 10)
	dst = appendHistory(dst, st.History)
	dst = append(dst, `,"position":"`...)
	return st.Position.Append(dst)
}

// appendHistory appends the id of a history, if it is known.
func appendHistory(dst []byte, history History) []byte {
	if history == 0 {
		return dst
	}
	return append(history.Append(append(dst, `,"history":"`...)), '"')
}

// appendWhen closes an open quote and appends the time. It leaves the time's quote open.
func appendWhen(dst []byte, at int64) []byte {
	dst = append(dst, `","ts":"`...)
	return time.Unix(0, at).UTC().AppendFormat(dst, time.RFC3339Nano)
}

// appendChainEnd appends the chain and ends the line.
func appendChainEnd(dst []byte, chain Chain) []byte {
	dst = append(dst, `,"chain":"`...)
	dst = hex.AppendEncode(dst, chain[:])
	return append(dst, '"', '}', '\n')
}

func appendMutationJSON(dst []byte, m *Mutation, names Names) []byte {
	dst = appendString(dst, m.Op.String())
	dst = append(dst, `,"type":`...)
	dst = appendString(dst, m.Type.String())
	dst = appendContent(dst, m, true)
	dst = append(dst, `,"version":`...)
	dst = appendVersion(dst, m.Version, names)
	dst = append(dst, `,"prev":`...)
	dst = appendPrev(dst, m, names)
	return appendMade(dst, m, names)
}

// appendPrev appends the previous version, or those of the elements.
func appendPrev(dst []byte, m *Mutation, names Names) []byte {
	if m.versionsElements() {
		return appendPrevs(dst, m, names)
	}
	return appendVersion(dst, m.Prev, names)
}

// appendMade appends the source of a mutation: group, command and origin.
func appendMade(dst []byte, m *Mutation, names Names) []byte {
	dst = append(dst, `,"group":`...)
	dst = strconv.AppendUint(dst, uint64(m.Group), 10)
	if m.Command != "" {
		dst = append(dst, `,"command":`...)
		dst = appendString(dst, m.Command)
	}
	if o := m.Origin; o != nil {
		dst = append(dst, `,"origin":{"cluster":`...)
		dst = appendString(dst, names.ID(o.Cluster))
		dst = append(dst, `,"partition":`...)
		dst = strconv.AppendUint(dst, uint64(o.Partition), 10)
		dst = append(dst, `,"position":"`...)
		dst = o.Position.Append(dst)
		dst = append(dst, '"', '}')
	}
	return dst
}

// appendContent appends the keys and values that a user gave and the key's expiry. Without table,
// the key's table is left out, for formats that have it in another field.
func appendContent(dst []byte, m *Mutation, table bool) []byte {
	key, text := appendString[[]byte], appendString[[]byte]
	switch {
	case !m.encoded():
	case m.PlainKey && m.Op != OpRange && utf8.Valid(m.Key):
		text = appendBase64
		dst = append(dst, `,"enc":"base64-content"`...)
	default:
		key, text = appendBase64, appendBase64
		dst = append(dst, `,"enc":"base64"`...)
	}
	return appendReach(appendNamed(dst, m, table, key, text), m)
}

// appendReach appends what an op does to the key besides its content.
func appendReach(dst []byte, m *Mutation) []byte {
	if m.Whole && m.Op.OnElements() {
		dst = append(dst, `,"whole":true`...)
	}
	if m.ExpireAt != 0 {
		dst = append(dst, `,"expire_at":`...)
		dst = strconv.AppendInt(dst, m.ExpireAt, 10)
	}
	return dst
}

func appendNamed(dst []byte, m *Mutation, withTable bool, key, text func(dst, s []byte) []byte) []byte {
	if m.Op == OpRange {
		dst = append(dst, `,"start":`...)
		dst = text(dst, m.Key)
		dst = append(dst, `,"end":`...)
		return text(dst, m.Value)
	}
	dst = appendKey(dst, m.Key, withTable, key)
	if m.Op.showsValue() {
		dst = append(dst, `,"value":`...)
		dst = text(dst, m.Value)
	}
	if m.Op.OnElements() {
		dst = appendElements(dst, m, text)
	}
	return dst
}

func appendKey(dst, key []byte, withTable bool, text func(dst, s []byte) []byte) []byte {
	if table, ok := Table(key); ok && withTable {
		dst = text(append(dst, `,"table":`...), table)
	}
	return text(append(dst, `,"key":`...), key)
}

// encoded reports whether the keys and values of m are written as base64, because one of them isn't
// UTF-8.
func (m *Mutation) encoded() bool {
	if !utf8.Valid(m.Key) || m.Op.showsValue() && !utf8.Valid(m.Value) {
		return true
	}
	if m.Op.shows(hasRowStrings) {
		return slices.ContainsFunc(m.Elements, func(e Element) bool { return !rowIsText(&e) })
	}
	subs, values := m.Op.namesSubs(), m.Op.showsElementValues()
	if !subs && !values {
		return false
	}
	for i := range m.Elements {
		e := &m.Elements[i]
		if subs && !utf8.Valid(e.Sub) || values && !utf8.Valid(e.Value) {
			return true
		}
	}
	return false
}

// Table returns the part of a logical key before its first colon, or false if the key has no colon.
func Table(key []byte) ([]byte, bool) {
	table, _, ok := bytes.Cut(key, []byte{':'})
	return table, ok
}

func appendVersion(dst []byte, v Version, names Names) []byte {
	if v.IsZero() {
		return append(dst, `"absent"`...)
	}
	dst = append(dst, '"')
	dst = strconv.AppendInt(dst, v.Time, 10)
	dst = append(dst, '@')
	dst = appendEscaped(dst, names.ID(v.Cluster))
	return append(dst, '"')
}

// Append appends the text that String returns.
func (p Position) Append(dst []byte) []byte {
	dst = strconv.AppendUint(dst, p.Term, 10)
	return strconv.AppendUint(append(dst, '-'), p.Index, 10)
}

func appendBase64(dst, s []byte) []byte {
	dst = append(dst, '"')
	dst = base64.StdEncoding.AppendEncode(dst, s)
	return append(dst, '"')
}

func appendString[T string | []byte](dst []byte, s T) []byte {
	return append(appendEscaped(append(dst, '"'), s), '"')
}
