package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"

	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/kafka"
)

// ErrSource is wrapped if a source's name can't be parsed.
var ErrSource = errors.New("verify: want file:///path/to/lines.jsonl, a path, - for standard input, " +
	"file:///archive-directory, s3://bucket/archive, kafka://broker/topic, zankv://host:grpc/namespace or " +
	"zankv://host:grpc/namespace/partition")

// Run checks a source to its end:
//
//	a path, or file:///path         lines, as zankv-cdc tail prints them; zstd if the name ends in .zst
//	-                               lines from standard input
//	file:///folder                  an archive: a partition's folder, the one above it, or any above
//	                                that one if only one has partitions
//	s3://bucket/prefix              the same in a bucket
//	kafka://broker[,broker]/topic   all messages that the topic has when the check begins
//	zankv://node[,node]/namespace   all partitions of a namespace, or /partition of it, from the oldest
//	                                retained event to the end of the log
//
// An error means that the source couldn't be read to its end. The report then covers the part
// before it, and is nil if there is none.
func Run(ctx context.Context, source string, o Options) (*Report, error) {
	run := begin(ctx, source, &o)
	err := run.source(source)
	if err != nil && run.report.Lines == 0 {
		return nil, err
	}
	return run.end(), err
}

func (r *run) source(source string) error {
	if source == "-" {
		if r.o.Stdin == nil {
			return errors.New("verify: there is no standard input")
		}
		return r.lines(r.o.Stdin, "standard input")
	}
	scheme, _, isURI := strings.Cut(source, "://")
	if !isURI {
		return r.path(source, source)
	}
	if check, ok := sources[scheme]; ok {
		return check(r, source)
	}
	return fmt.Errorf("verify: %q: %w", source, ErrSource)
}

// sources has the check for each scheme of a URI.
var sources = map[string]func(r *run, uri string) error{
	"file": (*run).files, "s3": (*run).bucket, kafka.Scheme: (*run).topic, "zankv": (*run).live,
}

func (r *run) bucket(source string) error {
	folder, err := r.folder(source)
	if err != nil {
		return err
	}
	return r.archives(folder, source)
}

// files checks the source of a file:// URI. An archive's URI may have options and names in braces.
func (r *run) files(source string) error {
	u, err := url.Parse(source)
	if err != nil {
		return fmt.Errorf("verify: %w", err)
	}
	if info, err := os.Stat(u.Path); u.Host == "" && err == nil && !info.IsDir() {
		return r.file(u.Path)
	}
	folder, err := r.folder(source)
	if err != nil {
		return err
	}
	return r.path(folder, source)
}

// folder returns the folder that the URI of an archive names.
func (r *run) folder(uri string) (string, error) {
	return archive.Folder(uri, archive.Names{Cluster: r.o.Cluster, Namespace: r.o.Namespace, Changefeed: r.o.Changefeed})
}

func (r *run) path(path, source string) error {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("verify: %w", err)
	}
	if !info.IsDir() {
		return r.file(path)
	}
	return r.archives(path, source)
}

// archives checks the archives in a folder.
func (r *run) archives(folder, source string) error {
	readers, err := openArchive(folder)
	if err == nil && len(readers) == 0 {
		err = fmt.Errorf("verify: %s: no archive of a partition is in it (a directory as default-0, with segments)",
			source)
	}
	for i := 0; err == nil && i < len(readers); i++ {
		err = r.archive(readers[i])
	}
	return err
}

func (r *run) file(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("verify: %w", err)
	}
	defer f.Close()
	if !strings.HasSuffix(path, ".zst") {
		return r.lines(f, path)
	}
	in, err := archive.Unpack(f)
	if err != nil {
		return fmt.Errorf("verify: %s: %w", path, err)
	}
	defer in.Close()
	return r.lines(in, path)
}

// openArchive opens the archives of all partitions in a folder. The folder may be a partition's
// own, or lie some levels above the partitions'.
func openArchive(folder string) ([]*archive.Reader, error) {
	if one, err := archive.OpenFolder(folder); err == nil {
		return []*archive.Reader{one}, nil
	}
	for range maxDepth {
		found, err := archive.Partitions(folder)
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			return openAll(folder, found)
		}
		if folder, err = onlyFolder(folder); err != nil || folder == "" {
			return nil, err
		}
	}
	return nil, nil
}

// maxDepth is the maximum number of folder levels above the partitions:
// {cluster}/{namespace}/{changefeed} and one more.
const maxDepth = 5

func openAll(folder string, found []archive.Partition) (readers []*archive.Reader, err error) {
	for i, p := range found {
		if i > 0 && found[i-1].Namespace == p.Namespace && found[i-1].Number+1 != p.Number {
			return nil, fmt.Errorf("verify: %s has no archive of partition %s-%d: check the others one by one",
				folder, p.Namespace, p.Number-1)
		}
		reader, err := archive.Open(folder, p.Namespace, p.Number, archive.ReadOptions{})
		if err != nil {
			return nil, err
		}
		readers = append(readers, reader)
	}
	return readers, nil
}

// onlyFolder returns the only folder in a folder, or "" if there is none.
func onlyFolder(folder string) (string, error) {
	all, err := archive.Folders(folder)
	if err != nil {
		return "", err
	}
	switch len(all) {
	case 0:
		return "", nil
	case 1:
		return all[0], nil
	}
	return "", fmt.Errorf("verify: %s has several directories, and no partition's among them: name one of them", folder)
}

// inArchive is the location of a line in an archive.
type inArchive struct{ archive.Where }

func (w *inArchive) describe() (string, int64, int64) { return w.String(), w.Line, w.Offset }

func (r *run) archive(in *archive.Reader) error {
	if n := in.Dropped(); n > 0 && in.Damage() == nil {
		r.report.Notes = append(r.report.Notes, fmt.Sprintf("%s: %d bytes at the end of the newest segments are "+
			"ignored: they are being written, or were left unfinished; the next writer continues after %s",
			in.Path(), n, in.Newest()))
	}
	lines := in.Lines()
	defer lines.Close()
	var at inArchive
	r.last = nil
	for {
		line, where, err := lines.Next()
		if err == io.EOF {
			r.damagedEnd(in)
			r.hole(in)
			return nil
		}
		if err != nil {
			return err
		}
		at.Where = where
		if err := r.add(line, &at); err != nil {
			return err
		}
		if err := r.tick(len(line) + 1); err != nil {
			return err
		}
	}
}

// damagedEnd records damage behind the last line that an archive has returned.
func (r *run) damagedEnd(in *archive.Reader) {
	err := in.Damage()
	if err == nil {
		return
	}
	problem := Problem{Promise: event.Reliable, Position: in.Newest(), What: err.Error()}
	if r.last == nil {
		r.stray(problem)
		return
	}
	r.last.fail(problem)
}

// hole records a segment that is missing before the lines that an archive has returned. It doesn't matter if
// these lines continue the expected start.
func (r *run) hole(in *archive.Reader) {
	switch err, p := in.Hole(), r.last; {
	case err == nil:
	case p == nil:
		r.stray(Problem{Promise: event.Reliable, Position: in.Newest(), What: err.Error()})
	case p.expect.After == nil:
		p.fail(Problem{Promise: event.Reliable, Position: p.found.After, What: err.Error()})
	}
}
