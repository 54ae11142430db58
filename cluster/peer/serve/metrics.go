package serve

import (
	"sync/atomic"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cluster/monitoring/writestats"
)

// Metrics are counters that start with the server.
type Metrics struct {
	Ranges, Chunks atomic.Uint64 // passed to a replica
	Bytes          atomic.Uint64 // their data as received
	Plain          atomic.Uint64 // their data after decompression
	// Applied, Skipped and Conflicts count mutations by outcome.
	Applied, Skipped, Conflicts atomic.Uint64
	refusals                    [kinds]atomic.Uint64
	// Net is the age of changes when they arrived, and All their age when they were applied. Both
	// compare the sender's clock with this node's.
	Net, All writestats.Latency
	// Sizes counts ranges and chunks by their decompressed size.
	Sizes writestats.Sizes
}

// kinds is the size of the array of refusals by problem.Kind.
const kinds = int(problem.History) + 1

func (m *Metrics) refused(k problem.Kind) {
	if int(k) < kinds {
		m.refusals[k].Add(1)
	}
}

// Refusals returns the number of refused calls by kind.
func (m *Metrics) Refusals() map[problem.Kind]uint64 {
	all := make(map[problem.Kind]uint64, kinds)
	for k := range m.refusals {
		all[problem.Kind(k)] = m.refusals[k].Load()
	}
	return all
}

// Metrics returns the server's counters.
func (s *Server) Metrics() *Metrics { return &s.metrics }

// Memory returns the bytes that ranges and chunks use, and their limit.
func (s *Server) Memory() (used, total int64) { return s.budget.used.Load(), s.budget.total }

// Calls returns the number of Apply calls in progress.
func (s *Server) Calls() int64 { return s.calls.Load() }
