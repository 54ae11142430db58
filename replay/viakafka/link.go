package viakafka

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/sink/registry"
)

// Is reports whether an address names a topic, and not the nodes of a cluster.
func Is(address string) bool { return strings.HasPrefix(address, kafka.Scheme+"://") }

// CheckURI returns an error if a URI can't name the topics of a link. It doesn't connect.
func CheckURI(uri string) error {
	c, err := kafka.NewRawClient(uri)
	if err != nil {
		return err
	}
	return c.Close()
}

// Link is one end of a link through Kafka, as the definition of a changefeed describes it.
type Link struct {
	// URI is the kafka:// URI that the syncer was given, and Topic the name in it.
	URI, Topic string
	// Inbound says that the changefeed belongs to a target. Source is then the source's cluster id.
	Inbound bool
	Source  string
}

// sourceOption is the option of an inbound changefeed's URI that names the source.
const sourceOption = "source"

// LinkOf returns the link that a changefeed is an end of. It returns false for other changefeeds.
func LinkOf(spec *changefeed.Spec) (Link, bool) {
	scheme, rest, _ := strings.Cut(spec.SinkURI, "://")
	if scheme != changefeed.ToKafka && scheme != changefeed.FromKafka {
		return Link{}, false
	}
	address, options := cut(rest)
	l := Link{Inbound: spec.Inbound(), Source: options.Get(sourceOption)}
	options.Del(sourceOption)
	options.Del(changefeed.SourcePartitions)
	_, l.Topic, _ = strings.Cut(address, "/")
	l.URI = join(kafka.Scheme+"://"+address, options)
	return l, true
}

// SinkURI returns the sink of the link's changefeed. partitions is their number in the source.
func (l *Link) SinkURI(partitions uint32) string {
	address, options := cut(strings.TrimPrefix(l.URI, kafka.Scheme+"://"))
	if !l.Inbound {
		return join(changefeed.ToKafka+"://"+address, options)
	}
	options.Set(sourceOption, l.Source)
	options.Set(changefeed.SourcePartitions, strconv.FormatUint(uint64(partitions), 10))
	return join(changefeed.FromKafka+"://"+address, options)
}

// SameTopic reports whether two links have the same topic and a broker in common. Their options may
// differ, because they name files of the syncers' machines.
func (l *Link) SameTopic(other *Link) bool {
	theirs := other.brokers()
	shared := func(broker string) bool { return slices.Contains(theirs, broker) }
	return l.Topic == other.Topic && slices.ContainsFunc(l.brokers(), shared)
}

func (l *Link) brokers() []string {
	hosts, _, _ := strings.Cut(strings.TrimPrefix(l.URI, kafka.Scheme+"://"), "/")
	return strings.Split(hosts, ",")
}

// Compressed returns a URI with a compression, unless it has one already.
func Compressed(uri, compression string) string {
	address, options := cut(uri)
	if !options.Has("compression") {
		options.Set("compression", compression)
	}
	return join(address, options)
}

func cut(uri string) (address string, options url.Values) {
	address, query, _ := strings.Cut(uri, "?")
	options, _ = url.ParseQuery(query) // CheckURI reports errors
	return address, options
}

func join(address string, options url.Values) string {
	if len(options) == 0 {
		return address
	}
	return address + "?" + options.Encode()
}

// Data nodes only store and show the definitions of links. They accept no scheme without a driver.
func init() {
	driver := func(registry.Options) registry.Driver { return registry.Driver{Open: openDefined} }
	registry.Register(changefeed.ToKafka, driver)
	registry.Register(changefeed.FromKafka, driver)
}

func openDefined(spec *changefeed.Spec) (changefeed.Sink, error) {
	e := &changefeed.Error{
		Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Final: true,
		What:   "only zankv-cdc sync defines and runs the ends of a link through Kafka",
		Action: "start it with a kafka:// URI as --target or --source",
	}
	link, _ := LinkOf(spec)
	if _, e.Err = kafka.ParseURI(link.URI); e.Err != nil || spec.Runner != changefeed.RunBySyncer {
		return nil, e
	}
	if !spec.Filter.IsZero() || spec.Archive != "" || spec.To != "" {
		e.What = "a link through Kafka has no filter, archive or end, because targets need every change"
		e.Action = "leave these options out"
		return nil, e
	}
	return defined{}, nil
}

// defined is the sink of a link in a data node, which never writes to it.
type defined struct{}

func (defined) Open(context.Context, changefeed.Target) (changefeed.Writer, error) {
	return nil, fmt.Errorf("a data node can't run a link through Kafka: %w", errors.ErrUnsupported)
}

func (defined) Close() error { return nil }
