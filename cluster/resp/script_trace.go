package resp

import (
	"fmt"
	"hash/maphash"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
)

// Only a partition's leader knows which commands a script calls. If MONITOR or CLIENT TRACKING needs
// them, the request asks for a trace, which comes back with the reply.

// roundScripts is what a round adds to the requests that run scripts.
type roundScripts struct {
	c      *conn              // nil until the first script
	mode   command.ScriptMode // for the latest script
	user   *acl.User          // of all scripts of this round; nil if they may do everything
	shown  bool               // a script of this round has its commands traced
	shared borrowed
	// unstored is the namespace of a call with Result.Unstored, or nil.
	unstored *Namespace
}

// runsScript reports whether a command is EVAL, FCALL or one of their variants.
func runsScript(spec *command.Spec) bool {
	return spec.Flags&command.Scripted != 0 && spec.Scope == command.ScopeKeys
}

// prepareScript is called before a script is added to the round. It may end the round. problem is the
// error reply, or "".
func (c *conn) prepareScript(ns *Namespace, spec *command.Spec, args [][]byte) (problem string) {
	s := &c.round.scripts
	if user := c.session.rights; user != s.user {
		c.round.finish() // a lane has one user
		s.user = user
	}
	s.c, s.mode = c, 0
	if c.session.kind == ClusterPort {
		s.mode |= command.OnClusterPort
	}
	if c.srv.hooked.Load()&hookMonitor != 0 {
		s.mode |= command.TraceCommands
	}
	m, caching := c.tracking.mode.Load(), c.tracking.caching
	if m != nil && !m.bcast && (!m.optIn || caching) && (!m.optOut || !caching) {
		s.mode |= command.TraceReads
	}
	c.round.spreadScripts(ns, spec, args)
	return c.round.borrow(ns, spec, args)
}

// attachScriptOptions gives a script or a transaction the options of the latest prepareScript.
func (rd *round) attachScriptOptions(k *call) {
	s := &rd.scripts
	if s.c == nil || !runsScript(k.Spec) && k.Spec != command.Exec {
		return
	}
	k.Scripting.Mode = s.mode
	if s.user != nil {
		k.Scripting.Caller = s.user
	}
	if k.ns.Name == s.shared.namespace {
		k.Scripting.Shared = s.shared.libraries
	}
	if s.mode&command.TraceReads != 0 {
		k.sentAt = rd.srv.tracked.recent.now()
	}
	s.shown = s.shown || s.mode&command.TraceCommands != 0
}

// followTrace acts on the trace of a call whose reply is about to be written.
func (c *conn) followTrace(k *call) {
	trace := k.Trace
	c.logScriptDenials(k)
	for _, args := range trace.Commands {
		showMonitors(c, k.ns.Database, "lua", args)
	}
	if trace.Omitted > 0 {
		showMonitors(c, k.ns.Database, "lua", [][]byte{fmt.Appendf(nil, "... (%d more commands)", trace.Omitted)})
	}
	if trace.MoreReads {
		c.invalidate(nil, false)
	} else {
		c.trackReads(k, trace.Reads)
	}
}

var getSpec = command.Lookup([]byte("get"))

// trackReads tracks the keys that a script has read without declaring them.
//
// They enter the table after the read, so a change may have come in between. This node applied such a
// change after the script was sent. A change is noted in recentChanges before the table is searched,
// and a key is in the table before recentChanges is asked. So one of the two finds it.
func (c *conn) trackReads(k *call, keys [][]byte) {
	mode := c.tracking.mode.Load()
	if mode == nil || len(keys) == 0 {
		return
	}
	next := c.tracking.caching // belongs to a later command
	c.tracking.caching = mode.optIn
	var changed []string
	for _, key := range keys {
		c.noteRead(k.ns, getSpec, [][]byte{nil, key})
		if c.srv.tracked.recent.changedSince(key, k.sentAt) {
			changed = append(changed, string(key))
		}
	}
	c.tracking.caching = next
	if changed != nil {
		c.invalidate(changed, false)
	}
}

// recentChanges tells whether a key may have changed on this node since a script was sent. Keys share
// slots, so the answer is sometimes yes for a key that hasn't. Its time counts the traced scripts.
type recentChanges struct {
	clock atomic.Uint64
	all   atomic.Uint64       // time of the latest change of all keys
	slots [4096]atomic.Uint64 // time of the latest change, by the hash of the key
}

var slotSeed = maphash.MakeSeed()

func (r *recentChanges) now() uint64 { return r.clock.Add(1) }

func (r *recentChanges) slot(key []byte) *atomic.Uint64 {
	return &r.slots[maphash.Bytes(slotSeed, key)%uint64(len(r.slots))]
}

// note records changes of keys. Nil stands for all keys.
func (r *recentChanges) note(keys [][]byte) {
	now := r.clock.Load()
	if now == 0 {
		return
	}
	raise := func(at *atomic.Uint64) {
		for was := at.Load(); was < now && !at.CompareAndSwap(was, now); was = at.Load() {
		}
	}
	if keys == nil {
		raise(&r.all)
	}
	for _, key := range keys {
		raise(r.slot(key))
	}
}

func (r *recentChanges) changedSince(key []byte, time uint64) bool {
	return r.all.Load() >= time || r.slot(key).Load() >= time
}
