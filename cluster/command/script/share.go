package script

// #include "run.h"
import "C"

import (
	"fmt"
	"sync/atomic"
)

// limitOfAll is a copy of C's, so that a run needs no further call into C.
var limitOfAll atomic.Int64

var errCrowded = fmt.Errorf("BUSY other scripts use the node's memory for scripts; try again later: %w", ErrLimit)

// LimitMemory bounds the memory of all Lua states of the process together, in bytes; 0 lifts the
// bound. The first MiB of each state doesn't count, so small scripts always run.
func LimitMemory(bytes int64) {
	limitOfAll.Store(bytes)
	C.zk_limit_all(C.size_t(bytes))
}

// Ration lets the Lua states grow only to a quarter of LimitMemory while the process's memory is short.
func Ration(short bool) {
	bytes := limitOfAll.Load()
	if short {
		bytes /= 4
	}
	C.zk_limit_all(C.size_t(bytes))
}

// MemoryUsed returns the bytes that count towards LimitMemory.
func MemoryUsed() int64 { return int64(C.zk_used_by_all()) }

// withinShare lowers the limit of one run to that of all.
func withinShare(limit uint64) uint64 {
	if all := uint64(limitOfAll.Load()); all != 0 {
		return min(limit, all)
	}
	return limit
}
