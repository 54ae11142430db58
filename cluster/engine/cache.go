package engine

import (
	"time"

	"github.com/zankv/zankv/cluster/engine/iobudget"
)

// Cacher is an Engine whose reads wait for a disk unless its caches have the rows.
type Cacher interface {
	// Slow reports whether recent misses have waited so long that it pays to do other work meanwhile.
	// It is false for files in the system's page cache, and after a pause without misses. Only reads make it true,
	// so long work must ask again while it reads.
	Slow() bool
	// Cached reads the engine's current state without waiting for the disk. Where it would have to, Get
	// and an iterator's Err return a *Miss.
	Cached() Reader
	// Load reads the rows of a miss into the caches, which may drop them at any time. For the miss of a
	// Get, it returns that call's results.
	Load(m *Miss) (value []byte, ok bool, err error)
}

// Miss is an error that names rows which the caches lack. It owns its slices.
type Miss struct {
	// Key is the row of a Get.
	Key []byte
	// Class says who waits for the load.
	Class iobudget.Class
	// Recheck makes Load look into the caches first, because the load of a neighbour may have brought the row.
	Recheck bool
	// Walk says that an iterator has missed. It has Passed so many bytes of rows, and needs the first rows of
	// [Lower, Upper), or with Reverse the last ones. An empty bound is open.
	Walk, Reverse bool
	Lower, Upper  []byte
	Passed        int
}

func (*Miss) Error() string { return "engine: the caches lack a row" }

// Ahead returns how many bytes of rows Load reads for a walk, after the first row. They grow with the walk,
// so a short one reads little in vain, and a long one misses seldom.
func (m *Miss) Ahead() int { return min(max(2*m.Passed, 1<<10), 1<<20) }

// ReadStats counts the reads of all engines of a process. A read is a Get, an iterator or a Load. While the
// disk isn't slow, Misses and Waited are estimates from a sample.
type ReadStats struct {
	Reads, Misses uint64
	// Waited is the time of all misses, including their wait for a turn.
	Waited time.Duration
	// Waiting is the mean number of reads that waited for a slow disk during the last seconds, and Latency the
	// mean time of those reads.
	Waiting float64
	Latency time.Duration
}
