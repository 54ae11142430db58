package switchover

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/replay/viakafka"
)

// A link through Kafka is two changefeeds: a producer in the source, and a consumer in the target. The
// target's checkpoints are those of a direct link. So Kafka is asked only if the source can't be.

func linkOf(f *admin.Status) viakafka.Link {
	link, _ := viakafka.LinkOf(&f.Spec)
	return link
}

// kafkaFeeds returns a namespace's consumers of a source, or its producers if source is "".
func kafkaFeeds(all []admin.Status, namespace, source string) (found []admin.Status) {
	for _, f := range all {
		link, ok := viakafka.LinkOf(&f.Spec)
		if ok && f.Spec.Namespace == namespace && link.Inbound == (source != "") && link.Source == source {
			found = append(found, f)
		}
	}
	return found
}

// wayStates are the states of a link's changefeeds, from the worst to the best.
var wayStates = []string{WayNone, WayPaused, WayIdle, WayRuns}

// throughKafka returns the state of a namespace's link through Kafka, which is that of its worse end.
// topic is "" if the target has no consumer for it.
func throughKafka(ctx context.Context, from, to *client.Cluster, source, namespace string,
) (state, topic string, err error) {
	inbound, err := listFeeds(ctx, to, namespace)
	consumers := kafkaFeeds(inbound, namespace, source)
	if err != nil || len(consumers) == 0 {
		return WayNone, "", err
	}
	outbound, err := listFeeds(ctx, from, namespace)
	topic = linkOf(&consumers[0]).Topic
	producers := slices.DeleteFunc(kafkaFeeds(outbound, namespace, ""), func(f admin.Status) bool {
		return linkOf(&f).Topic != topic
	})
	worse := min(slices.Index(wayStates, stateOf(producers)), slices.Index(wayStates, stateOf(consumers)))
	return wayStates[worse], topic, err
}

// inspectWithin limits one look at a topic.
const inspectWithin = 15 * time.Second

// topics reads the topics of links.
type topics struct {
	// uris replace the URI of a link with the same topic.
	uris []string
	read map[string]inspected // by topic
}

type inspected struct {
	contents *viakafka.Contents
	err      error
}

// inspect returns what the topic of a link holds. It asks Kafka once for each topic.
func (t *topics) inspect(ctx context.Context, link viakafka.Link) (*viakafka.Contents, error) {
	if before, ok := t.read[link.Topic]; ok {
		return before.contents, before.err
	}
	for _, uri := range t.uris {
		if path, _, _ := strings.Cut(uri, "?"); strings.HasSuffix(path, "/"+link.Topic) {
			link.URI = uri
		}
	}
	ctx, cancel := context.WithTimeout(ctx, inspectWithin)
	defer cancel()
	c, err := viakafka.Inspect(ctx, link.URI)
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

// unapplied describes the changes of a namespace that a topic holds and a cluster lacks.
func unapplied(ctx context.Context, to *client.Cluster, source string, n *viakafka.Namespace) ([]string, error) {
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
		return !slices.ContainsFunc(has.Partitions, func(p library.Set) bool { return n.Libraries[name].Later(p[name]) })
	})
	if len(lacking) > 0 {
		all = append(all, fmt.Sprintf("the last change of %s in %s", libraries.Named(lacking), n.Name))
	}
	return all, err
}

// written returns when the producer last wrote for a namespace.
func written(n *viakafka.Namespace) (last time.Time) {
	for _, end := range n.Ends {
		if end.Written.After(last) {
			last = end.Written
		}
	}
	return last
}

// producerSilent is the time without a record after which the source of a topic counts as silent.
const producerSilent = 30 * time.Second

// inward completes the ways through Kafka whose source doesn't answer.
func (s *survey) inward(ctx context.Context) error {
	for _, to := range s.all {
		for _, f := range to.feeds {
			link := linkOf(&f)
			if !link.Inbound || s.find(link.Source) != nil {
				continue
			}
			way := s.unheardWay(link, to.id, f.Spec.Namespace)
			way.State = stateOf([]admin.Status{f})
			c, err := s.topics.inspect(ctx, link)
			if err != nil {
				way.Problem = "unknown; the topic can't be read"
				if !slices.Contains(s.Unchecked, err.Error()) {
					s.Unchecked = append(s.Unchecked, err.Error())
				}
			} else if err := s.backlog(ctx, &to, link, c, f.Spec.Namespace); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// unheardWay returns the way of a link whose source doesn't answer. It adds it if it is missing.
func (s *survey) unheardWay(link viakafka.Link, to, namespace string) *Way {
	if s.way(link.Source, to, namespace) == nil {
		s.Ways = append(s.Ways, Way{From: link.Source, To: to, Namespace: namespace, Entries: -1, Seconds: -1})
	}
	way := s.way(link.Source, to, namespace)
	way.Topic = link.Topic
	return way
}

// backlog adds what a topic holds of a namespace and isn't applied, and its namespaces without a consumer.
func (s *survey) backlog(ctx context.Context, to *known, link viakafka.Link, c *viakafka.Contents, name string) error {
	for _, one := range slices.Sorted(maps.Keys(c.Namespaces)) {
		n, arrived := c.Namespaces[one], receives(to.places[one], link.Source)
		// Another namespace may come by a link of its own.
		if one != name && (n.Home != name && arrived || len(kafkaFeeds(to.feeds, one, link.Source)) > 0) {
			continue
		}
		lacks, err := unapplied(ctx, to.peer, link.Source, n)
		if err != nil {
			return err
		}
		way := s.unheardWay(link, to.id, one)
		way.Unapplied, way.Problem = lacks, "unknown; the topic is applied"
		if len(lacks) > 0 {
			way.Problem = "unknown; " + cmp.Or(n.Unusable, "the topic has changes that aren't applied")
		}
		switch {
		case one != name && len(to.places[one]) > 0:
			s.notReplicated(way, fmt.Sprintf("%s has no consumer of %s", to.id, one))
		case !arrived && (one != name || len(lacks) > 0):
			s.notReplicated(way, whyStranded(n, to.id, to.places[one]))
		case n.Unusable != "":
			s.Unchecked = append(s.Unchecked, fmt.Sprintf("%s in %s: %s", one, to.id, n.Unusable))
		case way.State == WayRuns && time.Since(written(n)) > producerSilent:
			way.State = WayDead
		}
	}
	return nil
}

// notReplicated marks a way that carries nothing. Its namespace is at risk unless another target has it.
func (s *survey) notReplicated(way *Way, why string) {
	way.State, way.Problem = WayMissing, "everything: "+why
	copied := func(k known) bool { return k.id != way.To && receives(k.places[way.Namespace], way.From) }
	lost := Unreplicated{way.From, way.Namespace}
	if !slices.ContainsFunc(s.all, copied) && !slices.Contains(s.Unreplicated, lost) {
		s.Unreplicated = append(s.Unreplicated, lost)
	}
}
