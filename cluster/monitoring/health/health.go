package health

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Severity says how urgent a finding is.
type Severity string

const (
	// Critical means that something isn't served, or soon won't be.
	Critical Severity = "critical"
	// Warning means that everything is served, but with less reserve than there should be.
	Warning Severity = "warning"
)

// Code names a kind of finding. It is stable. A code is a constant in any file of this package, and
// needs an alert rule and a row in monitoring.md: TestEveryCodeIsCovered checks that.
type Code string

const (
	Starting      Code = "starting"
	Stalled       Code = "stalled"
	NoLeader      Code = "no-leader"
	CommitStuck   Code = "commit-stuck"
	ApplyStuck    Code = "apply-stuck"
	LostHistory   Code = "lost-history"
	LostNamespace Code = "lost-namespace"
	WriteStopped  Code = "write-stopped"
	EngineError   Code = "engine-error"
	ReplicaSilent Code = "replica-silent"
	ReplicaBehind Code = "replica-behind"
	NodeDown      Code = "node-down"
	NoReplica     Code = "no-replica"
	DiskLow       Code = "disk-low"
	DiskFull      Code = "disk-full"
	EtcdAway      Code = "etcd-away"
	EtcdLow       Code = "etcd-low"
	EtcdFull      Code = "etcd-full"
)

// order is the order in which findings of equal severity are reported: causes before their effects.
// Other codes follow by name.
var order = []Code{
	MovesSuspended, Starting, Stalled, LostNamespace, NoReplica, NoLeader, CommitStuck, ApplyStuck, LostHistory,
	WriteStopped, EngineError, NodeDown, ReplicaSilent, ReplicaBehind, DiskLow, DiskFull, EtcdAway, EtcdLow,
	EtcdFull,
}

func (c Code) rank() int {
	if i := slices.Index(order, c); i >= 0 {
		return i
	}
	return len(order)
}

// Finding is one problem. Anybody may read it, so it names no key or value.
type Finding struct {
	Code     Code     `json:"code"`
	Severity Severity `json:"severity"`
	// Partition is namespace-number, a namespace alone, or empty.
	Partition string `json:"partition,omitempty"`
	// Node is the id of the node with the problem; 0 if it isn't at one node.
	Node   uint64    `json:"node_id,omitempty"`
	Reason string    `json:"reason"`
	Action string    `json:"action"`
	Since  time.Time `json:"since,omitzero"`
	// Fails marks a warning that counts like a critical finding: something wasn't checked, or stays
	// wrong until an operator acts.
	Fails bool `json:"fails,omitempty"`
	// Told means that the node has the finding from the placement driver.
	Told bool `json:"from_driver,omitempty"`

	withData string // the Reason with keys or values, which only Report.For shows; may be ""
	patience int    // election timeouts that the condition must last
	progress uint64 // if this value changes, the condition has begun anew
}

// Serious reports whether the finding makes the cluster unhealthy.
func (f *Finding) Serious() bool { return f.Severity == Critical || f.Fails }

// Report is the state of one node, or of several.
type Report struct {
	// Node is the node that the report is about; 0 for several nodes.
	Node uint64 `json:"node_id,omitempty"`
	// Status is "ok", or the worst severity of the findings.
	Status string `json:"status"`
	// Ready reports whether the node can serve clients: see invariant 3.
	Ready    bool      `json:"ready"`
	Findings []Finding `json:"findings"`
	// Checks is the version of the node's set of checks; 0 for several nodes and for older releases.
	Checks int `json:"checks,omitempty"`
}

// Healthy reports whether no finding is serious. It decides the exit code of every command that
// checks the cluster.
func (r *Report) Healthy() bool {
	return !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Serious() })
}

// For returns the report for a reader who may see the data of some partitions. mayRead gets Finding.Partition.
func (r *Report) For(mayRead func(partition string) bool) *Report {
	shown := *r
	shown.Findings = slices.Clone(r.Findings)
	for i, f := range r.Findings {
		if f.withData != "" && mayRead(f.Partition) {
			shown.Findings[i].Reason = f.withData
		}
	}
	return &shown
}

