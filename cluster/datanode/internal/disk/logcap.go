package disk

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/wal"
)

// The log's cap follows the disk. It is the configured one, or less if the log would otherwise use the
// space that writes need. The replicas truncate to it as to any cap (partition's feed_retain.go): never
// beyond what their stores have durably, and readers behind the cut are told that they lost their place.
const (
	// Without a configured cap, the log takes 1/logShare of the disk, or unknownDiskBytes. It leaves enough
	// free that the disk isn't reported as low, but may always take 1/crowdedShare of what others leave.
	logShare, crowdedShare = 4, 8
	unknownDiskBytes       = 16 << 30
	// A segment is about 1/segmentShare of the disk, within these bounds. The log has up to spareSegments
	// files besides its segments, and its cap is at least leastSegments.
	segmentShare                        = 64
	leastSegmentBytes, mostSegmentBytes = 1 << 20, 64 << 20
	spareSegments, leastSegments        = 3, 2

	// The log frees the space that writes need when it has been lacking for urgentLooks: a file that is being removed is
	// neither the log's nor free for a moment. It gives up more only after calmLooks, because the shortage may pass.
	urgentLooks, calmLooks = int(time.Second / spaceEvery), int(30 * time.Second / spaceEvery)

	// cutShown is how long a cut for lack of space is reported.
	cutShown = time.Minute
	// While the disk is full, changed stores are compacted every compactEvery. The rows of a deleted
	// collection are removed some time after its key, so a store counts as changed for compactAfter.
	compactEvery = 10 * time.Second
	compactAfter = 30 * time.Second
)

// logCap is the log's cap on disk space.
type logCap struct {
	bytes atomic.Int64
	cut   atomic.Pointer[logCut] // the latest one

	// These have figures of the last looks of Run, which owns them. The largest counts. A room is the free space plus
	// that of the log, without the claims.
	urgentRooms [urgentLooks]int64
	calmRooms   [calmLooks]int64
	sizes       [calmLooks]uint64
	looks       int
}

// logCut is a moment at which the log was over a cap that the free space had lowered.
type logCut struct {
	at time.Time
	to int64
}

// next returns the cap after a look at the disk and the log, and whether the free space has lowered it.
func (c *logCap) next(o *SpaceOptions, d health.Disk, log *wal.Stats, claimed uint64) (bytes int64, lowered bool) {
	if d.Unreadable {
		return cmp.Or(c.bytes.Load(), o.LogDiskBytes, max(unknownDiskBytes, log.DiskBytes)), false
	}
	room := roomForLog(o, &d, log) - int64(claimed)
	c.urgentRooms[c.looks%urgentLooks], c.calmRooms[c.looks%calmLooks], c.sizes[c.looks%calmLooks] = room, room, d.Size
	c.looks++
	room, least := slices.Max(c.urgentRooms[:])-leftForWrites(&d), leastSegments*o.LogSegmentBytes
	d.Size = slices.Max(c.sizes[:])
	wanted := cmp.Or(o.LogDiskBytes, max(defaultCap(o, &d, log, slices.Max(c.calmRooms[:])), least))
	return min(wanted, max(room, least)), room < wanted
}

// roomForLog returns the free space plus that of the log.
func roomForLog(o *SpaceOptions, d *health.Disk, log *wal.Stats) int64 {
	return log.DiskBytes + log.SpareBytes + int64(d.Free) - spareSegments*o.LogSegmentBytes
}

// leftForWrites is the space that the log always leaves free: half as much again as writes need.
func leftForWrites(d *health.Disk) int64 { return int64(d.Full() + d.Full()/2) }

// leftByDefault is the space that a log without a configured cap leaves free.
func leftByDefault(d *health.Disk) int64 { return int64(max(d.LowBelow(), 2*d.Full())) / 4 * 5 }

// defaultCap returns the cap of a log that has so much room on its disk. Each file also takes a descriptor,
// and memory for each partition with entries in it.
func defaultCap(o *SpaceOptions, d *health.Disk, log *wal.Stats, room int64) int64 {
	bytes := min(int64(d.Size/logShare)/int64(max(o.NodesInProcess, 1)), max(room-leftByDefault(d), room/crowdedShare))
	if o.LogFiles > 0 {
		bytes = min(bytes, o.LogFiles*o.LogSegmentBytes)
	}
	if most := o.LogIndexBytes / 4 * 3; most > 0 && log.LeastIndexBytes > most/8 { // fewer would predict badly
		bytes = min(bytes, log.DiskBytes/log.LeastIndexBytes*most)
	}
	return bytes
}

// LogCutTo returns the cap if the free space has cut the log lately, or else 0.
func (s *Space) LogCutTo() uint64 {
	if cut := s.logCap.cut.Load(); cut != nil && time.Since(cut.at) < cutShown {
		return uint64(cut.to)
	}
	return 0
}

// fitLog gives the log its cap. spaceState describes the results.
func (s *Space) fitLog(d *health.Disk, claimed uint64) (reclaimable, yieldable uint64, spare Spare) {
	log := s.o.Log.Stats()
	bytes, lowered := s.logCap.next(&s.o, *d, &log, claimed)
	s.logCap.bytes.Store(bytes)
	s.o.Log.SetMaxDiskBytes(bytes)
	if lowered && log.DiskBytes > bytes {
		s.noteCut(d, bytes)
	}
	least := leastSegments * s.o.LogSegmentBytes
	if s.o.LogDiskBytes == 0 && d.Size > 0 {
		reclaimable = uint64(max(log.DiskBytes-max(int64(d.LowBelow())/crowdedShare, least), 0))
	}
	yieldable = uint64(max(log.DiskBytes+log.SpareBytes-least-spareSegments*s.o.LogSegmentBytes, 0))
	return reclaimable, yieldable, spareOf(&s.o, d, &log, s.held.Load())
}

// noteCut reports that the free space has lowered the cap below the log's size.
func (s *Space) noteCut(d *health.Disk, bytes int64) {
	known := s.LogCutTo() != 0
	s.logCap.cut.Store(&logCut{at: time.Now(), to: bytes})
	if !known {
		s.o.Logger.Warn("the disk is short of space: the log keeps less than configured, even for consumers",
			"folder", d.Folder, "free_bytes", d.Free, "log_bytes", bytes)
	}
}
