package disk

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/multiraft"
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
	DataDir string
	Log     *wal.Log
	Logger  *slog.Logger
	// LogFiles and LogIndexBytes are the descriptors and the memory for the log; 0 means no limit.
	LogFiles, LogIndexBytes int64
	// datanode.Options describes the rest.
	DiskSpace                                       func(dir string) (free, size uint64)
	DiskReserveBytes, LogDiskBytes, LogSegmentBytes int64
	NodesInProcess                                  int
}

// Space is the state of the data folder's disk, as it decides what may be written.
type Space struct {
	o      SpaceOptions
	last   atomic.Pointer[spaceState]
	logCap logCap
	statfs calls
}

// OpenSpace reads the free space, and gives the log its cap.
func OpenSpace(o SpaceOptions) *Space {
	s := &Space{o: o}
	s.lookAtSpace()
	return s
}

type spaceState struct {
	disk    health.Disk
	space   multiraft.Space
	refusal string
}

// Now returns the latest verdict.
func (s *Space) Now() multiraft.Space { return s.last.Load().space }

// Refusal returns the reply to a write that the disk has no space for, or "".
func (s *Space) Refusal() string { return s.last.Load().refusal }

// Disk returns the latest state of the data folder's file system; zero if it can't be read. It never
// waits.
func (s *Space) Disk() health.Disk { return s.last.Load().disk }

func (s *Space) askDisk() health.Disk {
	var free, size uint64
	s.statfs.do(func() { free, size = s.o.DiskSpace(s.o.DataDir) })
	if size == 0 {
		return health.Disk{Unreadable: true}
	}
	return health.Disk{Folder: s.o.DataDir, Free: free, Size: size, Reserve: uint64(s.o.DiskReserveBytes)}
}

// Statfs is the default of datanode.Options.DiskSpace.
func Statfs(dir string) (free, size uint64) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, 0
	}
	return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize)
}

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
	disk, was := s.askDisk(), s.last.Load()
	s.fitLog(&disk)
	before := multiraft.SpaceEnough
	if was != nil {
		before = was.space
	}
	now := &spaceState{disk: disk, space: spaceOf(&disk, before)}
	if now.space != multiraft.SpaceEnough {
		now.refusal = fmt.Sprintf("MISCONF the disk of %s is full: %d MiB are free, and writes need %d MiB (see disk_reserve_bytes)",
			disk.Folder, disk.Free>>20, disk.Full()>>20)
	}
	s.last.Store(now)
	switch {
	case now.space == before:
	case now.space == multiraft.SpaceEnough:
		s.o.Logger.Info("the disk has space again: clients can write", "folder", disk.Folder, "free_bytes", disk.Free)
	default:
		s.o.Logger.Error("the disk is full: writes are refused until there is space",
			"folder", disk.Folder, "free_bytes", disk.Free, "needed_bytes", disk.Full(),
			"deletes", now.space == multiraft.SpaceLow)
	}
}

// spaceOf returns what may be written to a disk. A shortage ends an eighth above its threshold, so
// that a disk near it doesn't change its state all the time.
func spaceOf(d *health.Disk, before multiraft.Space) multiraft.Space {
	full := d.Full()
	none := min(full/2, lastBytes)
	if before >= multiraft.SpaceLow {
		full += full / 8
	}
	if before == multiraft.SpaceNone {
		none += none / 8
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
// long may grow.
func (s *Space) HasRoom() bool {
	d := s.Disk()
	return d.Free > 2*d.Full()
}

// Room returns the free bytes above those that deletes need. So a node that refuses writes can still
// compact what its clients delete.
func (s *Space) Room() uint64 {
	disk := s.Disk()
	if disk.Size == 0 {
		return math.MaxUint64
	}
	return disk.Free - min(disk.Free, disk.Full()/2, lastBytes)
}
