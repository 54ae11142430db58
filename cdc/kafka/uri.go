package kafka

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
)

// Scheme is the scheme of the sink's URIs.
const Scheme = "kafka"

// Config is the content of a sink's URI:
//
//	kafka://host:port[,host:port…][/TOPIC][?option=value&…]
//
// README.md of this package lists the options.
type Config struct {
	// Brokers, host:port, are asked first. The cluster names the others.
	Brokers []string
	// Template is the topic's name with the placeholders {cluster} and {namespace}.
	Template string
	// HeartbeatTopic gets the heartbeats of a changefeed with records of state; "" means that it has none.
	HeartbeatTopic string

	Compression Compression
	TLS         TLS
	SASL        SASL
	oauth       *oauthConfig // nil without sasl=oauthbearer

	// Create says whether a missing topic is created. It then gets Replication replicas (0: the
	// broker's default) and the settings in TopicConfig.
	Create      bool
	Replication int
	TopicConfig map[string]string
	// Tombstones says whether a message without a value follows each deletion. nil means only on a
	// compacted topic.
	Tombstones *bool
	// MaxMessageBytes bounds a record batch; 0 means the topic's limit.
	MaxMessageBytes int
}

// TLS configures encryption. The files are read when the sink is created.
type TLS struct {
	On            bool
	CA, Cert, Key string // files; without CA the system's
	ServerName    string // "": the broker's host
}

// SASL configures the login. There is none if Mechanism is "".
type SASL struct {
	Mechanism, User string
	// PasswordFile or PasswordEnv names the place of the password. It is read for each connection,
	// so that it can be changed.
	PasswordFile, PasswordEnv string
}

// MinMessageBytes is the smallest value of max-message-bytes.
const MinMessageBytes = 4 << 10

// maxReplication is the largest int16, which Kafka uses here.
const maxReplication = 1<<15 - 1

// ParseURI reads a sink's URI. It doesn't connect.
func ParseURI(uri string) (*Config, error) {
	u, err := sinkuri.Parse(uri, "", Scheme)
	if err != nil {
		return nil, err
	}
	c := &Config{Brokers: u.Hosts, Template: cmp.Or(u.Name, DefaultTemplate), Compression: DefaultCompression}
	if err := validateTemplate(c.Template); err != nil {
		return nil, err
	}
	if err := c.take(u.Options); err != nil {
		return nil, err
	}
	return c, c.consistent()
}

// secretOptions exist only as NAME-file and NAME-env.
var secretOptions = []string{"password", "token", "client-secret"}

// take reads the options.
func (c *Config) take(o *sinkuri.Options) (err error) {
	o.Strict = true
	for _, name := range secretOptions {
		if o.Has(name) {
			o.Fail("option %s: a %[1]s in the URI would be kept in etcd and seen by everybody who lists "+
				"changefeeds: put it into a file on each node and say %[1]s-file=FILE, or %[1]s-env=NAME", name)
		}
	}
	if name := o.Text("compression"); o.Has("compression") {
		if c.Compression, err = parseCompression(name); err != nil {
			return err
		}
	}
	c.TLS = TLS(o.TLS(o.Bool("tls")))
	c.SASL = SASL{strings.ToLower(o.Text("sasl")), o.Text("user"), o.Text("password-file"), o.Text("password-env")}
	c.oauth = takeOAuth(o, c.SASL.Mechanism)
	c.Create = o.OneOf("create", "true", "false") == "true"
	c.Replication = int(o.Int("replication", 0, 1, maxReplication))
	if on := o.Bool("tombstones"); o.Has("tombstones") {
		c.Tombstones = &on
	}
	c.MaxMessageBytes = int(o.Bytes("max-message-bytes", 0, MinMessageBytes, maxBatchBytes))
	if c.HeartbeatTopic = o.Text("heartbeat-topic"); o.Has("heartbeat-topic") {
		if err := validateTopic(c.HeartbeatTopic); err != nil {
			return err
		}
	}
	if acks := o.Text("acks"); o.Has("acks") && acks != "all" {
		o.Fail("option acks=%s: it is always all, because a record on a single broker may be lost", acks)
	}
	c.TopicConfig = o.Family("topic-config.")
	return o.Err()
}

// consistent returns an error if options contradict each other.
func (c *Config) consistent() error {
	s := c.SASL
	needsPassword := s.Mechanism != "" && s.Mechanism != saslOAuth
	switch {
	case c.HeartbeatTopic == c.Template:
		return fmt.Errorf("kafka: heartbeat-topic=%s: want another topic than that of the records", c.HeartbeatTopic)
	case !needsPassword && s.User+s.PasswordFile+s.PasswordEnv != "":
		return fmt.Errorf("kafka: user and password-… need sasl=%s, %s or %s", saslPlain, saslScram256, saslScram512)
	case !needsPassword:
		return nil
	case !slices.Contains(mechanisms, s.Mechanism):
		return fmt.Errorf("kafka: sasl=%s: want one of %s", s.Mechanism, strings.Join(mechanisms, ", "))
	case s.User == "":
		return fmt.Errorf("kafka: sasl=%s needs user=NAME", s.Mechanism)
	case (s.PasswordFile == "") == (s.PasswordEnv == ""):
		return fmt.Errorf("kafka: sasl=%s needs password-file=FILE or password-env=NAME, one of them", s.Mechanism)
	}
	return nil
}
