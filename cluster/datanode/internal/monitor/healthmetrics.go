package monitor

import (
	"strconv"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

var (
	healthReady     = metric.Desc("node_ready", "1 if the node can serve clients, as GET /health says by its status")
	healthFinding   = metric.Desc("health_finding", "1 for each finding of GET /health. node is where the trouble is", "code", "severity", "partition", "node")
	replicaLeader   = metric.Desc("replica_has_leader", "1 if the replica knows of a leader", "partition")
	replicaLost     = metric.Desc("replica_lost_history", "1 if this replica lost writes that it had acknowledged and has yet to get them from the others: it doesn't vote", "partition")
	replicaWaiting  = metric.Desc("replica_uncommitted_entries", "Entries of the leader that no majority has confirmed as yet", "partition")
	followerEntries = metric.Desc("follower_lag_entries", "Entries that a replica lacks, as its leader sees it", "partition", "node")
	followerBytes   = metric.Desc("follower_lag_bytes", "Bytes of these entries", "partition", "node")
	followerSeconds = metric.Desc("follower_lag_seconds", "For how long it has lacked entries", "partition", "node")
	followerSilent  = metric.Desc("follower_silent_seconds", "Time since a replica answered its leader", "partition", "node")
	clusterNodeUp   = metric.Desc("cluster_node_up", "1 if a node that holds replicas is registered in etcd", "node", "address")
	clusterUnserved = metric.Desc("cluster_partitions_without_node", "Partitions without a replica on a live node")
	commandPanics   = metric.Desc("command_panics_total", "Bugs in commands that the node has recovered from")
	diskFree        = metric.Desc("disk_free_bytes", "Free space on the disk of the data directory")
	diskSize        = metric.Desc("disk_size_bytes", "Size of the disk of the data directory")
	logDiskFree     = metric.Desc("wal_disk_free_bytes", "Free space on the disk of the WAL")
	logDiskSize     = metric.Desc("wal_disk_size_bytes", "Size of the disk of the WAL")
	etcdUp          = metric.Desc("etcd_up", "1 if etcd answers")
	etcdSize        = metric.Desc("etcd_size_bytes", "Size of etcd's database")
	etcdQuota       = metric.Desc("etcd_quota_bytes", "Size at which etcd takes no more writes")
)

// collectDisk exports the size of the disk as the latest picture has it, so that a hung disk blocks nothing.
func (m *Health) collectDisk(out metric.Scrape) {
	if disk := m.last.Load().picture.Disk; disk.Size > 0 {
		out.Gauge(diskFree, float64(disk.Free))
		out.Gauge(diskSize, float64(disk.Size))
	}
	if disk := m.last.Load().picture.LogDisk; disk.Size > 0 {
		out.Gauge(logDiskFree, float64(disk.Free))
		out.Gauge(logDiskSize, float64(disk.Size))
	}
}

// collectHealth exports the node's latest picture and report.
func (m *Health) collectHealth(out metric.Scrape) {
	report := m.Report()
	out.Gauge(healthReady, metric.Bool(report.Ready))
	for _, f := range report.Findings {
		out.Gauge(healthFinding, 1, string(f.Code), string(f.Severity), f.Partition, nodeLabel(f.Node))
	}
	p := m.last.Load().picture
	for i := range p.Replicas {
		replicaHealth(p, &p.Replicas[i], out)
	}
	for _, n := range p.Nodes {
		out.Gauge(clusterNodeUp, metric.Bool(n.Up), nodeLabel(n.ID), n.Address)
	}
	out.Gauge(clusterUnserved, float64(len(p.Unserved)))
	var panics uint64 // no label: a series that begins at 1 shows no increase
	for _, c := range m.o.Panics.Counts() {
		panics += c.Panics
	}
	out.Counter(commandPanics, panics)
	m.collectDisk(out)
	importHealth(p, out)
	clockHealth(&p.Clock, out)
	certificateHealth(p.Certificate, p.Lifetimes, out)
	out.Gauge(etcdUp, metric.Bool(p.Etcd.Away == ""))
	if p.Etcd.Away == "" {
		out.Gauge(etcdSize, float64(p.Etcd.Size))
		out.Gauge(etcdQuota, float64(p.Etcd.Quota))
	}
}

func replicaHealth(p *health.Picture, r *health.Replica, out metric.Scrape) {
	out.Gauge(replicaLeader, metric.Bool(r.Leader != 0), r.Partition)
	out.Gauge(replicaLost, metric.Bool(r.LostHistory), r.Partition)
	if r.Leader != p.Node {
		return
	}
	out.Gauge(replicaWaiting, float64(r.Last-min(r.Commit, r.Last)), r.Partition)
	for _, f := range r.Followers {
		node := nodeLabel(f.Node)
		out.Gauge(followerEntries, float64(f.Entries), r.Partition, node)
		out.Gauge(followerBytes, float64(f.Bytes), r.Partition, node)
		out.Gauge(followerSeconds, f.Age.Seconds(), r.Partition, node)
		if !f.Heard.IsZero() {
			out.Gauge(followerSilent, max(p.Now.Sub(f.Heard).Seconds(), 0), r.Partition, node)
		}
	}
}

// nodeLabel formats a node's id; 0 gives an empty label.
func nodeLabel(id uint64) string {
	if id == 0 {
		return ""
	}
	return strconv.FormatUint(id, 10)
}

var (
	certificateEnd = metric.Desc("tls_certificate_expiry_timestamp_seconds", "When the node's TLS certificate expires")
	authorityEnd   = metric.Desc("tls_authority_expiry_timestamp_seconds", "When the authority that signed it expires")
	otherEnd       = metric.Desc("tls_other_expiry_timestamp_seconds",
		"When a further certificate that is used or shown expires", "use", "subject")
)

// certificateHealth exports the ends of a certificate, if the node has one, and those of others.
func certificateHealth(c *secure.Certificate, others []secure.Lifetime, out metric.Scrape) {
	for _, l := range others {
		out.Gauge(otherEnd, float64(l.Expires.Unix()), l.Use, l.Subject)
	}
	if c != nil {
		out.Gauge(certificateEnd, float64(c.Expires.Unix()))
		out.Gauge(authorityEnd, float64(c.AuthorityExpires.Unix()))
	}
}
