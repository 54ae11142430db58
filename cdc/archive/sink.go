package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/message"
)

// Options are the options of a Sink.
type Options struct {
	// Logger logs damage found at a takeover, and failures to pack or remove segments; nil discards
	// the messages.
	Logger *slog.Logger
	// Source is asked for changes of libraries of functions. Without it, those aren't archived.
	Source *Source
}

// Source is the cluster whose changes are archived.
type Source struct {
	Nodes []string          // gRPC addresses of some of its nodes
	Dial  []grpc.DialOption // further options for the connections
}

// Sink archives one changefeed, as the package comment describes. Its methods may be called from
// any goroutine.
type Sink struct {
	cfg   Config
	log   *slog.Logger
	fs    fileSystem
	clock func() time.Time
	// packing makes all partitions together pack one segment at a time.
	packing chan struct{}
	// packer packs what goes to a bucket.
	packer *zstd.Encoder
	source client.Options
}

// New returns the sink of a definition without any I/O. Errors are *changefeed.Error.
func New(spec *changefeed.Spec, o Options) (*Sink, error) {
	cfg, err := ParseURI(spec.SinkURI)
	if err == nil && spec.Format != changefeed.JSON {
		err = fmt.Errorf("archive: format %s: an archive has the lines of format %s", spec.Format, changefeed.JSON)
	}
	if err != nil {
		return nil, badConfig(spec.SinkURI, err)
	}
	sink := newSink(cfg, o, osFiles{}, time.Now)
	if cfg.inBucket() {
		if sink.packer, err = newPacker(nil); err != nil {
			return nil, badConfig(spec.SinkURI, err)
		}
	}
	return sink, nil
}

func newSink(cfg Config, o Options, fs fileSystem, clock func() time.Time) *Sink {
	s := &Sink{cfg: cfg, log: o.Logger, fs: fs, clock: clock, packing: make(chan struct{}, 1)}
	if from := o.Source; from != nil {
		s.source = client.Options{Nodes: from.Nodes, AskWithin: librariesWithin, GRPC: from.Dial}
	}
	s.log = cmp.Or(s.log, slog.New(slog.DiscardHandler))
	return s
}

// Close does nothing. Its callers close the writers.
func (s *Sink) Close() error { return nil }

// Check implements changefeed.RemoteSink: it tries the bucket. A folder isn't tried, because this node
// may not be the one that writes.
func (s *Sink) Check(ctx context.Context, _, _ string, _ uint32) error {
	if !s.cfg.inBucket() {
		return nil
	}
	b, err := openBucket(s.cfg.Bucket.String(), 0)
	if err == nil {
		err = b.CheckCreate(ctx)
	}
	if errors.Is(err, s3.ErrOverwrites) {
		return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkUnfit, Final: true, Err: err,
			What: "the bucket can't be used", Action: s3.OverwritesRemedy}
	}
	return storage(err, "the bucket can't be used")
}

// Open takes over a partition. The stream continues after its last complete and synced line. Open
// creates a segment for the new owner, whose name records where the stream ended. That keeps out
// everything that earlier owners still write.
func (s *Sink) Open(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	above, err := s.cfg.Place(Names{Cluster: t.Cluster, Namespace: t.Spec.Namespace, Changefeed: t.Spec.ID})
	if err != nil {
		return nil, badConfig(t.Spec.SinkURI, err)
	}
	place := s3.Join(above, folderOf(t.Spec.Namespace, t.Partition))
	if s.cfg.inBucket() {
		return s.openBucket(ctx, t, place)
	}
	d := &folder{fs: s.fs, path: place}
	if err := (continuity{&t, d}).checkFolder(); err != nil {
		return nil, err
	}
	end, err := s.takeOver(d, t.Epoch)
	if err != nil {
		return nil, err
	}
	last, err := continuity{&t, d}.resume(ctx, &end)
	if err != nil {
		return nil, err
	}
	a, err := s.begin(d, t.Epoch, end, t.Rewind)
	if err != nil {
		return nil, err
	}
	all, err := s.withLibraries(ctx, &t, a, place)
	if err != nil {
		return nil, err
	}
	return message.NewWriter(ctx, message.Options{Target: t, Appender: all, Tail: last, Linger: message.DefaultLinger})
}

