package resp

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/command"
)

// The databases of a namespace are namespaces, too. SELECT binds the connection to one of them. So partitions,
// the feed, backups and other nodes need to know nothing of databases. The password and the channels stay those
// of the namespace that the client has connected to.

// Error texts about databases. The first one is Redis's.
const (
	selectInCluster = "ERR SELECT is not allowed in cluster mode"
	selectInMulti   = "ERR SELECT of another database is not allowed inside MULTI"
	flushInMulti    = "ERR FLUSHALL inside MULTI needs a namespace without further databases: use FLUSHDB"
	databaseFailed  = "ERR database %d can't be used yet: %v"
)

// databasePatience is how long the first command in a new database waits until it exists.
const databasePatience = 20 * time.Second

func selectDB(c *conn, r *command.Reply, args [][]byte) {
	who := &c.session
	switch n, ok := command.ParseInt(args[1]); {
	case !ok:
		r.Error(command.ErrNotInteger)
	case n != int64(int32(n)):
		r.Error("ERR value is out of range, value must between -2147483648 and 2147483647")
	case n != 0 && who.kind == ClusterPort:
		r.Error(selectInCluster)
	case n != 0 && (n < 0 || n >= database.Count || !who.hasDatabases()):
		r.Error(command.ErrDBIndex)
	default:
		if int(n) != who.mu.database {
			who.bind(who.mu.home, int(n), who.mu.authed)
			c.moveBroadcasts()
		}
		r.OK()
	}
}

// hasDatabases reports whether the client can select another database than 0.
func (s *session) hasDatabases() bool {
	return s.home != nil && s.home.Database == 0 && s.srv.opt.OpenDatabase != nil
}

// home returns the namespace whose clients select this one, or its own name if there is none.
func (ns *Namespace) home() string { return database.Home(ns.Name, ns.Database) }

// database returns a namespace if it is the database number of another one, else nil.
func (s *Server) database(name string, number int) *Namespace {
	if ns, ok := s.backend.Namespace(name); ok && ns.Database == number {
		return ns
	}
	return nil
}

// databases returns the namespaces whose keys FLUSHALL removes.
func (s *session) databases() []*Namespace {
	if s.kind == ClusterPort || s.home == nil || s.home.Database != 0 {
		return []*Namespace{s.ns}
	}
	return s.srv.allDatabases(s.home)
}

// leavesDatabase returns the error for a command of a transaction that needs another database than the selected
// one. A transaction runs in a single namespace.
func (s *session) leavesDatabase(spec *command.Spec, args [][]byte) (problem string) {
	switch spec.Name {
	case "select":
		if n, ok := command.ParseInt(args[1]); ok && s.hasDatabases() && n != int64(s.mu.database) && n >= 0 && n < database.Count {
			return selectInMulti
		}
	case "flushall":
		if s.mu.database != 0 || len(s.databases()) > 1 {
			return flushInMulti
		}
	}
	return ""
}

// openDatabase gives a command the selected database, or a stand-in if that doesn't exist (see database_absent.go).
func (c *conn) openDatabase(spec *command.Spec, args [][]byte) (problem string) {
	who := &c.session
	if who.ns != nil || who.mu.database == 0 || !c.usesDatabase(spec, args) {
		return ""
	}
	if who.standIn == nil {
		c.round.finish()
		c.flush()
	}
	defer c.meter.restart()
	if c.srv.opt.Unused != nil && who.home != nil {
		switch absent, err := c.useStandIn(); {
		case err != nil:
			return fmt.Sprintf(databaseFailed, who.mu.database, err)
		case absent:
			return ""
		}
	}
	c.flush()
	_, problem = c.srv.createDatabase(who.mu.home, who.mu.database)
	who.lookUp()
	return problem
}

// usesDatabase reports whether a command concerns the keys of the selected database.
func (c *conn) usesDatabase(spec *command.Spec, args [][]byte) bool {
	switch {
	case spec == command.Exec:
		return c.tx.hasStandIn()
	case spec.Name == "cluster|countkeysinslot", spec.Name == "cluster|getkeysinslot":
		return true
	case spec.Scope == command.ScopeConnection:
		return c.router.keysOf(spec, args).n > 0 && spec.Flags&command.PubSub == 0
	}
	return c.tx.open() || !c.session.concernsDatabases(spec)
}

// createDatabase creates a database, unless it exists, and returns it. problem is the error reply, or "".
func (s *Server) createDatabase(home string, number int) (ns *Namespace, problem string) {
	ctx, cancel := s.databaseContext()
	defer cancel()
	if err := s.opt.OpenDatabase(ctx, home, number); err != nil {
		return nil, fmt.Sprintf(databaseFailed, number, err)
	}
	if ns = s.database(database.Name(home, number), number); ns == nil {
		return nil, noNamespace
	}
	return ns, ""
}

// databaseContext returns a context that ends after databasePatience, or when the server stops.
func (s *Server) databaseContext() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.Background(), databasePatience)
	go func() {
		select {
		case <-s.stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
