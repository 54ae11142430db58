package resp

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/database"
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
	switch n, ok := parseInt(args[1]); {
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
		if n, ok := parseInt(args[1]); ok && s.hasDatabases() && n != int64(s.mu.database) && n >= 0 && n < database.Count {
			return selectInMulti
		}
	case "flushall":
		if len(s.databases()) > 1 {
			return flushInMulti
		}
	}
	return ""
}

// openDatabase creates the selected database when its first command comes. SELECT alone doesn't, because some
// tools select each database to see whether it exists.
func (c *conn) openDatabase(spec *command.Spec) (problem string) {
	who := &c.session
	if who.ns != nil || who.mu.database == 0 || spec.Scope == command.ScopeConnection && spec.FirstKey == 0 {
		return ""
	}
	if !c.tx.open() && who.concernsDatabases(spec) {
		return ""
	}
	c.round.finish()
	c.flush()
	ctx, cancel := context.WithTimeout(context.Background(), databasePatience)
	defer cancel()
	go func() {
		select {
		case <-c.srv.stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	if err := who.srv.opt.OpenDatabase(ctx, who.mu.home, who.mu.database); err != nil {
		return fmt.Sprintf(databaseFailed, who.mu.database, err)
	}
	who.lookUp()
	c.meter.restart()
	return ""
}
