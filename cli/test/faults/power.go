package faults

import (
	"slices"
	"sync"
	"testing/synctest"

	"github.com/zankv/zankv/wal"
)

// unsynced remembers what the log's writes have overwritten since each file's last sync.
type unsynced struct {
	mu     sync.Mutex
	writes []oldBytes
}

type oldBytes struct {
	file   wal.File
	offset int64
	old    []byte
}

func (u *unsynced) note(file wal.File, offset int64, size int) {
	old := make([]byte, size)
	_, _ = file.ReadAt(old, offset) // zeros beyond the end
	u.mu.Lock()
	defer u.mu.Unlock()
	u.writes = append(u.writes, oldBytes{file, offset, old})
}

func (u *unsynced) synced(file wal.File) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.writes = slices.DeleteFunc(u.writes, func(w oldBytes) bool { return w.file == file })
}

// LosePower is Kill for the whole machine: the log loses what it hasn't synced. A store loses what it hasn't
// flushed in any case.
func (n *Node) LosePower() {
	n.c.T.Helper()
	synctest.Wait()
	if !n.Running() {
		return
	}
	u := &n.mount.unsynced
	u.mu.Lock()
	n.c.Logf("%s loses power, and %d writes", n, len(u.writes))
	for _, w := range slices.Backward(u.writes) {
		_, _ = w.file.WriteAt(w.old, w.offset) // fails for a file that the log has removed
	}
	u.mu.Unlock()
	n.Kill()
}
