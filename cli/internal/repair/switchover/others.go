package switchover

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/term"
)

// This file has what a switch does about clusters besides From and To.

// Relayed describes how much the survivor has of a namespace whose changes came through other clusters.
type Relayed struct {
	Namespace string   `json:"namespace"`
	Via       []string `json:"via"`
	Time      string   `json:"time"`
}

// relayedFrom returns how the changes of a cluster are relayed to a namespace, or nil if they aren't.
func relayedFrom(places []*replaypb.PlacesResponse, cluster string) *replaypb.Origin {
	for _, o := range client.Relayed(places) {
		if o.Cluster == cluster {
			return o
		}
	}
	return nil
}

// addOthers adds what a namespace of To knows of third clusters. It lowers least to the time up to
// which relayed changes of From have come.
func (report *Report) addOthers(namespace string, places []*replaypb.PlacesResponse, least int64) int64 {
	for _, id := range neighbours(places) {
		if id != report.From && !slices.Contains(report.Others, id) {
			report.Others = append(report.Others, id)
		}
	}
	for _, s := range client.SkippedIn(places) {
		if s.Origin == report.From {
			report.Missing = append(report.Missing,
				fmt.Sprintf("writes to %s up to %s, which %s has", namespace, term.Time(s.Latest), s.Relay))
		}
	}
	o := relayedFrom(places, report.From)
	if o == nil {
		return least
	}
	report.Relayed = append(report.Relayed, Relayed{namespace, o.Via, term.Time(o.Time)})
	report.Incomplete = report.Incomplete || o.Time == 0
	return min(least, o.Time)
}

// survivors writes how the other clusters get the dead one's last writes.
func (report *Report) survivors(b *bytes.Buffer) {
	say := func(format string, args ...any) { fmt.Fprintf(b, format+"\n", args...) }
	for _, r := range report.Relayed {
		say("\nThe changes of %s came through %s, up to %s.", r.Namespace, strings.Join(r.Via, ", "), r.Time)
	}
	nodes := []string{report.toNodes}
	for _, id := range report.Others {
		nodes = append(nodes, nodesOf(id, ""))
	}
	if len(report.Others) == 0 {
		nodes = append(nodes, "NODE-OF-EACH-OTHER:12382")
	}
	say("\nIf %s also fed other clusters, each may have other last writes of it. "+
		"This shows which one lacks some, and how it gets them:", report.From)
	say("  $ zankv-repair status --clusters %s", strings.Join(nodes, ","))
	say("Give each of them a link from %s. If %s is gone for good, run this on a node of every survivor, "+
		"and full syncs bring what only another one has:", report.To, report.From)
	for _, ns := range report.namespaces {
		say("  $ %s", client.ForgetCommand(report.top, report.From, ns))
	}
}

// thirds describes the third clusters of a planned switch.
type thirds struct {
	// relayed send their changes to To only through From, and fed get To's changes only through From.
	relayed, fed []string
	// any: a third cluster sends changes to From or To.
	any bool
}

// findThirds looks for third clusters, and says which of them go on to need From.
func (r *Run) findThirds(ctx context.Context) error {
	r.thirds = thirds{}
	only := func(all, from, to []string) []string {
		for _, id := range from {
			if id != r.state.To.Cluster && !slices.Contains(to, id) && !slices.Contains(all, id) {
				all = append(all, id)
			}
		}
		return all
	}
	for _, ns := range r.state.Namespaces {
		from, err := r.From.Places(ctx, ns)
		if err != nil {
			return err
		}
		to, err := r.To.Places(ctx, ns)
		if err != nil {
			return err
		}
		senders := slices.Concat(clustersOf(from, ns), clustersOf(to, ns))
		r.thirds.any = r.thirds.any || len(only(nil, senders, []string{r.state.From.Cluster})) > 0
		r.thirds.relayed = only(r.thirds.relayed, clustersOf(from, ns), clustersOf(to, ns))
		r.thirds.fed = only(r.thirds.fed, peersOf(from), peersOf(to))
	}
	if len(r.thirds.fed) > 0 {
		r.warn("%s has no link to %s. Its writes get there through %s, if the syncers from and to that keep running",
			r.state.To.Cluster, strings.Join(r.thirds.fed, ", "), r.state.From.Cluster)
	}
	return nil
}
