package disk

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition/logshare"
	"github.com/zankv/zankv/wal"
)

const (
	// spaceEvery is the interval at which the free space is read. A fast disk takes some 100 MiB
	// in it, a fraction of the space that is left when the disk counts as full.
	spaceEvery = 100 * time.Millisecond
	// Below half of the space at which the disk counts as full, at most lastBytes, even deletes
	// are refused: they need space in the log, too.
	lastBytes = 256 << 20
)

// SpaceOptions configures a Space.
type SpaceOptions struct {
	Volumes Volumes
	Log     *wal.Log
	Logger  *slog.Logger
	// LogFiles and LogIndexBytes are the descriptors and the memory for the log; 0 means no limit.
	LogFiles, LogIndexBytes int64
	// datanode.Options describes the rest.
	LogDiskBytes, LogSegmentBytes int64
	NodesInProcess                int
}

// Space knows the free space of the node's file systems, what the log could give up, and what copies have claimed. It
// decides what may be written.
type Space struct {
	o      SpaceOptions
	last   atomic.Pointer[spaceState]
	logCap logCap
	claims claims
	statfs calls
	held   atomic.Pointer[logshare.Held] // from the LogKeeper; nil at first
}

// OpenSpace reads the free space, and gives the log its cap.
func OpenSpace(o SpaceOptions) *Space {
	s := &Space{o: o}
	s.last.Store(&spaceState{Volumes: o.Volumes, spare: unlimited})
	s.lookAtSpace()
	return s
}

// spaceState is the result of one look at the disks.
type spaceState struct {
	Volumes
	dataSpace, logSpace multiraft.Space
	lastFull            time.Time // when writes were last refused
	// On the data directory's disk, the log gives up reclaimable bytes before the disk is low, and yieldable bytes
	// before it is full.
	reclaimable, yieldable uint64
	spare                  Spare
}

// Now returns the latest verdict.
func (s *Space) Now() multiraft.Space {
	now := s.last.Load()
	return max(now.dataSpace, now.logSpace)
}

// fullWithin reports whether a disk is full, or has been within the last d.
func (s *Space) fullWithin(d time.Duration) bool { return time.Since(s.last.Load().lastFull) < d }

// Refusal returns the reply to a write that a disk has no space for, or "".
func (s *Space) Refusal() string {
	now := s.last.Load()
	for _, d := range []*health.Disk{&now.data, &now.log} {
		if d.WritesNeed > 0 {
			return fmt.Sprintf("MISCONF the disk of %s is full: %d MiB are free, and writes need %d MiB "+
				"(see disk_reserve_bytes)", d.Folder, d.Free>>20, (d.WritesNeed+1<<20-1)>>20)
		}
	}
	return ""
}

// Disk returns the latest state of the data directory's file system. Its size is 0 if it could never be read.
func (s *Space) Disk() health.Disk { return s.last.Load().data }

// LogDisk is Disk for the log's directory.
func (s *Space) LogDisk() health.Disk { return s.last.Load().log }

// Run reads the free space until ctx ends.
func (s *Space) Run(ctx context.Context) error {
	ticker := time.NewTicker(spaceEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			s.lookAtSpace()
		}
	}
}

func (s *Space) lookAtSpace() {
	now := *s.last.Load()
	s.statfs.do(now.measure)
	var claimed uint64
	claimed, now.data.Refused = s.claims.review()
	if now.dataSpace = s.judge(&now.data, now.dataSpace); now.apart {
		now.logSpace = s.judge(&now.log, now.logSpace)
		s.fitLog(&now.log, 0)
	} else {
		now.reclaimable, now.yieldable, now.spare = s.fitLog(&now.data, claimed)
		now.log = now.data
	}
	if max(now.dataSpace, now.logSpace) != multiraft.SpaceEnough {
		now.lastFull = time.Now()
	}
	s.last.Store(&now)
}

// judge returns what may be written to a disk, and notes a refusal in it.
func (s *Space) judge(d *health.Disk, before multiraft.Space) multiraft.Space {
	space := spaceOf(d, before)
	if d.WritesNeed = 0; space != multiraft.SpaceEnough {
		d.WritesNeed = endOfShortage(d.Full())
	}
	switch space {
	case before:
	case multiraft.SpaceEnough:
		s.o.Logger.Info("the disk has space again: clients can write", "folder", d.Folder, "free_bytes", d.Free)
	default:
		s.o.Logger.Error("the disk is full: writes are refused until there is space",
			"folder", d.Folder, "free_bytes", d.Free, "needed_bytes", d.WritesNeed,
			"deletes", space == multiraft.SpaceLow)
	}
	return space
}

// endOfShortage lies above the threshold, so that a disk near it doesn't change its state all the time.
func endOfShortage(threshold uint64) uint64 { return threshold + threshold/8 }

// spaceOf returns what may be written to a disk.
func spaceOf(d *health.Disk, before multiraft.Space) multiraft.Space {
	full := d.Full()
	none := min(full/2, lastBytes)
	if before >= multiraft.SpaceLow {
		full = endOfShortage(full)
	}
	if before == multiraft.SpaceNone {
		none = endOfShortage(none)
	}
	switch {
	case d.Size == 0 || d.Free >= full:
		return multiraft.SpaceEnough
	case d.Free >= none:
		return multiraft.SpaceLow
	}
	return multiraft.SpaceNone
}

// HasRoom reports whether the data folder's disk is far from full, so that a file that isn't needed for
// long may grow. That must cost no consumer its position either.
func (s *Space) HasRoom() bool {
	now := s.last.Load()
	return now.dataSpace == multiraft.SpaceEnough && now.data.Free+now.yieldable > 2*now.data.Full() &&
		now.spare.Bytes >= 0
}

// Reclaimable returns the space that the log gives up if the stores need it.
func (s *Space) Reclaimable() uint64 { return s.last.Load().reclaimable }

// Room returns the free bytes above those that deletes need. So a node that refuses writes can still
// compact what its clients delete.
func (s *Space) Room() uint64 { return s.last.Load().room(0) }

// room is Room with so many more bytes free.
func (s *spaceState) room(more uint64) uint64 {
	if s.data.Size == 0 {
		return math.MaxInt64
	}
	free := s.data.Free + more
	return free - min(free, s.data.Full()/2, lastBytes)
}
