package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/replay/viakafka"
)

// producerSilent is the time without a record after which the source of a topic counts as silent.
const producerSilent = 30 * time.Second

// inward completes the ways through Kafka whose source doesn't answer.
func (s *survey) inward(ctx context.Context) error {
	for _, to := range s.all {
		for _, f := range to.feeds {
			link := links.KafkaLink(&f)
			if !link.Inbound || s.find(link.Source) != nil {
				continue
			}
			way := s.unheardWay(link, to.id, f.Spec.Namespace)
			way.State = links.StateOf([]admin.Status{f})
			c, err := s.topics.Inspect(ctx, link)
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
		n, arrived := c.Namespaces[one], links.Receives(to.places[one], link.Source)
		// Another namespace may come by a link of its own.
		if one != name && (n.Home != name && arrived || len(links.KafkaFeeds(to.feeds, one, link.Source)) > 0) {
			continue
		}
		lacks, err := links.Unapplied(ctx, to.peer, link.Source, n)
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
			s.notReplicated(way, links.WhyStranded(n, to.id, to.places[one]))
		case n.Unusable != "":
			s.Unchecked = append(s.Unchecked, fmt.Sprintf("%s in %s: %s", one, to.id, n.Unusable))
		case way.State == WayRuns && time.Since(links.Written(n)) > producerSilent:
			way.State = WayDead
		}
	}
	return nil
}

// notReplicated marks a way that carries nothing. Its namespace is at risk unless another target has it.
func (s *survey) notReplicated(way *Way, why string) {
	way.State, way.Problem = WayMissing, "everything: "+why
	copied := func(k known) bool { return k.id != way.To && links.Receives(k.places[way.Namespace], way.From) }
	lost := Unreplicated{way.From, way.Namespace}
	if !slices.ContainsFunc(s.all, copied) && !slices.Contains(s.Unreplicated, lost) {
		s.Unreplicated = append(s.Unreplicated, lost)
	}
}

// unconsumed adds the namespaces that a source writes to a topic, and that no target takes.
func (s *survey) unconsumed(ctx context.Context) error {
	for _, from := range s.all {
		for _, ns := range from.top.Namespaces {
			producers := links.KafkaFeeds(from.feeds, ns, "")
			shown := slices.ContainsFunc(s.Ways, func(w Way) bool { return w.From == from.id && w.Namespace == ns })
			if len(producers) == 0 || shown || len(links.Peers(from.places[ns])) > 0 {
				continue
			}
			if risk, err := atRisk(ctx, from, ns); err != nil {
				return err
			} else if risk {
				s.Unreplicated = append(s.Unreplicated, Unreplicated{from.id, ns})
			}
		}
	}
	return nil
}
