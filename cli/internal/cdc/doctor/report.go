package doctor

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// Report is the result of all checks.
type Report struct {
	Well bool `json:"well"`
	// Changefeeds is the number of changefeeds checked, Partitions the number of all their
	// partitions.
	Changefeeds int       `json:"changefeeds"`
	Partitions  int       `json:"partitions"`
	Findings    []Finding `json:"findings"`
	// Logs says for each namespace how far back its log reaches.
	Logs []standing.Reach `json:"logs,omitempty"`
}

// Run checks changefeeds and nodes. A failed request becomes a finding.
func Run(ctx context.Context, c *client.Cluster, all []feeds.Status, now func() time.Time) Report {
	r := Report{Changefeeds: len(all), Findings: append([]Finding{}, missing(ctx, c)...)}
	seen := map[string]map[uint32]Seen{}
	for i := range all {
		s := &all[i]
		look, known := seen[s.Spec.Namespace]
		if !known {
			var err error
			if look, err = c.NamespaceLogs(ctx, s.Spec.Namespace); err != nil {
				r.Findings = append(r.Findings, Finding{Changefeed: s.Spec.ID, Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceDown, State: s.State,
					Reason: fmt.Sprintf("the partitions of %s can't be listed: %v",
						s.Spec.Namespace, err),
					Action: "check that the namespace exists and that the nodes run"})
			} else {
				r.Logs = append(r.Logs, client.ReachOf(s.Spec.Namespace, look, now()))
			}
			seen[s.Spec.Namespace] = look
		}
		r.Partitions += len(standing.Of(s, now()))
		r.Findings = append(r.Findings, Examine(s, look, now())...)
	}
	r.add(nil)
	return r
}

// add adds findings to the report. Problems come before notes.
func (r *Report) add(more []Finding) {
	r.Findings = append(r.Findings, more...)
	for i := range r.Findings {
		r.Findings[i].Reason = direct.Plain(r.Findings[i].Reason)
	}
	slices.SortStableFunc(r.Findings, func(a, b Finding) int { return cmp.Compare(weight(a), weight(b)) })
	r.Well = Well(r.Findings)
}

func weight(f Finding) int {
	switch {
	case f.Note:
		return 2
	case f.State == changefeed.Failed || f.Severity == health.Critical:
		return 0
	}
	return 1
}

// missing returns a note for each node that doesn't answer. It matters with several nodes: if a
// single one is down, the requests before this have already failed.
func missing(ctx context.Context, c *client.Cluster) []Finding {
	addresses := c.Nodes()
	errs := make([]error, len(addresses))
	var group sync.WaitGroup
	for i, address := range addresses {
		group.Go(func() { errs[i] = c.Ping(ctx, address) })
	}
	group.Wait()
	var all []Finding
	for i, err := range errs {
		if err != nil {
			all = append(all, Missing(addresses[i], err))
		}
	}
	return all
}

// otherLogs adds the logs of the namespaces without changefeeds. Other checks report nodes that don't answer.
func (r *Report) otherLogs(ctx context.Context, c *client.Cluster, leftOut func(namespace string) bool) {
	top, _ := c.Topology(ctx, "")
	others := slices.DeleteFunc(slices.Clone(top.GetNamespaces()), func(ns string) bool {
		return leftOut(ns) || slices.ContainsFunc(r.Logs, func(l standing.Reach) bool { return l.Namespace == ns })
	})
	found := make([]map[uint32]Seen, len(others))
	var asking sync.WaitGroup
	for i, ns := range others {
		asking.Go(func() { found[i], _ = c.NamespaceLogs(ctx, ns) })
	}
	asking.Wait()
	for i, logs := range found {
		if logs != nil {
			r.Logs = append(r.Logs, client.ReachOf(others[i], logs, time.Now()))
		}
	}
}

// Write writes the report as text.
func (r *Report) Write(w io.Writer, now time.Time) error {
	var b strings.Builder
	alike := map[kind]int{}
	for _, f := range r.Findings {
		k := kind{f.Code, f.Node}
		if f.Stage == stageCluster && f.Partition != nil {
			alike[k]++
		}
		if alike[k] <= alikeShown {
			f.write(&b, now)
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(alike), func(a, b kind) int { return cmp.Or(cmp.Compare(a.code, b.code), cmp.Compare(a.node, b.node)) }) {
		if more := alike[k] - alikeShown; more > 0 {
			fmt.Fprintf(&b, "%s: the same for %s more; --json lists them\n\n", k.code, term.Count(more, "partition"))
		}
	}
	for _, l := range r.Logs {
		feeds.Reach(&b, l.Namespace, &l)
	}
	verdict := "nothing holds them back"
	if !r.Well {
		verdict = "unhealthy"
	}
	fmt.Fprintf(&b, "%s, %s: %s\n", term.Count(r.Changefeeds, "changefeed"), term.Count(r.Partitions, "partition"), verdict)
	_, err := io.WriteString(w, b.String())
	return err
}

// alikeShown is how many findings with the same code and node the text shows. A node that is down
// is missing in hundreds of partitions.
const alikeShown = 3

type kind struct {
	code changefeed.Code
	node uint64
}

// where names the changefeed, or the part of the cluster, that the finding is about.
func (f *Finding) where() string {
	where := "cluster"
	switch {
	case f.Changefeed != "":
		where = f.Changefeed
	case f.Namespace != "":
		where = "namespace " + f.Namespace
	}
	if f.Partition != nil {
		where += fmt.Sprintf(" partition %d", *f.Partition)
	}
	if f.Node != 0 {
		where += fmt.Sprintf(" node %d", f.Node)
	}
	return where
}

func (f *Finding) write(b *strings.Builder, now time.Time) {
	state := cmp.Or(string(f.State), string(f.Severity))
	if f.Note {
		state = "note"
	}
	since := ""
	if f.Since != 0 {
		since = " for " + term.Seconds(now.Sub(time.Unix(0, f.Since)).Seconds())
	}
	fmt.Fprintf(b, "%s: %s, %s (%s%s)\n", term.Plain(f.where()), f.Stage, f.Code, state, since)
	fmt.Fprintf(b, "  what: %s\n", term.Plain(f.Reason))
	if f.Action != "" {
		fmt.Fprintf(b, "  do:   %s\n", term.Plain(f.Action))
	}
	b.WriteByte('\n')
}
