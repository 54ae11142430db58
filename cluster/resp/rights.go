package resp

import (
	"errors"

	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store/index"
)

// The client's node checks each command against the rights of its user before the command runs, and again at
// EXEC. Only the leader knows which commands a script calls, so the request brings the rights there
// (forward_rights.go). What outlasts a command is checked again when the users change (rights_revoke.go).
//
// Only a connection without a namespace puts the namespace in front of keys. It has no ACL user: logging in
// as one binds it.

// Contexts of ACL LOG.
const (
	atTopLevel = "toplevel"
	inMulti    = "multi"
	inScript   = "lua"
)

const rightsChanged = "NOPERM ACLs rules changed between the moment the transaction was accumulated and the " +
	"EXEC call. This command is no longer allowed for the following reason: no permission to "

// missingRights completes rightsChanged.
var missingRights = map[acl.Reason]string{
	acl.NoCommand: "execute the command or subcommand",
	acl.NoKey:     "touch the specified keys",
	acl.NoChannel: "access one of the channels used as arguments",
}

// followUsers looks the session's user up again if the users have changed during the round, which may have
// waited for a long time.
func (c *conn) followUsers() {
	if changes := c.srv.userChanges.Load(); changes != c.userChanges {
		c.round.finish() // a partition must not get a second lane under a newer Namespace
		c.userChanges = changes
		c.refresh()
	}
}

// permit returns the error for a command that the client's user may not send, or "".
func (c *conn) permit(spec *command.Spec, args [][]byte) (problem string) {
	who := &c.session
	if who.rights == nil {
		return ""
	}
	if d := who.rights.Check(spec, args); d.Reason != acl.Allowed {
		return c.deny(d.Reason, d.Object(spec, args))
	}
	if spec.Gather == command.GatherOwn {
		return c.permitIndex(spec, args)
	}
	return ""
}

// permitIndex returns the error for a command about an index if the user lacks the right to one of its prefixes.
// The index may be replaced before the command runs, so a search also checks the keys that it finds.
func (c *conn) permitIndex(spec *command.Spec, args [][]byte) (problem string) {
	who, need := &c.session, acl.Read
	if spec.Name == "ft.dropindex" && len(args) > 2 {
		need |= acl.Write
	}
	if spec.Name != "ft.search" && spec.Name != "ft.info" && spec.Name != "ft.dropindex" ||
		who.ns == nil || who.rights.MayAccessAll(spec, args, nil, need) {
		return ""
	}
	x, err := c.srv.settleIndex(who.ns, string(args[1]), index.StateOnly)
	if errors.Is(err, index.ErrUnknown) { // the command has its own error for that
		return ""
	}
	if err != nil {
		return err.Error()
	}
	for _, prefix := range x.Prefixes {
		if !who.rights.MayAccessAll(spec, args, []byte(prefix), need) {
			return c.deny(acl.NoKey, prefix+"*")
		}
	}
	return ""
}

// deny adds a refusal to ACL LOG, and returns the error for the client.
func (c *conn) deny(reason acl.Reason, object string) (problem string) {
	context := atTopLevel
	if c.tx.open() {
		context = inMulti
	}
	c.logDenial(c.session.home, reason, context, object)
	return "NOPERM " + reason.Reply(c.session.user(), object)
}

// permitQueued takes the commands out of a transaction that the user may not run any more. As in Redis, they
// get an error and the others run. The front end's own commands are checked when their turn comes, because
// an AUTH among them changes the user.
func (c *conn) permitQueued() {
	if c.session.rights == nil {
		return
	}
	for i := range c.tx.items {
		if it := &c.tx.items[i]; it.Spec.Scope != command.ScopeConnection {
			if it.problem = c.permitItem(it); it.problem != "" {
				it.ns, it.partition, it.apart = nil, unplaced, false
			}
		}
	}
}

// permitItem returns the error for a queued command that the user may not run any more, or "".
func (c *conn) permitItem(it *queuedCommand) (problem string) {
	d := c.session.rights.Check(it.Spec, it.Args)
	if d.Reason == acl.Allowed {
		return ""
	}
	c.logDenial(c.session.home, d.Reason, inMulti, d.Object(it.Spec, it.Args))
	return rightsChanged + missingRights[d.Reason]
}

// logScriptDenials adds to ACL LOG what the leader has refused to the scripts of a call.
func (c *conn) logScriptDenials(k *call) {
	for _, d := range k.Trace.Denied {
		if reason := acl.Reason(d.Reason); missingRights[reason] != "" {
			c.logDenial(c.session.home, reason, inScript, d.Object)
		}
	}
}
