package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
)

// The codes of what a placement driver finds.
const (
	NoQuorum        Code = "no-quorum"
	UnderReplicated Code = "under-replicated"
	Misplaced       Code = "misplaced"
	StepStuck       Code = "step-stuck"
	GrowthWaits     Code = "growth-waits"
	MovesSuspended  Code = "moves-suspended"
	NoDriver        Code = "no-driver"
)

// Cluster is a placement driver's view of the cluster at one moment.
type Cluster struct {
	Now time.Time
	// Nodes and Unserved are as in a Picture.
	Nodes    []Node
	Unserved []string
	// Answers are those of the live nodes.
	Answers []Answer
	Flaws   []Flaw
	Growths []WaitingGrowth
	// Suspended says why no replica is repaired or balanced, or is empty. Upgrading is one reason.
	Suspended string
	Upgrading bool
	// Leaderless means that no driver is elected.
	Leaderless bool
	// EtcdAway is the reason why the driver can't reach etcd, or empty.
	EtcdAway string
	// Deaf has the error of each node that didn't accept the driver's last Message.
	Deaf map[uint64]error
	// Unresolved lists the host names of live processes that the driver can't look up.
	Unresolved []string
	// Certificate is that of the driver at the address Driver, or nil.
	Certificate *secure.Certificate
	Lifetimes   []secure.Lifetime // of its other certificates, the first to expire first
	Driver      string
}

// Flaw is a partition that isn't as wanted, in the words of the planner.
type Flaw struct {
	Code      Code // NoQuorum, UnderReplicated, Misplaced, PoorSpread, StepStuck, StaleMetadata or NotChecked
	Partition string
	Reason    string
	// Stuck means that it stays like this until somebody acts.
	Stuck bool
	// Recoverable means that the partition can be made to go on with one replica.
	Recoverable bool
	// Objection says why the nodes that count as down may work, or is empty. Nobody must give their data up then.
	Objection string
}

// WaitingGrowth is the first obstacle of a namespace that is ordered to grow.
type WaitingGrowth struct{ Namespace, Reason, Remedy string }

// JudgeCluster returns a driver's own findings. They have no patience, because scripts rely on a
// healthy verdict to mean that each partition has its leader. See Report.Lasting.
func (w *Watch) JudgeCluster(c *Cluster) *Report {
	p := &Picture{Now: c.Now, Nodes: c.Nodes, Unserved: c.Unserved}
	var found []Finding
	for _, f := range c.Flaws {
		if c.EtcdAway != "" {
			f.Objection = cmp.Or(f.Objection, "this placement driver can't reach etcd, so it may be cut off itself")
		}
		found = append(found, f.finding())
	}
	for _, g := range c.Growths {
		found = append(found, Finding{Code: GrowthWaits, Severity: Warning, Partition: g.Namespace,
			Reason: "the growth of namespace " + g.Namespace + " waits: " + g.Reason, Action: g.Remedy})
	}
	if c.Leaderless {
		found = append(found, Finding{Code: NoDriver, Severity: Warning, Fails: len(found) > 0,
			Reason: "no placement driver is elected: no replica is repaired or moved",
			Action: "check that the placement drivers reach etcd; their logs tell why none leads"})
	}
	if c.Suspended != "" {
		found = append(found, c.suspension())
	}
	if c.EtcdAway != "" {
		etcd := Etcd{Away: "from the placement driver, " + c.EtcdAway}
		found = append(found, etcd.conditions(c.Lifetimes, c.Now)...)
	}
	for id, err := range c.Deaf {
		found = append(found, Finding{Code: NoDriver, Severity: Warning, Node: id,
			Reason: p.node(id) + " accepts no requests of the placement driver: " + err.Error(),
			Action: "add the placement drivers' addresses to allow in the node's configuration"})
	}
	found = append(found, certificates(c.Certificate, c.Lifetimes, c.Now, 0, "placement driver "+c.Driver)...)
	found = append(found, unresolved(c.Unresolved, 0, "placement driver "+c.Driver)...)
	r := w.judge(p, slices.Concat(found, membership(p), gaps(c.Answers)))
	r.Ready = true
	r.finish()
	return r
}

func (c *Cluster) suspension() Finding {
	f := Finding{Code: MovesSuspended, Severity: Warning, Fails: true, Reason: c.Suspended,
		Action: "start the nodes that are down. If they are gone for good, set the number of nodes: placedriver " +
			"ctl node stable NUMBER"}
	if c.Upgrading {
		f.Action = "after the upgrade: placedriver ctl upgrade done"
	}
	return f
}

func (f *Flaw) finding() Finding {
	one := Finding{Code: f.Code, Severity: Warning, Fails: f.Stuck, Partition: f.Partition, Reason: f.Reason}
	if f.Code == NoQuorum {
		one.Severity, one.Fails = Critical, false
	}
	switch {
	case f.Code == StepStuck:
		one.Action = "placedriver ctl steps list shows what it waits for; " +
			"to give it up: placedriver ctl steps cancel " + f.Partition
	case f.Stuck && f.Objection != "":
		one.Action = "repair the connections to etcd and between the nodes first: " + f.Objection
	case f.Stuck && f.Recoverable:
		one.Action = "start the nodes that are down. If their data is lost for good: " +
			"placedriver ctl partition recover " + f.Partition
	case f.Stuck:
		one.Action = "start the nodes that are down, or another data node; if a node's disk is lost: " +
			"placedriver ctl node replace ID --by OTHER"
	case f.Code == NoQuorum:
		one.Action = "an election ends within seconds. If this lasts, check the other findings on the partition's nodes"
	default:
		one.Action = "wait: the cluster repairs this by itself. placedriver ctl steps list shows the progress"
	}
	return one
}
