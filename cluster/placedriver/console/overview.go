package console

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/shell"
)

// overviewPage is the data of the template "overview".
type overviewPage struct {
	*Cluster
	Headline, Clients verdict
	NodesUp, Led      int
	Bytes             int64
	Findings          []findingGroup
	Problems          []problemGroup
	// Unchecked says why the changefeeds and links weren't checked completely.
	Unchecked  string
	Map        flowMap
	Create     string // the command for a first namespace
	DCs        []dataCentre
	Namespaces []namespace
	Plots      []plot
	Tenants    []tenant
	// PlotsLack names the nodes that the latest sample lacks.
	PlotsLack []string
}

type dataCentre struct {
	Name  string
	Nodes []Node
}

type namespace struct {
	Name       string
	Bytes      int64
	Healthy    int
	Partitions []Partition
}

func (c *Console) overview(v *visit) (any, error) {
	p := &overviewPage{Create: shell.Command("placedriver", "ctl", "namespace", "create", "default",
		"--partitions", "1", "--driver", c.opts.Address)}
	var problems []Problem
	var unchecked error
	var asking sync.WaitGroup
	asking.Go(func() { problems, unchecked = c.exams.recent(v.Context()) })
	asking.Go(func() {
		p.Map = c.flows(v.Context())
		c.markStandbys(v.Context(), &p.Map)
	})
	cluster, err := c.opts.Driver.Cluster(v.Context())
	if asking.Wait(); err != nil {
		return nil, err
	}
	p.Cluster, p.Findings, p.Namespaces = cluster, c.findings(cluster), byNamespace(cluster.Partitions)
	p.Headline = headline(cluster.Verdict, problems, unchecked != nil, &p.Map)
	p.Clients, p.Map.Standby = writability(v.view, cluster), isStandby(cluster, &p.Map)
	p.Problems = groupProblems(v.view, problems, func(namespace string) bool { return c.mayReadUnasked(v, namespace) })
	if unchecked != nil {
		p.Unchecked = unchecked.Error()
	}
	byDC := map[string][]Node{}
	for _, n := range cluster.Nodes {
		byDC[n.DC] = append(byDC[n.DC], n)
		if n.State != "away" && n.State != "silent" {
			p.NodesUp++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byDC)) {
		slices.SortFunc(byDC[name], func(a, b Node) int { return cmp.Compare(a.Address, b.Address) })
		p.DCs = append(p.DCs, dataCentre{name, byDC[name]})
	}
	for _, one := range cluster.Partitions {
		if p.Bytes += one.Bytes; one.Leader != 0 {
			p.Led++
		}
	}
	points := c.samples.all()
	if p.Plots = plots(points, time.Now(), c.opts.SampleEvery); len(points) > 0 {
		p.PlotsLack, p.Tenants = points[len(points)-1].missing, points[len(points)-1].tenants
	}
	return p, nil
}

func byNamespace(partitions []Partition) (all []namespace) {
	for _, p := range partitions {
		if len(all) == 0 || all[len(all)-1].Name != p.ID.Namespace {
			all = append(all, namespace{Name: p.ID.Namespace})
		}
		ns := &all[len(all)-1]
		if ns.Partitions, ns.Bytes = append(ns.Partitions, p), ns.Bytes+p.Bytes; p.Level() == "ok" {
			ns.Healthy++
		}
	}
	return all
}

// partitions returns the data of the template "partitions".
func (c *Console) partitions(v *visit) (any, error) {
	if v.ns == nil {
		return nil, errNoNamespace
	}
	cluster, err := c.opts.Driver.Cluster(v.Context())
	if err != nil {
		return nil, err
	}
	for _, ns := range byNamespace(cluster.Partitions) {
		if ns.Name == v.ns.Name {
			return ns, nil
		}
	}
	return namespace{Name: v.ns.Name}, nil
}
