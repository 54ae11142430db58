package datanode

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

var (
	healthReady     = desc("node_ready", "1 if the node can serve clients, as GET /health says by its status")
	healthFinding   = desc("health_finding", "1 for each finding of GET /health. node is where the trouble is", "code", "severity", "partition", "node")
	replicaLeader   = desc("replica_has_leader", "1 if the replica knows of a leader", "partition")
	replicaLost     = desc("replica_lost_history", "1 if this replica lost writes that it had acknowledged and has yet to get them from the others: it doesn't vote", "partition")
	replicaWaiting  = desc("replica_uncommitted_entries", "Entries of the leader that no majority has confirmed as yet", "partition")
	followerEntries = desc("follower_lag_entries", "Entries that a replica lacks, as its leader sees it", "partition", "node")
	followerBytes   = desc("follower_lag_bytes", "Bytes of these entries", "partition", "node")
	followerSeconds = desc("follower_lag_seconds", "For how long it has lacked entries", "partition", "node")
	followerSilent  = desc("follower_silent_seconds", "Time since a replica answered its leader", "partition", "node")
	clusterNodeUp   = desc("cluster_node_up", "1 if a node that holds replicas is registered in etcd", "node", "address")
	clusterUnserved = desc("cluster_partitions_without_node", "Partitions of which no node is there that holds a replica")
	diskFree        = desc("disk_free_bytes", "Free space on the disk of the data folder")
	diskSize        = desc("disk_size_bytes", "Size of the disk of the data folder")
	etcdUp          = desc("etcd_up", "1 if etcd answers")
	etcdSize        = desc("etcd_size_bytes", "Size of etcd's database")
	etcdQuota       = desc("etcd_quota_bytes", "Size at which etcd takes no more writes")
)

// disk exports the size of the disk as the latest picture has it, so that a hung disk blocks nothing.
func (c collector) disk(gauge func(*prometheus.Desc, float64, ...string)) {
	if disk := c.n.monitor.last.Load().picture.Disk; disk.Size > 0 {
		gauge(diskFree, float64(disk.Free))
		gauge(diskSize, float64(disk.Size))
	}
}

// health exports the node's latest picture and report.
func (c collector) health(gauge func(*prometheus.Desc, float64, ...string)) {
	report := c.n.health()
	gauge(healthReady, number(report.Ready))
	for _, f := range report.Findings {
		gauge(healthFinding, 1, string(f.Code), string(f.Severity), f.Partition, nodeLabel(f.Node))
	}
	p := c.n.monitor.last.Load().picture
	for i := range p.Replicas {
		replicaHealth(p, &p.Replicas[i], gauge)
	}
	for _, n := range p.Nodes {
		gauge(clusterNodeUp, number(n.Up), nodeLabel(n.ID), n.Address)
	}
	gauge(clusterUnserved, float64(len(p.Unserved)))
	c.disk(gauge)
	clockHealth(&p.Clock, gauge)
	certificateHealth(p.Certificate, gauge)
	gauge(etcdUp, number(p.Etcd.Away == ""))
	if p.Etcd.Away == "" {
		gauge(etcdSize, float64(p.Etcd.Size))
		gauge(etcdQuota, float64(p.Etcd.Quota))
	}
}

func replicaHealth(p *health.Picture, r *health.Replica, gauge func(*prometheus.Desc, float64, ...string)) {
	gauge(replicaLeader, number(r.Leader != 0), r.Partition)
	gauge(replicaLost, number(r.LostHistory), r.Partition)
	if r.Leader != p.Node {
		return
	}
	gauge(replicaWaiting, float64(r.Last-min(r.Commit, r.Last)), r.Partition)
	for _, f := range r.Followers {
		node := nodeLabel(f.Node)
		gauge(followerEntries, float64(f.Entries), r.Partition, node)
		gauge(followerBytes, float64(f.Bytes), r.Partition, node)
		gauge(followerSeconds, f.Age.Seconds(), r.Partition, node)
		if !f.Heard.IsZero() {
			gauge(followerSilent, max(p.Now.Sub(f.Heard).Seconds(), 0), r.Partition, node)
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
	certificateEnd = desc("tls_certificate_expiry_timestamp_seconds", "When the node's TLS certificate expires")
	authorityEnd   = desc("tls_authority_expiry_timestamp_seconds", "When the authority that signed it expires")
)

// certificateHealth exports the ends of a certificate, if the node has one.
func certificateHealth(c *secure.Certificate, gauge func(*prometheus.Desc, float64, ...string)) {
	if c != nil {
		gauge(certificateEnd, float64(c.Expires.Unix()))
		gauge(authorityEnd, float64(c.AuthorityExpires.Unix()))
	}
}
