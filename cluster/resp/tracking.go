package resp

import (
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
)

// tracking is the state of CLIENT TRACKING on a connection.
type tracking struct {
	kept    int64                        // bytes of the prefixes, for Server.keep
	mode    atomic.Pointer[trackingMode] // nil if it is off; any goroutine may read it
	caching bool                         // CLIENT CACHING, for the next command or transaction
	reads   []trackedRead                // keys whose replies may not be written yet
	// redirectedTo says that another client has named this one in REDIRECT.
	redirectedTo atomic.Bool
	opening      opening
}

// trackedRead is a key that a command of this round reads.
type trackedRead struct {
	at    partitionName
	key   string
	entry uint64 // what tracked.add returned before the read; 0 if the key can't be tracked
}

// broadcasts reports whether the client hears of all changes. Any goroutine may call it.
func (t *tracking) broadcasts() bool {
	m := t.mode.Load()
	return m != nil && m.bcast
}

// noteRead adds keys that a command reads to the table, if the client wants that. It is called before
// the command runs.
func (c *conn) noteRead(ns *Namespace, spec *command.Spec, args [][]byte) {
	t, mode := &c.tracking, c.tracking.mode.Load()
	if mode == nil || mode.bcast || spec.Flags&(command.ReadOnly|command.Scripted) == 0 || mode.optIn && !t.caching || mode.optOut && t.caching {
		return
	}
	for _, i := range spec.KeyPositions(nil, args) {
		c.track(ns, args[i])
	}
}

// track adds a key to the table. If this node wouldn't learn of the key's changes, the client gets
// an invalidation right after the reply instead.
func (c *conn) track(ns *Namespace, key []byte) {
	k := trackedRead{at: partitionName{ns.Name, ns.partition(key)}, key: string(key)}
	if exec := c.srv.backend.Executor(ns, k.at.number); exec != nil && exec.Progress().Term != 0 {
		k.entry = c.srv.tracked.add(c, k.at, k.key)
	}
	c.tracking.reads = append(c.tracking.reads, k)
}

// putInvalidations tells the client which keys have changed. This comes before the replies that aren't
// written yet, because they may already show the effects of the changes.
func (c *conn) putInvalidations() {
	if c.tx.answering {
		return
	}
	if b := c.pushes.takeFirst(); len(b) > 0 {
		c.out.write(b)
		c.pushes.wrote(len(b))
	}
}

// repeatInvalidations tells the client again about those keys whose values are in the replies: it will
// put them into its cache. Call it after putInvalidations, when all replies are ready.
func (c *conn) repeatInvalidations() {
	mode := c.tracking.mode.Load()
	for _, k := range c.tracking.reads {
		switch {
		case mode == nil || c.srv.tracked.has(c, k):
		case mode.redirect == nil || mode.redirect == c:
			c.out.buf = append(c.out.buf, mode.invalidation(c, []string{k.key})...)
		default:
			c.invalidate([]string{k.key}, false)
		}
	}
	c.tracking.reads = c.tracking.reads[:0]
}

// endCaching ends the effect of CLIENT CACHING after the next command, or after a transaction.
func (c *conn) endCaching(args [][]byte) {
	if c.tracking.caching && !c.tx.open() && !isWord(args[0], "client") {
		c.tracking.caching = false
	}
}
