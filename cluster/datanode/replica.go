package datanode

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/conflict"
)

// settings returns the settings for a namespace's replicas: the node's, overridden by those that
// the namespace sets itself.
func (n *Node) settings(m *meta.Namespace) partition.Settings {
	s := partition.Settings{
		ReadQuorum: m.ReadMode == meta.ReadQuorum, Unsynced: m.OptimizedFsync, Retention: n.opts.Retention, Replication: n.opts.Replication,
		// A node that joins after the cluster has switched to a format that it doesn't know still writes
		// events that it can read.
		EventFormat: byte(min(m.EventFormat, event.IndexOptionsFormat)),
	}
	s.Replication.Policy, s.LocalDeletion = policyOf(m), m.LocalDeletion()
	if m.TombstoneSeconds > 0 {
		s.Replication.TombstoneTTL = time.Duration(m.TombstoneSeconds) * time.Second
	}
	if m.RetainSeconds > 0 {
		s.Retention.Age = time.Duration(m.RetainSeconds) * time.Second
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
