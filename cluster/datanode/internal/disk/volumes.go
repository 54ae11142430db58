package disk

import (
	"cmp"
	"math/bits"
	"os"
	"path/filepath"
	"syscall"

	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// Volumes are the file systems of the data directory and of the log. Usually they are one.
type Volumes struct {
	ask       func(dir string) (free, size uint64)
	data, log health.Disk
	apart     bool
}

// FindVolumes measures the file systems of a data directory. ask and reserve are datanode.Options.DiskSpace and
// DiskReserveBytes.
func FindVolumes(dataDir string, ask func(dir string) (free, size uint64), reserve int64) Volumes {
	v := Volumes{
		ask:  ask,
		data: health.Disk{Folder: dataDir, Reserve: uint64(reserve)},
		log:  health.Disk{Folder: filepath.Join(dataDir, datadir.LogFolder)},
	}
	v.read(&v.data)
	v.read(&v.log)
	// A directory with a quota has its parent's device, but a size of its own.
	v.apart = v.log.Size > 0 && (v.log.Size != v.data.Size || !sameDevice(v.data.Folder, v.log.Folder))
	if !v.apart {
		v.log = v.data
	} else if v.data.Reserve < v.log.LowBelow() { // the stores' reserve may exceed the log's whole disk
		v.log.Reserve = v.data.Reserve
	}
	return v
}

// sameDevice is true in doubt: a directory that doesn't exist yet will be on its parent's device.
func sameDevice(a, b string) bool {
	one, errA := os.Stat(a)
	other, errB := os.Stat(b)
	return errA != nil || errB != nil || one.Sys().(*syscall.Stat_t).Dev == other.Sys().(*syscall.Stat_t).Dev
}

func (v *Volumes) measure() {
	if v.read(&v.data); v.apart {
		v.read(&v.log)
	} else {
		v.log = v.data
	}
}

// read keeps the last figures if the file system gives none.
func (v *Volumes) read(d *health.Disk) {
	free, size := v.ask(d.Folder)
	if d.Unreadable = size == 0; size > 0 {
		d.Free, d.Size = free, size
	}
}

// SegmentBytes returns the size of the log's files, which follows the smaller disk. It is a power of two, so that it
// rarely changes between starts.
func (v *Volumes) SegmentBytes() int64 {
	size := min(v.data.Size, v.log.Size)
	if size == 0 {
		return mostSegmentBytes
	}
	return 1 << (bits.Len64(min(max(size/segmentShare, leastSegmentBytes), mostSegmentBytes)) - 1)
}

// LackingForStart returns the space that the log has to free, so that the node can run until it has truncated it.
func (v *Volumes) LackingForStart(segmentBytes int64) int64 {
	if v.log.Size == 0 {
		return 0
	}
	return max(leastSegments*segmentBytes-int64(v.log.Free), 0)
}

// Statfs is the default of datanode.Options.DiskSpace.
func Statfs(dir string) (free, size uint64) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, 0
	}
	return inBytes(&s)
}

// inBytes counts in Frsize. Bsize is the preferred size of a transfer, and on some mounts far larger.
func inBytes(s *syscall.Statfs_t) (free, size uint64) {
	unit := uint64(cmp.Or(s.Frsize, s.Bsize))
	return s.Bavail * unit, s.Blocks * unit
}
