package console

import (
	"slices"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// verdict is a tile's text, with the level that colours it.
type verdict struct{ Level, Text, Detail string }

// headline sums up the driver's findings, the doctor's, and the map. unchecked says that the doctor's are incomplete.
func headline(found *health.Report, problems []Problem, unchecked bool, m *flowMap) verdict {
	switch {
	case !found.Healthy() || slices.ContainsFunc(problems, func(p Problem) bool { return p.Serious }):
		return verdict{Level: string(health.Critical), Text: "Needs attention"}
	case unchecked:
		return verdict{Level: "unknown", Text: "Not fully checked"}
	case len(found.Findings)+len(problems) > 0 || m.troubled():
		return verdict{Level: string(health.Warning), Text: "Serving, with warnings"}
	}
	return verdict{Level: "ok", Text: "Healthy"}
}

// refusesWrites has the findings under which writes of clients fail or hang, although a leader answers.
var refusesWrites = []health.Code{"disk-full", "commit-stuck", "write-stopped"}

// writability says whether clients can write.
func writability(view *meta.View, c *Cluster) verdict {
	var all, closed []string
	failing := slices.ContainsFunc(c.Verdict.Findings, func(f health.Finding) bool {
		return slices.Contains(refusesWrites, f.Code)
	})
	for _, p := range c.Partitions {
		name := p.ID.Namespace
		if ns := view.Namespaces[name]; ns != nil && ns.Database != 0 {
			name = database.Home(name, ns.Database)
		}
		if all = append(all, name); p.Closed {
			closed = append(closed, name)
		}
		failing = failing || p.Level() == string(health.Critical)
	}
	for _, f := range c.Verdict.Findings {
		if f.Code == "importing" || f.Code == "import-stuck" {
			closed = append(closed, f.Partition)
		}
	}
	slices.Sort(all)
	slices.Sort(closed)
	switch all, closed = slices.Compact(all), slices.Compact(closed); {
	case len(all) == 0:
		return verdict{Level: "unknown", Text: "No namespace"}
	case len(closed) >= len(all):
		return verdict{string(health.Warning), "Can't write", "closed: only syncers write"}
	case failing:
		return verdict{string(health.Critical), "Writes may fail", "see the findings"}
	case len(closed) > 0:
		return verdict{string(health.Warning), "Partly closed", "closed: " + some(closed)}
	}
	return verdict{Level: "ok", Text: "Can write"}
}

// problemGroup holds the doctor's findings of one code, namespace and changefeed. Each partition may have one.
type problemGroup struct {
	Problem // the first
	More    int
	Level   string
	// Hidden says that the visitor may not see Reason and Action, which are empty then.
	Hidden  bool
	Command string
}

// groupProblems prepares the doctor's findings for a visitor who may see the namespaces that mayRead accepts.
func groupProblems(view *meta.View, problems []Problem, mayRead func(namespace string) bool) (groups []problemGroup) {
	nodes, _ := grpcAddresses(view) // without nodes there is no command
	for _, p := range problems {
		i := slices.IndexFunc(groups, func(g problemGroup) bool {
			return g.Code == p.Code && g.Namespace == p.Namespace && g.Changefeed == p.Changefeed &&
				g.Serious == p.Serious
		})
		if i >= 0 {
			groups[i].More++
			continue
		}
		g := problemGroup{Problem: p, Level: string(health.Warning), Hidden: p.Namespace != "" && !mayRead(p.Namespace)}
		if p.Serious {
			g.Level = string(health.Critical)
		}
		if g.Hidden {
			g.Reason, g.Action = "", ""
		}
		if len(nodes) > 0 {
			g.Command = shell.Command("zankv-cdc", "doctor", "--nodes", nodes[0])
		}
		groups = append(groups, g)
	}
	return groups
}

// Subject names what the finding is about.
func (g problemGroup) Subject() string {
	if g.Changefeed != "" {
		return "Changefeed " + g.Changefeed
	}
	if g.Namespace != "" {
		return "Namespace " + g.Namespace
	}
	return "Cluster"
}
