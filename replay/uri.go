package replay

import (
	"cmp"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
)

// Scheme is the scheme of the sink's URIs.
const Scheme = "zankv"

// Defaults and limits of the URI's options.
const (
	DefaultRangeBytes = 1 << 20
	minRangeBytes     = 64 << 10
	maxRangeBytes     = 8 << 20
	DefaultIdle       = 10 * time.Second
	minIdle           = time.Second
	maxIdle           = 10 * time.Minute
)

// Config is the parsed URI of a sink:
//
//	zankv://host:port[,host:port…][?option=value&…]
type Config struct {
	// Nodes are the gRPC addresses (host:port) of any nodes of the target.
	Nodes []string
	// Namespace is the target's namespace; "" means the source's name.
	Namespace string
	// Bandwidth limits the bytes a second on the wire of all partitions of a sink in one process. 0
	// means no limit.
	Bandwidth int64
	// Zstd turns on compression wherever the line is distant, narrow or limited by Bandwidth.
	Zstd bool
	// RangeBytes is the size, before compression, up to which a range grows on a busy sublink.
	// A larger event goes alone.
	RangeBytes int
	// Idle is how often an idle target partition gets a new checkpoint without changes.
	Idle time.Duration
	// TLS says whether a node connects to the target with TLS. With nil its cluster's mode decides.
	TLS *bool
}

// ParseURI parses a sink's URI. It doesn't connect.
func ParseURI(uri string) (*Config, error) {
	u, err := sinkuri.Parse(uri, "", Scheme)
	if err != nil {
		return nil, err
	}
	o := u.Options
	o.Strict = true
	if u.Name != "" {
		o.Fail("the URI has a path, /%.40s: write the target's namespace as ?namespace=NAME", u.Name)
	}
	if o.Has("password") || o.Has("user") {
		o.Fail("no user or password is needed here, and everybody who lists changefeeds would see it")
	}
	c := &Config{
		Namespace:  o.Text("namespace"),
		Bandwidth:  o.Bytes("bandwidth", 0, 0, 1<<40),
		Zstd:       o.OneOf("compression", "zstd", "none") == "zstd",
		RangeBytes: int(o.Bytes("range-bytes", DefaultRangeBytes, minRangeBytes, maxRangeBytes)),
		Idle:       o.Duration("idle", DefaultIdle, minIdle, maxIdle),
	}
	if wanted := o.Bool("tls"); o.Has("tls") {
		c.TLS = &wanted
	}
	if c.Namespace == "" && o.Has("namespace") {
		o.Fail("option namespace: want a name")
	}
	if err := o.Err(); err != nil {
		return nil, err
	}
	for _, node := range u.Hosts {
		if !slices.Contains(c.Nodes, node) {
			c.Nodes = append(c.Nodes, node)
		}
	}
	return c, nil
}

// namespaceFor returns the target's namespace for a source namespace.
func (c *Config) namespaceFor(source string) string { return cmp.Or(c.Namespace, source) }
