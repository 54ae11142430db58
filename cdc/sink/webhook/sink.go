package webhook

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strconv"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// Sink is the changefeed.Sink for http:// and https:// URIs. Its methods may be called from any
// goroutine.
type Sink struct {
	config *Config
	client *http.Client
}

var (
	_ changefeed.Sink       = (*Sink)(nil)
	_ changefeed.RemoteSink = (*Sink)(nil)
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
	return &Sink{config: c, client: direct.Foreign(t)}, nil
}

// Close closes the idle connections.
func (s *Sink) Close() error {
	s.client.CloseIdleConnections()
	return nil
}

// Check sends a request without changes.
func (s *Sink) Check(ctx context.Context, cluster, namespace string, _ uint32) error {
	r := request{id: "check_" + rand.Text(), headers: map[string]string{headerCluster: cluster, headerNamespace: namespace}, body: s.body(nil)}
	if _, problem := s.post(ctx, &r); problem != nil {
		return problem
	}
	return nil
}

// Open returns a writer without any I/O: the first request tells a receiver that another owner began.
// The checkpoint decides where it continues.
func (s *Sink) Open(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	a := &sender{sink: s, meter: t.Meter, partition: fmt.Sprintf("%s-%d", t.Spec.Namespace, t.Partition)}
	if a.meter == nil {
		a.meter = new(changefeed.Meter)
	}
	a.headers = map[string]string{
		headerCluster: t.Cluster, headerNamespace: t.Spec.Namespace, headerPartition: strconv.FormatUint(uint64(t.Partition), 10),
		headerChangefeed: t.Spec.ID, headerEpoch: strconv.FormatUint(t.Epoch, 10),
	}
	return message.NewWriter(ctx, message.Options{Target: t, Appender: a, Tail: message.Tail{Expired: true}, Linger: message.DefaultLinger, BatchBytes: s.config.BatchBytes,
		StateBytes: s.config.StateBytes})
}
