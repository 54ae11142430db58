package redisstream

import (
	"fmt"
	"math"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
	"github.com/zankv/zankv/cdc/message"
)

// Schemes are the schemes of the sink's URIs: without and with encryption.
const (
	Scheme    = "redis"
	SchemeTLS = "rediss"
)

// Config is the content of a sink's URI. README.md of this package describes it.
type Config struct {
	// Hosts, host:port, are tried in this order. The nodes of a cluster name the others.
	Hosts []string
	// Stream is the name of a partition's stream.
	Stream sinkuri.Template
	// MaxLen is about how many entries a stream keeps; 0 means all.
	MaxLen   int64
	Database int
	User     string
	Password sinkuri.Secret
	TLS      sinkuri.TLS
	// StateBytes is message.Options.StateBytes.
	StateBytes int
}

// ParseURI reads redis://host:port/STREAM?option=value. It doesn't connect.
func ParseURI(uri string) (*Config, error) {
	u, err := sinkuri.Parse(uri, "6379", Scheme, SchemeTLS)
	if err != nil {
		return nil, err
	}
	o := u.Options
	c := &Config{
		Hosts: u.Hosts, Stream: sinkuri.Template(u.Name), MaxLen: o.Int("maxlen", 0, 1, math.MaxInt64), Database: int(o.Int("db", 0, 0, math.MaxInt32)),
		User: o.Text("user"), Password: o.Secret("password"), TLS: o.TLS(u.Scheme == SchemeTLS),
		StateBytes: int(o.Bytes("state-bytes", 0, 4<<10, message.MostStateBytes)),
	}
	if err := o.Err(); err != nil {
		return nil, err
	}
	if err := c.Stream.Validate(); err != nil {
		return nil, fmt.Errorf("%s: %w", u.Scheme, err)
	}
	if strings.Trim(u.Name, "/") == "" {
		return nil, fmt.Errorf("%s: want the stream's name after the host, as redis://%s/orders", u.Scheme, u.Hosts[0])
	}
	if c.User != "" && !c.Password.Given() {
		return nil, fmt.Errorf("%s: user=%s needs password-file=FILE or password-env=VARIABLE", u.Scheme, c.User)
	}
	return c, nil
}
