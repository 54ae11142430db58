package archive

import (
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/s3"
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
// bytes, or have the suffix KiB, MiB, GiB or TiB. Ages have the syntax of time.ParseDuration.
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
		return Config{}, fmt.Errorf("archive: %q: want file:///folder", uri)
	case u.Host != "" || u.User != nil || u.Opaque != "":
		return Config{}, fmt.Errorf("archive: %q: want three slashes and a path from the root, as file:///var/archive", uri)
	case u.Fragment != "":
		return Config{}, fmt.Errorf("archive: %q: write # in a folder's name as %%23", uri)
	}
	c := Config{Folder: filepath.Clean(u.Path), Compression: None, SegmentBytes: DefaultSegmentBytes, SegmentAge: DefaultSegmentAge}
	if !filepath.IsAbs(c.Folder) || c.Folder == "/" {
		return Config{}, fmt.Errorf("archive: folder %q: want a path from the root, and not the root itself", c.Folder)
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
	c := Config{Bucket: at, Compression: Zstd, SegmentBytes: DefaultBucketSegmentBytes, SegmentAge: DefaultSegmentAge, UploadEvery: DefaultUploadEvery}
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
	for name, values := range options {
		if len(values) != 1 {
			return fmt.Errorf("archive: %s is given %d times", name, len(values))
		}
		if err := c.set(name, values[0]); err != nil {
			return fmt.Errorf("archive: %s=%s: %w", name, values[0], err)
		}
	}
	return c.check()
}

func (c *Config) set(name, value string) (err error) {
	switch name {
	case "compression":
		c.Compression = Compression(value)
		if c.Compression != None && c.Compression != Zstd {
			return fmt.Errorf("want %s or %s", None, Zstd)
		}
	case "segment-bytes":
		c.SegmentBytes, err = parseBytes(value)
	case "segment-age":
		c.SegmentAge, err = time.ParseDuration(value)
	case "keep-bytes":
		c.KeepBytes, err = parseBytes(value)
	case "keep-age":
		c.KeepAge, err = time.ParseDuration(value)
	case "upload-every":
		if !c.inBucket() {
			return fmt.Errorf("that is for s3:// only: a folder gets every change at once")
		}
		c.UploadEvery, err = time.ParseDuration(value)
	default:
		return fmt.Errorf("there is no such option: want compression, segment-bytes, segment-age, keep-bytes, keep-age")
	}
	return err
}

func (c *Config) check() error {
	switch {
	case c.inBucket() && c.SegmentBytes > maxBucketSegmentBytes:
		return fmt.Errorf("archive: segment-bytes of %d: want at most 64MiB in a bucket", c.SegmentBytes)
	case c.inBucket() && (c.UploadEvery < minUploadEvery || c.UploadEvery > maxUploadEvery):
		return fmt.Errorf("archive: upload-every %s: want %s to %s", c.UploadEvery, minUploadEvery, maxUploadEvery)
	case c.SegmentBytes < minSegmentBytes || c.SegmentBytes > maxSegmentBytes:
		return fmt.Errorf("archive: segment-bytes of %d: want 4KiB to 16GiB", c.SegmentBytes)
	case c.SegmentAge < minSegmentAge:
		return fmt.Errorf("archive: segment-age %s: want at least %s", c.SegmentAge, minSegmentAge)
	case c.KeepBytes < 0 || c.KeepBytes > 0 && c.KeepBytes < c.SegmentBytes:
		return fmt.Errorf("archive: keep-bytes of %d: want 0 (keep all) or at least a segment's %d", c.KeepBytes, c.SegmentBytes)
	case c.KeepAge < 0 || c.KeepAge > 0 && c.KeepAge < c.SegmentAge:
		return fmt.Errorf("archive: keep-age %s: want 0 (keep all) or at least a segment's %s", c.KeepAge, c.SegmentAge)
	}
	return nil
}

var units = []struct {
	suffix string
	shift  uint
}{{"KiB", 10}, {"MiB", 20}, {"GiB", 30}, {"TiB", 40}}

// parseBytes reads a size such as 67108864 or 64MiB.
func parseBytes(s string) (int64, error) {
	digits, shift := s, uint(0)
	for _, u := range units {
		if rest, ok := strings.CutSuffix(s, u.suffix); ok {
			digits, shift = rest, u.shift
		}
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n < 0 || n > (1<<62)>>shift {
		return 0, fmt.Errorf("want a number of bytes, as 67108864, 64MiB or 2GiB")
	}
	return n << shift, nil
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
			bad = fmt.Errorf("archive: %s in %s: %q is no name for a folder", brace, path, name)
		}
		return name
	})
	return folder, bad
}
