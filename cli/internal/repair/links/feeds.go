package links

import (
	"context"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/replay/syncer"
)

// States of a link's changefeeds.
const (
	Runs   = "running"
	Paused = "paused"
	Idle   = "no syncer"
	None   = "no changefeed" // something else may carry the changes
)

// ListFeeds returns the changefeeds of a cluster's namespace, or of all for "".
func ListFeeds(ctx context.Context, c *client.Cluster, namespace string) ([]admin.Status, error) {
	service, err := admin.Dial(c.Nodes())
	if err != nil {
		return nil, err
	}
	defer service.Close()
	return service.List(ctx, namespace)
}

// NamedFor reports whether a syncer has defined a changefeed for the direct way to a cluster.
func NamedFor(spec *changefeed.Spec, cluster string) bool {
	return spec.ID == syncer.ChangefeedID(spec.Namespace, cluster)
}

// Feeds returns the changefeeds of some namespaces that lead directly from From to To.
func (l Link) Feeds(ctx context.Context, namespaces []string) ([]admin.Status, error) {
	to := &replaypb.TopologyResponse{Cluster: l.To.ID}
	if top, err := l.To.Topology(ctx, ""); err == nil {
		to.Nodes = top.Nodes
	}
	all, err := ListFeeds(ctx, l.From.Cluster, "")
	return slices.DeleteFunc(all, func(s admin.Status) bool {
		return !slices.Contains(namespaces, s.Spec.Namespace) || !Leads(ctx, &s.Spec, to)
	}), err
}

// Leads reports whether a changefeed leads directly to a cluster.
func Leads(ctx context.Context, spec *changefeed.Spec, to *replaypb.TopologyResponse) bool {
	known := map[string]bool{}
	for _, n := range to.Nodes {
		known[n.Grpc] = true
	}
	if nodes := Target(spec.SinkURI); NamedFor(spec, to.Cluster) && !direct.Entrusted(ctx, nodes) {
		return true // its nodes may not answer without the secrets
	}
	return !forAnother(spec, to.Cluster) && leads(ctx, spec.SinkURI, known, to.Cluster)
}

// forAnother reports whether a syncer has defined a changefeed for another cluster than id. That one
// may be dead, and asking it would take seconds.
func forAnother(spec *changefeed.Spec, id string) bool {
	named := strings.HasPrefix(spec.ID, "sync-"+spec.Namespace+"-to-")
	return spec.Runner == changefeed.RunBySyncer && named && !NamedFor(spec, id)
}

// Target returns the nodes that a sink's URI names, or none if the sink isn't a cluster.
func Target(uri string) []string {
	hosts, ok := strings.CutPrefix(uri, "zankv://")
	if !ok {
		return nil
	}
	return clusterclient.Split(hosts[:strings.IndexAny(hosts+"/", "/?")])
}

// leads reports whether a sink's URI leads to the cluster id. It must name a known node of it, or a
// node that answers with this id.
func leads(ctx context.Context, uri string, known map[string]bool, id string) bool {
	all := Target(uri)
	if slices.ContainsFunc(all, func(host string) bool { return known[host] }) {
		return true
	}
	if len(all) == 0 {
		return false
	}
	c := client.DialLinked(ctx, all)
	defer c.Close()
	top, err := c.Topology(ctx, "")
	return err == nil && top.Cluster == id
}

// Owned reports whether a process runs each partition of a changefeed.
func Owned(s *admin.Status) bool {
	for n := range s.Partitions {
		if s.Owners[n].Process == "" {
			return false
		}
	}
	return s.Partitions > 0
}

// State returns the best state of the changefeeds that carry some namespaces, and the topic if those go
// through Kafka.
func (l Link) State(ctx context.Context, namespaces []string) (state, topic string, err error) {
	feeds, err := l.Feeds(ctx, namespaces)
	state = StateOf(feeds)
	for _, ns := range namespaces {
		if state == Runs || err != nil {
			break
		}
		var other, name string
		other, name, err = l.ThroughKafka(ctx, ns)
		if name != "" && slices.Index(wayStates, other) >= slices.Index(wayStates, state) {
			state, topic = other, name
		}
	}
	return state, topic, err
}

// StateOf returns the best state among some changefeeds.
func StateOf(feeds []admin.Status) string {
	state := None
	for _, f := range feeds {
		switch {
		case f.Spec.Paused && state == None:
			state = Paused
		case f.Spec.Paused:
		case Owned(&f):
			return Runs
		default:
			state = Idle
		}
	}
	return state
}
