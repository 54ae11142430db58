package rocks

import (
	"strconv"

	"github.com/zankv/zankv/cluster/engine"
)

const levelCount = 7 // RocksDB's default

// Metrics implements engine.Engine. Each figure takes the database's lock for a moment, so call it
// every few seconds, not for each command. For a closed engine all figures are zero.
func (e *Engine) Metrics() engine.Metrics {
	if err := e.enter(); err != nil {
		return engine.Metrics{}
	}
	defer e.leave()
	m := engine.Metrics{
		DiskBytes:        e.property("total-sst-files-size"),
		MemtableBytes:    e.property("size-all-mem-tables"),
		EstimatedKeys:    e.property("estimate-num-keys"),
		PendingCompact:   e.property("estimate-pending-compaction-bytes"),
		WriteStopped:     e.property("is-write-stopped") != 0,
		RunningCompact:   e.property("num-running-compactions"),
		RunningFlushes:   e.property("num-running-flushes"),
		BackgroundErrors: e.property("background-errors"),
		BlockCacheBytes:  e.shared.BlockCacheBytes(),
		LevelFiles:       make([]uint64, levelCount),
		DeletionPending:  e.dropper.pending(),
	}
	if e.failed.Load() != nil { // RocksDB counts a failed flush only after it has reported it
		m.BackgroundErrors = max(m.BackgroundErrors, 1)
	}
	for level := range m.LevelFiles {
		m.LevelFiles[level] = e.filesAt(level)
	}
	for _, l := range e.bulk.stack() {
		m.MemtableBytes += uint64(l.Bytes())
	}
	return m
}

func (e *Engine) filesAt(level int) uint64 {
	n, _ := strconv.ParseUint(e.db.GetProperty("rocksdb.num-files-at-level"+strconv.Itoa(level)), 10, 64)
	return n
}

func (e *Engine) property(name string) uint64 {
	n, _ := e.db.GetIntProperty("rocksdb." + name)
	return n
}
