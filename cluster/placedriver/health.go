package placedriver

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/placedriver/growth"
)

// Health is the answer to GET /cluster/health.
type Health struct {
	// Stable says that nothing is wrong and nothing moves.
	Stable   bool          `json:"stable"`
	Settings shownSettings `json:"settings"`
	// Findings are the serious ones that aren't about a partition.
	Findings   []Finding         `json:"findings"`
	Nodes      []NodeHealth      `json:"nodes"`
	Namespaces []NamespaceHealth `json:"namespaces"`
	Partitions []PartitionHealth `json:"partitions"`
	Purges     []PurgeHealth     `json:"purges,omitempty"`
	// Verdict has the findings of the driver and of all nodes, with their codes. The fields above are
	// derived from it. It is nil in the answer of an older release.
	Verdict *health.Report `json:"verdict"`
}

// Finding says what isn't as it should be, and what to do. Action is "" if nothing has to be done.
type Finding struct {
	Text   string `json:"why"`
	Action string `json:"action,omitempty"`
}

// NodeHealth describes a data node.
type NodeHealth struct {
	ID       meta.NodeID `json:"node_id"`
	Address  string      `json:"address"` // of the HTTP API
	DC       string      `json:"dc_info,omitempty"`
	Rack     string      `json:"rack,omitempty"`
	Version  string      `json:"version,omitempty"`
	Live     bool        `json:"live"`
	State    string      `json:"state"`                  // ok, silent, away, draining, empty
	Away     int64       `json:"away_seconds,omitempty"` // 0 while the node is live
	Replicas int         `json:"replicas"`
	Leaders  int         `json:"leaders"`
	Disk     int64       `json:"disk_bytes,omitempty"`
	Free     int64       `json:"free_bytes,omitempty"`
}

// NamespaceHealth sums up a namespace's partitions.
type NamespaceHealth struct {
	Name       string `json:"name"`
	Partitions int    `json:"partition_num"`
	Replicas   int    `json:"replicator"`
	Bytes      int64  `json:"bytes"` // of one replica of each partition
	// Led and Well are the numbers of partitions with a leader, and of those without a finding.
	Led  int `json:"led"`
	Well int `json:"well"`
	// Deleted says that the namespace is deleted. Its data is kept for another KeptSeconds.
	Deleted     bool  `json:"deleted,omitempty"`
	KeptSeconds int64 `json:"kept_seconds,omitempty"`
	// Growth is nil unless the namespace is growing.
	Growth *growth.Status `json:"growth,omitempty"`
	// Options are the namespace's settings by their names in the HTTP API, without the password.
	Options map[string]any `json:"options"`
}

// PurgeHealth describes a namespace that was deleted for good, while nodes still have data of it.
type PurgeHealth struct {
	Name string `json:"namespace"`
	// Nodes are the live nodes that have yet to delete their data. Away are the others: they do so
	// when they are back.
	Nodes []meta.NodeID `json:"nodes"`
	Away  []meta.NodeID `json:"away"`
}

// PartitionHealth describes a partition.
type PartitionHealth struct {
	Name     string          `json:"partition"`
	Leader   meta.NodeID     `json:"leader"` // 0: none answers
	Quorum   bool            `json:"quorum"`
	Bytes    int64           `json:"bytes"`
	Replicas []ReplicaHealth `json:"replicas"`
	Well     bool            `json:"well"`
	// Blocked says why a change that the partition needs makes no progress, or is empty.
	Blocked string `json:"blocked,omitempty"`
	*Finding
}

// ReplicaHealth describes a replica, as its leader sees it.
type ReplicaHealth struct {
	Node  meta.NodeID `json:"node_id"`
	Role  string      `json:"role"`        // voter, joining, or another learner's role
	State string      `json:"state"`       // leader, ok, behind, away, unknown
	Lag   uint64      `json:"lag_entries"` // committed entries that it lacks
}

// look returns the present situation. A driver that isn't the elected one takes the settings and the
// steps from the records.
func (d *Driver) look(ctx context.Context) (*situation, error) {
	if d.opts.LearnerRole != "" {
		_, err := d.otherDrivers(nil)
		return nil, err
	}
	if _, err := d.known(); err != nil {
		return nil, err
	}
	recent := d.survey.recent(ctx)
	if !recent.covers(d.opts.Meta.View()) {
		recent = d.survey.fresh(ctx)
	}
	recent = d.survey.settled(ctx, recent)
	s := recent.with(d.opts.Meta.View()) // so that changes of the metadata show at once
	if l := d.leading.Load(); l != nil {
		return l.situation(s), nil
	}
	records := d.opts.Drivers.View().Records
	set, err := readSettings(records, d.initial())
	if err != nil {
		return nil, err
	}
	steps, err := readSteps(records)
	now := &situation{survey: s, settings: set, grace: d.opts.Grace}
	for _, one := range steps {
		now.running = append(now.running, one.Step)
	}
	return now, err
}

