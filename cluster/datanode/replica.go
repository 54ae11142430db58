package datanode

import (
	"time"

	"github.com/zankv/zankv/cluster/datanode/internal/admin"
	"github.com/zankv/zankv/cluster/datanode/internal/frontend"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// replicaHost implements lifecycle.Host. It connects each replica to the node's parts.
type replicaHost struct{ n *Node }

func (h replicaHost) Fail(err error) { h.n.fail(err) }

// scriptHost returns the front end for scripts that run without a replica.
func (h replicaHost) scriptHost(namespace string) partition.ScriptHost {
	return &frontend.Observer{Server: h.n.front, ID: meta.PartitionID{Namespace: namespace}}
}

func (h replicaHost) ReplicaOptions(m *meta.Namespace, number int) partition.Options {
	n, o, id := h.n, &h.n.opts, meta.PartitionID{Namespace: m.Name, Number: number}
	front := &frontend.Observer{Server: n.front, ID: id}
	return partition.Options{
		Cluster: o.ClusterID, Database: m.Database, Logger: o.Logger, Panics: o.Panics, Wall: n.clocks.Wall,
		Cut:             store.Partitioning{Hash: m.PartitionHash, Partitions: uint32(m.Partitions)},
		SinglePartition: m.Partitions == 1, HashTags: m.PartitionHash == meta.HashCRC16,
		Settings: h.Settings(m), SyncerOnly: o.SyncerOnly, StartClosed: o.StartClosed,
		HomeRole: n.roles.HomeRole(m), HomeOrder: n.roles.HomeOrder(m),
		Limits: &o.Limits, MaxEventBytes: o.Limits.Event, FlightBytes: int(o.Memory.Writes), DiskFull: n.space.Refusal,
		Disk:  o.Disk,
		Cache: n.cache, LargeWrites: n.large, ExpiryBudget: &n.expiry, BuildPace: &n.builds,
		Cursors:  resp.ScriptCursors{Server: n.front, Namespace: id.Namespace},
		Observer: front, ScriptHost: front, TopKeysOff: n.admin.Surveys.TopKeysOff(m.Name),
		Compactor: admin.Compactor{Optimizer: n.admin.Optimizer, Partition: id.String()},
		Fence:     n.primary.Fence(m),
		KeepStart: n.feeds.Growth().NeedsStart(m, uint32(number)),
		NamesKeys: func() bool { return n.namesKeys(id.Namespace) },
	}
}

// NamesKeys reports whether a client or a changefeed needs each removed key of a namespace by name. So does a
// growth, whose copies would be counted again after each range.
func (n *Node) namesKeys(name string) bool {
	ns := n.table.Lookup(name)
	return ns != nil && (n.front.Followed(&ns.Config) || ns.Meta.Growing.Partitions != 0) || n.feeds.NamesKeys(name)
}

// Settings returns the settings for a namespace's replicas: the node's, overridden by those that
// the namespace sets itself.
func (h replicaHost) Settings(m *meta.Namespace) partition.Settings {
	s := partition.Settings{
		ReadQuorum: m.ReadMode == meta.ReadQuorum, Unsynced: m.OptimizedFsync,
		Retention: h.n.opts.Retention, Replication: h.n.opts.Replication,
		// A node that joins after the cluster has switched to a format that it doesn't know still writes
		// events that it can read.
		EventFormat: byte(min(m.EventFormat, meta.NewestFormat)), Withdrawn: m.Growing.Withdrawn(),
	}
	s.Replication.Policy, s.LocalDeletion = policyOf(m), m.LocalDeletion()
	if m.TombstoneSeconds > 0 {
		s.Replication.TombstoneTTL = time.Duration(m.TombstoneSeconds) * time.Second
	}
	if m.RetainSeconds > 0 {
		s.Retention.Age = meta.RetainFor(m.RetainSeconds)
	}
	if m.RetainBytes > 0 {
		s.Retention.Bytes = m.RetainBytes
	}
	if m.Deleted() {
		s.Refusal = "DELETED " + m.WhyDeleted()
	}
	return s
}

func policyOf(m *meta.Namespace) conflict.Policy {
	if m.ConflictPolicy == meta.ConflictElement {
		return conflict.PolicyElement
	}
	return conflict.PolicyDefault
}
