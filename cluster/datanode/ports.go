package datanode

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/resp"
)

// awaitRoutes waits until the node knows the namespaces, so that no client is told that they don't
// exist, and until it has asked whether another cluster is their primary. Without metadata, clients get
// that answer after a while.
func (n *Node) awaitRoutes(ctx context.Context) {
	select {
	case <-n.table.Routed:
	case <-time.After(2 * metacache.Patience):
		return
	case <-ctx.Done():
	}
	n.primary.AwaitStart(ctx)
}

// serve runs the ports until ctx ends.
func (n *Node) serve(ctx context.Context, group *errgroup.Group) {
	l := n.opts.Listeners
	group.Go(func() error { return n.front.Run(ctx) })
	redis := func(ln net.Listener, kind resp.PortKind, namespace string) {
		if n.opts.SyncRole != nil {
			refuseClients(ctx, group, ln)
			return
		}
		group.Go(func() error {
			n.awaitRoutes(ctx)
			return n.front.Serve(ln, kind, namespace)
		})
	}
	redis(l.Redis, resp.SharedPort, "")
	for ns, ln := range l.Namespace {
		redis(ln, resp.NamespacePort, ns)
	}
	for ns, ln := range l.Cluster {
		redis(ln, resp.ClusterPort, ns)
	}
	group.Go(func() error { return ignoreClosed(n.http.Serve(l.HTTP)) })
	group.Go(func() error { return ignoreClosed(n.grpc.Serve(l.GRPC)) })
	group.Go(func() error {
		<-ctx.Done()
		n.feeds.EndSessions()
		_ = n.front.Close() // answers what other nodes have forwarded here; it returns no error
		n.grpc.Stop()
		n.clusters.Server.Wait()
		return n.http.Close()
	})
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) || errors.Is(err, http.ErrServerClosed) || errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}

// routes returns the node's HTTP API. Paths and JSON follow the original ZanKV where it has them.
func (n *Node) routes() http.Handler {
	mux := http.NewServeMux()
	n.known.Routes(mux)
	n.users.Routes(mux)
	n.keeper.Routes(mux)
	n.growth.Routes(mux)
	n.feeds.Routes(mux)
	n.roles.Routes(mux)
	n.roles.Switches.Routes(mux)
	n.primary.Routes(mux)
	n.clusters.Routes(mux)
	n.databases.Routes(mux)
	n.admin.Routes(mux)
	n.health.Routes(mux)
	n.stats.Routes(mux)
	return n.gate.Labeled(n.recipient().HTTP(n.latency.UnlessStuck(n.auth.HTTP(mux))))
}

// services returns the server with the node's gRPC services.
func (n *Node) services() *grpc.Server {
	options := append(feed.ServerOptions(), grpc.MaxRecvMsgSize(limits.Message), grpc.MaxSendMsgSize(limits.Message))
	options = append(options, direct.AcceptChecksums(n.opts.Logger)...)
	s := grpc.NewServer(slices.Concat(options, n.recipient().GRPC(), n.auth.GRPC())...)
	n.front.RegisterForward(s)
	n.feeds.Register(s)
	n.clusters.Register(s)
	return s
}
