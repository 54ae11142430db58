package parquet

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
	"github.com/zankv/zankv/cdc/message"
)

// fileBytes is the size of the lines of a full file.
const fileBytes = 16 << 20

// Sink is the changefeed.Sink for s3:// URIs with format=parquet.
type Sink struct {
	config Config
	id     string // of the changefeed
}

var (
	_ changefeed.Sink          = (*Sink)(nil)
	_ changefeed.RemoteSink    = (*Sink)(nil)
	_ changefeed.ExclusiveSink = (*Sink)(nil)
)

// New returns the sink of a definition without any I/O. Errors are *changefeed.Error.
func New(spec *changefeed.Spec) (*Sink, error) {
	c, err := ParseURI(spec.SinkURI)
	if err == nil && spec.Format != changefeed.JSON {
		err = fmt.Errorf("format %s: Parquet files have the lines of format %s", spec.Format, changefeed.JSON)
	}
	if err != nil {
		return nil, misconfigured(err)
	}
	return &Sink{config: c, id: spec.ID}, nil
}

// Close does nothing. Its callers close the writers.
func (s *Sink) Close() error { return nil }

// Check finds a wrong bucket, wrong credentials, a missing permission, and a server that can't keep a
// former owner out.
func (s *Sink) Check(ctx context.Context, cluster, namespace string, _ uint32) error {
	b, err := s3.Open(s.folder(cluster, namespace, 0), 0)
	if err == nil {
		err = b.CheckCreate(ctx)
	}
	return storage(err, "the bucket can't be used")
}

// Places implements changefeed.ExclusiveSink.
func (s *Sink) Places(cluster, namespace string, _ uint32) []string {
	at := s.folder(cluster, namespace, 0)
	return []string{"folder " + s3.Location{Bucket: at.Bucket, Prefix: at.Prefix, Endpoint: at.Endpoint}.String()}
}

// folder returns the location of a partition's files.
func (s *Sink) folder(cluster, namespace string, partition uint32) s3.Location {
	at := s.config.At.Join("{namespace}-{partition}")
	names := sinkuri.Names{Cluster: cluster, Namespace: namespace, Changefeed: s.id, Partition: partition}
	at.Prefix = sinkuri.Template(at.Prefix).Fill(names, "")
	return at
}

// Open takes over a partition, as the package comment describes.
func (s *Sink) Open(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	b, err := s3.Open(s.folder(t.Cluster, t.Spec.Namespace, t.Partition), 0)
	if err != nil {
		return nil, storage(err, "the bucket can't be used")
	}
	f := &folder{bucket: b}
	tail, err := f.takeOver(ctx, &t)
	if err != nil {
		return nil, err
	}
	return message.NewWriter(ctx, message.Options{Target: t, Appender: f, Tail: tail, Linger: s.config.UploadEvery, BatchBytes: fileBytes,
		StateBytes: s.config.StateBytes})
}
