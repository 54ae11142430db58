package resp

import (
	"strings"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/cursors"
)

// command runs one command or adds it to its lanes.
func (c *conn) command(args [][]byte) {
	c.meter.counts.commands++
	c.lanes.end.turn++
	c.followUsers()
	c.replies.beginCommand()
	spec, stale, problem := command.Resolve(args, &c.srv.opt.Limits)
	spec = c.feedSpec(spec, args)
	if problem != "" && c.isHTTP(args) {
		return
	}
	if c.session.anonymous.Load() {
		// A displaced connection ends here, or each wrong password in its buffer would keep it for longer.
		if c.session.maybeAdmit(); c.session.surplus || c.session.abandoned.Load() {
			problem, c.closing = tooManyClients, true
		}
	}
	if problem == "" && c.session.needsPassword(spec) {
		problem = c.session.passwordNeeded()
	}
	if problem == "" {
		problem = c.permit(spec, args)
	}
	if problem == "" {
		problem = c.ruleRefusal(spec, args)
	}
	if problem == "" {
		problem = c.hooks(spec, args)
	}
	if problem == "" {
		problem = c.openDatabase(spec, args)
	}
	if problem == "" {
		problem = c.subs.refusal(spec)
	}
	switch {
	case problem != "":
		c.refuseCommand(args, problem)
		c.meter.rejected(args)
	case c.tx.open() && spec.Flags&command.Unqueued == 0:
		c.meter.count(spec)
		r := c.replies.begin()
		c.tx.queue(r, spec, args)
		c.replies.end(r)
		c.meter.restart()
	default:
		c.meter.count(spec)
		c.dispatch(spec, args, stale)
		c.meter.timed(spec, args, c.replies.last(), c.replies.failed)
		// A read of a hung disk has held the writes behind it. A client that is slow to take a reply holds them itself.
		if c.meter.took >= longRound && c.srv.tick.Load()-c.out.stalled.Load() > 1 {
			c.presence.look(0)
		}
	}
	c.replies.endCommand()
	c.closing = c.closing || c.session.surplus
	c.leaveStandIn()
	c.endCaching(args)
	c.deliverPushes()
}

// isHTTP reports whether a command is a line of an HTTP request, and ends the connection then. A web page
// can make a browser send such requests to any port, with commands in their body. Redis does the same.
func (c *conn) isHTTP(args [][]byte) bool {
	if !strings.EqualFold(string(args[0]), "post") && !strings.EqualFold(string(args[0]), "host:") {
		return false
	}
	c.srv.opt.Logger.Warn("closed a connection that speaks HTTP on a Redis port: a web page may have tried to send commands", "from", c.nc.RemoteAddr().String())
	c.closing = true
	return true
}

// dispatch runs a command that passed its first checks.
func (c *conn) dispatch(spec *command.Spec, args [][]byte, stale bool) {
	var problem string
	switch {
	case spec.Flags&command.OnFeed != 0:
		problem = feedGroup(c, spec, args)
	case spec.Scope == command.ScopeConnection:
		problem = handlers[spec](c, args)
	case spec.Scope == command.ScopeKeys:
		problem = c.keyed(spec, args, stale || c.session.readonly && spec.Flags&command.Write == 0)
	default:
		problem = c.whole(spec, args)
	}
	if problem != "" {
		c.replies.fail(problem)
	}
}

