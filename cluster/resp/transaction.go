package resp

import (
	"fmt"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/cursors"
)

// Error texts about transactions. All but the last three are Redis's.
const (
	execWithoutMulti    = "ERR EXEC without MULTI"
	discardWithoutMulti = "ERR DISCARD without MULTI"
	nestedMulti         = "ERR MULTI calls can not be nested"
	watchInMulti        = "ERR WATCH inside MULTI is not allowed"
	execAbort           = "EXECABORT Transaction discarded because of previous errors."
	execAbortFor        = "EXECABORT Transaction discarded because of: "
	tooManyWatched      = "ERR too many keys are watched"
	transactionTooLarge = "ERR the transaction is too large"
	notInMulti          = "ERR Command not allowed inside a transaction"
	wholeInMulti        = "ERR '%s' inside MULTI needs a namespace of one partition, this one has %d"
)

const (
	// queuedOverhead and argumentOverhead are the bytes that a queued command and each of its
	// arguments cost beyond their content.
	queuedOverhead, argumentOverhead = 128, 24
	// partOverhead are the bytes that each partition's part of a command costs.
	partOverhead = 512
	// unplaced stands for a partition if the front end itself answers the command. several stands for
	// more than one.
	unplaced, several = -1, -3
)

// transaction is a connection's state between MULTI, or WATCH, and EXEC.
type transaction struct {
	session *session
	router  *router
	round   *round

	queued  atomic.Int64 // commands queued behind MULTI; notOpen outside a transaction
	dirty   bool         // a command was refused, so EXEC will run nothing
	items   []queuedCommand
	usual   int   // room for the next transaction's items: a client's transactions are mostly alike
	size    int64 // bytes reserved from the node's budget for items
	watches watches
	// answering is true while EXEC's replies are written. No handler may wait or ask a partition
	// then.
	answering bool
}

const notOpen = -1

// mostUsual bounds transaction.usual.
const mostUsual = 64

func (tx *transaction) open() bool { return tx.queued.Load() != notOpen }

// queuedCommand is a queued command.
type queuedCommand struct {
	command.Queued
	ns        *Namespace
	partition int
	prefixed  bool
	slot      int             // the slot of its keys on a cluster port; here if there is none
	scan      *cursors.Cursor // for scans of elements: the position to continue from
	page      *scanPage       // for SCAN
	problem   string          // an error that EXEC finds; it becomes the command's reply
	reply     []byte          // the partitions' reply, once EXEC has it
	apart     bool            // it concerns several databases, and gets its reply from runApart
	unused    bool            // its database didn't exist when it was queued
}

func (tx *transaction) multi(r *command.Reply) {
	if tx.open() {
		r.Error(nestedMulti)
		return
	}
	tx.queued.Store(0)
	r.OK()
}

func (tx *transaction) discard(r *command.Reply) {
	if !tx.open() {
		r.Error(discardWithoutMulti)
		return
	}
	tx.end()
	r.OK()
}

// unwatch answers UNWATCH. After a refused transaction, redis-py's asyncio client opens a new connection for it,
// to the same address. It would keep that one, and never ask Sentinel again.
func (tx *transaction) unwatch(r *command.Reply) {
	tx.session.needsMaster = tx.session.needsMaster || len(tx.watches.keys) == 0
	tx.watches.clear(tx.session.srv)
	r.OK()
}

// end clears the transaction. The memory of its commands returns to the budget only when
// the round ends, because they may still be running.
func (tx *transaction) end() {
	tx.watches.clear(tx.session.srv)
	tx.dropItems()
	tx.dirty = false
	tx.queued.Store(notOpen)
}

func (tx *transaction) dropItems() {
	tx.round.giveBack(tx.size)
	if len(tx.items) > 0 {
		tx.usual = min(len(tx.items), mostUsual)
	}
	tx.items, tx.size = nil, 0
}

// abort notes that a command of the transaction was refused. EXEC will run nothing, so the queued
// commands are dropped.
func (tx *transaction) abort() {
	if tx.open() {
		tx.dirty = true
		tx.dropItems()
	}
}

// queue adds a command to the transaction and answers it. If it refuses the command, it aborts the
// transaction.
func (tx *transaction) queue(r *command.Reply, spec *command.Spec, args [][]byte) {
	if spec.Flags&command.NoMulti != 0 {
		tx.abort()
		r.Error(notInMulti)
		return
	}
	// An aborted transaction's commands get their errors too: rueidis looks for MOVED only in the last one's reply.
	it := queuedCommand{Queued: command.Queued{Spec: spec}, partition: unplaced, slot: unplaced}
	it.unused = tx.standsIn(tx.session.ns)
	problem := tx.route(&it, args)
	if problem == "" && !tx.dirty {
		problem = tx.copy(&it, args)
	}
	if problem != "" {
		tx.abort()
		r.Error(problem)
		return
	}
	tx.queued.Add(1)
	r.Status("QUEUED")
}