// Watch remembers when each condition began. The zero Watch is ready for use.
type Watch struct {
	since  map[conditionKey]time.Time
	served bool // the node was ready once
}

// conditionKey identifies a condition.
type conditionKey struct {
	code      Code
	partition string
	node      uint64
	mark      uint64
}

// Judge turns the next picture into a report.
func (w *Watch) Judge(p *Picture) *Report {
	found := conditions(p)
	if !w.served {
		found = append(found, starting(p)...)
	}
	r := w.judge(p, found)
	r.Checks, r.Ready = checks, ready(p, r.Findings)
	w.served = w.served || r.Ready
	r.Findings = append(r.Findings, p.Driver.told(p.Now)...) // they never make a node unready
	r.finish()
	return r
}

// judge returns an unfinished report with the conditions that have lasted long enough.
func (w *Watch) judge(p *Picture, found []Finding) *Report {
	r := &Report{Node: p.Node, Findings: []Finding{}}
	since := make(map[conditionKey]time.Time)
	for _, f := range found {
		at := conditionKey{f.Code, f.Partition, f.Node, f.progress}
		began, known := w.since[at]
		if !known {
			began = p.Now
		}
		if f.Since.IsZero() || began.Before(f.Since) {
			f.Since = began
		}
		since[at] = f.Since
		if p.Now.Sub(f.Since) >= time.Duration(f.patience)*p.Election {
			r.Findings = append(r.Findings, f)
		}
	}
	w.since = since
	return r
}

// finish sorts the findings, the worst first, and sets the status. Of findings with the same code
// and place one stays: Prometheus refuses a whole scrape that has a series twice.
func (r *Report) finish() {
	r.Findings = distinct(r.Findings)
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Code.rank(), b.Code.rank()),
			cmp.Compare(a.Code, b.Code), strings.Compare(a.Partition, b.Partition), cmp.Compare(a.Node, b.Node))
	})
	r.Status = "ok"
	if len(r.Findings) > 0 {
		r.Status = string(r.Findings[0].Severity)
	}
}

// ready returns false if the node as a whole doesn't work, or if it can't serve any partition of a
// namespace that it holds, or if it leaves its clients to other nodes.
func ready(p *Picture, findings []Finding) bool {
	if p.Reach.StepsAside {
		return false
	}
	lost := make(map[string]bool)
	for _, f := range findings {
		switch f.Code {
		case Starting, Stalled:
			return false
		case NoLeader:
			lost[f.Partition] = true
		}
	}
	serves := make(map[string]bool)
	for i := range p.Replicas {
		r := &p.Replicas[i]
		serves[r.Namespace] = serves[r.Namespace] || !lost[r.Partition]
	}
	for _, some := range serves {
		if !some {
			return false
		}
	}
	return true
}

// Why returns the reason why the node isn't ready.
func (r *Report) Why() string {
	for _, f := range r.Findings {
		if !f.Told && (f.Code == Starting || f.Code == Stalled || f.Code == NoLeader || f.Code == LeaderUnreachable) {
			return f.Reason
		}
	}
	return ""
}

// Merge combines the reports of several nodes. A problem that several of them found appears once,
// with its earliest time. The result is ready if every node is.
func Merge(reports []*Report) *Report {
	all := &Report{Ready: true}
	for _, r := range reports {
		all.Ready = all.Ready && r.Ready
		all.Findings = append(all.Findings, r.Findings...)
	}
	all.finish()
	return all
}

// distinct returns one finding for each code and place: the worst, or else the first, with the
// earliest time.
func distinct(findings []Finding) []Finding {
	kept := []Finding{}
	at := make(map[conditionKey]int)
	for _, f := range findings {
		where := conditionKey{code: f.Code, partition: f.Partition, node: f.Node}
		i, known := at[where]
		if !known {
			at[where] = len(kept)
			kept = append(kept, f)
			continue
		}
		k := &kept[i]
		since := k.Since
		if since.IsZero() || !f.Since.IsZero() && f.Since.Before(since) {
			since = f.Since
		}
		if f.Severity == Critical && k.Severity != Critical || f.Serious() && !k.Serious() {
			*k = f
		}
		k.Since = since
	}
	return kept
}
