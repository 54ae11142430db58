package loss

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cluster/command/rdb"
)

var errNoBase = errors.New("its writes change content that the survivor doesn't have; a syncer or diff brings the key")

// errStream is a refusal, because a changefeed would get all entries of the stream again, not only the missing ones.
var errStream = errors.New("it is a stream that the survivor has too: add its missing entries with XADD")

// decisive returns the writes that decide a key's content, and whether they build on its earlier content.
func decisive(writes []*Write) (_ []*Write, partial bool) {
	if at := writes[len(writes)-1].Line.Mutation.ExpireAt; at != 0 && at <= time.Now().UnixMilli() {
		return nil, false
	}
	for i, w := range slices.Backward(writes) {
		if m := &w.Line.Mutation; m.Whole || !m.Op.OnElements() && !m.Op.ChangesExpiry() {
			return writes[i:], false
		}
	}
	return writes, true
}

// lacksBase reports whether a mutation shows that its key had other content than the fold has. An op on
// elements repeats the key's expiry, and a new key has none.
func lacksBase(fold *event.Fold, m *event.Mutation) bool {
	meta, exists := fold.Get(m.Key)
	if m.Op.ChangesExpiry() {
		return !exists
	}
	return m.Op.OnElements() && !m.Whole && m.ExpireAt != 0 && m.ExpireAt != meta.ExpireAt
}

// after returns the content of a key after some writes.
func after(key []byte, now *apply.Content, writes []*Write) (next apply.Content, err error) {
	writes, partial := decisive(writes)
	var fold event.Fold
	if partial && now.Dump != nil {
		v, err := rdb.Decode(now.Dump, apply.MaxPayload)
		if err != nil {
			return next, err
		}
		if v.Type == event.TypeStream {
			return next, errStream
		}
		fold.Apply(row(key, &v, now.ExpireAt, writes[0].Line.Mutation.Type))
	}
	for _, w := range writes {
		if lacksBase(&fold, &w.Line.Mutation) {
			return next, errNoBase
		}
		fold.Line(w.Line)
	}
	if err := fold.Err(); err != nil {
		return next, fmt.Errorf("its writes don't fit its content: %w", err)
	}
	meta, ok := fold.Get(key)
	switch {
	case !ok || meta.Expired(time.Now().UnixMilli()):
		return next, nil
	case meta.Type == event.TypeStream && !hasFirstRow(&fold, key):
		return next, errNoBase
	}
	next.ExpireAt = meta.ExpireAt
	next.Dump, err = apply.Dump(&fold, key)
	return next, err
}

// hasFirstRow reports whether a stream has the row 0-0, which only its creation writes.
func hasFirstRow(fold *event.Fold, key []byte) bool {
	for e := range fold.Elements(key) {
		id, ok := event.ParseSub(e.Sub)
		return ok && id == event.StreamID{}
	}
	return false
}

// row returns a mutation that writes a value. A string becomes a bitmap if the first missing write
// is one of a bitmap.
func row(key []byte, v *rdb.Value, expireAt int64, first event.Type) *event.Mutation {
	m := &event.Mutation{Op: event.OpSet, Type: v.Type, Key: key, Value: v.String, ExpireAt: expireAt, Whole: true}
	if v.Type.OneValue() {
		if first == event.TypeBitmap {
			m.Op, m.Type, m.Value, m.Count = event.OpBits, event.TypeBitmap, nil, uint64(len(v.String))
			for at := 0; at < len(v.String); at += event.SegmentBytes {
				if segment := bytes.TrimRight(v.String[at:min(at+event.SegmentBytes, len(v.String))], "\x00"); len(segment) > 0 {
					m.Elements = append(m.Elements, event.Element{Sub: binary.BigEndian.AppendUint32(nil, uint32(at/event.SegmentBytes)), Value: segment})
				}
			}
		}
		return m
	}
	m.Op = v.Type.WriteOp()
	for _, item := range v.Items {
		if v.Type == event.TypeList {
			m.Elements = append(m.Elements, event.Element{Value: item.Name})
		} else {
			m.Elements = append(m.Elements, event.Element{Sub: item.Name, Value: item.Value, Score: item.Score})
		}
	}
	return m
}
