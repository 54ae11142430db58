package dump

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// giveUp is how long a partition may have no replica that serves a snapshot.
const giveUp = time.Minute

// reading is what the partitions of a run share.
type reading struct {
	*Options
	work        *work
	progress    *Progress
	keys, bytes wait.Rate
}

// read writes a partition's state at one position to its parts.
func (r *reading) read(ctx context.Context, number uint32, p *parts) (cut backupfmt.Cut, err error) {
	cfg := feed.SnapshotConfig{Nodes: r.Nodes, Namespace: r.Namespace, Partition: number, Libraries: number == 0 && r.whole(), GiveUp: giveUp}
	cfg.Partitions = uint32(r.work.state.Partitions)
	if int(number) < len(r.AtLeast) {
		cfg.AtLeast = r.AtLeast[number]
	}
	var prefix []byte
	if r.Table != "" {
		prefix = append([]byte(r.Table), ':')
		// The greatest key that can't be in the table, or one a little below it.
		cfg.AfterKey = append([]byte(r.Table), ':'-1, 0xff, 0xff, 0xff, 0xff)
		cfg.BeforeKey = append([]byte(r.Table), ':'+1)
	}
	snapshot, err := feed.OpenSnapshot(ctx, cfg)
	if err != nil {
		return cut, err
	}
	defer snapshot.Close()
	base := snapshot.Base()
	p.libraries, p.indexes = base.Libraries, base.Indexes
	cut = backupfmt.Cut{
		Partition: number, Position: base.Position, History: base.History, Chain: base.Chain, Time: time.UnixMilli(base.Wall).UTC(), Clock: base.Time,
	}
	r.progress.opened(number, int64(base.Keys))
	t := &translator{parts: p, prefix: prefix, types: r.Types}
	for {
		if err := p.advance(float64(t.keys) / float64(base.Keys+1)); err != nil {
			return cut, err
		}
		ev, names, err := snapshot.Next()
		if errors.Is(err, io.EOF) {
			cut.Keys = t.keys
			return cut, t.end()
		}
		if err != nil {
			return cut, err
		}
		keys, size := t.keys, t.size
		for i := range ev.Mutations {
			if err := t.row(&ev.Mutations[i], names); err != nil {
				return cut, err
			}
		}
		r.progress.add(number, t.keys-keys, t.size-size)
		if err := errors.Join(r.keys.Pay(ctx, t.keys-keys), r.bytes.Pay(ctx, t.size-size)); err != nil {
			return cut, err
		}
	}
}

// translator turns the rows of a snapshot into records.
type translator struct {
	parts  *parts
	prefix []byte // "table:" if only one table is wanted
	types  []backupfmt.Type
	keys   int64
	size   int64 // bytes of records

	key  []byte // the last row's key
	some bool
	part *part // the part that key goes to; nil if the key isn't wanted
	name []byte
	read uint64 // elements of the key so far
	// bits is how much of a bitmap's value is still to come, and at how much has come.
	bits, at uint64

	buf      []byte
	elements []backupfmt.Element
}

// row writes a row: a string, or a part of a collection or bitmap. Rows of one key follow each
// other.
func (t *translator) row(m *event.Mutation, names event.Names) error {
	if !t.some || !bytes.Equal(t.key, m.Key) {
		if err := t.begin(m, names); err != nil {
			return err
		}
	}
	if t.part == nil {
		return nil
	}
	switch m.Type {
	case event.TypeString, event.TypeJSON:
		t.buf = backupfmt.AppendString(t.buf[:0], t.name, m.Value)
	case event.TypeBitmap:
		return t.segments(m)
	default:
		t.elements = t.elements[:0]
		if m.Type == event.TypeStream && m.Whole {
			t.elements = append(t.elements, backupfmt.Element{Value: m.Value})
		}
		for i := range m.Elements {
			e := &m.Elements[i]
			if m.Type == event.TypeList {
				t.elements = append(t.elements, backupfmt.Element{Name: e.Value})
			} else {
				t.elements = append(t.elements, backupfmt.Element{Name: e.Sub, Value: e.Value, Score: e.Score})
			}
		}
		if t.part.kind == backupfmt.Hash {
			if err := t.expiries(); err != nil {
				return err
			}
		}
		t.buf = backupfmt.AppendElements(t.buf[:0], t.part.kind, t.name, t.elements)
	}
	return t.write(t.buf)
}

