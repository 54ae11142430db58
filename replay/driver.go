package replay

import (
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/sink/registry"
)

func init() { registry.Register(Scheme, driver) }

// driver lets the changefeeds of a process write into other clusters. All its sinks confirm over
// one client of the process's own cluster.
func driver(o registry.Options) registry.Driver {
	home := []grpc.DialOption{o.TLS.Own().Option(), direct.PinTo(o.Cluster)}
	own := NewClient(ClientOptions{Nodes: o.Nodes, Dial: home, Logger: o.Logger})
	return registry.Driver{
		Open: func(s *changefeed.Spec) (changefeed.Sink, error) {
			c, err := ParseURI(s.SinkURI)
			if err != nil {
				return nil, misconfigured(err)
			}
			// With a Dial the other cluster gets no token that this process has in its environment.
			dial := []grpc.DialOption{o.TLS.Link(direct.ByEnvironment(), c.TLS).Option()}
			opened, err := Open(s, Options{Confirm: own, Dial: dial, Logger: o.Logger})
			if err == nil {
				opened.elsewhere = s.Runner == changefeed.RunBySyncer
			}
			return registry.Opened(opened, err)
		},
		Close: own.Close,
	}
}
