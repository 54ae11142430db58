package faults

import (
	"bytes"
	"os"
	"path/filepath"
)

// GarbleTable overwrites 16 bytes in the largest table file of a replica, and reports whether there is
// one. That needs Options.Rocks and a flush. Caches may hide the damage from a node that runs.
func (n *Node) GarbleTable(partition int) bool {
	n.c.T.Helper()
	return n.garbleLargest(filepath.Join(n.ReplicaDir(partition), "store", "*.sst"))
}

// GarbleLog overwrites 16 bytes in the fullest segment of the log, and reports whether there is one. The
// node must not run.
func (n *Node) GarbleLog() bool {
	n.c.T.Helper()
	return n.garbleLargest(filepath.Join(n.dir, "wal", "*.wal"))
}

// garbleLargest changes the file in place, as a disk would: its hard links have the damage, too.
func (n *Node) garbleLargest(pattern string) bool {
	n.c.T.Helper()
	paths, err := filepath.Glob(pattern)
	n.c.Must(err)
	largest, size := "", 0
	for _, path := range paths {
		content, _ := os.ReadFile(path) // a compaction may have removed it
		if used := len(bytes.TrimRight(content, "\x00")); used > size {
			largest, size = path, used
		}
	}
	f, err := os.OpenFile(largest, os.O_WRONLY, 0)
	if err != nil {
		return false
	}
	n.c.Logf("garble %s", largest)
	_, err = f.WriteAt(bytes.Repeat([]byte{0xff}, 16), int64(size/2))
	n.c.Must(err)
	n.c.Must(f.Close())
	return true
}
