package redisstream

import (
	"context"
	"crypto/tls"
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/message/label"
)

// Sink is the changefeed.Sink for redis:// and rediss:// URIs. Its methods may be called from any
// goroutine.
type Sink struct {
	config *Config
	id     string // of the changefeed
	tls    *tls.Config
}

var (
	_ changefeed.Sink          = (*Sink)(nil)
	_ changefeed.RemoteSink    = (*Sink)(nil)
	_ changefeed.ExclusiveSink = (*Sink)(nil)
)

// New returns the sink of a definition. It reads the certificates that the URI names and doesn't
// connect. Errors are *changefeed.Error.
func New(spec *changefeed.Spec) (*Sink, error) {
	c, err := ParseURI(spec.SinkURI)
	if err != nil {
		return nil, misconfigured(err)
	}
	t, err := c.TLS.Config()
	if err != nil {
		return nil, misconfigured(err)
	}
	return &Sink{config: c, id: spec.ID, tls: t}, nil
}

// Close does nothing. Its callers close the writers, which have the connections.
func (s *Sink) Close() error { return nil }

// Check connects and looks whether the partitions' names are free for streams.
func (s *Sink) Check(ctx context.Context, cluster, namespace string, partitions uint32) error {
	for p := range partitions {
		name := s.name(cluster, namespace, p, partitions)
		l, err := s.connect(ctx, func(l *link) error {
			_, err := l.info(ctx, name)
			return err
		})
		if err != nil {
			return problem(err, "stream "+name+" of Redis can't be used")
		}
		l.Close()
	}
	return nil
}

// name returns the name of a partition's stream.
func (s *Sink) name(cluster, namespace string, partition, partitions uint32) string {
	return s.config.Stream.Fill(sinkuri.Names{
		Cluster: cluster, Namespace: namespace, Changefeed: s.id, Partition: partition, Partitions: partitions,
	}, ":")
}

// Places implements changefeed.ExclusiveSink.
func (s *Sink) Places(cluster, namespace string, partitions uint32) (all []string) {
	for _, host := range s.config.Hosts {
		for p := range partitions {
			name := s.name(cluster, namespace, p, partitions)
			all = append(all, fmt.Sprintf("stream %s in database %d of %s", name, s.config.Database, host))
		}
	}
	return all
}

// Open takes over a partition, as the package comment describes.
func (s *Sink) Open(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	a := &stream{maxLen: s.config.MaxLen, writer: label.WriterOf(&t)}
	a.name = s.name(t.Cluster, t.Spec.Namespace, t.Partition, t.Partitions)
	var tail message.Tail
	var err error
	a.link, err = s.connect(ctx, func(l *link) (err error) {
		tail, err = a.takeOver(ctx, l, &t)
		return err
	})
	if err != nil {
		return nil, problem(err, "stream "+a.name+" of Redis can't be taken over")
	}
	return message.NewWriter(ctx, message.Options{Target: t, Appender: a, Tail: tail, Linger: message.DefaultLinger,
		StateBytes: s.config.StateBytes})
}
