package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/preload"
)

// A page of expired keys is a change of kind OwnExpired. It names no key. Each replica walks its
// expiry index from the beginning, and removes the first keys that meet the page's conditions. The
// change has no id. Its value is
//
//	size     meaning
//	1        format, 01
//	4        CRC-32C of the index rows of the keys, in their order; little-endian
//	uvarint  number of keys
//	uvarint  until: the keys have expired by this time, ms since 1970
//	uvarint  watermark: no version of a key is above this time, ns since 1970; 0 for any version
//	4 each   CRC-32C of a key that stays, ascending; little-endian. All keys with that hash stay
//
// The leader chooses the keys from applied state, and other entries may be applied before the page.
// The keys of those entries stay, so the page has the same keys wherever it lands.
type expiredPage struct {
	sum       uint32
	count     uint64
	until     int64
	watermark int64
	stay      []uint32
}

const (
	// pageBytes bounds the rows that are read for one page, unless a single row is larger.
	pageBytes = 8 << 20
	// pageRows bounds the index rows that PickExpired visits, as a multiple of the keys wanted.
	pageRows = 4
	// pageStays bounds the keys that a page lists.
	pageStays = 16 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func hashKey(key []byte) uint32 { return crc32.Checksum(key, castagnoli) }

func (p *expiredPage) change() event.OwnChange {
	v := binary.LittleEndian.AppendUint32([]byte{rowFormat}, p.sum)
	for _, n := range [...]uint64{p.count, uint64(p.until), uint64(p.watermark)} {
		v = binary.AppendUvarint(v, n)
	}
	for _, hash := range p.stay {
		v = binary.LittleEndian.AppendUint32(v, hash)
	}
	return event.OwnChange{Kind: event.OwnExpired, Value: v}
}

func decodeExpiredPage(v []byte) (p expiredPage, err error) {
	if err := checkRow("page of expired keys", v, 5); err != nil {
		return p, err
	}
	p.sum = binary.LittleEndian.Uint32(v[1:])
	f := rowDecoder{p: v[5:]}
	p.count, p.until, p.watermark = f.uvarint(), int64(f.uvarint()), int64(f.uvarint())
	if f.bad || len(f.p)%4 != 0 || p.count == 0 {
		return p, corruptf("page of expired keys: % x", v[:min(len(v), 64)])
	}
	for hash := range slices.Chunk(f.p, 4) {
		p.stay = append(p.stay, binary.LittleEndian.Uint32(hash))
	}
	return p, nil
}

// lists reports whether a key stays because of its hash.
func (p *expiredPage) lists(key []byte) bool {
	_, found := slices.BinarySearch(p.stay, hashKey(key))
	return found
}

// awaits reports whether a key stays because the watermark hasn't passed it.
func (p *expiredPage) awaits(m *event.Meta) bool {
	return p.watermark != 0 && max(m.Version.Time, m.Floor.Time, m.ExpiryVersion.Time) > p.watermark
}

// Pick says which keys a page may have.
type Pick struct {
	Keys  int   // at most so many
	Until int64 // they have expired by this time, ms since 1970; above 0
	// Watermark leaves out keys with a later version (ns). 0 leaves out none.
	Watermark int64
	// Busy reports whether a key may change before the page is applied. Arriving are those of the busy
	// keys that may get an expiry at or before Until meanwhile.
	Busy     func(key []byte) bool
	Arriving [][]byte
}

// PickExpired chooses the keys that have expired longest, and returns them with the change that
// removes them. There may be none. more reports whether the page is full.
//
// The change must be in an entry without mutations, in event.ExpiredFormat. Nothing may change the
// keys before that entry is applied, and no range may be deleted. Only the goroutine that applies may
// call PickExpired.
func (s *Store) PickExpired(want Pick) (keys [][]byte, change event.OwnChange, more bool, err error) {
	p := expiredPage{until: want.Until, watermark: want.Watermark}
	for _, key := range want.Arriving {
		p.stay = append(p.stay, hashKey(key))
	}
	var rows [][]byte
	visited, size := 0, 0
	err = s.walkExpired(p.until, func(row []byte, m *event.Meta) bool {
		if visited++; m != nil {
			size += len(row) + len(m.Value)
			if want.Busy(row[9:]) {
				p.stay = append(p.stay, hashKey(row[9:]))
			} else if !p.awaits(m) {
				rows = append(rows, bytes.Clone(row))
			}
		}
		more = len(rows) == want.Keys || size >= pageBytes
		return !more && visited < pageRows*want.Keys
	})
	if err != nil || len(p.stay) > pageStays {
		return nil, change, false, err
	}
	slices.Sort(p.stay)
	p.stay = slices.Compact(p.stay)
	for _, row := range rows {
		if key := row[9:]; !p.lists(key) {
			keys, p.sum = append(keys, key), crc32.Update(p.sum, castagnoli, row)
		}
	}
	p.count = uint64(len(keys))
	return keys, p.change(), more && len(keys) > 0, nil
}

// walkExpired visits the rows of the expiry index up to a time, each with its key's meta row, until
// visit returns false. m is nil for a row that a range delete has left behind. Replicas differ in
// those rows, because each one cleans up at its own pace.
func (s *Store) walkExpired(until int64, visit func(row []byte, m *event.Meta) bool) error {
	var buf []byte
	var m event.Meta
	return s.due(&s.soonest, until, func(snap engine.Reader, row []byte) (more bool, err error) {
		key, found := row[9:], false
		buf = appendMetaKey(buf[:0], key)
		n := len(buf)
		if buf, found, err = snap.Get(buf, buf[:n]); err == nil && found {
			err = decodeMeta(&m, buf[n:])
		}
		if preload.IsMiss(err) { // the walk fails at its end
			return visit(row, &event.Meta{}), nil
		}
		if err != nil {
			return false, fmt.Errorf("expired key %q: %w", clip(key), err)
		}
		if !found || m.ExpireAt != readInt64(row[1:]) {
			return visit(row, nil), nil
		}
		return visit(row, &m), nil
	})
}

// AppliesFirst reports whether an entry with this data must be the first one after a Commit, because
// it reads the rows of the entries before it.
func AppliesFirst(data []byte) bool { return len(data) > 0 && data[0] == event.ExpiredFormat }

// removeExpired removes a page of expired keys, as an OpExpire for each of them would. It fails if
// this replica finds other keys than the leader did.
func (a *Apply) removeExpired(pos event.Position, ev *event.Event, o *event.OwnChange) error {
	p, err := decodeExpiredPage(o.Value)
	switch {
	case err != nil:
		return err
	case a.count > 1 || len(ev.Mutations) > 0:
		return eventf("at %s: a page of expired keys follows changes that aren't written", pos)
	case p.until > ev.Wall:
		return eventf("at %s: a page has keys that expire up to %d, and its time is %d", pos, p.until, ev.Wall)
	}
	defer a.s.preloadPage(&p).Release()
	var count uint64
	var sum uint32
	var next []byte // the first row that stays, or else the last one removed
	err = a.s.walkExpired(p.until, func(row []byte, m *event.Meta) bool {
		if m == nil {
			return true
		}
		key := row[9:]
		if !p.lists(key) && !p.awaits(m) {
			count, sum = count+1, crc32.Update(sum, castagnoli, row)
			a.expired(key, m)
			if count < p.count {
				return true
			}
		}
		if next == nil {
			next = bytes.Clone(row)
		}
		return count < p.count
	})
	if err != nil {
		return fmt.Errorf("store: at %s: %w", pos, err)
	}
	if count != p.count || sum != p.sum {
		return corruptf("at %s: the leader has removed %d expired keys with the checksum %08x; "+
			"this replica finds %d with %08x", pos, p.count, p.sum, count, sum)
	}
	a.s.soonest = next // so the next page doesn't walk over the same rows
	return nil
}

// preloadPage loads the meta rows of a page's keys. The caller releases the job.
func (s *Store) preloadPage(p *expiredPage) *preload.Job {
	if !s.SlowDisk() {
		return nil
	}
	job := s.NewJob(preload.Foreground)
	walk := func() error {
		left := p.count
		return s.walkExpired(p.until, func(row []byte, m *event.Meta) bool {
			if m != nil && !p.lists(row[9:]) && !p.awaits(m) {
				left--
			}
			return left > 0
		})
	}
	job.Rehearse(func() { _ = s.Try(job, walk) })
	return job
}

// expired removes a key of a page.
func (a *Apply) expired(key []byte, m *event.Meta) {
	before := event.Before{Exists: true, Type: m.Type, ExpireAt: m.ExpireAt, Generation: m.Generation}
	a.remove(&event.Mutation{Op: event.OpExpire, Key: key, Before: before})
	if a.OnExpired != nil {
		a.OnExpired(key)
	}
}
