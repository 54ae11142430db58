package auth

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/auth/hostnames"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
)

// Options configures a Guard.
type Options struct {
	Meta     *metacache.Cache
	Table    *replicas.Table
	Logger   *slog.Logger
	Audit    *audit.Log
	Registry changefeed.Registry // may be nil
	// datanode.Options describes the rest.
	ClusterID, DataDir, Advertise, OperatorToken string
	Allow                                        []netip.Prefix
	Resolver                                     hostnames.Resolver
	DistrustLoopback                             bool
}

// Guard decides who may use the node's routes, gRPC methods and namespaces.
type Guard struct {
	o     Options
	Rules *access.Rules
	Names *hostnames.Book
}

// Open reads from the data folder what applies if the options don't say who is allowed.
func Open(o Options) (*Guard, error) {
	g := &Guard{o: o}
	g.Names = hostnames.New(g.hosts, o.Resolver)
	unguarded := false
	if o.Allow == nil {
		_, err := os.Stat(filepath.Join(o.DataDir, datadir.GuardedFile))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		if unguarded = err != nil; unguarded {
			o.Logger.Warn(`anybody who reaches this node's ports can read and write without a password, as before the upgrade: ` +
				`add the networks of your clients to the configuration, as in "allow": ["10.1.0.0/16"], or "allow": "all" if it is to stay so`)
		}
	}
	g.Rules = access.New(access.Options{
		Mode:    func() secure.Mode { return o.Meta.TLSModes().Nodes },
		Cluster: o.ClusterID, IsHost: g.Names.Has, Allow: o.Allow, Unguarded: unguarded, Log: o.Logger.Warn,
		Token: o.OperatorToken, Passwords: g.passwords, Audit: o.Audit, DistrustLoopback: o.DistrustLoopback,
	})
	return g, nil
}

// HTTP returns a handler that holds each request against httpRules.
func (g *Guard) HTTP(mux *http.ServeMux) http.Handler {
	return g.Rules.HTTP(g.o.Advertise, httpRules, mux)
}

// hosts returns the addresses under which the cluster's nodes registered.
func (g *Guard) hosts() []hostnames.Host {
	all := []hostnames.Host{{Name: g.o.Advertise, Live: true}}
	for _, node := range g.o.Meta.View().Nodes {
		all = append(all, hostnames.Host{Name: node.BroadcastAddr, Live: node.Live})
		if raft, _, _ := net.SplitHostPort(node.RaftAddr); raft != node.BroadcastAddr {
			all = append(all, hostnames.Host{Name: raft, Live: node.Live})
		}
	}
	return all
}

// WarnOfLoopback gives the warning of access.Rules once: at the start, or when the first password is set.
// It returns nil when ctx ends.
func (g *Guard) WarnOfLoopback(ctx context.Context) error {
	warned := g.Rules.WarnOfLoopback()
	for range g.o.Meta.Watch(ctx) {
		warned = warned || g.Rules.WarnOfLoopback()
	}
	return nil
}

// guarded returns what the rules need to know of a namespace, which may not exist.
func (g *Guard) guarded(name string) access.Namespace {
	if ns := g.o.Table.Lookup(name); ns != nil {
		return g.guardedOf(ns)
	}
	return access.Namespace{Name: name}
}

func (g *Guard) guardedOf(ns *replicas.Namespace) access.Namespace {
	home := database.Home(ns.Config.Name, ns.Config.Database)
	user := func(name string) access.User {
		if of := g.o.Table.Lookup(home); of != nil && of.Config.Users[name] != nil {
			return of.Config.Users[name]
		}
		return nil
	}
	return access.Namespace{Name: ns.Config.Name, Password: ns.Config.Password, Home: home, User: user}
}

func (g *Guard) passwords() []string { return g.o.Meta.View().Passwords() }

// MayRead returns an error if the sender of a request may not see a namespace's keys.
func (g *Guard) MayRead(req *http.Request, ns *replicas.Namespace) error {
	return g.Rules.MayRead(g.o.Advertise, req, g.guardedOf(ns))
}

// Readable returns MayRead for open routes that show keys among other things. The function takes the name of a
// namespace or of a partition.
func (g *Guard) Readable(req *http.Request) func(name string) bool {
	return func(name string) bool {
		namespace, _, _ := strings.Cut(name, "-")
		ns := g.o.Table.Lookup(namespace)
		return ns != nil && g.MayRead(req, ns) == nil
	}
}

// MayWrite returns an error if the sender of a request may not change a namespace's keys.
func (g *Guard) MayWrite(req *http.Request, ns *replicas.Namespace) error {
	return g.Rules.MayWrite(req, g.guardedOf(ns))
}
