package dump

import (
	"os"

	"golang.org/x/sys/unix"
)

// startWriteback lets the system write a range of a file to the disk, and doesn't wait for it. Some
// systems can't do that, and a failed write shows at the sync, so errors don't matter here.
func startWriteback(f *os.File, offset, size int64) {
	_ = unix.SyncFileRange(int(f.Fd()), offset, size, unix.SYNC_FILE_RANGE_WRITE)
}
