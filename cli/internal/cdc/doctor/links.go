package doctor

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/replay/syncer"
	"github.com/zankv/zankv/replay/viakafka"
)

const (
	// codeSkipped means that a relay has changes which are missing here, because their origin doesn't
	// send them.
	codeSkipped changefeed.Code = "origin-changes-missing"
	// codeUnconfirmed means that a target doesn't confirm the changes in a Kafka topic.
	codeUnconfirmed changefeed.Code = "target-behind"
	// codeDiverged means that keys differ from another cluster's, and take no more of its writes.
	codeDiverged changefeed.Code = "keys-diverged"
	// codeLinksUnread means that a namespace's links to other clusters can't be read.
	codeLinksUnread changefeed.Code = "links-unread"

	// skippedFor is how long a relayed change may be ahead of its origin in a healthy mesh.
	skippedFor = time.Minute
	// unconfirmedFor is the age of a checkpoint or confirmation that counts as a problem. That of an
	// idle partition gets about a minute old.
	unconfirmedFor = 3 * time.Minute
	// linksWithin limits the questions about links. They need leaders, and other findings name a
	// partition without one.
	linksWithin = 5 * time.Second
)

// Links adds what no changefeed shows about the links to other clusters: changes that only a relay
// has, diverged keys, targets that don't apply what a producer writes to Kafka, links that hold expired keys
// back, and what an application would miss after a switch. dialTarget reaches other clusters; with nil, they
// aren't asked.
func (r *Report) Links(ctx context.Context, c *client.Cluster, all []feeds.Status, now time.Time,
	dialTarget func(nodes []string) *client.Cluster,
) {
	top, err := c.Topology(ctx, "")
	if err != nil {
		return // Cluster reports that
	}
	for _, ns := range top.Namespaces {
		within, cancel := context.WithTimeout(ctx, linksWithin)
		places, err := c.Places(within, ns)
		cancel()
		if err != nil && failure.Of(err).Code == failure.NotSupported {
			return
		}
		if err != nil {
			r.add([]Finding{{
				Namespace: ns, Stage: stageCluster, Code: codeLinksUnread, Note: true,
				Reason: fmt.Sprintf("its links to other clusters, and those of later namespaces, weren't checked: %v", err),
				Action: "check that each partition has a leader",
			}})
			return
		}
		r.add(skipped(top, ns, places, now))
		r.add(unconfirmed(all, ns, places, now))
		links := namespaceLinks{top, c.String(), ns, places, all}
		r.add(links.held(now))
		r.add(links.diverged())
		r.add(links.lacks(ctx, c, dialTarget, now))
	}
}

// diverged returns a finding if the namespace has diverged keys.
func (l namespaceLinks) diverged() []Finding {
	var keys uint64
	for _, p := range l.places {
		keys += p.Diverged
	}
	if keys == 0 {
		return nil
	}
	return []Finding{{
		Namespace: l.namespace, Stage: stageCluster, Code: codeDiverged, State: changefeed.Warning,
		Reason: term.Count(keys, "key") + " diverged: another cluster has other content, and its writes are held back",
		Action: fmt.Sprintf("choose a side with conflicts apply. This lists the keys: "+
			"zankv-repair conflicts list --diverged --nodes %s --namespace %s", l.nodes, l.namespace),
	}}
}

func skipped(top *replaypb.TopologyResponse, namespace string, places []*replaypb.PlacesResponse, now time.Time,
) (found []Finding) {
	for _, s := range client.SkippedIn(places) {
		forget := clusterclient.ForgetCommand(top, s.Origin, clusterclient.DatabaseOf(top, namespace).Home)
		f := Finding{
			Namespace: namespace, Stage: stageCluster, Code: codeSkipped, State: changefeed.Warning,
			Note: now.Sub(time.Unix(0, s.Latest)) < skippedFor && now.Sub(time.Unix(0, s.Have)) < unconfirmedFor,
			Reason: fmt.Sprintf("%s has writes of %s up to %s, and they are here only up to %s",
				s.Relay, s.Origin, term.Time(s.Latest), term.Time(s.Have)),
			Action: fmt.Sprintf("check that the syncer from %s runs. If that cluster is gone for good, "+
				"a full sync from %s brings them after: %s", s.Origin, s.Relay, forget),
		}
		if s.Syncs {
			f.Action = fmt.Sprintf("a full sync from %s brings them: check that its syncer runs", s.Relay)
		}
		found = append(found, f)
	}
	return found
}

// unconfirmed returns a finding for each target that is far behind a namespace's producer.
func unconfirmed(all []feeds.Status, namespace string, places []*replaypb.PlacesResponse, now time.Time,
) (found []Finding) {
	i := slices.IndexFunc(all, func(s feeds.Status) bool {
		link, ok := viakafka.LinkOf(&s.Spec)
		return ok && !link.Inbound && s.Spec.Namespace == namespace && !s.Spec.Paused
	})
	if i < 0 {
		return nil
	}
	var targets []string
	least := map[string]int64{}
	for _, p := range places {
		for _, peer := range p.Peers {
			if _, ok := least[peer.Cluster]; !ok {
				targets, least[peer.Cluster] = append(targets, peer.Cluster), math.MaxInt64
			}
			least[peer.Cluster] = min(least[peer.Cluster], peer.Confirmed)
		}
	}
	spec := &all[i].Spec
	finding := func(since int64, format string, args ...any) Finding {
		return Finding{
			Changefeed: spec.ID, Stage: changefeed.StageSink, Code: codeUnconfirmed, State: changefeed.Warning,
			Note: now.Sub(time.Unix(0, max(since, spec.Created))) < unconfirmedFor, Reason: fmt.Sprintf(format, args...),
			Action: "check that a consumer runs in the target's data centre, and run doctor there",
		}
	}
	if len(targets) == 0 {
		return []Finding{finding(0, "no cluster has confirmed any change of the topic")}
	}
	for _, id := range targets {
		direct := func(s feeds.Status) bool { return s.Spec.ID == syncer.ChangefeedID(namespace, id) }
		f := finding(least[id], "%s has confirmed the changes only up to %s", id, term.Time(least[id]))
		if !f.Note && !slices.ContainsFunc(all, direct) {
			found = append(found, f)
		}
	}
	return found
}
