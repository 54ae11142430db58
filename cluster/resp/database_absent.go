package resp

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/command"
)

// A database is created by the first command that changes it. Until then a stand-in is the session's
// namespace. Commands are routed and split as usual, and the lanes evaluate them on an empty state.
//
// Reads stay linearizable, because a stand-in lasts only for commands that had arrived when
// Unused.Absent confirmed that the database doesn't exist. Each command on a stand-in ends its
// round, so that the next one finds the database if it was created.

// Unused is what the front end needs to answer for databases that don't exist yet. All methods may be
// called concurrently.
type Unused interface {
	// Absent reports whether a database of a namespace didn't exist at some moment during the call, and
	// could have been created.
	Absent(ctx context.Context, home string, number int) (bool, error)
	// Await returns nil when this node serves a database, or its home is deleted. Otherwise it
	// returns ctx's error.
	Await(ctx context.Context, home string, number int) error
	// Closed reports whether a new database of a namespace would refuse clients' writes.
	Closed(ctx context.Context, home string) (bool, error)
	// Answer evaluates a request as an empty partition does. It returns false and leaves the request as
	// it was if the request needs a real partition.
	Answer(ns *Namespace, partition int, req *command.Request) bool
}

// standIn is the state of a Namespace that doesn't exist. It belongs to one connection.
type standIn struct {
	asked, closed bool              // the role, once a write has asked for it
	scripts       map[string][]byte // bodies from the home, by the name that EVALSHA has given
}

// useStandIn makes a stand-in the session's namespace. It returns false if the database exists.
func (c *conn) useStandIn() (bool, error) {
	who := &c.session
	if who.standIn == nil {
		ctx, cancel := c.srv.databaseContext()
		defer cancel()
		if absent, err := c.srv.opt.Unused.Absent(ctx, who.mu.home, who.mu.database); !absent {
			return false, err
		}
		ns := *who.home
		ns.Name, ns.Database, ns.standIn = who.mu.bound, who.mu.database, new(standIn)
		who.standIn = &ns
	}
	who.ns = who.standIn
	return true, nil
}

// leaveStandIn ends a command that ran on a stand-in.
func (c *conn) leaveStandIn() {
	if who := &c.session; who.ns != nil && who.ns.standIn != nil {
		c.round.finish()
		who.ns = c.srv.database(who.mu.bound, who.mu.database)
	}
}

// hasStandIn reports whether a command was queued on a stand-in, or a key was watched on a
// stand-in of the selected database.
func (tx *transaction) hasStandIn() bool {
	return slices.ContainsFunc(tx.items, func(it queuedCommand) bool { return it.unused }) ||
		slices.ContainsFunc(tx.watches.keys, func(w watchedKey) bool { return tx.standsIn(w.ns) })
}

// standsIn reports whether ns is a stand-in for the selected database.
func (tx *transaction) standsIn(ns *Namespace) bool {
	return ns != nil && ns.standIn != nil && ns.Name == tx.session.mu.bound
}

// replaceStandIns gives the queued commands and the watched keys the session's present
// namespace. That is the database, or a stand-in that was confirmed after EXEC had arrived.
func (tx *transaction) replaceStandIns() (problem string) {
	replace := func(ns **Namespace) {
		switch now := tx.session.ns; {
		case !tx.standsIn(*ns):
		case now == nil || !now.cutLike(*ns):
			problem = noNamespace
		default:
			*ns = now
		}
	}
	for i := range tx.items {
		replace(&tx.items[i].ns)
	}
	for i := range tx.watches.keys {
		replace(&tx.watches.keys[i].ns)
	}
	return problem
}

// cutLike reports whether two namespaces have each key in the same partition.
func (ns *Namespace) cutLike(other *Namespace) bool {
	return ns.Partitions == other.Partitions && ns.Hash == other.Hash
}

