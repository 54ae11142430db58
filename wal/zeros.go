package wal

import (
	"sync/atomic"
	"time"
)

// A new segment is filled with zeros in pieces of zeroPiece bytes. The pauses of zeroPause between
// them leave the disk to the log.
const (
	zeroPiece = 256 << 10
	zeroPause = 2 * time.Millisecond
)

// zero writes a new file's blocks once, because a sync over written blocks needs no journal commit
// and takes half the time. It writes in pieces with pauses, so that the log's own syncs don't queue
// behind it. It stops as soon as an Append waits, since it is only an optimisation.
//
// Zeros double what the disk has to write, and save a large append little. So zero waits during a bulk
// load. If that is about to need the file, zero marks it as raw and returns.
func (k *keeper) zero(s *spare) error {
	piece, direct := make([]byte, zeroPiece), openDirect(s.f, s.name)
	defer direct.close()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for off := int64(segmentHeaderSize); off < k.size; timer.Reset(zeroPause) {
		<-timer.C
		k.mu.Lock()
		stop := k.mu.wanted || k.mu.closing
		k.mu.Unlock()
		bulk := k.bulk.lasts(time.Now())
		if stop || bulk && k.bulk.nearEnd.Load() {
			s.raw = bulk
			return nil
		}
		if bulk {
			continue
		}
		zeros := piece[:min(zeroPiece, k.size-off)]
		done, err := direct.write(zeros, off, k.size)
		if !done && err == nil {
			if _, err = s.f.WriteAt(zeros, off); err == nil {
				err = s.f.Sync()
			}
		}
		if err != nil {
			return err
		}
		off += zeroPiece
	}
	return nil
}

// A bulk load brings bulkBytes within bulkWindow, in frames of at least bulkFrame bytes. It is over
// when it hasn't done so for bulkLasts. Fifty clients with pipelines of 16 make frames of up to 140 KiB. They wait for
// each sync, so they need the zeros.
const (
	bulkFrame, bulkBytes  = 256 << 10, 2 << 20
	bulkWindow, bulkLasts = 200 * time.Millisecond, time.Second
)

// bulkMeter tells whether the log takes a bulk load.
type bulkMeter struct {
	until   atomic.Pointer[time.Time]
	nearEnd atomic.Bool // the active segment is nearly full

	// The writer owns these.
	since time.Time
	bytes int64
}

// note takes a frame that was written, and the bytes that are left in a segment of that size.
func (m *bulkMeter) note(now time.Time, frame, left, size int64) {
	m.nearEnd.Store(left < size/4)
	if frame < bulkFrame {
		return
	}
	if now.Sub(m.since) > bulkWindow {
		m.since, m.bytes = now, 0
	}
	if m.bytes += frame; m.bytes >= bulkBytes {
		m.until.Store(new(now.Add(bulkLasts)))
	}
}

func (m *bulkMeter) lasts(now time.Time) bool {
	until := m.until.Load()
	return until != nil && now.Before(*until)
}

// replaces reports whether the active segment should end early: a bulk load has left it raw, and the
// next one is ready. Small appends would be slow for as long as they need to fill it.
func (k *keeper) replaces(active *segment) bool {
	if !active.raw || k.bulk.lasts(time.Now()) {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.mu.next != nil
}