// stats answers GET /cluster/stats.
func (d *Driver) stats(r *http.Request) (any, error) {
	now, err := d.verdict(r.Context())
	if err != nil {
		return nil, err
	}
	return map[string]bool{"stable": now.health().Stable}, nil
}

func (d *Driver) health(r *http.Request) (any, error) {
	now, err := d.verdict(r.Context())
	if err != nil {
		return nil, err
	}
	return now.health(), nil
}

func (v *verdict) health() *Health {
	h := &Health{
		Settings: v.settings.shown(), Findings: []Finding{}, Nodes: v.nodes(),
		Namespaces: []NamespaceHealth{}, Partitions: []PartitionHealth{},
		Purges: v.purges(), Verdict: health.Verdict(v.answers, v.own),
	}
	found := map[meta.PartitionID][]health.Finding{}
	for _, f := range h.Verdict.Findings {
		if id, err := meta.ParsePartitionID(f.Partition); err == nil && v.view.Partition(id) != nil {
			found[id] = append(found[id], f)
		} else if f.Serious() {
			h.Findings = append(h.Findings, shown(&f))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(v.view.Namespaces)) {
		v.addNamespace(h, v.view.Namespaces[name], found)
	}
	// A rolling upgrade may wait for stable after each node, so nodes of an older release don't count.
	unsettled := func(f health.Finding) bool { return f.Serious() && f.Code != health.NotChecked }
	h.Stable = len(v.running) == 0 && !slices.ContainsFunc(h.Verdict.Findings, unsettled) &&
		!slices.ContainsFunc(h.Nodes, func(n NodeHealth) bool { return n.Replicas > 0 && n.State != "ok" }) &&
		!slices.ContainsFunc(h.Namespaces, func(ns NamespaceHealth) bool { return ns.Growth != nil }) &&
		!slices.ContainsFunc(h.Partitions, func(p PartitionHealth) bool { return !p.Well })
	return h
}

// shown gives an action only to a serious finding: that decides the exit code of older tools.
func shown(f *health.Finding) Finding {
	if !f.Serious() {
		return Finding{Text: f.Reason}
	}
	return Finding{Text: f.Reason, Action: f.Action}
}

func (v *verdict) addNamespace(h *Health, ns *meta.NamespaceView, found map[meta.PartitionID][]health.Finding) {
	sum := NamespaceHealth{Name: ns.Name, Partitions: ns.Namespace.Partitions, Replicas: ns.Replicas, Deleted: ns.Deleted(), Options: options(&ns.Namespace)}
	if sum.Growth = v.grower.Status(&ns.Namespace); sum.Deleted {
		sum.KeptSeconds = max(0, int64(time.Unix(0, ns.Deletion.Until).Sub(v.at)/time.Second))
	}
	for i := range ns.Partitions {
		p := &ns.Partitions[i].Placement
		one := v.partitionHealth(p, found[p.Partition])
		h.Partitions = append(h.Partitions, one)
		sum.Bytes += one.Bytes
		if one.Leader != 0 {
			sum.Led++
		}
		if one.Well {
			sum.Well++
		}
	}
	h.Namespaces = append(h.Namespaces, sum)
}

func (v *verdict) partitionHealth(p *meta.Placement, found []health.Finding) PartitionHealth {
	g, explained := v.groups[p.Partition], v.explained[p.Partition]
	one := PartitionHealth{
		Name: p.Partition.String(), Bytes: v.parts[p.Partition].Bytes, Replicas: []ReplicaHealth{},
		Quorum: explained.Fault != placement.NoQuorum, Finding: foremost(explained.Text, found),
	}
	add := func(id meta.NodeID, role string) {
		r := v.replicaHealth(g, id, p.RaftIDs[id])
		r.Role = role
		one.Replicas = append(one.Replicas, r)
	}
	for _, id := range p.Nodes {
		add(id, "voter")
	}
	for _, role := range slices.Sorted(maps.Keys(p.Learners)) {
		for _, id := range p.Learners[role] {
			add(id, role)
		}
	}
	if g != nil {
		one.Leader = g.leader
	}
	one.Well, one.Blocked = one.Finding == nil, v.blocked(p.Partition, found)
	return one
}

// foremost chooses the finding that stands for a partition, or nil. The planner's sentence says most,
// so it comes first unless only another finding is serious.
func foremost(planned string, found []health.Finding) *Finding {
	i := slices.IndexFunc(found, func(f health.Finding) bool { return f.Serious() && f.Reason == planned })
	if i < 0 {
		i = slices.IndexFunc(found, func(f health.Finding) bool { return f.Serious() })
	}
	switch {
	case i < 0 && planned != "":
		return &Finding{Text: planned}
	case len(found) == 0:
		return nil
	}
	return new(shown(&found[max(i, 0)]))
}

func (s *situation) replicaHealth(g *group, node meta.NodeID, raftID uint64) ReplicaHealth {
	r := ReplicaHealth{Node: node, State: "unknown"}
	n := s.view.Nodes[node]
	switch {
	case n == nil || !n.Live:
		r.State = "away"
	case g == nil:
	case g.leader == node:
		r.State = "leader"
	case g.near(raftID):
		r.State = "ok"
	default:
		r.State = "behind"
	}
	if g != nil {
		r.Lag = g.lag(raftID)
	}
	return r
}

// nodes describes the data nodes, ordered by id. It leaves out those that left for good.
func (s *situation) nodes() []NodeHealth {
	all := []NodeHealth{}
	leads := map[meta.NodeID]int{}
	for _, g := range s.groups {
		leads[g.leader]++
	}
	for id, n := range s.view.Nodes {
		one := NodeHealth{
			ID: id, Address: nodeapi.Address(&n.Node), DC: n.Tags["dc_info"], Rack: n.Tags["rack"], Version: n.Version,
			Live: n.Live, Replicas: replicasOn(s.view, id), Leaders: leads[id],
		}
		if !n.Live && one.Replicas == 0 || n.Role != "" {
			continue
		}
		if sizes := s.sizes[id]; sizes != nil {
			one.Disk, one.Free = sizes.disk, sizes.free
		}
		one.State = s.state(&one)
		if !n.Live {
			one.Away = int64(s.at.Sub(s.awaySince(id)) / time.Second)
		}
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b NodeHealth) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

func (s *situation) state(n *NodeHealth) string {
	_, leaving := s.settings.Draining[n.ID]
	switch {
	case leaving && n.Replicas == 0:
		return "empty"
	case leaving:
		return "draining"
	case !n.Live:
		return "away"
	case s.silent[n.ID] != nil:
		return "silent"
	default:
		return "ok"
	}
}

// ShownStep is a step in the answer to GET /cluster/steps.
type ShownStep struct {
	Partition string      `json:"partition"`
	Kind      string      `json:"kind"`
	Cause     string      `json:"cause"`
	From      meta.NodeID `json:"from,omitempty"`
	To        meta.NodeID `json:"to,omitempty"`
	Reason    string      `json:"reason"`
	Began     time.Time   `json:"began"`
	Bytes     int64       `json:"bytes"`
	// The elected driver knows the rest. Left is the number of bytes left to copy, Remaining the
	// time for that in seconds, -1 if it isn't known yet.
	Doing     string `json:"doing,omitempty"`
	Error     string `json:"error,omitempty"`
	Left      *int64 `json:"bytes_left,omitempty"`
	Remaining *int64 `json:"remaining_seconds,omitempty"`
}

func show(s *stepRecord) ShownStep {
	return ShownStep{
		Partition: s.Partition.String(), Kind: string(s.Kind), Cause: string(s.Cause), From: s.From, To: s.To, Reason: s.Reason,
		Began: time.Unix(0, s.Began).UTC(), Bytes: s.Bytes,
	}
}

// steps answers GET /cluster/steps.
func (d *Driver) steps(*http.Request) (any, error) {
	all, err := d.shownSteps()
	return map[string]any{"steps": all}, err
}

func (d *Driver) shownSteps() ([]ShownStep, error) {
	all := []ShownStep{}
	if l := d.leading.Load(); l != nil {
		for _, r := range l.steps() {
			one, state := show(&r.stepRecord), r.state.Load()
			left, remaining := r.left(time.Now())
			seconds := int64(remaining / time.Second)
			if remaining < 0 {
				seconds = -1
			}
			one.Doing, one.Error, one.Left, one.Remaining = state.doing, state.err, &left, &seconds
			all = append(all, one)
		}
		return all, nil
	}
	recorded, err := readSteps(d.opts.Drivers.View().Records)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(recorded, func(a, b stepRecord) int { return a.Partition.Compare(b.Partition) })
	for i := range recorded {
		all = append(all, show(&recorded[i]))
	}
	return all, nil
}
