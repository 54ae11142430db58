package rocks

// #include "shim.h"
import "C"

import (
	"cmp"
	"time"

	"github.com/linxGnu/grocksdb"

	"github.com/zankv/zankv/cluster/engine/iobudget"
)

const (
	// RocksDB slows a database's writes down at stallFiles in level 0, at stallMemtables that wait for their flush, and
	// at stallBytes that wait for compactions.
	stallFiles, stallMemtables, stallBytes = 20, 3, 64 << 30
	// usualFiles gather in level 0 during an ordinary compaction.
	usualFiles = 10
	// On a slow disk, a compaction waits half of its time. So at least slowCompactions may run, whatever the cores.
	slowCompactions = 2
	debtEvery       = 250 * time.Millisecond
)

// upkeep implements iobudget.Upkeep for all databases.
type upkeep struct {
	*Shared
	debt float64
	at   time.Time
}

func (s *Shared) nativeLimiter() *C.rocksdb_ratelimiter_t {
	return (*C.rocksdb_ratelimiter_t)(pointer(s.limiter))
}

// limit gives options the shared rate limiter. grocksdb's own call would destroy it.
func (s *Shared) limit(opts *grocksdb.Options) {
	C.rocksdb_options_set_ratelimiter((*C.rocksdb_options_t)(pointer(opts)), s.nativeLimiter())
}

func (u *upkeep) Written() uint64 { return uint64(C.zankv_limiter_passed(u.nativeLimiter())) }

func (u *upkeep) Most() uint64 { return u.options.mostWritten() }

func (u *upkeep) Limit(bytesPerSecond uint64) {
	C.zankv_limiter_set(u.nativeLimiter(), C.int64_t(bytesPerSecond))
}

func (o *SharedOptions) mostWritten() uint64 {
	return cmp.Or(o.WriteBytesPerSecond, iobudget.Unlimited)
}

// Debt is that of the database that is nearest to a stall.
func (u *upkeep) Debt() float64 {
	if time.Since(u.at) < debtEvery {
		return u.debt
	}
	u.debt, u.at = between(u.MemtableBytes(), u.options.MemtableBytes, u.options.MostMemtableBytes), time.Now()
	u.each(func(e *Engine) {
		u.debt = max(u.debt, between(e.filesAt(0), usualFiles, stallFiles),
			between(e.property("num-immutable-mem-table")+e.bulk.waiting(), 1, stallMemtables),
			between(e.property("estimate-pending-compaction-bytes"), stallBytes/4, stallBytes))
	})
	return u.debt
}

// tendThreads adds compaction threads for a slow disk, if memory has room for their blocks.
func (s *Shared) tendThreads() {
	fits := s.options.ReadsAtOnce == 0 || s.options.ReadsAtOnce >= 2*slowCompactions
	if fits && s.options.Disk.Slow() && s.env.GetLowPriorityBackgroundThreads() < slowCompactions {
		s.env.SetLowPriorityBackgroundThreads(slowCompactions)
	}
}

// between returns how far n has come from low to high, from 0 to 1.
func between(n, low, high uint64) float64 {
	if n <= low || high <= low {
		return 0
	}
	return min(float64(n-low)/float64(high-low), 1)
}
