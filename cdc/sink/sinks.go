// Package sink knows every kind of sink, for processes that run or check changefeeds.
//
// It registers most of them itself. A program that also imports package replay can write into other clusters
// (zankv://).
package sink

import (
	"context"
	"errors"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/sink/jetstream"
	"github.com/zankv/zankv/cdc/sink/parquet"
	"github.com/zankv/zankv/cdc/sink/redisstream"
	"github.com/zankv/zankv/cdc/sink/registry"
	"github.com/zankv/zankv/cdc/sink/webhook"
)

func init() {
	registry.Register("kafka", kafkaDriver)
	registry.Register("file", archiveDriver)
	registry.Register("s3", bucketDriver)
	registry.Register(redisstream.Scheme, plainDriver(redisstream.New))
	registry.Register(redisstream.SchemeTLS, plainDriver(redisstream.New))
	registry.Register("http", plainDriver(webhook.New))
	registry.Register("https", plainDriver(webhook.New))
	registry.Register(jetstream.Scheme, plainDriver(jetstream.New))
}

func kafkaDriver(o registry.Options) registry.Driver {
	return registry.Driver{
		Open:  func(s *changefeed.Spec) (changefeed.Sink, error) { return registry.Opened(kafka.OpenSpec(s, o.Logger)) },
		Check: func(s *changefeed.Spec) error { return kafka.CheckSpec(s, o.Cluster) },
	}
}

func archiveDriver(o registry.Options) registry.Driver {
	return registry.Driver{Open: func(s *changefeed.Spec) (changefeed.Sink, error) {
		own := []grpc.DialOption{o.TLS.Own().Option(), direct.PinTo(o.Cluster)}
		source := &archive.Source{Nodes: o.Nodes, Dial: append(own, o.Dial...)}
		return registry.Opened(archive.New(s, archive.Options{Logger: o.Logger, Source: source}))
	}}
}

func bucketDriver(o registry.Options) registry.Driver {
	lines := archiveDriver(o)
	return registry.Driver{Open: func(s *changefeed.Spec) (changefeed.Sink, error) {
		if parquet.Is(s.SinkURI) {
			return registry.Opened(parquet.New(s))
		}
		return lines.Open(s)
	}}
}

// plainDriver is for a sink that needs nothing but its definition.
func plainDriver[S changefeed.Sink](open func(*changefeed.Spec) (S, error)) func(registry.Options) registry.Driver {
	d := registry.Driver{Open: func(s *changefeed.Spec) (changefeed.Sink, error) { return registry.Opened(open(s)) }}
	return func(registry.Options) registry.Driver { return d }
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
func All(o registry.Options) Set {
	set := Set{Open: map[string]worker.OpenSink{}, Check: map[string]func(context.Context, *changefeed.Spec) error{}}
	var closes []func() error
	for scheme, driver := range registry.Drivers() {
		d := driver(o)
		set.Open[scheme] = d.Open
		set.Check[scheme] = func(_ context.Context, s *changefeed.Spec) error { return check(&d, s) }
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
func check(d *registry.Driver, s *changefeed.Spec) error {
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
