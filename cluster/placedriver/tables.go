package placedriver

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// answerWithin is how much longer than a query's timeout a node may take to answer it.
const answerWithin = 5 * time.Second

func (d *Driver) tableRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /querytable/stats", answered(d.tables))
	mux.HandleFunc("GET /querytable/stats/{table}", answered(d.tables))
}

// tablesAnswer is the answer to GET /querytable/stats. Total and Nodes are for a single table, and have
// the original ZanKV's shape.
type tablesAnswer struct {
	// Complete says that no partition is missing, and no further page follows.
	Complete bool                                        `json:"complete"`
	Total    map[string]tablestats.Table                 `json:"total,omitzero"`
	Nodes    map[meta.NodeID]map[string]tablestats.Table `json:"nodes,omitzero"`
	*tablestats.Report
}

// tables answers GET /querytable/stats.
func (d *Driver) tables(r *http.Request) (any, error) {
	if d.opts.LearnerRole != "" {
		return d.otherDrivers(r)
	}
	return d.countTables(r)
}

// countTables adds up what the nodes count. It tells each node which partitions to count, so that a
// partition whose leader changes meanwhile is missing, and never counted twice.
func (d *Driver) countTables(r *http.Request) (tablesAnswer, error) {
	params := r.URL.Query()
	if table := r.PathValue("table"); table != "" {
		params.Set("table", table)
	}
	q, err := tablestats.ParseQuery(params)
	if err != nil {
		return tablesAnswer{}, err
	}
	v, err := d.known()
	if err != nil {
		return tablesAnswer{}, err
	}
	all := tablesAnswer{Report: tablestats.NewReport()}
	namespaces, err := d.readable(r, v, &all.Missing)
	if err != nil {
		return tablesAnswer{}, err
	}
	leadersOnly := params.Get("leader_only") != "false"
	work := assign(d.survey.recent(r.Context()).with(v), namespaces, leadersOnly, &all.Missing)
	if q.Table != "" {
		all.Nodes = map[meta.NodeID]map[string]tablestats.Table{}
	}
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(asked)
	for id, partitions := range work {
		asking.Go(func() error {
			report, err := d.client.tables(r, &v.Nodes[id].Node, &q, partitions, leadersOnly)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				all.Missing.Add(err.Error(), partitions...)
			} else {
				all.add(&q, id, report)
			}
			return nil
		})
	}
	_ = asking.Wait() // no question returns an error
	if all.Complete = len(all.Missing) == 0 && all.Next == ""; q.Table != "" {
		all.Total = all.Of(q.Table)
	}
	return all, nil
}

func (a *tablesAnswer) add(q *tablestats.Query, node meta.NodeID, report *tablestats.Report) {
	for name, part := range report.Namespaces {
		a.Add(q, name, part)
	}
	for _, gap := range report.Missing {
		a.Missing.Add(fmt.Sprintf("node %d: %s", node, gap.Why), gap.Partitions...)
	}
	if q.Table != "" {
		a.Nodes[node] = report.Of(q.Table)
	}
}

// readable returns the namespaces that a request is about, and whose keys its sender may see. It adds
// the partitions of the others to missing.
func (d *Driver) readable(r *http.Request, v *meta.View, missing *tablestats.Missing) ([]*meta.NamespaceView, error) {
	var all []*meta.NamespaceView
	wanted := r.FormValue("namespace")
	var refused error
	for _, name := range slices.Sorted(maps.Keys(v.Namespaces)) {
		ns := v.Namespaces[name]
		if ns.Deleted() || wanted != "" && wanted != name && wanted != database.Home(name, ns.Database) {
			continue
		}
		err := d.rules.MayRead(d.opts.Self.BroadcastAddr, r, guarded(v, ns))
		if err == nil {
			all = append(all, ns)
			continue
		}
		refused = err
		for i := range ns.Partitions {
			missing.Add(err.Error(), ns.Partitions[i].Placement.Partition.String())
		}
	}
	switch {
	case all == nil && refused != nil:
		return nil, refuse(http.StatusForbidden, "%s", refused)
	case all == nil && wanted != "":
		return nil, refuse(http.StatusNotFound, "there is no namespace %.40q", wanted)
	}
	return all, nil
}

// assign returns the partitions that each live node has to count. It adds the others to missing.
func assign(
	s *survey, namespaces []*meta.NamespaceView, leadersOnly bool, missing *tablestats.Missing,
) map[meta.NodeID][]string {
	work := map[meta.NodeID][]string{}
	for _, ns := range namespaces {
		for i := range ns.Partitions {
			p := &ns.Partitions[i]
			name, nodes := p.Placement.Partition.String(), p.Placement.Nodes
			if leadersOnly {
				nodes = []meta.NodeID{s.leaderOf(p)}
			}
			for _, id := range nodes {
				switch n := s.view.Nodes[id]; {
				case id == 0:
					missing.Add("no leader is known", name)
				case n == nil || !n.Live:
					missing.Add(fmt.Sprintf("node %d is down", id), name)
				default:
					work[id] = append(work[id], name)
				}
			}
		}
	}
	return work
}

// leaderOf returns a partition's latest known leader, or 0. The announced one may be newer than the
// survey, or outdated while etcd is away.
func (s *survey) leaderOf(p *meta.PartitionView) meta.NodeID {
	if g := s.groups[p.Placement.Partition]; g != nil && g.term >= p.Leader.Term {
		return g.leader
	}
	return p.Leader.Node
}

// tables asks a node for the tables of some partitions, with the password that the request from brings.
func (c *client) tables(
	from *http.Request, n *meta.Node, q *tablestats.Query, partitions []string, leadersOnly bool,
) (*tablestats.Report, error) {
	params := q.Values()
	params.Set("partitions", strings.Join(partitions, ","))
	params.Set("leader_only", strconv.FormatBool(leadersOnly))
	req := nodeapi.Request{Target: "/tablestats?" + params.Encode()}
	if user, password, ok := from.BasicAuth(); ok {
		req.Login = url.UserPassword(user, password)
	}
	report := new(tablestats.Report)
	return report, withoutURL(n, c.send(from.Context(), q.Timeout+answerWithin, n, req, report))
}
