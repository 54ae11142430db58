package parquet

import (
	"net/url"
	"time"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
	"github.com/zankv/zankv/cdc/message"
)

// Config is the content of a sink's URI. README.md of this package describes it.
type Config struct {
	// At is the location above the partitions' folders. Its prefix is a sinkuri.Template.
	At s3.Location
	// UploadEvery is the least time between two files that aren't full.
	UploadEvery time.Duration
	// StateBytes is message.Options.StateBytes.
	StateBytes int
}

// Is reports whether an s3:// URI is meant for this sink, and not for an archive.
func Is(uri string) bool {
	u, err := url.Parse(uri)
	return err == nil && u.Query().Has("format")
}

// ParseURI reads s3://bucket/prefix?format=parquet, with upload-every and the options of s3.Parse. It
// doesn't connect.
func ParseURI(uri string) (Config, error) {
	at, rest, err := s3.Parse(uri)
	if err == nil {
		err = sinkuri.Template(at.Prefix).Validate()
	}
	if err != nil {
		return Config{}, err
	}
	o := sinkuri.NewOptions("s3", rest)
	o.OneOf("format", "parquet")
	return Config{At: at, UploadEvery: o.Duration("upload-every", time.Minute, time.Millisecond, 10*time.Minute),
		StateBytes: int(o.Bytes("state-bytes", 0, 4<<10, message.MostStateBytes))}, o.Err()
}
