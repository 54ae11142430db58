package jetstream

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
	"github.com/zankv/zankv/cdc/message"
)

// Scheme is the scheme of the sink's URIs.
const Scheme = "nats"

// Config is the content of a sink's URI. README.md of this package describes it.
type Config struct {
	// Hosts, host:port, are tried in this order.
	Hosts   []string
	Subject sinkuri.Template

	// Create says that a missing stream is created, with the following settings. 0 means no limit.
	Create   bool
	Replicas int
	MaxAge   time.Duration
	MaxBytes int64

	User            string
	Password, Token sinkuri.Secret
	Credentials     string // a file that `nsc` writes
	TLS             sinkuri.TLS
	// StateBytes is message.Options.StateBytes.
	StateBytes int
}

// ParseURI reads nats://host:port/SUBJECT?option=value. It doesn't connect.
func ParseURI(uri string) (*Config, error) {
	u, err := sinkuri.Parse(uri, "4222", Scheme)
	if err != nil {
		return nil, err
	}
	o := u.Options
	c := &Config{
		Hosts: u.Hosts, Subject: sinkuri.Template(u.Name),
		Create: o.OneOf("create", "true", "false") == "true", Replicas: int(o.Int("replicas", 1, 1, 5)),
		MaxAge:   o.Duration("max-age", 0, time.Second, 100*365*24*time.Hour),
		MaxBytes: o.Bytes("max-bytes", 0, 1<<20, 1<<60),
		User:     o.Text("user"), Password: o.Secret("password"), Token: o.Secret("token"),
		Credentials: o.Text("creds"), TLS: o.TLS(o.Bool("tls")),
		StateBytes: int(o.Bytes("state-bytes", 0, 4<<10, message.MostStateBytes)),
	}
	if err := o.Err(); err != nil {
		return nil, err
	}
	if (c.User != "") != c.Password.Given() {
		return nil, errors.New("nats: a login needs both user=NAME and password-file=FILE (or password-env=VARIABLE)")
	}
	if err := c.Subject.Validate(); err != nil {
		return nil, fmt.Errorf("nats: %w", err)
	}
	_, err = c.subject(sinkuri.Names{Cluster: "c", Namespace: "n", Changefeed: "f"})
	return c, err
}

// subject returns the subject of a partition.
func (c *Config) subject(n sinkuri.Names) (string, error) {
	s := c.Subject.Fill(n, ".")
	for token := range strings.SplitSeq(s, ".") {
		if token == "" || strings.ContainsAny(token, "*> \t\r\n") {
			return "", fmt.Errorf("nats: subject %q: want words with dots between them, as nats://host/orders.changes", s)
		}
	}
	return s, nil
}

// streamName returns the name of the stream that is created for a subject.
func streamName(subject string) string {
	return strings.Map(func(r rune) rune {
		if r == '.' || r == '/' || r == '\\' {
			return '_'
		}
		return r
	}, subject)
}
