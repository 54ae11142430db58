package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
)

// How long conditions have to last, in election timeouts.
const (
	patienceElection = 5  // a new leader is usually elected after two
	patienceProgress = 10 // for progress that should never stop
	patienceBehind   = 20 // gives a replica that was away time to catch up
)

// A follower is silent if it hasn't answered for silentAfter election timeouts. It is behind if it
// lacks behindBytes, or entries older than behindAfter election timeouts.
const (
	silentAfter = 3
	behindBytes = 16 << 20
	behindAfter = 5
)

// conditions returns all problems in a picture, however short they have lasted.
func conditions(p *Picture) (all []Finding) {
	if p.Stalled {
		all = append(all, Finding{Code: Stalled, Severity: Critical, Node: p.Node, patience: patienceElection,
			Reason: p.node(p.Node) + " has stopped making progress in raft; the usual cause is a hung disk",
			Action: "check the disk of data_dir (dmesg, iostat -x) and the node's log; restart the node if the " +
				"disk is healthy"})
	}
	for i := range p.Replicas {
		all = append(all, p.Replicas[i].conditions(p)...)
	}
	for i := range p.Comparisons {
		all = append(all, p.Comparisons[i].conditions(p)...)
	}
	all = slices.Concat(all, membership(p), p.exposures(), missing(p), p.Driver.conditions(p))
	for _, name := range p.LostNamespaces {
		all = append(all, Finding{Code: LostNamespace, Severity: Critical, Partition: name, Reason: fmt.Sprintf("etcd doesn't know namespace %s, whose data is on %s", name, p.node(p.Node)),
			Action: "etcd was emptied or restored from an older backup: zankv namespace restore brings the namespace back. The data is kept meanwhile"})
	}
	all = append(all, damagedReplicas(p)...)
	all = append(all, p.Clock.conditions(p)...)
	all = append(all, staleMetadata(p)...)
	all = append(all, lateBackups(p)...)
	all = append(all, unfinishedRestores(p)...)
	all = append(all, unfinishedSyncs(p)...)
	all = append(all, imports(p)...)
	all = append(all, diskSpace(p)...)
	all = append(all, diskSaturated(p)...)
	all = append(all, p.Pace.conditions(p)...)
	all = append(all, slowNode(p)...)
	all = append(all, cutLines(p)...)
	all = append(all, p.Reach.conditions(p)...)
	all = append(all, displacedLeaders(p)...)
	all = append(all, retentionCut(p)...)
	all = append(all, logDamage(p)...)
	all = append(all, clientMemory(p)...)
	all = append(all, clients(p)...)
	all = append(all, commandPanics(p)...)
	all = append(all, diskReads(p)...)
	all = append(all, certificates(p.Certificate, p.Lifetimes, p.Now, p.Node, p.node(p.Node))...)
	all = append(all, unresolved(p.Unresolved, p.Node, p.node(p.Node))...)
	return append(all, p.Etcd.conditions(p.Lifetimes, p.Now)...)
}

// membership returns the nodes that are down, and the partitions that have no other.
func membership(p *Picture) (all []Finding) {
	for _, n := range p.Nodes {
		if !n.Up {
			all = append(all, Finding{Code: NodeDown, Severity: Warning, Node: n.ID, Reason: p.node(n.ID) + " is down",
				Action: "start it, or repair its connection to etcd. Until then its partitions lack a replica, and " +
					"another lost node may stop them"})
		}
	}
	for _, name := range p.Unserved {
		all = append(all, Finding{Code: NoReplica, Severity: Critical, Partition: name,
			Reason: fmt.Sprintf("no live node holds %s", name),
			Action: "start the nodes that hold it: only they have its data"})
	}
	return all
}

// starting returns the reason why a node that was never ready isn't ready yet. After that first
// time, a new namespace has the usual patience to elect its leaders.
func starting(p *Picture) []Finding {
	led := map[string]bool{}
	for i := range p.Replicas {
		r := &p.Replicas[i]
		led[r.Namespace] = led[r.Namespace] || r.Leader != 0
	}
	reason := ""
	for _, name := range slices.Sorted(maps.Keys(led)) {
		if !led[name] {
			reason = "it has found no leader in namespace " + name + " as yet"
		}
	}
	if p.Opening {
		reason = "it opens its partitions"
	}
	if reason == "" {
		return nil
	}
	return []Finding{{Code: Starting, Severity: Warning, Fails: true, Node: p.Node, Reason: p.node(p.Node) + " is starting: " + reason,
		Action: "wait; the node's log shows the progress. If etcd or the nodes that hold the same partitions are " +
			"down, start them"}}
}

