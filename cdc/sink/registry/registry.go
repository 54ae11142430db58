// Package registry lists the kinds of sinks that a program has linked.
//
// A sink registers itself here, as database/sql's drivers do. The package imports no sink, so that one sink doesn't
// bring the libraries of all others into a program.
package registry

import (
	"log/slog"
	"maps"
	"sync"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
)

// Options describe the process and its cluster to the sinks.
type Options struct {
	// Cluster is the id of the source cluster. Nodes are gRPC addresses of its nodes, host:port. A
	// sink that writes into another cluster confirms to them the changes that arrived there.
	Cluster string
	Nodes   []string
	Logger  *slog.Logger
	// Dial are further options for an archive's connections to Nodes.
	Dial []grpc.DialOption
	// TLS is that of the node, for connections to Nodes and to other clusters. It may be nil.
	TLS direct.NodeTLS
}

// Driver has the functions of one kind of sink within a process.
type Driver struct {
	// Open creates the sink of a definition. It doesn't connect.
	Open func(*changefeed.Spec) (changefeed.Sink, error)
	// Check finds the errors in a definition that Open leaves out, without connecting. It is
	// stricter with a new definition, whose Generation is 0, than with an existing one. nil: there
	// are no such errors.
	Check func(*changefeed.Spec) error
	// Close ends what the process's sinks share. nil: nothing.
	Close func() error
}

var drivers = struct {
	sync.Mutex
	all map[string]func(Options) Driver
}{all: map[string]func(Options) Driver{}}

// Register makes a kind of sink available under its URI's scheme. A driver's package calls it from
// init. A second driver for a scheme is a mistake in the program, and panics. So does a scheme
// without a changefeed.SinkKind, because definitions for it would miss checks.
func Register(scheme string, driver func(Options) Driver) {
	if changefeed.SinkKindOf(scheme).Name == "" {
		panic("sinks: " + scheme + ":// has a driver, but no row with a Name in cdc/changefeed/sinkkinds.go")
	}
	drivers.Lock()
	defer drivers.Unlock()
	if _, twice := drivers.all[scheme]; twice {
		panic("sinks: a second driver for " + scheme + "://")
	}
	drivers.all[scheme] = driver
}

// Drivers returns the registered kinds of sinks by their schemes. The caller owns the map.
func Drivers() map[string]func(Options) Driver {
	drivers.Lock()
	defer drivers.Unlock()
	return maps.Clone(drivers.all)
}

// Opened prevents a nil pointer from becoming a non-nil interface.
func Opened[S changefeed.Sink](sink S, err error) (changefeed.Sink, error) {
	if err != nil {
		return nil, err
	}
	return sink, nil
}
