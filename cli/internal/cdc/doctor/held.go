package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/changefeed"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/replay/syncer"
)

// codeHeld means that a link stands still, so that expired keys and tombstones aren't removed.
const codeHeld changefeed.Code = "expired-keys-held"

// namespaceLinks is a cluster's view of the links of one namespace.
type namespaceLinks struct {
	top       *replaypb.TopologyResponse
	nodes     string // gRPC addresses of the cluster, as one word for a shell
	namespace string
	places    []*replaypb.PlacesResponse
	feeds     []feeds.Status
}

// held returns a finding for each link that holds the namespace's watermark back.
func (l namespaceLinks) held(now time.Time) (found []Finding) {
	to, from := map[string]int64{}, map[string]int64{}
	note := func(stale map[string]int64, cluster string, at int64) {
		if least, ok := stale[cluster]; now.Sub(time.Unix(0, at)) >= unconfirmedFor && (!ok || at < least) {
			stale[cluster] = at
		}
	}
	for _, p := range l.places {
		for _, peer := range p.Peers {
			note(to, peer.Cluster, peer.Confirmed)
		}
		for _, o := range client.Origins(p) {
			note(from, o.Cluster, o.Time)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(to)) {
		found = append(found, l.finding("to", id, to[id], l.restartTo(id)))
	}
	for _, id := range slices.Sorted(maps.Keys(from)) {
		found = append(found, l.finding("from", id, from[id], l.restartFrom(id)))
	}
	return found
}

func (l namespaceLinks) finding(direction, cluster string, since int64, restart string) Finding {
	state := "has only reached " + term.Time(since)
	if since == 0 {
		state = "hasn't confirmed its first full sync"
	}
	return Finding{
		Namespace: l.namespace, Stage: stageCluster, Code: codeHeld, State: changefeed.Warning,
		Since: since, Note: since == 0,
		Reason: fmt.Sprintf("expired keys and tombstones stay, because the link %s %s %s", direction, cluster, state),
		Action: fmt.Sprintf("%s. Only if %s is gone for good: %s",
			restart, cluster, clusterclient.ForgetCommand(l.top, cluster, l.namespace)),
	}
}

// feedTo returns the syncer's changefeed to a cluster, and that cluster's addresses. It returns nil if
// there is none.
func (l namespaceLinks) feedTo(cluster string) (spec *changefeed.Spec, nodes string) {
	for i := range l.feeds {
		spec = &l.feeds[i].Spec
		nodes, direct := strings.CutPrefix(spec.SinkURI, "zankv://")
		if direct && spec.ID == syncer.ChangefeedID(l.namespace, cluster) {
			return spec, nodes[:strings.IndexAny(nodes+"/", "/?")]
		}
	}
	return nil, ""
}

func (l namespaceLinks) restartTo(cluster string) string {
	switch spec, nodes := l.feedTo(cluster); {
	case spec == nil:
		return "start or resume the link to " + cluster
	case spec.Paused:
		return "resume it: " + resumeCommand(l.nodes, spec.ID)
	default:
		return "if no syncer runs: " + l.syncCommand(l.nodes, shell.Word(nodes))
	}
}

func (l namespaceLinks) restartFrom(cluster string) string {
	spec, nodes := l.feedTo(cluster)
	if spec == nil {
		return "start or resume the link; doctor in " + cluster + " shows how"
	}
	nodes = shell.Word(nodes)
	return fmt.Sprintf("if it is paused: %s. If no syncer runs: %s",
		resumeCommand(nodes, syncer.ChangefeedID(l.namespace, l.top.Cluster)), l.syncCommand(nodes, l.nodes))
}

func resumeCommand(nodes, id string) string {
	return fmt.Sprintf("zankv-cdc changefeed resume --nodes %s -c %s", nodes, id)
}

func (l namespaceLinks) syncCommand(source, target string) string {
	return fmt.Sprintf("zankv-cdc sync --source %s --target %s --namespace %s", source, target, l.namespace)
}
