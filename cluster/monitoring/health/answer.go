package health

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

const (
	// Unreachable means that a node's report can't be read.
	Unreachable Code = "health-unreachable"
	// NotChecked means that a report lacks some checks.
	NotChecked Code = "not-checked"
)

// checks is the version of the set of checks that this release makes. Raise it if a report without
// a new check must not count as complete.
const checks = 1

// The statuses of HTTP that Read knows. This package may not import net/http.
const (
	statusOK          = 200
	statusNotFound    = 404
	statusUnavailable = 503
)

// ErrNoReports means that a node runs a release without health reports.
var ErrNoReports = errors.New("its release has no health reports")

// Read returns the report in a node's answer to GET /health. It returns an error for anything else,
// also for the report of another node, which may have taken over the address.
func Read(node uint64, status int, body []byte) (*Report, error) {
	if status == statusNotFound {
		return nil, ErrNoReports
	}
	if status != statusOK && status != statusUnavailable {
		return nil, fmt.Errorf("GET /health has status %d", status)
	}
	r := new(Report)
	if err := json.Unmarshal(body, r); err != nil {
		return nil, fmt.Errorf("the answer to GET /health is no report: %w", err)
	}
	switch {
	case r.Status == "" || (r.Status == "ok") != (len(r.Findings) == 0) || slices.ContainsFunc(r.Findings, malformed):
		return nil, errors.New("the answer to GET /health is no report")
	case r.Node != node:
		return nil, fmt.Errorf("node %d answers at its address", r.Node)
	}
	return r, nil
}

func malformed(f Finding) bool {
	return f.Code == "" || f.Severity != Critical && f.Severity != Warning
}

// Answer is the result of asking a node for its report.
type Answer struct {
	Node   Node    // zero if the nodes couldn't be listed
	Report *Report // nil if Err is set
	Err    error
}

// Complete reports whether the node has made all checks of this release.
func (a *Answer) Complete() bool { return a.Err == nil && a.Report.Checks >= checks }

// gaps returns a finding for each node whose answer is missing or incomplete.
func gaps(answers []Answer) (all []Finding) {
	for _, a := range answers {
		f := Finding{Severity: Warning, Fails: true, Node: a.Node.ID}
		switch {
		case a.Complete():
			continue
		case a.Err == nil || errors.Is(a.Err, ErrNoReports):
			f.Code, f.Reason = NotChecked, a.Node.name()+" is not checked completely: it runs an older release"
			f.Action = "finish the upgrade. Until then damaged files, wrong clocks and the like may go unnoticed there"
		default:
			f.Code, f.Reason = Unreachable, fmt.Sprintf("%s is not checked: %v", a.Node.name(), a.Err)
			f.Action = "check that the node runs, and that its HTTP port (12380 by default) can be reached"
		}
		all = append(all, f)
	}
	return all
}

// OlderDriver returns the verdict on a cluster whose placement driver has none.
func OlderDriver() *Report {
	return Merge([]*Report{{Findings: []Finding{{Code: NotChecked, Severity: Warning, Fails: true,
		Reason: "the data nodes are not checked: the placement driver runs an older release",
		Action: "upgrade the placement drivers. Until then zankv-cdc doctor shows the nodes' findings"}}}})
}

// Verdict combines the answers of a cluster's nodes, and the placement driver's own report if the
// caller has it. It names the nodes that are not checked. A verdict without any answer isn't healthy.
func Verdict(answers []Answer, more ...*Report) *Report {
	reports := slices.Clone(more)
	for _, a := range answers {
		if a.Err == nil {
			reports = append(reports, a.Report)
		}
	}
	missing := gaps(answers)
	if len(answers) == 0 {
		missing = []Finding{{Code: NotChecked, Severity: Warning, Fails: true,
			Reason: "the cluster is not checked: it has no node that could be asked",
			Action: "start the data nodes, and check that they reach etcd"}}
	}
	return Merge(append(reports, &Report{Ready: true, Findings: missing}))
}
