package loss

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// giveUp is how long a partition's replicas are looked for.
const giveUp = 15 * time.Second

// Running is the lost cluster, which runs again.
type Running struct{ *contents.Live }

// Open implements Source.
func (r Running) Open(ctx context.Context, survivor *contents.Reach) (io.ReadCloser, error) {
	var from []tail.Partition
	for number := range uint32(r.Partitions()) {
		from = append(from, tail.Partition{Number: number, From: behind(survivor, r.Cluster(), number)})
	}
	return r.lines(ctx, from)
}

// behind returns where a partition's log goes on that the survivor doesn't have. The event there may
// have come in part.
func behind(survivor *contents.Reach, cluster string, number uint32) feed.From {
	place, ok := survivor.Least(cluster, number)
	if !ok || place.Position.IsZero() {
		return feed.Earliest()
	}
	return feed.At(place.Position).Of(place.History)
}

func (r Running) lines(ctx context.Context, from []tail.Partition) (io.ReadCloser, error) {
	format, err := tail.NewFormat(tail.Options{Format: "json"})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	out, in := io.Pipe()
	go func() {
		err := tail.Run(ctx, in, tail.Config{Feed: feed.Config{Nodes: r.Peer.Nodes(), Namespace: r.Namespace, GiveUp: giveUp}, Partitions: from, Format: format})
		if err == nil {
			err = ctx.Err() // a tail that was interrupted isn't whole
		}
		in.CloseWithError(err) // io.EOF for nil
	}()
	return &pipe{out, cancel}, nil
}

type pipe struct {
	*io.PipeReader
	cancel context.CancelFunc
}

// Close ends the tail.
func (p *pipe) Close() error {
	p.cancel()
	return p.PipeReader.Close()
}

// File is a file that Export has written.
type File struct{ path, cluster string }

// OpenFile reads the cluster's id from an exported file.
func OpenFile(path string) (*File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, failure.New(failure.NotFound, "", "%w", err)
	}
	defer f.Close()
	line, err := bufio.NewReader(f).ReadBytes('\n')
	if errors.Is(err, io.EOF) && len(line) == 0 {
		return nil, failure.New(failure.Invalid, "", "%s is empty: nothing was missing when it was exported", path)
	}
	var parser event.Parser
	var l event.Line
	if err = parser.Parse(line, &l); err != nil {
		return nil, failure.New(failure.Invalid, "name a file that zankv-repair export wrote", "%s: %w", path, err)
	}
	return &File{path, l.Stamp.Cluster}, nil
}

// Cluster implements Source.
func (f *File) Cluster() string { return f.cluster }

// Open implements Source.
func (f *File) Open(context.Context, *contents.Reach) (io.ReadCloser, error) { return os.Open(f.path) }

// Export writes the events of a cluster from some places on into a file, as lines of JSON. The file
// gets its name when it is whole. Nothing is replaced.
func Export(ctx context.Context, from *contents.Live, partitions []tail.Partition, path string) (size int64, err error) {
	if _, err := os.Lstat(path); err == nil {
		return 0, failure.New(failure.Exists, "remove it, or name another file", "%s exists", path)
	}
	part, err := os.OpenFile(path+".part", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	defer os.Remove(part.Name())
	defer part.Close()
	in, err := Running{from}.lines(ctx, partitions)
	if err != nil {
		return 0, err
	}
	defer in.Close()
	if size, err = io.Copy(part, in); err != nil {
		return 0, fmt.Errorf("export: %w", err)
	}
	if err := part.Sync(); err != nil {
		return 0, err
	}
	return size, os.Link(part.Name(), path)
}

// Missing returns the places from which the survivor lacks the log of a cluster.
func Missing(ctx context.Context, from, survivor *contents.Live) ([]tail.Partition, error) {
	reach, err := survivor.Reach(ctx)
	if err != nil {
		return nil, err
	}
	var all []tail.Partition
	for number := range uint32(from.Partitions()) {
		all = append(all, tail.Partition{Number: number, From: behind(reach, from.Cluster(), number)})
	}
	return all, nil
}
