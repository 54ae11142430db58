package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/event"
)

// ReadOptions fill in the braces in a URI, besides the namespace.
type ReadOptions struct {
	Cluster, Changefeed string
}

// Reader reads the archive of one partition as it was when it was opened. Later writes aren't
// visible. Its methods may be called from any goroutine.
type Reader struct {
	folder folder
	parts  []part
	// end is the archive's last position. dropped is the number of bytes after it.
	end     event.Position
	dropped int64
	damage  error
	hole    error
	last    []byte // the last line; nil if there is none
}

// Open opens a partition's archive. uri is the sink's URI or the path of its folder. If the archive
// has nothing of the partition, the error is fs.ErrNotExist.
func Open(uri, namespace string, partition uint32, o ReadOptions) (*Reader, error) {
	above, err := Folder(uri, Names{Cluster: o.Cluster, Namespace: namespace, Changefeed: o.Changefeed})
	if err != nil {
		return nil, badSource(err)
	}
	return OpenFolder(s3.Join(above, folderOf(namespace, partition)))
}

// Folder returns the folder that a URI or path names. For an archive in a bucket, it is an s3://
// URI without the sink's options.
func Folder(uri string, n Names) (string, error) {
	if strings.HasPrefix(uri, "/") {
		return Config{Folder: filepath.Clean(uri)}.Place(n)
	}
	cfg, err := ParseURI(uri)
	if err != nil {
		return "", err
	}
	return cfg.Place(n)
}

// Partitions returns the partitions that have archives in a folder, in order. The folder is given by
// its path or s3:// URI.
func Partitions(folder string) ([]Partition, error) {
	names, err := foldersIn(folder)
	if err != nil {
		return nil, err
	}
	var out []Partition
	for _, name := range names {
		p, ok := parseFolder(name)
		if !ok {
			continue
		}
		d, err := folderAt(context.Background(), s3.Join(folder, name))
		if err != nil {
			return nil, fmt.Errorf("archive: %w", err)
		}
		inside, err := d.fs.List(d.path)
		if err != nil {
			return nil, fmt.Errorf("archive: %w", err)
		}
		if len(segmentsOf(inside)) > 0 {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, func(a, b Partition) int {
		return cmp.Or(strings.Compare(a.Namespace, b.Namespace), int(a.Number)-int(b.Number))
	})
	return out, nil
}

// foldersIn returns the names of the folders in a folder.
func foldersIn(folder string) (names []string, err error) {
	if s3.Is(folder) {
		b, err := openBucket(folder, readPatience)
		if err != nil {
			return nil, fmt.Errorf("archive: %w", err)
		}
		entries, err := b.List(context.Background(), "")
		if err != nil {
			return nil, fmt.Errorf("archive: %w", err)
		}
		for _, e := range entries {
			if e.Folder {
				names = append(names, e.Name)
			}
		}
		return names, nil
	}
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, fmt.Errorf("archive: %w", err)
	}
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

func openIn(d folder) (*Reader, error) {
	d.readOnly = true
	r := &Reader{folder: d}
	path := d.path
	parts, rest, err := r.folder.list()
	if err == nil && len(parts) == 0 {
		err = os.ErrNotExist
	}
	if err != nil {
		return nil, unread(err, path+" has no segments that can be read")
	}
	end, err := r.folder.findTail(parts)
	if err != nil {
		err = &EndError{Modified: parts[len(parts)-1].modified, Err: err}
		return nil, unread(err, "the end of "+path+" can't be read")
	}
	r.parts, r.end, r.dropped, r.last = end.parts, end.position, end.dropped, end.line
	r.damage, r.hole = end.damage, d.holeBefore(&parts[0], rest)
	return r, nil
}

// Newest returns the archive's last position: of an event, a heartbeat or a snapshot. Dropped
// returns the number of bytes after that, which an owner is writing or left unfinished. They aren't
// part of the stream, and the next owner continues before them.
func (r *Reader) Newest() event.Position { return r.end }
func (r *Reader) Dropped() int64         { return r.dropped }

// Damage returns an error if the dropped bytes are more than an unfinished write. Events that were
// acknowledged may be among them, unless a power failure has hit before their sync.
func (r *Reader) Damage() error { return r.damage }

// Where locates a line: the file, the number of the line from 1, and the byte in the file's
// unpacked content.
type Where struct {
	File   string
	Line   int64
	Offset int64
}

func (w Where) String() string { return fmt.Sprintf("%s, line %d (byte %d)", w.File, w.Line, w.Offset) }

// Lines reads the archive's lines in order. It is for one goroutine.
type Lines struct {
	r       *Reader
	next    int // index of the next part
	content *content
	in      *splitter
	at      Where
}

// Lines begins with the oldest line.
func (r *Reader) Lines() *Lines { return &Lines{r: r} }

// Next returns the next line without its line feed, and its place. At the archive's end it returns
// io.EOF. The line is valid until the next call. Other errors are *changefeed.Error.
func (l *Lines) Next() ([]byte, Where, error) {
	for {
		if l.content == nil {
			if l.next == len(l.r.parts) {
				return nil, Where{}, io.EOF
			}
			if err := l.open(); err != nil {
				return nil, Where{}, err
			}
		}
		line, at, err := l.in.next()
		if err == nil {
			l.at.Line++
			l.at.Offset = at
			return line[:len(line)-1], l.at, nil
		}
		if err := l.ended(err); err != nil {
			return nil, Where{}, err
		}
	}
}

func (l *Lines) open() error {
	p := &l.r.parts[l.next]
	c, err := l.r.folder.read(p, 0)
	if notExist(err) {
		return unread(err, p.name()+" was removed meanwhile, as keep-bytes or keep-age want it: open the archive again")
	}
	if err != nil {
		return unread(err, p.name()+" can't be read in "+l.r.folder.path)
	}
	l.content, l.in, l.at = c, newSplitter(c, 0), Where{File: l.r.folder.file(p.name())}
	return nil
}

// ended checks that a segment wasn't shorter than its part of the stream, and moves on to the next
// one.
func (l *Lines) ended(err error) error {
	p := &l.r.parts[l.next]
	switch {
	case unavailable(err):
		return unread(err, l.at.File+" can't be read")
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		if l.in.offset != p.bytes || err != io.EOF {
			return corrupt("%s ends after %d bytes, and in a line or before the %d that were written", l.at.File, l.in.offset, p.bytes)
		}
	default:
		return corrupt("%s can't be read at byte %d: %v", l.at.File, l.in.offset, err)
	}
	l.next++
	return l.Close()
}

// Close closes the current segment.
func (l *Lines) Close() error {
	if l.content == nil {
		return nil
	}
	err := l.content.Close()
	l.content = nil
	return unread(err, l.at.File+" can't be closed")
}

// OpenFolder opens the archive in a partition's own folder, given by its path or s3:// URI.
func OpenFolder(folder string) (*Reader, error) {
	d, err := folderAt(context.Background(), folder)
	if err != nil {
		return nil, unread(err, "the archive can't be opened")
	}
	return openIn(d)
}

// Path returns the partition's folder.
func (r *Reader) Path() string { return r.folder.path }
