package resp

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/memory"
)

// budget is a number of bytes shared by all connections.
type budget struct {
	limit   int64
	guard   *memory.Guard
	used    atomic.Int64
	spare   atomic.Int64 // the part of used that connections keep between rounds
	refused atomic.Pointer[time.Time]
}

// most returns the limit that holds now.
func (b *budget) most() int64 {
	if b.guard.Short() {
		return b.limit / 4
	}
	return b.limit
}

// reserve reserves n bytes, or frees them if n is negative. If fewer than n are left, it reserves
// nothing and returns false.
func (b *budget) reserve(n int64) bool {
	if n >= bigReply {
		b.guard.Refresh()
	}
	if b.used.Add(n) > b.most() && n > 0 {
		b.used.Add(-n)
		b.refuse()
		return false
	}
	return true
}

// add counts n bytes that are allocated already, whatever is left.
func (b *budget) add(n int64) { b.used.Add(n) }

// refuse notes that a client didn't get memory.
func (b *budget) refuse() {
	now := time.Now()
	b.refused.Store(&now)
}

// pressed reports whether more than half of the budget is used, so that buffers should be kept
// small.
func (s *Server) pressed() bool { return s.budget.used.Load() > s.budget.most()/2 }

// LackedMemory returns when Options.MemoryBudget last had no room for a client, or the zero time.
func (s *Server) LackedMemory() time.Time {
	if at := s.budget.refused.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// noteDropped counts and logs a connection that is closed for lack of memory.
func (s *Server) noteDropped(nc net.Conn, why error) {
	s.stats.dropped.Add(1)
	s.opt.Logger.Warn("closed a client's connection for lack of memory: raise memory_bytes, or send less at once",
		"from", nc.RemoteAddr().String(), "reason", why, "limit_bytes", s.budget.most())
}
