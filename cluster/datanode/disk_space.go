package datanode

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/multiraft"
)

const (
	// spaceEvery is the interval at which the free space is read. A fast disk takes some 100 MiB
	// in it, a fraction of the space that is left when the disk counts as full.
	spaceEvery = 100 * time.Millisecond
	// Below half of the space at which the disk counts as full, at most lastBytes, even deletes
	// are refused: they need space in the log, too.
	lastBytes = 256 << 20
)

// space is the state of the data folder's disk, as it decides what may be written.
type space struct{ last atomic.Pointer[spaceState] }

type spaceState struct {
	disk    health.Disk
	space   multiraft.Space
	refusal string
}

func (s *space) now() multiraft.Space { return s.last.Load().space }

// refusal returns the reply to a write that the disk has no space for, or "".
func (s *space) refusal() string { return s.last.Load().refusal }

// disk returns the latest state of the data folder's file system; zero if it can't be read. It never
// waits.
func (n *Node) disk() health.Disk { return n.space.last.Load().disk }

func (n *Node) askDisk() health.Disk {
	var free, size uint64
	n.pace.statfs.do(func() { free, size = n.opts.DiskSpace(n.opts.DataDir) })
	if size == 0 {
		return health.Disk{Unreadable: true}
	}
	return health.Disk{Folder: n.opts.DataDir, Free: free, Size: size, Reserve: uint64(n.opts.DiskReserveBytes)}
}

// statfs is the default of Options.DiskSpace.
func statfs(dir string) (free, size uint64) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, 0
	}
	return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize)
}

// watchSpace reads the free space until ctx ends.
func (n *Node) watchSpace(ctx context.Context) error {
	ticker := time.NewTicker(spaceEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			n.lookAtSpace()
		}
	}
}

func (n *Node) lookAtSpace() {
	disk, was := n.askDisk(), n.space.last.Load()
	n.fitLog(&disk)
	before := multiraft.SpaceEnough
	if was != nil {
		before = was.space
	}
	now := &spaceState{disk: disk, space: spaceOf(&disk, before)}
	if now.space != multiraft.SpaceEnough {
		now.refusal = fmt.Sprintf("MISCONF the disk of %s is full: %d MiB are free, and writes need %d MiB (see disk_reserve_bytes)",
			disk.Folder, disk.Free>>20, disk.Full()>>20)
	}
	n.space.last.Store(now)
	switch {
	case now.space == before:
	case now.space == multiraft.SpaceEnough:
		n.opts.Logger.Info("the disk has space again: clients can write", "folder", disk.Folder, "free_bytes", disk.Free)
	default:
		n.opts.Logger.Error("the disk is full: writes are refused until there is space", "folder", disk.Folder, "free_bytes", disk.Free,
			"needed_bytes", disk.Full(), "deletes", now.space == multiraft.SpaceLow)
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

// hasRoom reports whether the data folder's disk is far from full, so that a file that isn't needed for
// long may grow.
func (n *Node) hasRoom() bool {
	d := n.disk()
	return d.Free > 2*d.Full()
}

// room returns the free bytes above those that deletes need. So a node that refuses writes can still
// compact what its clients delete.
func (n *Node) room() uint64 {
	disk := n.disk()
	if disk.Size == 0 {
		return math.MaxUint64
	}
	return disk.Free - min(disk.Free, disk.Full()/2, lastBytes)
}
