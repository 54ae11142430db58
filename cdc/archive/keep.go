package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/wakeup"
)

// strayAge is how old a segment must be before it is removed because no other segment names it, or
// packed although another owner wrote it. An owner that saw the segment while it took over has by
// then named the part that it relies on.
const strayAge = time.Hour

// keeper packs and removes old segments of a partition's folder in the background.
type keeper struct {
	sink   *Sink
	folder *folder
	first  key           // first segment of this owner's life
	again  chan struct{} // holds at most one request for a pass
	cancel context.CancelFunc
	done   chan struct{}

	// The following are for an archive in a bucket: the number of uploads since the last pass, and
	// the number of segments that it listed.
	bucket  *s3.Bucket
	uploads int
	listed  atomic.Int64
}

// keep starts a keeper. bucket is nil for a folder.
func (s *Sink) keep(d *folder, bucket *s3.Bucket, first key) *keeper {
	ctx, cancel := context.WithCancel(context.Background())
	k := &keeper{sink: s, folder: d, bucket: bucket, first: first, again: make(chan struct{}, 1), cancel: cancel, done: make(chan struct{})}
	k.wake()
	go k.run(ctx)
	return k
}

// wake asks for another pass. It never waits.
func (k *keeper) wake() { wakeup.Send(k.again) }

func (k *keeper) close() {
	k.cancel()
	<-k.done
}

func (k *keeper) run(ctx context.Context) {
	defer close(k.done)
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.again:
		}
		// A pass that fails is repeated after the next segment. Until then it costs only disk
		// space.
		if err := k.pass(ctx); err != nil && ctx.Err() == nil {
			k.sink.log.Warn("archive: old segments couldn't be packed or removed", "folder", k.folder.path, "err", err)
		}
	}
}

// pass checks the folder once.
func (k *keeper) pass(ctx context.Context) error {
	if k.bucket != nil {
		return k.bucketPass(ctx)
	}
	entries, err := k.folder.fs.List(k.folder.path)
	if err != nil {
		return err
	}
	parts, rest := lineage(segmentsOf(entries))
	if n := len(parts); n == 0 || parts[n-1].epoch > k.first.epoch {
		return nil // another owner has taken over
	}
	err = k.retain(k.folder, &parts)
	for i := range parts[:max(len(parts)-1, 0)] {
		if err == nil {
			err = k.pack(ctx, &parts[i])
		}
	}
	return errors.Join(err, k.sweep(entries, parts, rest))
}

// retain removes the oldest segments while the total size exceeds KeepBytes or the oldest one
// exceeds KeepAge.
func (k *keeper) retain(d *folder, parts *[]part) error {
	total := int64(0)
	for i := range *parts {
		total += (*parts)[i].size
	}
	cfg, now := &k.sink.cfg, k.sink.clock()
	for len(*parts) > 1 {
		oldest := &(*parts)[0]
		large := cfg.KeepBytes > 0 && total > cfg.KeepBytes
		if old := cfg.KeepAge > 0 && now.Sub(oldest.modified) > cfg.KeepAge; !large && !old {
			return nil
		}
		if err := d.fs.Remove(d.file(oldest.name())); err != nil {
			return err
		}
		total -= oldest.size
		*parts = (*parts)[1:]
	}
	return nil
}

func (k *keeper) remove(name string) error {
	return k.folder.fs.Remove(k.folder.file(name))
}

// mayPack reports whether the counted part of a segment is final, so that no owner can still rely
// on more of it.
func (k *keeper) mayPack(s *segment) bool {
	own := s.epoch == k.first.epoch && s.number >= k.first.number
	return !s.packed && (own || k.sink.clock().Sub(s.modified) > strayAge)
}

