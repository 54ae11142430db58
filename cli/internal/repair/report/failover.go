package report

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/wayback"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// Failover is what a report is collected from.
type Failover struct {
	// Link leads from the dead cluster, whose client may be nil, to the survivor.
	links.Link
	// Namespaces are the switched ones with their databases. Asked are those that the operator has named.
	Namespaces, Asked []string
	// Answering is From's topology if a node of it answers. Leaderless says that its partitions don't.
	Answering  *replaypb.TopologyResponse
	Leaderless bool
	Topics     []Topic

	// Lacks are the differences in users, settings, changefeeds and groups. Missing describes those that an
	// option should have carried, and Unchecked the namespaces that weren't compared.
	Lacks              []*profile.Lack
	Missing, Unchecked []string
	// LinkOptions and SwitchOptions are appended to the commands for the way back.
	LinkOptions, SwitchOptions string
}

// Report collects the report from To.
func (f *Failover) Report(ctx context.Context) (*Report, error) {
	report := &Report{Format: reportFormat, From: f.From.ID, To: f.To.ID, At: time.Now().UTC().Format(time.RFC3339)}
	to, err := f.To.Topology(ctx, "")
	if err != nil {
		return nil, err
	}
	f.Namespaces = links.WithDatabases(to, f.Namespaces)
	if report.toNodes = f.To.Addresses(); f.From.Cluster != nil {
		report.fromNodes = f.From.Addresses()
	}
	report.namespaces, report.top = links.Homes(to, f.Namespaces), to
	report.linkOptions, report.switchOptions = f.LinkOptions, f.SwitchOptions
	if report.paused, err = f.pausedBack(ctx, report); err != nil {
		return nil, err
	}
	least, syncs := int64(math.MaxInt64), map[string]client.FullSyncs{}
	for _, ns := range f.Namespaces {
		places, err := f.To.Places(ctx, ns)
		if err != nil {
			return nil, err
		}
		cut, err := links.CutOf(ctx, f.To.Cluster, ns)
		if err != nil {
			return nil, err
		}
		least = report.addOthers(ns, places, min(least, report.add(ns, cut.Hash, places)))
		d := clusterclient.DatabaseOf(to, ns)
		syncs[d.Home] = append(syncs[d.Home], client.FullSyncsIn(d, places)...)
	}
	for _, home := range slices.Sorted(maps.Keys(syncs)) {
		if way := wayback.Of(report.toNodes, home, syncs[home]); way != nil {
			report.WaysBack, report.Incomplete = append(report.WaysBack, way), true
		}
	}
	report.Until = term.Time(least)
	f.uncovered(report, to)
	if err := f.assess(ctx, report); err != nil {
		return nil, err
	}
	return report, nil
}

// pausedBack returns To's paused changefeeds to From. An earlier switch has left them so. From can't
// be asked for its nodes, so a changefeed counts by its name, too.
func (f *Failover) pausedBack(ctx context.Context, report *Report) (ids []string, err error) {
	all, err := links.ListFeeds(ctx, f.To.Cluster, "")
	known := func(node string) bool { return slices.Contains(strings.Split(report.fromNodes, ","), node) }
	for _, s := range all {
		nodes := links.Target(s.Spec.SinkURI)
		leads := slices.ContainsFunc(nodes, known) || len(nodes) > 0 && links.NamedFor(&s.Spec, f.From.ID)
		if leads && s.Spec.Paused && slices.Contains(f.Namespaces, s.Spec.Namespace) {
			ids = append(ids, s.Spec.ID)
		}
	}
	return ids, err
}
