package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
)

const (
	// rawRequests bounds a RawClient's requests to one broker, apart from its polls.
	rawRequests = 16
	// rawCodecs bounds the batches that a RawClient compresses or uncompresses at a time. zstd needs
	// several MB for each.
	rawCodecs = 4
	// firstPatience replaces patience until a broker has answered, because a wrong address is
	// likelier then than a restart.
	firstPatience = 10 * time.Second
	// loginHangUps is how often a broker closes the connection at the first request before we believe
	// that it wants a login.
	loginHangUps = 3
)

// RawClient writes and reads topics whose records the caller encodes. It has at most 24
// connections to a broker, however many topics and partitions there are. Its methods may be called
// from any goroutine.
type RawClient struct {
	config  *Config
	cluster *cluster
	buffers sync.Pool     // *buffers
	codecs  chan struct{} // a token for each codec in use
}

// NewRawClient returns a client for kafka://BROKER[,BROKER…]/TOPIC[?OPTIONS]. The options are a
// sink's, except those about changefeeds' messages. It reads the files that the URI names and
// doesn't connect. The caller closes the client.
func NewRawClient(uri string) (*RawClient, error) {
	c, err := parseRawURI(uri)
	if err != nil {
		return nil, err
	}
	cl, err := newCluster(c)
	if err != nil {
		return nil, err
	}
	if err := cl.dialer.sasl.checkSecret(); err != nil {
		return nil, err
	}
	cl.atOnce = rawRequests
	return &RawClient{config: c, cluster: cl, codecs: make(chan struct{}, rawCodecs)}, nil
}

func parseRawURI(uri string) (*Config, error) {
	u, err := sinkuri.Parse(uri, "", Scheme)
	if err != nil {
		return nil, err
	}
	if u.Name == "" {
		return nil, errors.New("kafka: the URI has no topic: want kafka://BROKER/TOPIC")
	}
	if err := validateTopic(u.Name); err != nil {
		return nil, err
	}
	for _, name := range []string{"tombstones", "heartbeat-topic"} {
		if u.Options.Has(name) {
			return nil, fmt.Errorf("kafka: option %s is only for changefeeds: leave it out", name)
		}
	}
	for _, name := range secretOptions {
		if u.Options.Has(name) {
			return nil, fmt.Errorf("kafka: option %s: everybody who lists processes would see it: "+
				"use %[1]s-file=FILE or %[1]s-env=NAME", name)
		}
	}
	c, err := ParseURI(uri)
	if err == nil && hasCompact(c.TopicConfig[configCleanup]) {
		return nil, errors.New("kafka: option topic-config.cleanup.policy: compaction removes records that " +
			"readers need: leave the option out")
	}
	return c, err
}

// Topic returns the topic that the URI names.
func (c *RawClient) Topic() string { return c.config.Template }

// Close ends the polls and closes the connections.
func (c *RawClient) Close() error { return c.cluster.Close() }

// Throttled returns an error that names the quota, if one has lately delayed the client's readers for some seconds.
func (c *RawClient) Throttled() *changefeed.Error {
	if c.cluster.poller.quota.delaying() < noticeAfter {
		return nil
	}
	return problem(errReadQuota, "the topics of %s are read slowly", c.Topic())
}

// RawNeeds says what a caller needs of a topic.
type RawNeeds struct {
	Topic string
	// Partitions is the least number of partitions.
	Partitions uint32
	// Create asks to create a missing topic, unless the URI forbids it. The topic gets Settings,
	// which the URI's override.
	Create   bool
	Settings map[string]string
	// Read and Write are the rights to check.
	Read, Write bool
}

// Open makes the checks of Check for one topic, and creates it if need says so. Otherwise a
// missing topic is ErrNoTopic.
func (c *RawClient) Open(ctx context.Context, need RawNeeds) (*RawTopic, error) {
	if err := c.Check(ctx, need); err != nil {
		return nil, err
	}
	t := &RawTopic{client: c, name: need.Topic}
	err := c.retry(ctx, func(ctx context.Context) error {
		r, err := c.cluster.lookUp(ctx, need.Topic)
		switch {
		case errors.Is(err, kafkago.UnknownTopicOrPartition) && need.Create && c.config.Create:
			return c.create(ctx, &need, false)
		case errors.Is(err, kafkago.UnknownTopicOrPartition):
			return unusable(ErrNoTopic, fmt.Sprintf("topic %s doesn't exist", need.Topic),
				"check its name, and start the process that writes it; if that may not create topics, create it "+
					"manually")
		case err != nil:
			return err
		}
		t.id, t.partitions, t.opened = r.id, r.partitions(), time.Now()
		limit, err := c.checkShape(ctx, &need, t.partitions)
		t.limit.Store(int64(limit))
		return err
	})
	if err != nil {
		return nil, c.explain(err, "opening topic %s", need.Topic)
	}
	return t, nil
}

// create is cluster.create with the settings of need. The brokers' default policy may be
// compaction, so the policy is always named.
func (c *RawClient) create(ctx context.Context, need *RawNeeds, dry bool) error {
	config := *c.config
	config.TopicConfig = map[string]string{configCleanup: "delete"}
	maps.Copy(config.TopicConfig, need.Settings)
	maps.Copy(config.TopicConfig, c.config.TopicConfig)
	return c.cluster.create(ctx, &config, need.Topic, cmp.Or(need.Partitions, 1), dry)
}

// retry repeats do while a retry can help. It gives up sooner if no broker has answered yet.
func (c *RawClient) retry(ctx context.Context, do func(context.Context) error) error {
	if !c.cluster.reached.Load() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, firstPatience)
		defer cancel()
	}
	hangUps := 0
	return retry(ctx, nil, func(ctx context.Context) error {
		err := do(ctx)
		if errors.Is(err, errLogin) && !c.cluster.reached.Load() {
			if hangUps++; hangUps == loginHangUps {
				return &authError{err}
			}
		}
		return err
	})
}
