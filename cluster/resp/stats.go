package resp

import (
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
)

// stats holds the server's counters. Connections update them once a round.
type stats struct {
	accepted, rejected, idle, stuck, dropped, protocolErrors atomic.Uint64
	commands, netIn, netOut                                  atomic.Uint64
	blocked, subscribers                                     atomic.Int64
	forwarded, forwardLost, served, confirmed                atomic.Uint64
	forwardRan, forwardUnrun, forwardUndecided               atomic.Uint64
	scanRestarts, errors, abandoned                          atomic.Uint64

	specs map[*command.Spec]*specStats // the map's keys never change
}

// specStats holds the figures of one command.
type specStats struct {
	calls, rejected, failed atomic.Uint64
	nanos, timed            atomic.Uint64 // total time and number of the timed calls: see meter
	times                   histogram
	untimed                 bool // the command may wait, so its time would say nothing
}

func (s *specStats) reset() {
	for _, n := range [...]*atomic.Uint64{&s.calls, &s.rejected, &s.failed, &s.nanos, &s.timed} {
		n.Store(0)
	}
	for i := range s.times {
		s.times[i].Store(0)
	}
}

func (s *stats) init() {
	s.specs = make(map[*command.Spec]*specStats)
	for _, spec := range command.All() {
		s.specs[spec] = &specStats{untimed: spec.Flags&(command.Untimed|command.Blocking) != 0}
		for _, variant := range spec.Variants {
			s.specs[variant] = s.specs[spec]
		}
		for _, sub := range spec.Subcommands {
			s.specs[sub] = new(specStats)
			for _, variant := range sub.Variants {
				s.specs[variant] = s.specs[sub]
			}
		}
	}
}

func (s *stats) called(spec *command.Spec, n uint64) {
	if n > 0 {
		s.specs[spec].calls.Add(n)
	}
}

func (s *stats) add(c *connCounts) {
	s.commands.Add(c.commands)
	s.netIn.Add(c.in)
	if c.out > 0 {
		s.netOut.Add(c.out)
	}
}

// reset implements CONFIG RESETSTAT. Connections and blocked clients are gauges, so they stay.
func (s *stats) reset() {
	for _, n := range [...]*atomic.Uint64{
		&s.accepted, &s.rejected, &s.idle, &s.stuck, &s.dropped, &s.protocolErrors, &s.commands, &s.netIn, &s.netOut,
		&s.forwarded, &s.forwardLost, &s.served, &s.confirmed, &s.forwardRan, &s.forwardUnrun, &s.forwardUndecided,
		&s.scanRestarts, &s.errors, &s.abandoned,
	} {
		n.Store(0)
	}
	for _, of := range s.specs {
		of.reset()
	}
}

// Stats holds a server's gauges, and its counters since the start or the last CONFIG RESETSTAT.
type Stats struct {
	Clients        int    // open connections
	Blocked        int    // connections in a blocking command
	Accepted       uint64 // connections
	Rejected       uint64 // connections over MaxClients
	IdleClosed     uint64 // connections closed after IdleTimeout
	StuckClosed    uint64 // connections whose client took no replies
	Dropped        uint64 // connections whose commands or replies exceeded MemoryBudget
	ProtocolErrors uint64
	Commands       uint64
	Abandoned      uint64 // commands that were dropped because their client had left
	ScanRestarts   uint64 // scans that began again, because their cursor was unknown or out of date
	NetInBytes     uint64
	NetOutBytes    uint64
	BufferBytes    int64  // bytes used of MemoryBudget
	Forwarded      uint64 // requests sent to other nodes
	ForwardLost    uint64 // forwarded requests whose answer was lost
	Served         uint64 // requests answered for other nodes
	Confirmed      uint64 // reads answered here after the leader had confirmed the replica's state
	// Forwarded writes that were in doubt: the log had their receipt, showed that they hadn't run, or didn't decide.
	ForwardRan, ForwardUnrun, ForwardUndecided uint64
	// Calls counts calls by command; a subcommand's name is like "client|list". Commands that were
	// never called are left out.
	Calls map[string]uint64
}

// Stats reads the counters one after another, so they aren't a consistent snapshot.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	clients := len(s.mu.conns)
	s.mu.Unlock()
	st := Stats{
		Clients: clients, Blocked: int(s.stats.blocked.Load()), Accepted: s.stats.accepted.Load(), Rejected: s.stats.rejected.Load(),
		IdleClosed: s.stats.idle.Load(), StuckClosed: s.stats.stuck.Load(), Dropped: s.stats.dropped.Load(), ProtocolErrors: s.stats.protocolErrors.Load(),
		Commands: s.stats.commands.Load(), NetInBytes: s.stats.netIn.Load(), NetOutBytes: s.stats.netOut.Load(),
		BufferBytes: s.budget.used.Load(), Forwarded: s.stats.forwarded.Load(), ForwardLost: s.stats.forwardLost.Load(),
		Served: s.stats.served.Load(), Confirmed: s.stats.confirmed.Load(), Calls: make(map[string]uint64),
		ForwardRan: s.stats.forwardRan.Load(), ForwardUnrun: s.stats.forwardUnrun.Load(),
		ForwardUndecided: s.stats.forwardUndecided.Load(), ScanRestarts: s.stats.scanRestarts.Load(),
		Abandoned: s.stats.abandoned.Load(),
	}
	for spec, of := range s.stats.specs {
		if n := of.calls.Load(); n > 0 {
			st.Calls[spec.Name] = n
		}
	}
	return st
}