// keyed runs a command on keys. It returns the error reply, or "" if the command is answered or
// runs.
func (c *conn) keyed(spec *command.Spec, args [][]byte, stale bool) (problem string) {
	keys := c.router.keysOf(spec, args)
	if withoutKeys(spec, args) {
		t, problem := c.router.scriptTarget()
		if problem == "" {
			problem = c.prepareScript(t.ns, spec, args)
		}
		if problem == "" {
			c.noteSpanning(&t, spec, args, &keys)
			c.round.single(&t, spec, args, false)
		}
		return problem
	}
	if keys.n == 0 {
		keyless(&c.replies, spec, args)
		return ""
	}
	t, problem := c.router.locate(args, &keys)
	if problem != "" {
		return problem
	}
	c.noteRead(t.ns, spec, args)
	c.noteSpanning(&t, spec, args, &keys)
	if spec.Flags&command.Scripted != 0 {
		if problem := c.prepareScript(t.ns, spec, args); problem != "" {
			return problem
		}
		stale = false // only a leader runs scripts
	}
	if stale {
		c.noteStaleRead(t.ns, spec, args)
	}
	if key := feedKey(args, &keys); key != nil {
		if problem := refuseFeed(spec, key); problem != "" {
			return problem
		}
		if answerFeedKey(c, spec, args, key) {
			return ""
		}
	}
	switch {
	case t.spread == spreadCross:
		return crossSlot
	case t.spread == spreadMany && spec.Flags&command.Blocking != 0:
		if t.ns.RefuseCrossSlot || !mayBlockSpread(spec) {
			return crossSlot
		}
		c.block(&t, spec, args)
	case t.spread == spreadMany && spec.Flags&command.RepliesKey != 0:
		c.popSpread(&t, spec, args)
	case t.spread == spreadMany:
		return c.round.scatter(&t, spec, args, stale)
	case spec.Flags&command.Blocking != 0:
		c.block(&t, spec, args)
	case hasNumericCursor(spec, t.prefixed):
		return elements(&c.round, &t, spec, args, stale)
	case spec.Flags&command.NumericScan != 0:
		c.round.single(&t, spec, withoutEmptyCount(args), stale)
	default:
		if c.meter.took >= slowCommand {
			c.ahead.preload(&c.in, &t, spec, args)
		}
		if spec.Flags&(command.Write|command.ManyRows|command.Scripted) == 0 { // it reads the cache of rows
			c.ahead.prefetch(&c.in, &t, args[0], keys.pos(0))
		}
		c.round.single(&t, spec, args, stale)
	}
	return ""
}

// whole runs a command on a whole namespace, like keyed.
func (c *conn) whole(spec *command.Spec, args [][]byte) (problem string) {
	switch {
	case c.session.mu.bound == "" && spec.Flags&command.TableScan != 0:
		return tableByPrefix(&c.round, spec, args)
	case c.session.mu.bound == "" && spec.Name == "hidx.from":
		return own[spec](&c.round, spec, args)
	case c.session.mu.bound == "":
		return unboundCommand
	case c.session.concernsDatabases(spec):
		c.replies.raw(c.round.forDatabases(spec, args))
		return ""
	case c.session.ns == nil:
		return noNamespace
	case spec == command.DelPrefix:
		return c.delPrefix(args)
	case spec.Gather == command.GatherOwn:
		return own[spec](&c.round, spec, args)
	case spec.Name == "script|flush":
		c.session.sentTo(c.session.ns).forget()
	}
	var only cursors.Selection
	if !sameAtEveryNode(spec) {
		if only, problem = c.session.covered(spec.Flags&command.Write != 0); problem != "" {
			return problem
		}
	}
	if isFlush(spec) {
		problem := c.round.dropIndexesForFlush(spec, args)
		c.session.recordFlush(spec, args, problem)
		if problem != "" {
			return problem
		}
	}
	c.round.scripts.shared.current = false // the command may change libraries
	if c.session.kind == ClusterPort {
		c.round.relayTo(only, spec, args)
	} else {
		c.round.scatterAll(spec, args)
	}
	return ""
}

// refuseCommand answers a command that failed its first checks, and aborts the open transaction, if
// any.
func (c *conn) refuseCommand(args [][]byte, problem string) {
	if command.Lookup(args[0]) == command.Exec {
		c.tx.end()
		problem = execAbortFor + strings.TrimPrefix(problem, "ERR ")
	}
	c.tx.abort()
	c.replies.fail(problem)
}
