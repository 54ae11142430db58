package resp

import (
	"github.com/zankv/zankv/cluster/command"
)

// runTransaction answers EXEC. Each partition gets its commands as one request; the front end answers
// the others after that.
func runTransaction(c *conn, args [][]byte) (problem string) {
	if !c.tx.open() {
		return execWithoutMulti
	}
	c.permitQueued()
	watching, problem := c.tx.followGrowth()
	if !watching && !c.tx.dirty {
		c.tx.end()
		r := c.replies.begin()
		r.NullArray()
		c.replies.end(r)
		return ""
	}
	if problem == "" {
		problem = c.prepareQueued()
	}
	if problem != "" {
		c.tx.end()
		return execAbortFor + problem
	}
	items, dirty := c.tx.items, c.tx.dirty
	for i := range items {
		if it := &items[i]; it.partition >= 0 || it.partition == several {
			c.noteRead(it.ns, it.Spec, it.Args)
		}
	}
	at, watched := c.tx.assemble()
	c.noteSpanningExec(&at, items, watched)
	c.tx.end()
	switch {
	case dirty:
		return execAbort
	case at.refused(len(watched) > 0):
		return crossSlot
	}
	for i := range items {
		if it := &items[i]; it.partition != unplaced && isFlush(it.Spec) {
			c.session.recordFlush(it.Spec, it.Args, "")
		}
	}
	switch {
	case at.ns == nil:
		c.round.runApart(items)
		answerItems(c, items)
	case !at.scattered && plain(items):
		c.round.separateLargeReads(true)
		k := newExec(&c.replies, args, at.ns, at.partition)
		k.Watched, k.Queue = watched, make([]command.Queued, len(items))
		for i := range items {
			k.Queue[i] = items[i].Queued
		}
		c.replies.enqueue(k)
		c.round.send(k)
	default:
		c.round.finish()
		if refusal := runShares(&c.round, args, at.ns, items, watched); refusal != nil {
			c.replies.raw(refusal)
			return ""
		}
		c.round.runApart(items)
		answerItems(c, items)
	}
	return ""
}

func newExec(q *replies, args [][]byte, ns *Namespace, partition int) *call {
	k := q.newCall()
	k.Spec, k.Args, k.ns, k.partition = command.Exec, args, ns, partition
	return k
}

// plain reports whether all commands go to a partition whose reply can be sent to the client unchanged.
func plain(items []queuedCommand) bool {
	for i := range items {
		it := &items[i]
		scans := it.scan != nil || it.page != nil
		if it.partition < 0 || it.apart || scans || it.prefixed && it.Spec.Flags&command.RepliesKey != 0 {
			return false
		}
	}
	return true
}

// assemble finds the partitions of a transaction's commands, and the watched keys. at.ns is nil if no
// partition is needed.
func (tx *transaction) assemble() (at transactionTarget, watched []command.Watch) {
	at = transactionTarget{cluster: tx.session.kind == ClusterPort, slot: unplaced}
	if tx.dirty {
		return at, nil
	}
	tx.placeScripts()
	for i := range tx.watches.keys {
		w := &tx.watches.keys[i]
		at.add(w.ns, w.partition, w.slot)
		watched = append(watched, w.Watch)
	}
	for i := range tx.items {
		it := &tx.items[i]
		if it.partition != unplaced && resume(tx.session, it) {
			at.add(it.ns, it.partition, it.slot)
		}
	}
	return at, watched
}

// transactionTarget is the partition of all keys of a transaction. On a cluster port it includes
// their slot.
type transactionTarget struct {
	cluster   bool
	ns        *Namespace
	partition int
	slot      int
	scattered bool // the keys lie in different partitions or slots
	foreign   bool // the keys lie in different namespaces, or the partitions have changed meanwhile
}

func (w *transactionTarget) add(ns *Namespace, partition, slot int) {
	if w.ns == nil {
		w.ns, w.partition = ns, partition
	}
	// The namespace's configuration may have changed meanwhile. That is fine if the keys are still
	// in the same partition.
	w.foreign = w.foreign || w.ns.Name != ns.Name || w.ns.Partitions != ns.Partitions || w.ns.Hash != ns.Hash
	w.scattered = w.scattered || w.partition != partition || partition == several
	if w.cluster && slot != unplaced {
		if w.slot == unplaced {
			w.slot = slot
		}
		w.scattered = w.scattered || w.slot != slot
	}
	w.ns = ns
}

// refused reports whether the transaction can't run because of where its keys are. Watched keys can only
// be compared in the partition that runs all of it.
func (w *transactionTarget) refused(watching bool) bool {
	return w.foreign || w.scattered && (w.cluster || watching || w.ns.RefuseCrossSlot)
}

// resume puts a scan's stored position into its arguments. False means that the item has an error
// and isn't sent to the partition.
func resume(who *session, it *queuedCommand) bool {
	var problem string
	switch {
	case it.Spec.Name == "scan":
		// The page has one partition. Further ones would be read outside of the transaction's order.
		if it.page, problem = resumeScan(who, it.Args); problem == "" {
			it.partition = it.page.at.Partition
			it.Args = append([][]byte{it.Args[0], it.page.at.From}, it.Args[2:]...)
		}
	case hasNumericCursor(it.Spec, it.prefixed):
		if it.scan, problem = elementsFrom(who, it.Spec, it.Args); problem == "" {
			it.Args = withCursor(it.Args, it.scan.From)
		}
	}
	if problem != "" {
		it.partition, it.problem = unplaced, problem
	}
	return problem == ""
}

// answerItems writes the reply of EXEC.
func answerItems(c *conn, items []queuedCommand) {
	end := c.beginExecReply(items)
	defer end()
	r := c.replies.begin()
	r.Array(len(items))
	c.replies.end(r)
	for i := range items {
		it := &items[i]
		switch {
		case it.partition != unplaced || it.apart:
			answerItem(c, it)
		case it.problem != "":
			c.replies.fail(it.problem)
		case it.Spec.Scope == command.ScopeConnection:
			problem := c.permitItem(it)
			if problem == "" {
				problem = handlers[it.Spec](c, it.Args)
			}
			if problem != "" {
				c.replies.fail(problem)
			}
		default:
			keyless(&c.replies, it.Spec, it.Args)
		}
	}
}

// answerItem writes the partitions' reply to one queued command.
func answerItem(c *conn, it *queuedCommand) {
	switch {
	case it.scan != nil:
		answerElements(&c.replies, it.scan, it.reply)
	case it.page != nil:
		it.page.take(it.reply)
		it.page.answer(&c.replies)
	case it.prefixed && it.Spec.Flags&command.RepliesKey != 0:
		c.replies.raw(withNamespace(nil, it.reply, it.ns.Name))
	default:
		c.replies.raw(it.reply)
	}
}