// pack replaces a plain segment by a packed one. The packed file gets its name only when it is
// complete and synced.
func (k *keeper) pack(ctx context.Context, p *part) error {
	if k.sink.cfg.Compression != Zstd || !k.mayPack(&p.segment) {
		return nil
	}
	select {
	case k.sink.packing <- struct{}{}:
		defer func() { <-k.sink.packing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	packed := p.segment
	packed.packed = true
	to := k.folder.file(packed.name())
	scrap := fmt.Sprintf("%s.%d%s", to, k.first.epoch, scrapSuffix)
	if err := k.packInto(ctx, p, scrap); err != nil {
		return errors.Join(err, k.folder.fs.Remove(scrap))
	}
	err := k.sink.fs.Rename(scrap, to)
	if err == nil {
		err = k.sink.fs.SyncFolder(k.folder.path)
	}
	if err == nil {
		err = k.remove(p.name())
	}
	return err
}

func (k *keeper) packInto(ctx context.Context, p *part, scrap string) (err error) {
	c, err := k.folder.read(p, 0)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := k.folder.fs.Remove(scrap); err != nil && !notExist(err) {
		return err
	}
	f, err := k.sink.fs.Create(scrap)
	if err != nil {
		return err
	}
	n, err := compress(ctx, f, c)
	if err == nil && n != p.bytes {
		err = corrupt("%s has %d bytes, of which %d should count", p.name(), n, p.bytes)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return k.sink.fs.Date(scrap, p.modified)
}

// newPacker returns an encoder with a window of 1 MiB and one goroutine, to save memory.
func newPacker(to io.Writer) (*zstd.Encoder, error) {
	return zstd.NewWriter(to, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithEncoderCRC(true))
}

func compress(ctx context.Context, to io.Writer, from io.Reader) (int64, error) {
	z, err := newPacker(to)
	if err != nil {
		return 0, err
	}
	n, err := io.Copy(z, cancelled{ctx, from})
	return n, errors.Join(err, z.Close())
}

// cancelled is a reader that fails after ctx has ended.
type cancelled struct {
	ctx context.Context
	io.Reader
}

func (c cancelled) Read(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.Reader.Read(b)
}

// sweep removes files that belong to no stream: unfinished files, the plain form of packed
// segments, and segments that branch off from the stream. The latter come from owners that wrote
// after they had been replaced, or that failed before anything of a segment was complete. Segments
// that are only cut off by a missing one stay, because somebody may restore the missing one. They
// are removed only if the definition limits the age or size of the archive.
func (k *keeper) sweep(entries []entry, parts []part, rest []segment) error {
	strays := make(map[string]bool)
	for i := range parts {
		if twin := parts[i].segment; twin.packed {
			twin.packed = false
			strays[twin.name()] = true
		}
	}
	forgets := k.sink.cfg.KeepBytes > 0 || k.sink.cfg.KeepAge > 0
	for i, branches := range branchesOf(parts, rest) {
		if s := &rest[i]; branches || forgets && len(parts) > 0 && s.after.Compare(parts[0].after) < 0 {
			strays[s.name()] = true
		}
	}
	if err := k.sink.fs.SyncFolder(k.folder.path); err != nil {
		return err // the names of packed segments may not be durable
	}
	var failed error
	for _, e := range entries {
		if (strays[e.name] || strings.HasSuffix(e.name, scrapSuffix)) && k.sink.clock().Sub(e.modified) > strayAge {
			failed = errors.Join(failed, k.remove(e.name))
		}
	}
	return failed
}

// branchesOf reports for each segment of rest whether it branches off from the stream: whether its
// predecessor, or an earlier one, is in the stream.
func branchesOf(parts []part, rest []segment) []bool {
	in := make(map[key]bool, len(parts))
	for i := range parts {
		in[parts[i].key] = true
	}
	branches := make([]bool, len(rest))
	for i := range rest { // sorted, so a segment's predecessor comes first
		if branches[i] = in[rest[i].prev]; branches[i] {
			in[rest[i].key] = true
		}
	}
	return branches
}