func (r *Replica) conditions(p *Picture) (all []Finding) {
	add := func(code Code, severity Severity, patience int, mark uint64, reason, action string) {
		all = append(all, Finding{Code: code, Severity: severity, Partition: r.Partition, Node: p.Node, Reason: reason, Action: action, patience: patience, progress: mark})
	}
	if r.LostHistory {
		add(LostHistory, Critical, 0, 0, fmt.Sprintf("the replica of %s on %s lost writes that it had confirmed; it doesn't vote before it has them from the others", r.Partition, p.node(p.Node)),
			"keep the partition's other nodes running: they have the lost writes. If this lasts, check that all of "+
				"them are up")
	}
	if r.Leader == 0 {
		all = append(all, Finding{Code: NoLeader, Severity: Critical, Partition: r.Partition, patience: patienceElection,
			Reason: fmt.Sprintf("%s knows no leader of %s: nobody can read or write it there", p.node(p.Node), r.Partition),
			Action: "check that a majority of the nodes that hold it runs, and that they reach each other's raft port"})
	}
	if r.Leader == p.Node && r.Last > r.Commit {
		add(CommitStuck, Critical, patienceProgress, r.Commit, fmt.Sprintf("%d writes to %s wait, and no majority confirms them", r.Last-r.Commit, r.Partition),
			"its other replicas answer, but store nothing: check their disks, their findings and their logs")
	}
	all = append(all, r.Long.conditions(r.Partition, p.Node)...)
	if r.Commit > r.Applied && !r.Long.Running {
		add(ApplyStuck, Critical, patienceProgress, r.Applied, fmt.Sprintf("the replica of %s on %s applies nothing, and %d entries wait", r.Partition, p.node(p.Node), r.Commit-r.Applied),
			"its store takes no writes: check the node's disk, zankv_engine_compaction_pending_bytes and its log")
	}
	if r.WriteStopped {
		add(WriteStopped, Critical, patienceProgress, 0, fmt.Sprintf("the store of %s on %s takes no writes until compaction has caught up", r.Partition, p.node(p.Node)),
			"write less for a while; a faster disk, or a higher rocksdb_opts.rate_bytes_per_sec if one is set, helps for good")
	}
	if r.EngineErrors > 0 {
		add(EngineError, Critical, 0, 0, fmt.Sprintf("the store of %s on %s had %d errors in the background", r.Partition, p.node(p.Node), r.EngineErrors),
			"check the node's log and its disk (dmesg). When the disk is healthy, restart the node: it replays the "+
				"write-ahead log")
	}
	for i := range r.Followers {
		if f, found := r.Followers[i].condition(r, p); found {
			all = append(all, f)
		}
	}
	return all
}

func (f *Follower) condition(r *Replica, p *Picture) (Finding, bool) {
	lacks := fmt.Sprintf("%d entries, %s", f.Entries, bytesize.Text(f.Bytes))
	switch {
	case f.Heard.IsZero() || p.Now.Sub(f.Heard) > silentAfter*p.Election:
		return Finding{Code: ReplicaSilent, Severity: Warning, Partition: r.Partition, Node: f.Node, Since: f.Heard, patience: patienceProgress,
			Reason: fmt.Sprintf("the replica of %s on %s doesn't answer its leader, %s; it lacks %s", r.Partition, p.node(f.Node), p.node(p.Node), lacks),
			Action: "start the node, or repair the network between the two raft ports"}, true
	case f.DiskFull && f.Entries > 0:
		return Finding{Code: ReplicaBehind, Severity: Warning, Partition: r.Partition, Node: f.Node, patience: patienceElection,
			Reason: fmt.Sprintf("the replica of %s on %s takes no writes because its disk is full: it lacks %s", r.Partition, p.node(f.Node), lacks),
			Action: "free space on that disk or enlarge it. The replica then catches up by itself"}, true
	case f.Bytes > behindBytes && f.Rates.Never():
		return Finding{Code: ReplicaBehind, Severity: Warning, Partition: r.Partition, Node: f.Node, patience: patienceBehind,
			Reason: fmt.Sprintf("the replica of %s on %s lacks %s, and %s", r.Partition, p.node(f.Node), lacks, f.Rates),
			Action: "give its node a faster disk or network, or write less"}, true
	case f.Entries > 0 && (f.Bytes > behindBytes || f.Age > behindAfter*p.Election):
		return Finding{Code: ReplicaBehind, Severity: Warning, Partition: r.Partition, Node: f.Node, patience: patienceBehind,
			Reason: fmt.Sprintf("the replica of %s on %s is %s behind: it lacks %s", r.Partition, p.node(f.Node), f.Age.Round(time.Second), lacks),
			Action: "a replica that was down catches up by itself, unless its node reports disk-low. If the lag " +
				"grows, its disk or network is too slow for the writes"}, true
	}
	return Finding{}, false
}
