package shapes

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/replay/syncer"
)

// link is a syncer in the source's data centre.
type link struct {
	from, to *cluster
	latency  time.Duration // of each write to the target
	host     *memnet.Host
	end      func() // nil while no syncer runs
}

func (l *link) String() string { return l.from.id + ">" + l.to.id }

// link adds a link and starts its syncer.
func (w *world) link(from, to *cluster, latency time.Duration) *link {
	l := &link{from: from, to: to, latency: latency, host: w.network.Host()}
	w.links = append(w.links, l)
	w.t.Cleanup(l.stop)
	w.start(l)
	return l
}

// start starts a link's syncer, unless it runs. It doesn't wait for it.
func (w *world) start(l *link) {
	if l.end != nil {
		return
	}
	w.tell("%s starts", l)
	dial := direct.Dial(func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := l.host.Dial(ctx, address)
		if err == nil && address == l.to.grpc {
			conn = slowConn{conn, l.latency}
		}
		return conn, err
	})
	options := syncer.Options{
		Source: []string{l.from.grpc}, Target: []string{l.to.grpc}, Name: l.String(), MemoryBytes: syncer.MinMemory,
		Dial: []grpc.DialOption{dial.Option(), grpc.WithUnaryInterceptor(slowLibraries)}, LookEvery: time.Minute,
		Compression: new("none"), // the process has one zstd encoder, and two bubbles can't share it
	}
	l.end = w.run(func(ctx context.Context) error {
		s, err := syncer.Open(ctx, options)
		if err == nil {
			defer s.Close()
			err = s.Run(ctx)
		}
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("the syncer of %s ended: %w", l, err)
	})
}

// slowLibraries delays the calls that look for function libraries. There are none here, and two
// calls a second on each link would take much of the CPU time.
func slowLibraries(
	ctx context.Context, method string, in, out any,
	conn *grpc.ClientConn, call grpc.UnaryInvoker, o ...grpc.CallOption,
) error {
	if strings.Contains(method, ".Libraries/") {
		if err := wait.For(ctx, 8*time.Second); err != nil {
			return err
		}
	}
	return call(ctx, method, in, out, conn, o...)
}

func (l *link) stop() {
	if l.end != nil {
		l.end()
		l.end = nil
	}
}

type slowConn struct {
	net.Conn
	latency time.Duration
}

func (c slowConn) Write(p []byte) (int, error) {
	pass(c.latency)
	return c.Conn.Write(p)
}

// unlink removes a link for good.
func (w *world) unlink(l *link) {
	w.tell("%s is removed", l)
	l.stop()
	w.links = slices.DeleteFunc(w.links, func(x *link) bool { return x == l })
}

// reaches reports whether links lead from one cluster to another.
func (w *world) reaches(from, to *cluster) bool {
	seen := []*cluster{from}
	for i := 0; i < len(seen); i++ {
		for _, l := range w.links {
			if l.from == seen[i] && !slices.Contains(seen, l.to) {
				seen = append(seen, l.to)
			}
		}
	}
	return slices.Contains(seen, to)
}
