package archive

import (
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
)

// Compression is the compression of finished segments.
type Compression string

const (
	None Compression = "none"
	Zstd Compression = "zstd"
)

// Defaults of a Config.
const (
	DefaultSegmentBytes = 64 << 20
	DefaultSegmentAge   = 24 * time.Hour
	// In a bucket, segments are smaller, because they are merged in memory.
	DefaultBucketSegmentBytes = 16 << 20
	DefaultUploadEvery        = 5 * time.Second
)

// Limits of a Config. A segment mustn't be so large that skipping it takes a reader too long, nor
// so small that the folder gets too many files.
const (
	minSegmentBytes = 4 << 10
	maxSegmentBytes = 16 << 30
	minSegmentAge   = time.Second

	maxBucketSegmentBytes = 64 << 20
	minUploadEvery        = 100 * time.Millisecond
	maxUploadEvery        = 10 * time.Minute
)

// Config is the content of a file:// or s3:// URI.
type Config struct {
	// Folder is the absolute path above the partitions' folders. It may contain the placeholders
	// {cluster}, {namespace} and {changefeed}. It is empty for an archive in a bucket.
	Folder string
	// Bucket is the location above the partitions', instead of Folder. Its prefix may contain the
	// same placeholders.
	Bucket s3.Location
	// UploadEvery is the pause between two uploads of a partition that has few changes. They are
	// lost if the whole cluster is destroyed before the upload.
	UploadEvery time.Duration
	Compression Compression
	// The next segment begins when the current one has SegmentBytes or is SegmentAge old, whichever
	// comes first.
	SegmentBytes int64
	SegmentAge   time.Duration
	// KeepBytes and KeepAge limit the size and age of a partition's archive: the oldest segments
	// beyond them are removed. 0 means no limit.
	KeepBytes int64
	KeepAge   time.Duration
}

// Names are the values of a folder's placeholders.
type Names struct {
	Cluster, Namespace, Changefeed string
}

var placeholder = regexp.MustCompile(`\{[^{}]*\}`)

// ParseURI reads file:///folder[/{cluster}/{namespace}/{changefeed}] with the options
// compression=none|zstd, segment-bytes, segment-age, keep-bytes and keep-age. Sizes are numbers of
// bytes, or have a unit, as in 10M or 1.5GiB. Ages have a unit, as in 90s, 36h or 7d.
// Unknown options are errors.
//
// s3://bucket/prefix has the same placeholders and options, besides upload-every and those of
// s3.Parse.
func ParseURI(uri string) (Config, error) {
	if s3.Is(uri) {
		return parseBucket(uri)
	}
	u, err := url.Parse(uri)
	if err != nil {
		return Config{}, fmt.Errorf("archive: %w", err)
	}
	switch {
	case u.Scheme != "file":
		return Config{}, fmt.Errorf("archive: %q: want file:///directory", uri)
	case u.Host != "" || u.User != nil || u.Opaque != "":
		return Config{}, fmt.Errorf("archive: %q: want three slashes and a path from the root, as file:///var/archive", uri)
	case u.Fragment != "":
		return Config{}, fmt.Errorf("archive: %q: write # in a directory's name as %%23", uri)
	}
	c := Config{Folder: filepath.Clean(u.Path), Compression: None, SegmentBytes: DefaultSegmentBytes}
	if !filepath.IsAbs(c.Folder) || c.Folder == "/" {
		return Config{}, fmt.Errorf("archive: directory %q: want a path from the root, and not the root itself",
			c.Folder)
	}
	options, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return Config{}, fmt.Errorf("archive: %q: %w", uri, err)
	}
	return c, c.take(options)
}

func parseBucket(uri string) (Config, error) {
	at, options, err := s3.Parse(uri)
	if err != nil {
		return Config{}, fmt.Errorf("archive: %w", err)
	}
	c := Config{Bucket: at, Compression: Zstd, SegmentBytes: DefaultBucketSegmentBytes}
	return c, c.take(options)
}

// inBucket reports whether the archive is in a bucket.
func (c *Config) inBucket() bool { return c.Bucket.Bucket != "" }

// take reads the options and checks everything.
func (c *Config) take(options url.Values) error {
	for _, name := range placeholder.FindAllString(c.Folder+c.Bucket.Prefix, -1) {
		if name != "{cluster}" && name != "{namespace}" && name != "{changefeed}" {
			return fmt.Errorf("archive: %s in %s: want {cluster}, {namespace} or {changefeed}", name, c.Folder+c.Bucket.Prefix)
		}
	}
	o := sinkuri.NewOptions("archive", options)
	o.Strict = true
	compression := Compression(o.OneOf("compression", string(None), string(Zstd)))
	if o.Has("compression") {
		c.Compression = compression
	}
	largest := int64(maxSegmentBytes)
	if c.inBucket() {
		largest = maxBucketSegmentBytes
		c.UploadEvery = o.Duration("upload-every", DefaultUploadEvery, minUploadEvery, maxUploadEvery)
	} else if o.Has("upload-every") {
		o.Fail("upload-every is for s3:// only: a directory gets every change at once")
	}
	c.SegmentBytes = o.Bytes("segment-bytes", c.SegmentBytes, minSegmentBytes, largest)
	c.SegmentAge = o.Duration("segment-age", DefaultSegmentAge, minSegmentAge, sinkuri.Forever)
	if c.KeepBytes = o.Bytes("keep-bytes", 0, 0, 1<<62); c.KeepBytes != 0 && c.KeepBytes < c.SegmentBytes {
		o.Fail("keep-bytes of %d: want 0 (keep all) or at least a segment's %d", c.KeepBytes, c.SegmentBytes)
	}
	if c.KeepAge = o.Duration("keep-age", 0, 0, sinkuri.Forever); c.KeepAge != 0 && c.KeepAge < c.SegmentAge {
		o.Fail("keep-age %s: want 0 (keep all) or at least a segment's %s", c.KeepAge, c.SegmentAge)
	}
	return o.Err()
}

// Place fills in the placeholders. It returns a path, or the s3:// URI of a location in a bucket. It
// returns an error if a value can't be one element of a path.
func (c Config) Place(n Names) (string, error) {
	if !c.inBucket() {
		return fill(c.Folder, n)
	}
	at, err := c.Bucket, error(nil)
	at.Prefix, err = fill(c.Bucket.Prefix, n)
	return at.String(), err
}

func fill(path string, n Names) (string, error) {
	var bad error
	folder := placeholder.ReplaceAllStringFunc(path, func(brace string) string {
		name := map[string]string{"{cluster}": n.Cluster, "{namespace}": n.Namespace, "{changefeed}": n.Changefeed}[brace]
		if name == "" || name == "." || name == ".." || strings.ContainsAny(name, "/\x00") {
			bad = fmt.Errorf("archive: %s in %s: %q is no name for a directory", brace, path, name)
		}
		return name
	})
	return folder, bad
}
