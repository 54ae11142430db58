package health

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// ReplicaMissing means that a node doesn't run a replica that the metadata places on it.
const ReplicaMissing Code = "replica-missing"

// driverSilence gives the placement drivers time for an election, and for some looks at the cluster.
// Neither depends on raft's election timeout.
const driverSilence = 45 * time.Second

// Message is what the elected placement driver tells a node, so that the node's report and metrics
// have the driver's findings, too. It replaces the message before it.
type Message struct {
	Findings []Finding `json:"findings"`
	// ValidMillis is the time for which the message holds after it has arrived. It is no point in
	// time, because the clocks may differ.
	ValidMillis int64 `json:"valid_ms"`
}

// maxValid bounds how long a node shows findings that nobody checks again.
const maxValid = time.Hour

// Validate returns an error if a node must not show the message.
func (m *Message) Validate() error {
	if m.ValidMillis <= 0 || m.ValidMillis > maxValid.Milliseconds() {
		return fmt.Errorf("valid_ms is %d: want 1 to %d", m.ValidMillis, maxValid.Milliseconds())
	}
	if slices.ContainsFunc(m.Findings, malformed) {
		return errors.New("a finding has no code, or an unknown severity")
	}
	return nil
}

// Driver is what a node knows of the placement driver.
type Driver struct {
	// Message is the last one, and Heard the time at which it arrived. Both are zero if none has.
	Message
	Heard time.Time
	// Work describes a partition that only a driver can put right, as the metadata shows it, or is
	// empty.
	Work string
}

func (d *Driver) current(now time.Time) bool {
	return !d.Heard.IsZero() && now.Sub(d.Heard) < time.Duration(d.ValidMillis)*time.Millisecond
}

// told returns the driver's findings while its message holds.
func (d *Driver) told(now time.Time) (all []Finding) {
	if !d.current(now) {
		return nil
	}
	for _, f := range d.Findings {
		f.Told = true
		all = append(all, f)
	}
	return all
}

// conditions reports a driver that is needed and silent. A cluster needs none while every partition
// is as wanted, and a driver tells nothing then. While it has findings or steps, it repeats its
// message. So a message with findings that expires means that the driver has gone before they ended.
func (d *Driver) conditions(p *Picture) []Finding {
	work := d.Work
	if work == "" && len(d.Findings) > 0 {
		work = fmt.Sprintf("the last one that did had found %s", d.Findings[0].Code)
	}
	if work == "" || d.current(p.Now) {
		return nil
	}
	patience := int(driverSilence / max(p.Election, time.Millisecond))
	return []Finding{{Code: NoDriver, Severity: Warning, Fails: true, patience: patience,
		Reason: fmt.Sprintf("no placement driver of this release reports to %s, and %s", p.node(p.Node), work),
		Action: "start a placement driver; check that it reaches etcd, and that allow of the nodes has its address"}}
}

// missing returns a condition for each replica that the node should run and doesn't.
func missing(p *Picture) (all []Finding) {
	for _, name := range p.Missing {
		all = append(all, Finding{Code: ReplicaMissing, Severity: Warning, Fails: true, Partition: name, Node: p.Node,
			patience: patienceBehind,
			Reason:   fmt.Sprintf("%s should have a replica of %s, and runs none that votes", p.node(p.Node), name),
			Action: "a replica that is being rebuilt comes back by itself; otherwise the node's log tells why it " +
				"isn't open"})
	}
	return all
}

// Lasting returns those of a driver's own findings that the nodes should show: the ones that began
// before a time, so that an election raises no alarm. It leaves out what each node sees for itself.
func (r *Report) Lasting(before time.Time) []Finding {
	return slices.DeleteFunc(slices.Clone(r.Findings), func(f Finding) bool {
		return !f.Since.Before(before) || f.Code == NodeDown || f.Code == NoReplica || f.Code == EtcdAway
	})
}

// Brief returns the report without the findings that every driver has itself. So a finding doesn't
// return to the driver that told it, and a driver doesn't read fifty times which partitions have no
// node. Only the elected driver knows that a step is stuck, or that a growth waits.
func (r *Report) Brief() *Report {
	brief := *r
	brief.Findings = slices.DeleteFunc(slices.Clone(r.Findings), func(f Finding) bool {
		return f.Told && f.Code != StepStuck && f.Code != GrowthWaits || f.Code == NoReplica || f.Code == NodeDown
	})
	brief.finish()
	return &brief
}