// route finds the partition of a queued command, or the reason for refusing it.
func (tx *transaction) route(it *queuedCommand, args [][]byte) (problem string) {
	if problem := tx.session.leavesDatabase(it.Spec, args); problem != "" {
		return problem
	}
	// SCRIPT runs in the transaction as well, so that a later EVALSHA in it sees the effect.
	if it.apart = tx.session.concernsDatabases(it.Spec); it.apart && !isScriptCommand(it.Spec) {
		return ""
	}
	switch it.Spec.Scope {
	case command.ScopeConnection:
		return ""
	case command.ScopeNamespace:
		switch {
		case tx.session.mu.bound == "":
			return unboundCommand
		case tx.session.ns == nil:
			return noNamespace
		case tx.session.ns.Partitions == 1:
			it.ns, it.partition = tx.session.ns, 0
			return tx.redirect(it)
		case !tx.maySpread(tx.session.ns):
			return fmt.Sprintf(wholeInMulti, it.Spec.Name, tx.session.ns.Partitions)
		}
		it.ns, it.partition = tx.session.ns, several
		return ""
	}
	keys := tx.router.keysOf(it.Spec, args)
	if withoutKeys(it.Spec, args) {
		t, problem := tx.router.scriptTarget()
		it.ns, it.partition = t.ns, anywhere
		return problem
	}
	if keys.n == 0 {
		return ""
	}
	t, problem := tx.router.locate(args, &keys)
	if problem != "" {
		return problem
	}
	if key := feedKey(args, &keys); key != nil {
		if problem := refuseFeed(it.Spec, key); problem != "" {
			return problem
		}
	}
	if t.spread != spreadOne {
		if t.spread == spreadCross || !tx.maySpread(t.ns) || !mayScatter(it.Spec, args) {
			return crossSlot
		}
		it.ns, it.partition, it.prefixed = t.ns, several, t.prefixed
		return ""
	}
	it.ns, it.partition, it.prefixed = t.ns, t.partition, t.prefixed
	if tx.session.kind == ClusterPort {
		it.slot = keySlot(args[keys.pos(0)])
	}
	return tx.redirect(it)
}

// maySpread reports whether a transaction may have keys in several partitions of a namespace.
func (tx *transaction) maySpread(ns *Namespace) bool {
	return tx.session.kind != ClusterPort && !ns.RefuseCrossSlot
}

// redirect returns a MOVED error for a cluster port's client if another node leads the partition.
// Like Redis Cluster, it does so before the command is queued.
func (tx *transaction) redirect(it *queuedCommand) (problem string) {
	if tx.session.kind != ClusterPort {
		return ""
	}
	if exec := tx.session.srv.backend.Executor(it.ns, it.partition); exec != nil && exec.Leading() {
		return ""
	}
	leader, known := tx.session.srv.backend.Leader(it.ns, it.partition)
	if !known || leader.ID == tx.session.srv.opt.NodeID || leader.ClusterPort == 0 {
		return ""
	}
	slot := it.slot
	if slot == unplaced {
		slot, _ = slotRange(it.ns, it.partition)
	}
	return movedTo(slot, leader)
}

// copy copies a command out of the query buffer into the transaction.
func (tx *transaction) copy(it *queuedCommand, args [][]byte) (problem string) {
	size := 0
	for _, a := range args {
		size += len(a)
	}
	cost := int64(size + queuedOverhead + len(args)*argumentOverhead)
	if it.partition == several {
		parts := it.ns.Partitions
		if it.Spec.Scope == command.ScopeKeys {
			parts = min(parts, len(args))
		}
		cost += int64(parts * partOverhead)
	}
	switch {
	case tx.size+cost > int64(tx.session.srv.opt.MaxQuery):
		return fmt.Sprintf(transactionTooLarge+": its commands have over %d bytes", tx.session.srv.opt.MaxQuery)
	case !tx.session.srv.budget.reserve(cost):
		return "ERR " + errBuffersAreFull.Error()
	}
	tx.size += cost
	memory := make([]byte, 0, size)
	it.Args = make([][]byte, len(args))
	for i, a := range args {
		from := len(memory)
		memory = append(memory, a...)
		it.Args[i] = memory[from:len(memory):len(memory)]
	}
	if tx.items == nil {
		tx.items = make([]queuedCommand, 0, tx.usual)
	}
	tx.items = append(tx.items, *it)
	return ""
}

// mayWrite reports whether a pause of writes applies to this command.
func (tx *transaction) mayWrite(spec *command.Spec) bool {
	if spec == command.Exec {
		for i := range tx.items {
			if tx.items[i].Spec.Flags&command.Write != 0 {
				return true
			}
		}
	}
	return spec.Flags&command.Write != 0 && (!tx.open() || spec.Flags&command.Unqueued != 0)
}
