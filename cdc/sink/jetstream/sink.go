package jetstream

import (
	"cmp"
	"context"
	"crypto/tls"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/message/label"
)

// Sink is the changefeed.Sink for nats:// URIs. Its methods may be called from any goroutine.
type Sink struct {
	config *Config
	id     string // of the changefeed
	tls    *tls.Config
}

var (
	_ changefeed.Sink          = (*Sink)(nil)
	_ changefeed.RemoteSink    = (*Sink)(nil)
	_ changefeed.GrowingSink   = (*Sink)(nil)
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

// Check connects, and finds or creates the streams.
func (s *Sink) Check(ctx context.Context, cluster, namespace string, partitions uint32) error {
	return s.eachSubject(ctx, cluster, namespace, partitions, func(l *link, subject string) error {
		return s.checkStream(ctx, l, subject)
	})
}

// CheckGrowth implements changefeed.GrowingSink. It creates no stream.
func (s *Sink) CheckGrowth(ctx context.Context, cluster, namespace string, partitions uint32) error {
	var account *jetstream.AccountInfo
	return s.eachSubject(ctx, cluster, namespace, partitions, func(l *link, subject string) error {
		_, err := l.js.StreamNameBySubject(ctx, subject)
		switch {
		case err == nil:
			return s.checkStream(ctx, l, subject)
		case !s.config.Create || !isMissing(err):
			return err
		case account == nil:
			if account, err = l.js.AccountInfo(ctx); err != nil {
				return err
			}
		}
		if account.Streams++; account.Limits.MaxStreams > 0 && account.Streams > account.Limits.MaxStreams {
			return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkStorage,
				What:   "subject " + subject + " needs a stream, which exceeds the limit of the NATS account",
				Action: "Raise the account's max_streams."}
		}
		return nil
	})
}

func (s *Sink) checkStream(ctx context.Context, l *link, subject string) error {
	stream, err := s.stream(ctx, l, subject)
	if err != nil {
		return err
	}
	return checkRetention(&stream.CachedInfo().Config)
}

// eachSubject connects, and calls check for each partition's subject until it fails.
func (s *Sink) eachSubject(ctx context.Context, cluster, namespace string, partitions uint32,
	check func(l *link, subject string) error,
) error {
	l, err := s.connect(ctx)
	if err != nil {
		return problem(err, "no connection to NATS")
	}
	defer l.Close()
	for p := range partitions {
		subject, err := s.subject(cluster, namespace, p, partitions)
		if err != nil {
			return misconfigured(err)
		}
		if err := check(l, subject); err != nil {
			return problem(l.explain(err), "subject "+subject+" of NATS can't be used")
		}
	}
	return nil
}

func (s *Sink) subject(cluster, namespace string, partition, partitions uint32) (string, error) {
	return s.config.subject(sinkuri.Names{
		Cluster: cluster, Namespace: namespace, Changefeed: s.id, Partition: partition, Partitions: partitions,
	})
}

// Places implements changefeed.ExclusiveSink.
func (s *Sink) Places(cluster, namespace string, partitions uint32) (all []string) {
	for _, host := range s.config.Hosts {
		for p := range partitions {
			if subject, err := s.subject(cluster, namespace, p, partitions); err == nil {
				all = append(all, "subject "+subject+" of "+host)
			}
		}
	}
	return all
}

// Open takes over a partition, as the package comment describes.
func (s *Sink) Open(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	subject, err := s.subject(t.Cluster, t.Spec.Namespace, t.Partition, t.Partitions)
	if err != nil {
		return nil, misconfigured(err)
	}
	l, err := s.connect(ctx)
	if err != nil {
		return nil, problem(err, "no connection to NATS")
	}
	a := &sender{link: l, subject: subject, epoch: t.Epoch, writer: label.WriterOf(&t)}
	tail, err := a.takeOver(ctx, s, &t)
	if err != nil {
		l.Close()
		return nil, problem(l.explain(err), "subject "+subject+" of NATS can't be taken over")
	}
	return message.NewWriter(ctx, message.Options{Target: t, Appender: a, Tail: tail, Linger: message.DefaultLinger,
		StateBytes: s.config.StateBytes})
}

// stream finds the stream that stores a subject, or creates one.
func (s *Sink) stream(ctx context.Context, l *link, subject string) (jetstream.Stream, error) {
	name, err := l.js.StreamNameBySubject(ctx, subject)
	if err == nil {
		return l.js.Stream(ctx, name)
	}
	if !s.config.Create || !isMissing(err) {
		return nil, err
	}
	maxBytes := cmp.Or(s.config.MaxBytes, -1) // here -1 means no limit
	return l.js.CreateStream(ctx, jetstream.StreamConfig{
		Name: streamName(subject), Subjects: []string{subject}, Storage: jetstream.FileStorage, Replicas: s.config.Replicas,
		MaxAge: s.config.MaxAge, MaxBytes: maxBytes, Description: "written by a changefeed of ZanKV",
	})
}