// openBucket is Open for an archive in a bucket.
func (s *Sink) openBucket(ctx context.Context, t changefeed.Target, at string) (changefeed.Writer, error) {
	b, err := openBucket(at, 0)
	if err != nil {
		return nil, storage(err, "the bucket can't be used")
	}
	d := inBucket(ctx, b)
	parts, err := d.owned(t.Epoch)
	if err != nil {
		return nil, err
	}
	end, err := s.end(&d, parts)
	if err != nil {
		return nil, err
	}
	last, err := continuity{&t, &d}.resume(ctx, &end)
	if err != nil {
		return nil, err
	}
	u, err := s.beginUpload(ctx, b, t.Epoch, end, t.Rewind)
	if err != nil {
		return nil, err
	}
	u.meter = t.Meter
	u.gaps = !t.Spec.Filter.IsZero() && !t.Spec.Digests
	batch := int(min(uploadBytes, s.cfg.SegmentBytes))
	all, err := s.withLibraries(ctx, &t, u, at)
	if err != nil {
		return nil, err
	}
	return message.NewWriter(ctx, message.Options{Target: t, Appender: all, Tail: last, Linger: s.cfg.UploadEvery, BatchBytes: batch})
}

func (d *folder) tailMessage(end *tail) (message.Tail, error) {
	// Segments with lines may have been removed. The next one's name still has their last position.
	if end.line == nil {
		return message.Tail{Expired: !end.position.IsZero()}, nil
	}
	last, err := message.TailOfLine(end.line)
	if err != nil {
		return last, &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkDiverged, Final: true, Err: err,
			What:   "archive: the last line of " + d.path + " can't be read",
			Action: "check the directory with zankv-cdc verify, or give the changefeed another one"}
	}
	return last, nil
}

// takeOver makes the end of the stream durable and finds it.
func (s *Sink) takeOver(d *folder, epoch uint64) (tail, error) {
	if err := s.fs.MakeFolder(d.path); err != nil {
		return tail{}, storage(err, "the directory "+d.path+" can't be made")
	}
	parts, err := d.owned(epoch)
	if err != nil {
		return tail{}, err
	}
	if err := s.renew(d, parts); err != nil {
		return tail{}, storage(err, "the end of "+parts[len(parts)-1].name()+" can't be written again and synced")
	}
	return s.end(d, parts)
}

// owned returns the parts of the stream. It returns an error if an owner with a higher epoch has
// taken over.
func (d *folder) owned(epoch uint64) ([]part, error) {
	parts, _, err := d.list()
	if err != nil {
		return nil, storage(err, d.path+" can't be listed")
	}
	if n := len(parts); n > 0 && parts[n-1].epoch > epoch {
		return nil, fenced(d.path, epoch, parts[n-1].epoch)
	}
	return parts, nil
}

// end finds the end of the stream for its next owner.
func (s *Sink) end(d *folder, parts []part) (tail, error) {
	end, err := d.findTail(parts)
	if problem, ok := errors.AsType[*changefeed.Error](err); ok {
		return tail{}, problem
	}
	if err != nil {
		return tail{}, storage(err, "the end of "+d.path+" can't be read")
	}
	if end.dropped > 0 {
		s.log.Warn("archive: the incomplete end of a segment is ignored",
			"folder", d.path, "after", end.position, "bytes", end.dropped)
	}
	return end, nil
}

// Check returns a *changefeed.Error if a cluster's definition is wrong, or nil. It does no I/O.
func Check(spec *changefeed.Spec, cluster string) error {
	s, err := New(spec, Options{})
	if err != nil {
		return err
	}
	if _, err := s.cfg.Place(Names{Cluster: cluster, Namespace: spec.Namespace, Changefeed: spec.ID}); err != nil {
		return badConfig(spec.SinkURI, err)
	}
	return nil
}
