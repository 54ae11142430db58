package event

import (
	"bytes"
	"math"
	"strconv"
	"time"
	"unicode/utf8"
)

// AppendText appends mutation i of ev as one line for people, with a line feed, and returns dst:
//
//	2-1041.0        2026-11-21T10:00:00.123456789Z  set       string  users:42  =  "37"  expires 2026-11-21T11:00:00Z  was 1795255100000000000@dc-a  by incr
//
// Ambiguous keys, fields and members are quoted. Long values are cut, and only the first few
// elements are shown. The format isn't meant for programs and may change.
func AppendText(dst []byte, st *Stamp, ev *Event, i int, names Names) []byte {
	return appendChangeText(dst, st, ev.Time, uint64(i), ev.Mutations[i].Op.String(), &ev.Mutations[i], names)
}

// AppendEffectText appends what m did to its key: the value or the elements as in AppendText, and the
// expiry. With full, nothing is cut.
func AppendEffectText(dst []byte, m *Mutation, full bool) []byte {
	if full {
		return everything.trimmedEffect(dst, m)
	}
	return brief.trimmedEffect(dst, m)
}

// AppendEffectTextWith is AppendEffectText without full. If plain accepts a value, its text stands in
// place of the quoted value.
func AppendEffectTextWith(dst []byte, m *Mutation, plain func(value []byte) (text string, ok bool)) []byte {
	limits := brief
	limits.plain = plain
	return limits.trimmedEffect(dst, m)
}

func (l textLimits) trimmedEffect(dst []byte, m *Mutation) []byte {
	start := len(dst)
	dst = l.effect(dst, m)
	return append(dst[:start], bytes.TrimLeft(dst[start:], " ")...)
}

// AppendKeyText appends a key as AppendText does: quoted if it would be ambiguous otherwise.
func AppendKeyText(dst, key []byte) []byte { return brief.key(dst, key) }

// appendTextHead appends the columns that all lines have.
func appendTextHead(dst []byte, p Position, seq string, at int64, op string) []byte {
	start := len(dst)
	dst = pad(append(p.Append(dst), seq...), start, 14)
	start = len(dst)
	dst = time.Unix(0, at).UTC().AppendFormat(dst, "2006-01-02T15:04:05.000000000Z07:00")
	dst = pad(dst, start, 30)
	start = len(dst)
	return pad(append(dst, op...), start, 8)
}

func appendChangeText(dst []byte, st *Stamp, at int64, seq uint64, op string, m *Mutation, names Names) []byte {
	var number [21]byte
	dst = appendTextHead(dst, st.Position, string(strconv.AppendUint(append(number[:0], '.'), seq, 10)), at, op)
	start := len(dst)
	dst = pad(append(dst, m.Type.String()...), start, 6)
	if m.Op != OpRange {
		dst = brief.key(dst, m.Key)
	}
	dst = brief.effect(dst, m)
	if !m.Prev.IsZero() && !m.versionsElements() {
		dst = append(dst, "  was "...)
		dst = strconv.AppendInt(dst, m.Prev.Time, 10)
		dst = append(append(dst, '@'), names.ID(m.Prev.Cluster)...)
	}
	if m.Command != "" {
		dst = append(append(dst, "  by "...), m.Command...)
	}
	if o := m.Origin; o != nil {
		dst = append(append(dst, "  from "...), names.ID(o.Cluster)...)
		dst = strconv.AppendUint(append(dst, '/'), uint64(o.Partition), 10)
		dst = o.Position.Append(append(dst, '/'))
	}
	return append(dst, '\n')
}

// textLimits limit what a line shows: the bytes of a value and the elements of a collection.
type textLimits struct {
	bytes, elements int
	plain           func(value []byte) (text string, ok bool) // see AppendEffectTextWith; may be nil
}

var (
	brief      = textLimits{bytes: 128, elements: 3}
	everything = textLimits{bytes: math.MaxInt, elements: math.MaxInt}
)

