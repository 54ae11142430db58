package feeds

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// mostLag is the lag, in seconds, up to which a changefeed can deliver its last changes while clients wait.
const mostLag = 1

// draining is a changefeed that has to deliver the last changes of the partitions before they are replaced.
type draining struct {
	*changefeed.Feed
	partitions uint32 // before the growth
}

// drains returns the changefeeds that a growth of a namespace waits for.
func (g Growth) drains(ns *meta.Namespace, order meta.Growing) (all []draining) {
	for _, f := range g.feeds() {
		d := draining{f, uint32(ns.Partitions)}
		if f.Spec.Namespace != ns.Name || f.Spec.Inbound() {
			continue
		}
		if reason, _ := d.unready(); reason == "" || !f.Spec.IsLink() || !order.AllowFullSync {
			all = append(all, d)
		}
	}
	return all
}

// startWithin is how long a changefeed takes to save its first progress after a restart.
const startWithin = 3 * time.Second

// AwaitReady gives the changefeeds of some namespaces a moment, so that one which has just restarted isn't an obstacle.
func (g Growth) AwaitReady(ctx context.Context, family []*replicas.Namespace) {
	ctx, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	unready := func(d draining) bool { reason, _ := d.unready(); return reason != "" && !d.Spec.Paused }
	for _, ns := range family {
		for slices.ContainsFunc(g.drains(&ns.Meta, meta.Growing{}), unready) && wait.For(ctx, startWithin/30) == nil {
		}
	}
}

// Drained returns an error unless the sinks of all changefeeds have a partition's last event.
func (g Growth) Drained(ns *meta.Namespace, order meta.Growing, partition uint32, last event.Position) error {
	for _, d := range g.drains(ns, order) {
		if err := d.delivered(partition, last); err != nil {
			return err
		}
	}
	return nil
}

// KeepsUp is Drained for a rehearsal, with a recent event. A changefeed may have died or fallen behind since it
// has saved its progress, and clients shouldn't wait to find that out.
func (g Growth) KeepsUp(ns *meta.Namespace, order meta.Growing, partition uint32, recent event.Position) error {
	for _, d := range g.drains(ns, order) {
		if reason, _ := d.unready(); reason != "" {
			return fmt.Errorf("changefeed %s: %s", d.Spec.ID, reason)
		}
		// A sink that lingers for long hurries only at the seal.
		lingers := d.Progress[partition].LingerSeconds > mostLag && !needsStart(d.Feed, ns, partition)
		if err := d.delivered(partition, recent); err != nil && !lingers {
			return err
		}
	}
	return nil
}

func (d draining) delivered(partition uint32, last event.Position) error {
	if p := d.Progress[partition]; p.Position.Compare(last) < 0 || p.InSnapshot {
		return fmt.Errorf("changefeed %s hasn't delivered the last changes: it is at %s, not at %s",
			d.Spec.ID, p.Position, last)
	}
	return nil
}

// unready returns why a changefeed can't deliver its last changes while clients wait, or "".
func (d draining) unready() (reason, remedy string) {
	command := func(verb string) string { return "zankv-cdc changefeed " + verb + " -c " + d.Spec.ID }
	switch {
	case d.Spec.To != "":
		return "it has an end, which the new partitions don't have", "when it has finished: " + command("remove")
	case d.Spec.Paused:
		return "it is paused, and would lose its position", command("resume")
	}
	for n := range d.partitions {
		p, begun := d.Progress[n]
		switch owner, owned := d.Owners[n]; {
		case !owned && d.Spec.Runner == changefeed.RunBySyncer:
			return "no syncer runs it", "start its syncer"
		case !begun || !owned || p.Epoch != owner.Epoch || p.State != changefeed.Normal || p.InSnapshot || p.Forced:
			return "it has trouble, or is still starting", command("query")
		case p.Figures.LagEntries > 0 && p.Figures.LagSeconds > mostLag+p.LingerSeconds+p.Figures.RoundTripSeconds:
			return "it is more than a second behind", "wait until it has caught up: " + command("query")
		case d.Spec.IsLink() && p.Room == nil:
			return "it is still starting, or runs in an earlier release", "wait, or upgrade its syncer"
		case d.Spec.IsLink() && p.Room.Limit != "" && p.Room.Partitions == 0:
			return p.Room.Limit, p.Room.Remedy
		}
	}
	return "", ""
}

const orFullSync = "; or accept with --allow-full-sync that its target is unfit for a failover until that sync ends"

// linkObstacle returns why an outbound link can't continue with so many partitions, or nil.
func (d draining) linkObstacle(partitions uint32) *nodeapi.Obstacle {
	name := "link " + d.Spec.ID + ": "
	for n := range d.partitions {
		if r := d.Progress[n].Room; r != nil && 0 < r.Partitions && r.Partitions < partitions {
			return &nodeapi.Obstacle{Reason: name + r.Limit, Remedy: r.Remedy}
		}
	}
	reason, remedy := d.unready()
	if reason == "" {
		return nil
	}
	return &nodeapi.Obstacle{Reason: name + reason, FullSync: true, Remedy: remedy + orFullSync}
}

// Unlinked returns an obstacle if a namespace has fewer links than peers, or nil. A switchover registers its old
// primary before the reverse link is defined, and nothing would deliver the last changes to that cluster.
func (g Growth) Unlinked(ns *meta.Namespace, peers []string) *nodeapi.Obstacle {
	links := 0
	for _, d := range g.drains(ns, meta.Growing{}) {
		if strings.HasPrefix(d.Spec.SinkURI, changefeed.ToKafka+"://") { // any number of clusters may read the topic
			return nil
		}
		if d.Spec.IsLink() {
			links++
		}
	}
	if links >= len(peers) {
		return nil
	}
	return &nodeapi.Obstacle{
		Reason: "link to " + strings.Join(peers, " or ") + ": it has no changefeed for " + ns.Name, FullSync: true,
		Remedy: "start its syncer; if that cluster is gone for good, POST /syncer/forget/ID" + orFullSync,
	}
}
