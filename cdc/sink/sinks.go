// Package sink knows every kind of sink, for processes that run or check changefeeds.
//
// Most are always there. Another sink registers itself, as database/sql's drivers do: a program that imports package replay can write into other clusters (zankv://).
package sink

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/sink/jetstream"
	"github.com/zankv/zankv/cdc/sink/parquet"
	"github.com/zankv/zankv/cdc/sink/redisstream"
	"github.com/zankv/zankv/cdc/sink/webhook"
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
	Open worker.OpenSink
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
}{all: map[string]func(Options) Driver{
	"kafka": kafkaDriver, "file": archiveDriver, "s3": bucketDriver, redisstream.Scheme: redisDriver, redisstream.SchemeTLS: redisDriver,
	"http": webhookDriver, "https": webhookDriver, jetstream.Scheme: natsDriver,
}}

// Register makes a kind of sink available under its URI's scheme. A driver's package calls it from
// init. A second driver for a scheme is a mistake in the program, and panics.
func Register(scheme string, driver func(Options) Driver) {
	drivers.Lock()
	defer drivers.Unlock()
	if _, twice := drivers.all[scheme]; twice {
		panic("sinks: a second driver for " + scheme + "://")
	}
	drivers.all[scheme] = driver
}

func kafkaDriver(o Options) Driver {
	return Driver{
		Open:  func(s *changefeed.Spec) (changefeed.Sink, error) { return Opened(kafka.OpenSpec(s, o.Logger)) },
		Check: func(s *changefeed.Spec) error { return kafka.CheckSpec(s, o.Cluster) },
	}
}

func archiveDriver(o Options) Driver {
	return Driver{Open: func(s *changefeed.Spec) (changefeed.Sink, error) {
		own := []grpc.DialOption{o.TLS.Own().Option(), direct.PinTo(o.Cluster)}
		source := &archive.Source{Nodes: o.Nodes, Dial: append(own, o.Dial...)}
		return Opened(archive.New(s, archive.Options{Logger: o.Logger, Source: source}))
	}}
}

func bucketDriver(o Options) Driver {
	lines := archiveDriver(o)
	return Driver{Open: func(s *changefeed.Spec) (changefeed.Sink, error) {
		if parquet.Is(s.SinkURI) {
			return Opened(parquet.New(s))
		}
		return lines.Open(s)
	}}
}

func redisDriver(Options) Driver {
	return Driver{Open: func(s *changefeed.Spec) (changefeed.Sink, error) { return Opened(redisstream.New(s)) }}
}

func webhookDriver(Options) Driver {
	return Driver{Open: func(s *changefeed.Spec) (changefeed.Sink, error) { return Opened(webhook.New(s)) }}
}

func natsDriver(Options) Driver {
	return Driver{Open: func(s *changefeed.Spec) (changefeed.Sink, error) { return Opened(jetstream.New(s)) }}
}

// Opened prevents a nil pointer from becoming a non-nil interface.
func Opened[S changefeed.Sink](sink S, err error) (changefeed.Sink, error) {
	if err != nil {
		return nil, err
	}
	return sink, nil
}

// Set holds the functions of all sinks. The maps are keyed by the scheme of the sink's URI.
type Set struct {
	// Open creates the sink of a definition. It doesn't connect.
	Open map[string]worker.OpenSink
	// Check finds errors in a definition without connecting, and returns them as *changefeed.Error.
	Check map[string]func(ctx context.Context, s *changefeed.Spec) error
	// OpenArchive reads the archive of a file:// or s3:// changefeed.
	OpenArchive worker.OpenArchive
	// Close closes the sinks' connections to their own cluster. All sinks must be closed before.
	Close func() error
}

// All returns the registered sinks for a process of a cluster. They connect when they are first
// used.
func All(o Options) Set {
	drivers.Lock()
	all := maps.Clone(drivers.all)
	drivers.Unlock()
	set := Set{Open: map[string]worker.OpenSink{}, Check: map[string]func(context.Context, *changefeed.Spec) error{}}
	var closes []func() error
	for scheme, driver := range all {
		d := driver(o)
		set.Open[scheme] = d.Open
		set.Check[scheme] = func(_ context.Context, s *changefeed.Spec) error { return d.check(s) }
		if d.Close != nil {
			closes = append(closes, d.Close)
		}
	}
	set.OpenArchive = func(ctx context.Context, s *changefeed.Spec, partition uint32, at changefeed.Place) (changefeed.Stream, error) {
		return archive.OpenStream(ctx, s, o.Cluster, partition, at)
	}
	set.Close = func() (err error) {
		for _, c := range closes {
			err = errors.Join(err, c())
		}
		return err
	}
	return set
}

// check opens the sink, which reads its URI and the files that this names, and then checks the rest.
func (d *Driver) check(s *changefeed.Spec) error {
	sink, err := d.Open(s)
	if err != nil {
		return err
	}
	if err := sink.Close(); err != nil {
		return misconfigured("the sink can't be closed", err)
	}
	if d.Check != nil {
		if err := d.Check(s); err != nil {
			return err
		}
	}
	if s.Archive == "" {
		return nil
	}
	if _, err := archive.ParseURI(s.Archive); err != nil {
		return misconfigured("the archive can't be used", err)
	}
	return nil
}

func misconfigured(what string, err error) error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Final: true, What: what, Err: err}
}
