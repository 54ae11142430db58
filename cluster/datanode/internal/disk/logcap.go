package disk

import (
	"cmp"
	"math/bits"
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

	// cutShown is how long a cut for lack of space is reported.
	cutShown = time.Minute
	// While the disk is full, changed stores are compacted every compactEvery. The rows of a deleted
	// collection are removed some time after its key, so a store counts as changed for compactAfter.
	compactEvery = 10 * time.Second
	compactAfter = 30 * time.Second
)

// SegmentBytesFor returns the size of the log's files on a disk. It is a power of two, so that it rarely
// changes between starts.
func SegmentBytesFor(diskSize uint64) int64 {
	if diskSize == 0 {
		return mostSegmentBytes
	}
	return 1 << (bits.Len64(min(max(diskSize/segmentShare, leastSegmentBytes), mostSegmentBytes)) - 1)
}

// logCap is the log's cap on disk space.
type logCap struct {
	bytes       atomic.Int64
	reclaimable atomic.Int64
	cut         atomic.Pointer[logCut] // the latest one

	// rooms has the free space plus that of the log at the last looks of Run, which owns it. The largest counts:
	// a file that is being removed is neither the log's nor free for a moment.
	rooms [10]int64
	looks int
}

// logCut is a moment at which the log was over a cap that the free space had lowered.
type logCut struct {
	at time.Time
	to int64
}

// next returns the cap after a look at the disk and the log, and whether the free space has lowered it.
// The log leaves half as much again as writes need.
func (c *logCap) next(o *SpaceOptions, d *health.Disk, log *wal.Stats) (bytes int64, lowered bool) {
	if d.Size == 0 {
		return cmp.Or(o.LogDiskBytes, unknownDiskBytes), false
	}
	c.rooms[c.looks%len(c.rooms)] = log.DiskBytes + log.SpareBytes + int64(d.Free)
	c.looks++
	room, least := slices.Max(c.rooms[:])-spareSegments*o.LogSegmentBytes, leastSegments*o.LogSegmentBytes
	wanted := cmp.Or(o.LogDiskBytes, max(defaultCap(o, d, log, room), least))
	room -= int64(d.Full() + d.Full()/2)
	return min(wanted, max(room, least)), room < wanted
}

// defaultCap returns the cap of a log that has so much room on its disk. Each file also takes a descriptor,
// and memory for each partition with entries in it.
func defaultCap(o *SpaceOptions, d *health.Disk, log *wal.Stats, room int64) int64 {
	free := int64(max(d.LowBelow(), 2*d.Full())) / 4 * 5
	bytes := min(int64(d.Size/logShare)/int64(max(o.NodesInProcess, 1)), max(room-free, room/crowdedShare))
	if o.LogFiles > 0 {
		bytes = min(bytes, o.LogFiles*o.LogSegmentBytes)
	}
	if most := o.LogIndexBytes / 4 * 3; most > 0 && log.LeastIndexBytes > most/8 { // fewer would predict badly
		bytes = min(bytes, log.DiskBytes/log.LeastIndexBytes*most)
	}
	return bytes
}

// Reclaimable returns the space that the log gives up if the stores need it.
func (s *Space) Reclaimable() uint64 { return uint64(s.logCap.reclaimable.Load()) }

// LogCutTo returns the cap if the free space has cut the log lately, or else 0.
func (s *Space) LogCutTo() uint64 {
	if cut := s.logCap.cut.Load(); cut != nil && time.Since(cut.at) < cutShown {
		return uint64(cut.to)
	}
	return 0
}

// fitLog gives the log its cap.
func (s *Space) fitLog(d *health.Disk) {
	log := s.o.Log.Stats()
	bytes, lowered := s.logCap.next(&s.o, d, &log)
	s.logCap.bytes.Store(bytes)
	s.o.Log.SetMaxDiskBytes(bytes)
	reclaimable := int64(0)
	if s.o.LogDiskBytes == 0 && d.Size > 0 {
		reclaimable = log.DiskBytes - max(int64(d.LowBelow())/crowdedShare, leastSegments*s.o.LogSegmentBytes)
	}
	s.logCap.reclaimable.Store(max(reclaimable, 0))
	if !lowered || log.DiskBytes <= bytes {
		return
	}
	known := s.LogCutTo() != 0
	s.logCap.cut.Store(&logCut{at: time.Now(), to: bytes})
	if !known {
		s.o.Logger.Warn("the disk is short of space: the log keeps less than configured, even for consumers",
			"folder", d.Folder, "free_bytes", d.Free, "log_bytes", bytes)
	}
}
