package resp

import (
	"context"
	"net"
	"strings"

	"github.com/zankv/zankv/cluster/command"
)

// Source copies namespaces to clients that speak Redis's replication protocol.
type Source interface {
	// Copy sends a namespace with its databases and then, unless StateOnly, its changes, until the
	// client or ctx ends. It owns the connection meanwhile. An error means that nothing was sent.
	Copy(ctx context.Context, to net.Conn, r Replica) error
}

// Replica describes a client that asks for a copy.
type Replica struct {
	// Namespace is the one to copy. Home differs from it if the client has selected a database.
	Namespace, Home string
	// IP is the client's address, and Port the one on which it says that it listens.
	IP   string
	Port int64
	// Partial says that the command was PSYNC, and not SYNC. StateOnly asks for no changes.
	Partial, StateOnly bool
	// NoKeys and NoLibraries leave those out of the state.
	NoKeys, NoLibraries bool
	// Announced is the setting replica-announce-ip. Version is sent only by Valkey, since 8.0.
	Announced, Version string
	// Server is the capability psync2, which tools lack. Channel is rdb-channel-repl, of Redis 8.
	Server, Channel bool
}

const (
	replicaOfNode = "ERR a copy has a whole namespace, and this port has the partitions of one node: use the namespace's port, or the shared one with AUTH"
	replicaOfNone = "ERR this node copies no namespaces"
	replicaAlone  = "ERR a copy needs a connection of its own"
)

// describedReplica returns what the client has said about itself.
func (c *conn) describedReplica() *Replica {
	if c.described == nil {
		c.described = &Replica{}
	}
	return c.described
}

// replconf answers REPLCONF, with which a replica describes itself.
func replconf(c *conn, r *command.Reply, args [][]byte) {
	if len(args)%2 == 0 {
		r.Error(command.ErrSyntax)
		return
	}
	replica := c.describedReplica()
	for i := 1; i < len(args); i += 2 {
		value := string(args[i+1][:min(len(args[i+1]), 64)])
		switch option := strings.ToLower(string(args[i])); option {
		case "rdb-only":
			n, ok := command.ParseInt(args[i+1])
			if !ok || n < 0 || n > 1 {
				r.Error("ERR value is out of range, value must between 0 and 1")
				return
			}
			replica.StateOnly = n == 1
		case "listening-port":
			replica.Port, _ = command.ParseInt(args[i+1])
		case "ip-address":
			replica.Announced = value
		case "version":
			replica.Version = value
		case "capa":
			replica.Server = replica.Server || value == "psync2"
			replica.Channel = replica.Channel || value == "rdb-channel-repl"
		case "rdb-filter-only":
			wanted := strings.Fields(value)
			for _, filter := range wanted {
				if !strings.EqualFold(filter, "functions") {
					r.Error("ERR Unsupported rdb-filter-only option: " + filter)
					return
				}
			}
			replica.NoKeys, replica.NoLibraries = true, len(wanted) == 0
		case "ack", "fack", "getack":
		default:
			r.Error("ERR Unrecognized REPLCONF option: " + string(args[i]))
			return
		}
	}
	r.OK()
}

// copyNamespace answers SYNC and PSYNC. The connection serves no further commands.
func copyNamespace(partial bool) func(c *conn, args [][]byte) (problem string) {
	return func(c *conn, _ [][]byte) (problem string) {
		who := &c.session
		switch {
		case who.mu.bound == "":
			return unboundCommand
		case who.ns == nil:
			return noNamespace
		case who.kind == ClusterPort:
			return replicaOfNode
		case who.srv.opt.Source == nil:
			return replicaOfNone
		case c.pushes != nil: // another goroutine may write to the client
			return replicaAlone
		}
		c.round.finish()
		c.flush()
		c.copying.Store(true)
		defer c.copying.Store(false)
		replica := *c.describedReplica()
		replica.Namespace, replica.Home, replica.Partial = who.mu.bound, who.mu.home, partial
		replica.IP, _, _ = net.SplitHostPort(c.nc.RemoteAddr().String())
		if !replica.StateOnly {
			defer c.announceReplica(replica.Namespace)()
		}
		if err := who.srv.opt.Source.Copy(context.Background(), c.out.nc, replica); err != nil {
			// A replica would go on with SYNC, after which it never reports its offset.
			c.closing = replica.Server
			return "ERR " + err.Error()
		}
		c.closing = true
		return ""
	}
}
