package replay

import (
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/sink"
)

func init() { sink.Register(Scheme, driver) }

// driver lets the changefeeds of a process write into other clusters. All its sinks confirm over
// one client of the process's own cluster.
func driver(o sink.Options) sink.Driver {
	own := NewClient(ClientOptions{Nodes: o.Nodes, Logger: o.Logger})
	return sink.Driver{
		Open: func(s *changefeed.Spec) (changefeed.Sink, error) {
			return sink.Opened(Open(s, Options{Confirm: own, Dial: []grpc.DialOption{direct.ByEnvironment()}, Logger: o.Logger}))
		},
		Close: own.Close,
	}
}