// expiries writes when the fields of a row expire.
func (t *translator) expiries() error {
	t.buf = backupfmt.AppendFieldFacts(t.buf[:0], t.read, t.elements)
	t.read += uint64(len(t.elements))
	t.parts.expiring = t.parts.expiring || len(t.buf) > 0
	return t.part.facts.write(t.buf)
}

func (t *translator) write(b []byte) error {
	t.size += int64(len(b))
	return t.part.data.write(b)
}

// begin ends the key before and begins that of m.
func (t *translator) begin(m *event.Mutation, names event.Names) error {
	if err := t.end(); err != nil {
		return err
	}
	t.key, t.some, t.part, t.read = append(t.key[:0], m.Key...), true, nil, 0
	kind, ok := backupfmt.TypeOf(m.Type)
	if !ok {
		return fmt.Errorf("key %.60q is of type %s: a newer backup program is needed", m.Key, m.Type)
	}
	if !bytes.HasPrefix(m.Key, t.prefix) || !slices.Contains(t.types, kind) {
		return nil
	}
	t.keys++
	var err error
	if t.part, t.name, err = t.parts.of(kind, t.key); err != nil {
		return err
	}
	version := m.Version
	if !m.KeyVersion.IsZero() {
		version = m.KeyVersion
	}
	facts := backupfmt.Facts{ExpireAt: m.ExpireAt, Bitmap: m.Type == event.TypeBitmap, JSON: m.Type == event.TypeJSON}
	if !version.IsZero() {
		facts.Version, facts.Cluster = version.Time, t.parts.work.cluster(names.ID(version.Cluster))
	}
	t.buf = backupfmt.AppendFacts(t.buf[:0], t.name, &facts)
	if err := t.part.facts.write(t.buf); err != nil {
		return err
	}
	if m.Type == event.TypeBitmap {
		t.bits, t.at = m.Count, 0
		return t.write(backupfmt.AppendStringHead(t.buf[:0], t.name, uint32(m.Count)))
	}
	return nil
}

// segmentAt returns the offset in a bitmap at which a segment begins.
func segmentAt(sub []byte) (uint64, bool) {
	if len(sub) != 4 {
		return 0, false
	}
	return uint64(binary.BigEndian.Uint32(sub)) * event.SegmentBytes, true
}

var zeros [64 << 10]byte

// segments writes a part of a bitmap's value. Rows have only the segments with a bit set, and
// those without their zeros at the end.
func (t *translator) segments(m *event.Mutation) error {
	for i := range m.Elements {
		e := &m.Elements[i]
		at, ok := segmentAt(e.Sub)
		if !ok || at < t.at || at+uint64(len(e.Value)) > t.bits {
			return fmt.Errorf("key %.60q: its bitmap of %d bytes has %d bytes for segment %x, after %d", t.key, t.bits, len(e.Value), e.Sub, t.at)
		}
		if err := t.pad(at); err != nil {
			return err
		}
		t.at += uint64(len(e.Value))
		if err := t.write(e.Value); err != nil {
			return err
		}
	}
	return nil
}

func (t *translator) pad(to uint64) error {
	for t.at < to {
		n := min(to-t.at, uint64(len(zeros)))
		t.at += n
		if err := t.write(zeros[:n]); err != nil {
			return err
		}
	}
	return nil
}

// end completes the last key.
func (t *translator) end() error {
	bits := t.bits
	if t.part == nil || bits == 0 {
		return nil
	}
	err := t.pad(bits)
	t.bits, t.at = 0, 0
	return err
}