// replaceStandIn is createDatabase for commands that were routed with a stand-in.
func (s *Server) replaceStandIn(ns *Namespace) (db *Namespace, problem string) {
	if db, problem = s.createDatabase(ns.home(), ns.Database); db != nil && !db.cutLike(ns) {
		return nil, noNamespace
	}
	return db, problem
}

// refusesWrite returns the error for a command that a closed database would refuse, else "". It sets the call's
// Scripting.Closed.
func (s *Server) refusesWrite(ns *Namespace, k *call, replica bool) (problem string) {
	if !k.needsOpen() {
		return ""
	}
	if role := ns.standIn; !role.asked {
		ctx, cancel := s.databaseContext()
		defer cancel()
		closed, err := s.opt.Unused.Closed(ctx, ns.home())
		if err != nil {
			return fmt.Sprintf(databaseFailed, ns.Database, err)
		}
		role.asked, role.closed = true, closed
	}
	if k.Scripting.Closed = ns.standIn.closed; k.Scripting.Closed && !k.RunsWhenClosed() {
		return closedRefusal(replica, k)
	}
	return ""
}

// runUnused answers the calls in the lane of a stand-in. If one needs the database, it creates that,
// and leaves the rest of the lane to it.
func (ls *lanes) runUnused(l *lane) {
	srv, ns := ls.srv, l.ns
	db := srv.database(ns.Name, ns.Database)
	for db == nil && len(l.calls) > 0 {
		k := l.calls[0]
		problem, name := srv.refusesWrite(ns, k, ls.replica), k.Args[0]
		ns.standIn.attachScriptOptions(k)
		if problem == "" && !srv.opt.Unused.Answer(ns, l.partition, &k.Request) {
			if k.Scripting.Closed { // no script may create the database
				k.Args[0] = name // as the client sent it
				problem = closedRefusal(ls.replica, k)
			} else if db, problem = srv.createDatabase(ns.home(), ns.Database); problem == "" {
				break
			}
		}
		if problem != "" {
			k.Reply.Error(problem)
		}
		k.Outcome, l.calls = command.Answered, l.calls[1:]
	}
	if l.settled = len(l.calls) == 0; l.settled {
		return
	}
	if !db.cutLike(ns) { // the home was replaced meanwhile
		refuse(l, func(*call) string { return noNamespace })
		l.settled = true
		return
	}
	l.ns = db
	for _, k := range l.calls {
		ns.standIn.attachScriptOptions(k)
		k.ns = db
	}
}

// borrowBody gets the script of an EVALSHA from the home of a stand-in, if the home has it.
func (rd *round) borrowBody(ns *Namespace, sha []byte) {
	home := rd.srv.database(ns.home(), 0)
	if home == nil || ns.standIn.scripts[string(sha)] != nil {
		return
	}
	args := [][]byte{[]byte("script"), []byte("exists"), sha}
	reply := rd.askAny(home, scriptExists, args, command.Scripting{Mode: command.Lend})
	if reply[0] == '$' && !isNull(reply) {
		if ns.standIn.scripts == nil {
			ns.standIn.scripts = map[string][]byte{}
		}
		ns.standIn.scripts[string(sha)] = bulkOf(reply)
	}
}

// withBody turns an EVALSHA into the EVAL of a borrowed script. A database that is created for the
// command has no scripts yet.
func (s *standIn) withBody(spec *command.Spec, args [][]byte) (*command.Spec, [][]byte) {
	if !strings.HasPrefix(spec.Name, "evalsha") || s.scripts[string(args[1])] == nil {
		return spec, args
	}
	name := bytes.Replace([]byte(spec.Name), []byte("sha"), nil, 1)
	return command.Lookup(name), append([][]byte{name, s.scripts[string(args[1])]}, args[2:]...)
}

// attachScriptOptions calls withBody for a call, or for the commands of its transaction.
func (s *standIn) attachScriptOptions(k *call) {
	k.Spec, k.Args = s.withBody(k.Spec, k.Args)
	for i := range k.Queue {
		q := &k.Queue[i]
		q.Spec, q.Args = s.withBody(q.Spec, q.Args)
	}
}
