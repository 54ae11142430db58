package report

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/term"
)

// Relayed describes how much the survivor has of a namespace whose changes came through other clusters.
type Relayed struct {
	Namespace string   `json:"namespace"`
	Via       []string `json:"via"`
	Time      string   `json:"time"`
}

// addOthers adds what a namespace of To knows of third clusters. It lowers least to the time up to
// which relayed changes of From have come.
func (report *Report) addOthers(namespace string, places []*replaypb.PlacesResponse, least int64) int64 {
	for _, id := range links.Neighbours(places) {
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
	o := links.RelayedFrom(places, report.From)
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
	nodes := []string{NodesOf(report.To, report.toNodes)}
	for _, id := range report.Others {
		nodes = append(nodes, NodesOf(id, ""))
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
		say("  $ %s", clusterclient.ForgetCommand(report.top, report.From, ns))
	}
}
