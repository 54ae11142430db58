package datanode

import (
	"context"
	"reflect"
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

// takeSettings passes a namespace's changed settings to its replicas.
func (n *Node) takeSettings(was, ns *namespace) {
	switch {
	case ns.meta.Deleted() && !was.meta.Deleted():
		n.opts.Logger.Warn("a namespace was deleted: clients are refused, and its data is kept for a while", "namespace", ns.meta.Name,
			"until", time.Unix(0, ns.meta.Deletion.Until).UTC())
	case was.meta.Deleted() && !ns.meta.Deleted():
		n.opts.Logger.Info("a deleted namespace is back", "namespace", ns.meta.Name)
	default:
		n.opts.Logger.Info("a namespace's settings have changed", "namespace", ns.meta.Name)
	}
	settings := n.settings(&ns.meta)
	if reflect.DeepEqual(settings, n.settings(&was.meta)) {
		return
	}
	for i := range ns.replicas {
		if r := ns.replicas[i].Load(); r != nil {
			r.Configure(settings)
		}
	}
}

// deletesLocally reports whether a namespace's feed lacks the removals of expired keys.
func (n *Node) deletesLocally(namespace string) bool {
	ns := n.opts.Meta.View().Namespaces[namespace]
	return ns != nil && ns.LocalDeletion()
}

func policyOf(m *meta.Namespace) conflict.Policy {
	if m.ConflictPolicy == meta.ConflictElement {
		return conflict.PolicyElement
	}
	return conflict.PolicyDefault
}

func policyName(m *meta.Namespace) string {
	if m.ConflictPolicy == "" {
		return meta.ConflictDefault
	}
	return m.ConflictPolicy
}

// clock returns the wall clock for times that are stored. Tests can give it an offset.
func (o *Options) clock() func() time.Time {
	now := time.Now
	if o.Clock != nil {
		now = o.Clock
	}
	if o.ClockOffset == 0 {
		return now
	}
	return func() time.Time { return now().Add(o.ClockOffset) }
}

// setNotify changes the keyspace notifications of a namespace, and returns when this node knows the change.
// The other nodes learn it at the same time, by the same way.
func (n *Node) setNotify(ctx context.Context, namespace, classes string) error {
	_, err := n.opts.Meta.Update(ctx, namespace, func(ns *meta.Namespace) error {
		ns.NotifyEvents = classes
		return nil
	})
	if err != nil {
		return err
	}
	return n.table.await(ctx, func() bool {
		ns := n.table.lookup(namespace)
		return ns == nil || ns.meta.NotifyEvents == classes
	})
}
