package resp

import (
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cluster/command"
)

// Options.MemoryBudget is shared, but no single use may take all of it. Otherwise one client could leave
// none for the others' commands.

// mostAccount bounds an account whatever the budget. The replies of a forwarded lane must fit into one message.
const mostAccount = limits.Message - 8<<20

// openAccount prepares an account for the replies of a round, or of a lane from another node.
func (s *Server) openAccount(a *command.Account) {
	a.Reserve, a.Most = s.reserve, min(s.opt.MemoryBudget/2, mostAccount)
}

func (s *Server) newAccount() *command.Account {
	a := new(command.Account)
	s.openAccount(a)
	return a
}

const keepsTooMuch = "OOM subscriptions, watched keys and tracked prefixes use all memory that the node has for them " +
	"(memory_bytes)"

// keep is budget.reserve for memory that clients keep as long as they like: subscriptions, watched keys and
// tracked prefixes. Together these get a third of the budget.
func (s *Server) keep(n int64) bool {
	if n == 0 {
		return true
	}
	if s.lasting.Add(n) > s.opt.MemoryBudget/3 && n > 0 || !s.budget.reserve(n) {
		s.lasting.Add(-n)
		s.budget.refuse()
		return false
	}
	return true
}

// tableBytes bounds each table or queue that drops entries when it is full: cursors, tracked keys, and messages
// that wait for another node. They don't count toward the budget.
func (s *Server) tableBytes() int { return int(min(s.opt.MemoryBudget/8, 64<<20)) }
