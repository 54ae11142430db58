package frontend

import (
	"cmp"
	"context"
	"errors"
	"iter"

	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/monitor"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/resp"
)

// Backend implements resp.Backend for the node's Redis front end.
type Backend struct {
	ID        meta.NodeID
	Table     *replicas.Table
	Latency   *disk.Latency
	Transport *transport.Transport
	Meta      meta.Store
	Stats     *monitor.Stats
	Scanner   Scanner
}

// Namespace implements resp.Backend.
func (b *Backend) Namespace(name string) (*resp.Namespace, bool) {
	ns := b.Table.Lookup(name)
	if ns == nil {
		return nil, false
	}
	return &ns.Config, true
}

// Namespaces implements resp.Backend.
func (b *Backend) Namespaces() iter.Seq[*resp.Namespace] {
	return b.Table.Configs()
}

// Executor implements resp.Backend.
func (b *Backend) Executor(c *resp.Namespace, number int) resp.Executor {
	ns := b.Table.WithConfig(c)
	if ns == nil { // the configuration has changed since the front end looked it up
		ns = b.Table.Lookup(c.Name)
		// A later namespace of the name may have the key in another partition.
		if ns == nil || ns.Config.Partitions != c.Partitions || ns.Config.Hash != c.Hash ||
			ns.Config.Database != c.Database {
			return nil
		}
	}
	if r := ns.Replica(number); r != nil && b.Latency.Replacement(ns, number) == 0 {
		return r
	}
	return nil
}

// Leader implements resp.Backend.
func (b *Backend) Leader(c *resp.Namespace, number int) (resp.Node, bool) {
	view := b.Meta.View()
	ns, ok := view.Namespaces[c.Name]
	// The view may already have a later namespace of the name.
	if !ok || c.Partitions != len(ns.Partitions) || c.Hash != ns.PartitionHash {
		return resp.Node{}, false
	}
	leader := b.Table.LeaderOf(c.Name, number, &ns.Partitions[number])
	if b.Latency.Hung() {
		if here := b.Table.Lookup(c.Name); here != nil && number < len(here.Replicas) {
			leader = cmp.Or(b.Latency.Replacement(here, number), leader)
		}
	}
	return b.node(view, leader, c.Name)
}

// LastLeader is resp.Options.LastLeader. An announcement stays in the metadata until the next one replaces it.
func (b *Backend) LastLeader(c *resp.Namespace, number int) (resp.Node, bool) {
	view := b.Meta.View()
	ns, ok := view.Namespaces[c.Name]
	if !ok || len(ns.Partitions) == 0 {
		return resp.Node{}, false
	}
	// In a growth, the view has more partitions than c for a moment. This one begins with the same slot.
	p := &ns.Partitions[number*len(ns.Partitions)/c.Partitions]
	for _, id := range append([]meta.NodeID{p.Leader.Node}, p.Placement.Nodes...) {
		if node, ok := b.node(view, id, c.Name); ok {
			return node, true
		}
	}
	return resp.Node{}, false
}

// Absent is resp.Options.Absent. A view from the disk doesn't know which nodes are registered.
func (b *Backend) Absent(id uint64) bool {
	view := b.Meta.View()
	node := view.Nodes[meta.NodeID(id)]
	return !view.Saved && (node == nil || !node.Live)
}

func (b *Backend) node(view *meta.View, id meta.NodeID, namespace string) (resp.Node, bool) {
	node, ok := view.Nodes[id]
	if !ok {
		return resp.Node{}, false
	}
	return resp.Node{
		ID: uint64(id), Host: node.BroadcastAddr, RedisPort: node.RedisPort, HTTPPort: node.HTTPPort, GRPCPort: node.GRPCPort,
		NamespacePort: node.NamespacePorts[namespace], ClusterPort: node.ClusterPorts[namespace], Lines: node.Lines,
	}, true
}

// OpenLine is resp.Options.OpenLine.
func (b *Backend) OpenLine(ctx context.Context, to uint64) (resp.Line, error) {
	line, err := b.Transport.OpenLine(ctx, transport.NodeID(to))
	if err != nil {
		return nil, err
	}
	return line, nil
}

// Replicas implements resp.Backend.
func (b *Backend) Replicas(c *resp.Namespace, number int) []resp.Node {
	view := b.Meta.View()
	ns, ok := view.Namespaces[c.Name]
	if !ok || number >= len(ns.Partitions) {
		return nil
	}
	var nodes []resp.Node
	for _, id := range ns.Partitions[number].Placement.Nodes {
		if node, ok := b.node(view, id, c.Name); ok {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// Nodes implements resp.Backend.
func (b *Backend) Nodes() []resp.Node {
	view := b.Meta.View()
	nodes := make([]resp.Node, 0, len(view.Nodes))
	for id := range view.Nodes {
		node, _ := b.node(view, id, "")
		nodes = append(nodes, node)
	}
	return nodes
}

// Info implements resp.Backend.
func (b *Backend) Info(c *resp.Namespace, section string) []resp.InfoField {
	return b.Stats.Info(c, section)
}

var errSaveStopped = errors.New("the node stops, and the save is incomplete")

// Save is resp.Options.Save. It flushes one store at a time, so that clients keep most of the disk. A
// store that isn't open yet has applied nothing since the start.
func (b *Backend) Save(stop <-chan struct{}) (err error) {
	for _, r := range b.Table.All {
		select {
		case <-stop:
			err = errSaveStopped
		default:
			if !r.Late() {
				err = r.Save()
			}
		}
		if err != nil {
			break
		}
	}
	return err
}

// OlderNodes is resp.Options.OlderNodes.
func (b *Backend) OlderNodes() bool {
	for _, node := range b.Meta.View().Nodes {
		if !node.SharesLibraries {
			return true
		}
	}
	return false
}

// SetNotify changes the keyspace notifications of a namespace, and returns when this node knows the change.
// The other nodes learn it at the same time, by the same way.
func (b *Backend) SetNotify(ctx context.Context, namespace, classes string) error {
	_, err := b.Meta.Update(ctx, namespace, func(ns *meta.Namespace) error {
		ns.NotifyEvents = classes
		return nil
	})
	if err != nil {
		return err
	}
	return b.Table.Await(ctx, func() bool {
		ns := b.Table.Lookup(namespace)
		return ns == nil || ns.Meta.NotifyEvents == classes
	})
}
