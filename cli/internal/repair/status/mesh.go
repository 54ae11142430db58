package status

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/links"
)

// This file has the parts of a Standing that need more than two clusters.

// Gap describes changes of a cluster that one survivor has and another one lacks, while they don't
// come from that cluster itself.
type Gap struct {
	Cluster   string `json:"cluster"` // the one that lacks them
	Namespace string `json:"namespace"`
	Origin    string `json:"origin"`
	Holder    string `json:"holder"`
	// Cluster has the changes of Origin up to Have, and Holder up to Latest (ns since 1970).
	Have   int64 `json:"have"`
	Latest int64 `json:"latest"`
	// Certain: there are such changes. Otherwise the origin may have made none in that time.
	Certain bool   `json:"certain"`
	Action  string `json:"action"`
}

// relayed describes the ways that lead through other clusters. Their lag is the sum over the links.
func (s *survey) relayed() {
	for _, to := range s.all {
		for _, ns := range to.top.Namespaces {
			for _, o := range client.Relayed(to.places[ns]) {
				s.relayedWay(to.id, ns, o)
			}
		}
	}
}

func (s *survey) relayedWay(to, namespace string, o *replaypb.Origin) {
	way := Way{From: o.Cluster, To: to, Namespace: namespace, State: WayRelayed, Via: o.Via, Until: o.Time}
	path := slices.Concat([]string{o.Cluster}, o.Via, []string{to})
	for i := range path[1:] {
		link := s.way(path[i], path[i+1], namespace)
		if !link.carries() || o.Time == 0 {
			way.Entries, way.Seconds = -1, -1
			break
		}
		way.Entries += link.Entries
	}
	if way.Entries > 0 {
		way.Seconds = max(0, time.Since(time.Unix(0, o.Time)).Seconds())
	}
	switch direct := s.way(o.Cluster, to, namespace); {
	case direct == nil:
		s.Ways = append(s.Ways, way)
	case direct.State == WayNone && !direct.carries():
		*direct = way
	}
}

// outward adds the ways into clusters that don't answer, as far as their sources know them.
func (s *survey) outward() {
	many := s.many()
	for _, from := range s.all {
		for _, ns := range from.top.Namespaces {
			for _, id := range links.Peers(from.places[ns]) {
				if s.find(id) != nil {
					continue
				}
				way := Way{
					From: from.id, To: id, Namespace: ns, State: WayUnheard, Entries: -1, Seconds: -1,
					Until: confirmedBy(from.places[ns], id),
				}
				direct := func(f admin.Status) bool { return f.Spec.Namespace == ns && links.NamedFor(&f.Spec, id) }
				if producers := links.KafkaFeeds(from.feeds, ns, ""); len(producers) > 0 &&
					!slices.ContainsFunc(from.feeds, direct) {
					way.State, way.Topic = links.StateOf(producers), links.KafkaLink(&producers[0]).Topic
				}
				if many || way.Topic != "" {
					s.Ways = append(s.Ways, way)
				}
			}
		}
	}
}

// confirmedBy returns the time up to which a peer has confirmed the changes of all partitions.
func confirmedBy(places []*replaypb.PlacesResponse, peer string) int64 {
	least := int64(math.MaxInt64)
	for _, p := range places {
		i := slices.IndexFunc(p.Peers, func(one *replaypb.Peer) bool { return one.Cluster == peer })
		if i < 0 {
			return 0
		}
		least = min(least, p.Peers[i].Confirmed)
	}
	return least
}

// unlinked drops the rows of clusters without a link between them, unless clients write to the source.
func (s *survey) unlinked() {
	if !s.many() {
		return
	}
	none := func(w *Way) bool {
		return w.State == WayNone && !slices.Contains(links.Senders(s.find(w.To).places[w.Namespace], w.Namespace),
			w.From)
	}
	s.Ways = slices.DeleteFunc(s.Ways, func(w Way) bool {
		closed := func(c Cluster) bool { return c.Cluster == w.From && c.Clients == "closed" }
		return s.find(w.To) != nil && none(&w) && slices.ContainsFunc(s.Clusters, closed)
	})
	for i := range s.Ways {
		if w := &s.Ways[i]; s.find(w.To) != nil && none(w) {
			w.Problem = fmt.Sprintf("everything: no link leads from %s to %s", w.From, w.To)
		}
	}
}

// gaps adds the changes that a cluster lacks although another one has them.
func (s *survey) gaps() {
	for _, k := range s.all {
		for _, ns := range k.top.Namespaces {
			for _, skipped := range client.SkippedIn(k.places[ns]) {
				s.skipped(&k, ns, skipped)
			}
		}
	}
	for _, behind := range s.Ways {
		for _, ahead := range s.Ways {
			s.compare(&behind, &ahead)
		}
	}
}

// skipped adds changes that a cluster has skipped. If they are on their way from their origin, they count as lag.
func (s *survey) skipped(k *known, namespace string, skipped client.Skipped) {
	gap := Gap{
		Cluster: k.id, Namespace: namespace, Origin: skipped.Origin, Holder: skipped.Relay,
		Have: skipped.Have, Latest: skipped.Latest, Certain: true,
	}
	forget := clusterclient.ForgetCommand(k.top, gap.Origin, clusterclient.DatabaseOf(k.top, namespace).Home)
	direct := s.way(gap.Origin, k.id, namespace)
	switch {
	case skipped.Syncs:
		gap.Action = fmt.Sprintf("a full sync from %s brings them: check that its syncer runs", gap.Holder)
	case direct != nil && direct.State == WayRuns:
		// The link may lack only a heartbeat, but a failover couldn't tell that from a write.
		direct.Entries = cmp.Or(direct.Entries, 1)
		return
	case s.find(gap.Origin) != nil:
		gap.Action = fmt.Sprintf("start or resume the syncer from %s to %s. If that link is given up, remove its "+
			"changefeeds, and run: %s", gap.Origin, k.id, forget)
	default:
		gap.Action = fmt.Sprintf("if %s is gone for good, a full sync from %s brings them after: %s",
			gap.Origin, gap.Holder, forget)
	}
	s.Gaps = append(s.Gaps, gap)
}

// compare adds a gap if two clusters have a silent one's changes up to different times, and no link
// shows whether there were any in between.
func (s *survey) compare(behind, ahead *Way) {
	if behind.From != ahead.From || behind.Namespace != ahead.Namespace || behind.Until >= ahead.Until ||
		behind.State != WayDead || ahead.State != WayDead || s.way(ahead.To, behind.To, ahead.Namespace).carries() {
		return
	}
	s.Gaps = append(s.Gaps, Gap{
		Cluster: behind.To, Namespace: behind.Namespace, Origin: behind.From, Holder: ahead.To,
		Have: behind.Until, Latest: ahead.Until,
		Action: fmt.Sprintf("if %s is dead, this lists them: zankv-repair loss --nodes %s --survivor %s --namespace %s",
			behind.From, s.find(ahead.To).peer, s.find(behind.To).peer, behind.Namespace),
	})
}
