package doctor

import (
	"context"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/placedriver/console"
)

// Exam says what to check.
type Exam struct {
	Nodes []string // gRPC addresses
	// Changefeed limits the checks to one changefeed and its children; "" checks the whole cluster.
	Changefeed string
	// Namespace limits the report to one namespace, its databases, and what concerns all; "" leaves nothing out.
	Namespace string
	// LeaveOut names the databases that changefeeds omit on purpose.
	LeaveOut []string
}

// Run makes all checks. It returns an error if there is nothing to report on.
func (e Exam) Run(ctx context.Context) (Report, error) {
	cluster := client.Dial(e.Nodes)
	defer cluster.Close()
	if e.Namespace != "" {
		if _, err := cluster.Topology(ctx, e.Namespace); err != nil && failure.Of(err).Code == failure.NotFound {
			return Report{}, err
		}
	}
	report, all, err := e.changefeeds(ctx, cluster, nil)
	if e.Changefeed != "" {
		return report, err
	}
	if err == nil {
		report.otherLogs(ctx, cluster, e.leavesOut)
	}
	linked := func(nodes []string) *client.Cluster { return client.DialLinked(ctx, nodes) }
	report.Links(ctx, cluster, all, time.Now(), linked)
	report.Primaries(ctx, cluster, all, time.Now(), &Peers{ctx, linked})
	err = report.Cluster(ctx, cluster, err)
	report.Findings = slices.DeleteFunc(report.Findings, func(f Finding) bool { return e.leavesOut(f.Namespace) })
	report.add(nil)
	return report, err
}

func (e Exam) leavesOut(namespace string) bool {
	return e.Namespace != "" && namespace != "" && !database.Belongs(namespace, e.Namespace)
}

// ForConsole is the console's doctor. It leaves out the nodes' health, which the console has. It asks
// other clusters only for their roles, and never with the context of Problems, which may carry this cluster's token.
type ForConsole struct{ peers *Peers }

// WithPeers implements console.FarDoctor.
func (ForConsole) WithPeers(ctx context.Context, dial direct.Dial) console.Doctor {
	return ForConsole{&Peers{ctx, func(nodes []string) *client.Cluster {
		return client.DialThrough(dial, nodes, direct.WithoutSecrets())
	}}}
}

// Problems implements console.Doctor.
func (d ForConsole) Problems(ctx context.Context, nodes []string, dial direct.Dial) ([]console.Problem, error) {
	cluster := client.DialThrough(dial, nodes)
	defer cluster.Close()
	report, all, err := Exam{Nodes: nodes}.changefeeds(ctx, cluster, dial)
	report.Links(ctx, cluster, all, time.Now(), nil)
	report.Primaries(ctx, cluster, all, time.Now(), d.peers)
	namespaces := map[string]string{}
	for i := range all {
		namespaces[all[i].Spec.ID] = all[i].Spec.Namespace
	}
	var problems []console.Problem
	for _, f := range report.Findings {
		p := console.Problem{
			Code: string(f.Code), Changefeed: f.Changefeed, Namespace: f.Namespace,
			Reason: f.Reason, Action: f.Action, Serious: !f.Note,
		}
		if f.Changefeed != "" {
			p.Namespace = namespaces[f.Changefeed]
		}
		if f.Since != 0 {
			p.Since = time.Unix(0, f.Since)
		}
		problems = append(problems, p)
	}
	return problems, err
}

// changefeeds checks the changefeeds and returns them. With an error, the report covers those that it got.
func (e Exam) changefeeds(ctx context.Context, cluster *client.Cluster, dial direct.Dial,
) (Report, []feeds.Status, error) {
	service, err := admin.Dial(e.Nodes, dial.Option())
	if err != nil {
		return Report{}, nil, err
	}
	defer service.Close()
	all, err := e.list(ctx, service)
	var covered []Coverage
	if err == nil {
		all, covered, err = withDatabases(ctx, &feeds.Coverage{Cluster: cluster, Service: service}, all)
	} else {
		all = nil
	}
	report := Run(ctx, cluster, all, time.Now)
	report.Databases(ctx, cluster, covered, e.LeaveOut)
	return report, all, err
}

func (e Exam) list(ctx context.Context, service *admin.Client) ([]feeds.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, feeds.AnswerWithin)
	defer cancel()
	if e.Changefeed == "" {
		all, err := service.List(ctx, "")
		return slices.DeleteFunc(all, func(s feeds.Status) bool { return e.leavesOut(s.Spec.Namespace) }), err
	}
	s, err := service.Get(ctx, e.Changefeed)
	return []feeds.Status{s}, err
}

// withDatabases returns the changefeeds together with their children, and the databases of each.
func withDatabases(ctx context.Context, v *feeds.Coverage, all []feeds.Status) ([]feeds.Status, []Coverage, error) {
	var covered []Coverage
	checked := map[string]bool{}
	for _, s := range all {
		databases, err := v.Of(ctx, &s)
		if err != nil {
			return all, covered, err
		}
		covered, checked[s.Spec.ID] = append(covered, Coverage{Spec: &s.Spec, Databases: databases}), true
	}
	for _, s := range v.Others {
		if checked[s.Spec.Parent] && !checked[s.Spec.ID] {
			all = append(all, s)
		}
	}
	return all, covered, nil
}
