package links

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/replay/viakafka"
)

// A link through Kafka is two changefeeds: a producer in the source, and a consumer in the target. The
// target's checkpoints are those of a direct link. So Kafka is asked only if the source can't be.

// KafkaLink returns the link through Kafka of which a changefeed is an end, or the zero Link.
func KafkaLink(f *admin.Status) viakafka.Link {
	link, _ := viakafka.LinkOf(&f.Spec)
	return link
}

// KafkaFeeds returns a namespace's consumers of a source, or its producers if source is "".
func KafkaFeeds(all []admin.Status, namespace, source string) (found []admin.Status) {
	for _, f := range all {
		link, ok := viakafka.LinkOf(&f.Spec)
		if ok && f.Spec.Namespace == namespace && link.Inbound == (source != "") && link.Source == source {
			found = append(found, f)
		}
	}
	return found
}

// wayStates are the states of a link's changefeeds, from the worst to the best.
var wayStates = []string{None, Paused, Idle, Runs}

// ThroughKafka returns the state of a namespace's link through Kafka, which is that of its worse end.
// topic is "" if the target has no consumer for it.
func (l Link) ThroughKafka(ctx context.Context, namespace string) (state, topic string, err error) {
	inbound, err := ListFeeds(ctx, l.To.Cluster, namespace)
	consumers := KafkaFeeds(inbound, namespace, l.From.ID)
	if err != nil || len(consumers) == 0 {
		return None, "", err
	}
	outbound, err := ListFeeds(ctx, l.From.Cluster, namespace)
	topic = KafkaLink(&consumers[0]).Topic
	producers := slices.DeleteFunc(KafkaFeeds(outbound, namespace, ""), func(f admin.Status) bool {
		return KafkaLink(&f).Topic != topic
	})
	worse := min(slices.Index(wayStates, StateOf(producers)), slices.Index(wayStates, StateOf(consumers)))
	return wayStates[worse], topic, err
}

// inspectWithin limits one look at a topic.
const inspectWithin = 15 * time.Second

// Topics reads the topics of links.
type Topics struct {
	// URIs replace the URI of a link with the same topic.
	URIs []string
	read map[string]inspected // by topic
}

type inspected struct {
	contents *viakafka.Contents
	err      error
}

// Inspect returns what the topic of a link holds. It asks Kafka once for each topic.
func (t *Topics) Inspect(ctx context.Context, link viakafka.Link) (*viakafka.Contents, error) {
	if before, ok := t.read[link.Topic]; ok {
		return before.contents, before.err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectWithin)
	defer cancel()
	var c *viakafka.Contents
	uri, err := t.uriOf(link)
	if err == nil {
		c, err = viakafka.Inspect(ctx, uri)
	}
	if err == nil && c.Source != link.Source {
		err = fmt.Errorf("it belongs to cluster %s", c.Source)
	}
	if err != nil {
		c, err = nil, fmt.Errorf("topic %s of %s can't be read: %v", link.Topic, link.Source, err)
	}
	if t.read == nil {
		t.read = map[string]inspected{}
	}
	t.read[link.Topic] = inspected{c, err}
	return c, err
}

// uriOf returns the URI with which this machine reads a link's topic. A syncer has chosen the link's brokers, and
// the files and variables that they get. So the link's own URI serves only if it names no secret.
func (t *Topics) uriOf(link viakafka.Link) (string, error) {
	for _, uri := range slices.Backward(t.URIs) {
		if path, _, _ := strings.Cut(uri, "?"); strings.HasSuffix(path, "/"+link.Topic) {
			return uri, nil
		}
	}
	c, err := kafka.ParseURI(link.URI)
	if err == nil && c.UsesSecrets() {
		err = errors.New("the link logs in with a secret of the syncer's machine, and --kafka has no URI for it")
	}
	return link.URI, err
}

// Unapplied describes the changes of a namespace that a topic holds and a cluster lacks.
func Unapplied(ctx context.Context, to *client.Cluster, source string, n *viakafka.Namespace) ([]string, error) {
	top, err := to.Topology(ctx, n.Name)
	if err != nil && failure.Of(err).Code == failure.NotFound {
		return n.Unapplied(source, "", nil), nil
	}
	if err != nil {
		return nil, err
	}
	places, err := to.Places(ctx, n.Name)
	if err != nil {
		return nil, err
	}
	all := n.Unapplied(source, top.Hash, places)
	if len(n.Libraries) == 0 {
		return all, nil
	}
	live, err := contents.Open(ctx, to, n.Name)
	if err != nil {
		return nil, err
	}
	has, err := contents.LibrariesOf(ctx, live)
	lacking := slices.DeleteFunc(n.Libraries.Names(), func(name string) bool {
		return !slices.ContainsFunc(has.Partitions,
			func(p library.Set) bool { return n.Libraries[name].Later(p[name]) })
	})
	if len(lacking) > 0 {
		all = append(all, fmt.Sprintf("the last change of %s in %s", libraries.Named(lacking), n.Name))
	}
	return all, err
}

// Written returns when the producer last wrote for a namespace.
func Written(n *viakafka.Namespace) (last time.Time) {
	for _, end := range n.Ends {
		if end.Written.After(last) {
			last = end.Written
		}
	}
	return last
}
