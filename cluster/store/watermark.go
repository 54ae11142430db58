package store

import (
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// The tombstone watermark is a time (ns). Tombstones at or below it don't exist for any reader,
// although their rows may stay until Clean reclaims them. The watermark is the only row of kind
// OwnWatermark, with an empty id and 8 bytes, little-endian. It never falls: the projection ignores
// a change to a lower time, on every replica alike.
//
// A key's tombstone exists as long as its version, its floor or its expiry's version is above the
// watermark, because each of them matters by itself (event.Meta.Forgotten).

// WatermarkChange returns the change that moves the tombstone watermark to a time (ns).
func WatermarkChange(at int64) event.OwnChange {
	return event.OwnChange{Kind: event.OwnWatermark, Value: binary.LittleEndian.AppendUint64(nil, uint64(at))}
}

// Watermark returns the tombstone watermark as of the last Commit, 0 for none. Any goroutine may
// call it; it takes a few nanoseconds.
func (s *Store) Watermark() int64 { return s.state.Load().Watermark }

// Watermark returns the tombstone watermark in the snapshot's rows.
func (n *Snapshot) Watermark() (int64, error) {
	if n.live != nil {
		return n.live.Watermark(), nil
	}
	return readWatermark(n.reader)
}

func readWatermark(r engine.Reader) (int64, error) {
	row, ok, err := r.Get(nil, appendOwnKey(nil, event.OwnWatermark, nil))
	if err != nil || !ok {
		return 0, err
	}
	return decodeWatermark(row)
}

func decodeWatermark(row []byte) (int64, error) {
	if len(row) != 8 {
		return 0, corruptf("watermark row: % x, want 8 bytes", row[:min(len(row), 32)])
	}
	return int64(binary.LittleEndian.Uint64(row)), nil
}

// moveWatermark projects a change of the watermark. a.key is the row's key.
func (a *Apply) moveWatermark(pos event.Position, o *event.OwnChange) error {
	if len(o.ID) != 0 || len(o.Value) != 8 {
		return eventf("at %s: watermark %x of %q: want 8 bytes and no id", pos, o.Value[:min(len(o.Value), 32)], clip(o.ID))
	}
	if at := int64(binary.LittleEndian.Uint64(o.Value)); at > a.state.Watermark {
		a.state.Watermark = at
		a.batch.Put(a.key, o.Value)
	}
	return nil
}

// tombstoneSweep is Clean's progress through the tombstones.
type tombstoneSweep struct {
	// at is the row key at which the sweep continues; empty if no sweep is under way.
	at []byte
	// swept is the watermark of the last complete sweep. next is the watermark of the sweep under
	// way.
	swept, next int64
}

// reclaimEvery is the watermark's advance (ns) between two sweeps. Each sweep visits all
// tombstones, and most of the live ones are younger than this.
const reclaimEvery = 60e9

func (s *Store) reclaimDue() bool {
	return len(s.reclaiming.at) > 0 || s.Watermark()-s.reclaiming.swept >= reclaimEvery
}

// reclaim removes tombstones at or below the watermark. It visits at most c.left rows.
func (c *cleaner) reclaim() error {
	q := &c.s.reclaiming
	if len(q.at) == 0 {
		q.at, q.next = append(q.at, famTombstone), c.s.Watermark()
	}
	ended, err := c.removeStale(&q.at, []byte{famTombstone + 1}, func(key, row []byte) (bool, error) {
		gone, err := forgotten(key, row, q.next)
		return !gone, err
	})
	if err == nil && ended {
		q.at, q.swept = q.at[:0], q.next
	}
	return err
}

// forgotten reports whether a tombstone row, of a key or an element, is at or below the watermark.
func forgotten(key, row []byte, watermark int64) (bool, error) {
	_, sub, err := splitTombstoneKey(key)
	if err != nil {
		return false, err
	}
	if sub != nil {
		var e element
		err = decodeElement(&e, row)
		return err == nil && e.version.Time <= watermark, err
	}
	var m event.Meta
	err = decodeMeta(&m, row)
	return err == nil && m.Forgotten(watermark), err
}

// splitTombstoneKey returns the key in a tombstone's row key, and the element, or nil if the
// tombstone is the key's own. The caller owns key.
func splitTombstoneKey(row []byte) (key, sub []byte, err error) {
	key, rest, ok := cutEscaped(nil, row[1:])
	if !ok || len(rest) > 0 && rest[0] != tombstoneElement {
		return nil, nil, corruptf("tombstone row: key % x", row[:min(len(row), 64)])
	}
	if len(rest) == 0 {
		return key, nil, nil
	}
	return key, rest[1:], nil
}