func (l textLimits) effect(dst []byte, m *Mutation) []byte {
	if m.Op == OpRange {
		return l.ends(dst, m)
	}
	if m.Op.showsValue() {
		dst = l.quoted(append(dst, "  =  "...), m.Value)
	}
	if m.Op.OnElements() {
		dst = l.changed(append(dst, ' '), m)
	}
	if m.Whole && m.Op.OnElements() {
		dst = append(dst, "  whole key"...)
	}
	if m.Expired {
		dst = append(dst, "  expired"...)
	}
	if m.ExpireAt != 0 {
		dst = append(dst, "  expires "...)
		dst = time.UnixMilli(m.ExpireAt).UTC().AppendFormat(dst, time.RFC3339Nano)
	}
	return dst
}

func (l textLimits) ends(dst []byte, m *Mutation) []byte {
	dst = append(l.key(append(dst, '['), m.Key), ", "...)
	if len(m.Value) == 0 {
		return append(dst, "end)"...)
	}
	return append(l.key(dst, m.Value), ')')
}

func (l textLimits) changed(dst []byte, m *Mutation) []byte {
	if m.Op.pops() {
		dst = strconv.AppendUint(append(dst, ' '), m.popped(), 10)
		if m.popped() == 1 {
			return append(dst, " item"...)
		}
		return append(dst, " items"...)
	}
	shown := min(l.elements, len(m.Elements))
	for i := range m.Elements[:shown] {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = l.element(append(dst, ' '), m.Op, &m.Elements[i])
	}
	if left := len(m.Elements) - shown; left > 0 {
		dst = strconv.AppendInt(append(dst, " … and "...), int64(left), 10)
		dst = append(dst, " more"...)
	}
	if m.Op.shows(hasLength) {
		dst = strconv.AppendUint(append(dst, " of "...), m.Count, 10)
		dst = append(dst, " bytes"...)
	}
	return dst
}

func (l textLimits) element(dst []byte, op Op, e *Element) []byte {
	switch ops[op].shows {
	case hasFields:
		dst = append(l.key(dst, e.Sub), " = "...)
		if dst = l.quoted(dst, e.Value); e.Score != 0 {
			dst = time.UnixMilli(int64(e.Score)).UTC().AppendFormat(append(dst, " until "...), time.RFC3339Nano)
		}
		return dst
	case hasScores:
		return appendScore(append(l.key(dst, e.Sub), " = "...), e.Score)
	case hasItems:
		return l.quoted(dst, e.Value)
	case hasIndexes | hasItems:
		dst = append(strconv.AppendInt(dst, e.Index, 10), " = "...)
		return l.quoted(dst, e.Value)
	case hasIndexes:
		return strconv.AppendInt(dst, e.Index, 10)
	case hasValue | hasRowStrings:
		return appendRowStrings(append(appendRowName(dst, e, l.key), " = "...), e, l.quoted)
	case hasSegments | hasLength:
		dst = strconv.AppendUint(append(dst, "segment "...), uint64(segmentNumber(e.Sub)), 10)
		dst = strconv.AppendInt(append(dst, ": "...), int64(len(e.Value)), 10)
		return append(dst, " bytes"...)
	}
	return l.key(dst, e.Sub)
}

// pad fills the column that began at start up to width and appends two spaces.
func pad(dst []byte, start, width int) []byte {
	for len(dst)-start < width {
		dst = append(dst, ' ')
	}
	return append(dst, ' ', ' ')
}

// key appends a key, quoted if it would be ambiguous otherwise.
func (l textLimits) key(dst, key []byte) []byte {
	for _, c := range key {
		if c <= ' ' || c == '"' || c >= 0x7F {
			return l.quoted(dst, key)
		}
	}
	if len(key) == 0 || len(key) > l.bytes {
		return l.quoted(dst, key)
	}
	return append(dst, key...)
}

// quoted appends a value in quotes, without bytes that a terminal would obey.
func (l textLimits) quoted(dst, value []byte) []byte {
	if l.plain != nil {
		if text, ok := l.plain(value); ok {
			return append(dst, text...)
		}
	}
	left := 0
	if len(value) > l.bytes {
		cut := l.bytes
		for cut > l.bytes-utf8.UTFMax && !utf8.RuneStart(value[cut]) {
			cut--
		}
		left, value = len(value)-cut, value[:cut]
	}
	dst = strconv.AppendQuote(dst, string(value))
	if left > 0 {
		dst = strconv.AppendInt(append(dst, "… and "...), int64(left), 10)
		dst = append(dst, " bytes"...)
	}
	return dst
}
