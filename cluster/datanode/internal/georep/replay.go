package georep

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/peer/serve"
	"github.com/zankv/zankv/cluster/store"
)

// replayDirectory describes this cluster to other clusters' senders.
type replayDirectory struct {
	cluster string
	self    meta.NodeID
	meta    meta.Watcher
	table   *replicas.Table
	logOnly bool // the node's replicas have no keys
	control Control
}

// Control tells the tools where a cluster is managed. Its fields may be nil.
type Control struct {
	Etcd    []string // client addresses
	Drivers meta.Drivers
}

func (c Control) describe(top *replaypb.TopologyResponse) {
	top.Etcd = c.Etcd
	if c.Drivers != nil {
		for _, d := range c.Drivers.View().Drivers {
			top.Drivers = append(top.Drivers, d.ID)
		}
	}
}

// Cluster implements serve.Directory.
func (d replayDirectory) Cluster() string { return d.cluster }

// Target implements serve.Directory.
func (d replayDirectory) Target(name string, number uint32) (serve.Target, string, error) {
	view := d.meta.View()
	if view.Revision == 0 { // the node is starting, and the caller has to ask again
		return nil, "", nil
	}
	ns := view.Namespaces[name]
	if ns == nil || int64(number) >= int64(len(ns.Partitions)) {
		return nil, "", serve.ErrUnknown
	}
	if ns.Deleted() {
		return nil, "", DeletedTarget(&ns.Namespace)
	}
	leader := metacache.GRPCAddress(view, d.table.LeaderOf(name, int(number), &ns.Partitions[number]))
	here := d.table.Lookup(name)
	if here == nil || here.Meta.MagicCode != ns.MagicCode {
		return nil, leader, nil
	}
	r := here.Replicas[number].Load()
	if r == nil || d.logOnly {
		return nil, leader, nil
	}
	cut := store.Partitioning{Hash: here.Meta.PartitionHash, Partitions: uint32(len(here.Replicas))}
	return target{r, number, cut, here.Config.Grown}, leader, nil
}

// Topology implements serve.Directory.
func (d replayDirectory) Topology(_ context.Context, name string) (*replaypb.TopologyResponse, error) {
	view := d.meta.View()
	if view.Revision == 0 {
		return nil, status.Errorf(codes.Unavailable, "replay: this node of cluster %s hasn't reached its metadata yet", d.cluster)
	}
	resp := &replaypb.TopologyResponse{Cluster: d.cluster, Namespaces: existing(view), NamesDatabases: true}
	resp.Speaker, resp.Databases = uint64(d.self), map[string]uint32{}
	for _, name := range resp.Namespaces {
		if number := view.Namespaces[name].Database; number != 0 {
			resp.Databases[name] = uint32(number)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(view.Nodes)) {
		if node := view.Nodes[id]; node.Role == "" {
			resp.Nodes = append(resp.Nodes, nodePB(node))
		}
	}
	if name == "" {
		d.control.describe(resp)
		return resp, nil
	}
	ns := view.Namespaces[name]
	if ns == nil {
		return nil, serve.ErrUnknown
	}
	if ns.Deleted() {
		return nil, DeletedTarget(&ns.Namespace)
	}
	resp.Hash, resp.ConflictPolicy = ns.PartitionHash, policyName(&ns.Namespace)
	resp.Growths = serve.GrowthsOf(&ns.Namespace)
	for i := range ns.Partitions {
		p := &ns.Partitions[i]
		leader, term := d.table.LeaderAndTerm(name, i, p)
		one := &replaypb.Partition{Number: uint32(i), Leader: metacache.GRPCAddress(view, leader), Term: term}
		for _, id := range p.Placement.Nodes {
			if addr := metacache.GRPCAddress(view, id); addr != "" {
				one.Replicas = append(one.Replicas, addr)
			}
		}
		resp.Partitions = append(resp.Partitions, one)
	}
	return resp, nil
}

// DeletedTarget returns the error for other clusters that send changes for a deleted namespace.
func DeletedTarget(m *meta.Namespace) error {
	return problem.New(problem.Unknown, "replay: %s", m.WhyDeleted())
}

// existing returns the names of the namespaces that aren't deleted, in order.
func existing(view *meta.View) (names []string) {
	for name, ns := range view.Namespaces {
		if !ns.Deleted() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func nodePB(node *meta.NodeView) *replaypb.Node {
	at := func(port int) string { return net.JoinHostPort(node.BroadcastAddr, strconv.Itoa(port)) }
	pb := &replaypb.Node{
		Id: uint64(node.ID), Grpc: at(node.GRPCPort), Http: at(node.HTTPPort), Redis: at(node.RedisPort), Alive: node.Live,
		NamespacePorts: map[string]int32{},
	}
	for ns, port := range node.NamespacePorts {
		pb.NamespacePorts[ns] = int32(port)
	}
	return pb
}

// target is a replica that refuses keys of other partitions.
type target struct {
	*partition.Replica
	number uint32
	cut    store.Partitioning
	grown  bool
}

// Divided implements serve.Divided.
func (t target) Divided() (partitions uint32, grown bool) { return t.cut.Partitions, t.grown }

// owns checks that mutations are for keys of this partition. A sender may still use the partition
// count of an earlier namespace of the same name, and would put keys where no client looks for
// them.
func (t target) owns(ms []event.Mutation) error {
	for i := range ms {
		if key := ms[i].Key; ms[i].Op != event.OpRange && t.cut.PartitionOf(key) != t.number {
			return fmt.Errorf("%w: key %.64q belongs to partition %d of %d (%s) here: ask for the namespace's "+
				"topology", intake.ErrMalformed, key, t.cut.PartitionOf(key), t.cut.Partitions, t.cut.Hash)
		}
	}
	return nil
}

// Replay implements serve.Target.
func (t target) Replay(ctx context.Context, r *intake.Range) (intake.Replayed, error) {
	for i := range r.Slices {
		if err := t.owns(r.Slices[i].Event.Mutations); err != nil {
			return intake.Replayed{}, err
		}
	}
	return t.Replica.Replay(ctx, r)
}

// ReplayChunk implements serve.Target.
func (t target) ReplayChunk(ctx context.Context, c *intake.Chunk) (intake.Replayed, error) {
	if err := t.owns(c.Rows); err != nil {
		return intake.Replayed{}, err
	}
	return t.Replica.ReplayChunk(ctx, c)
}

func policyName(m *meta.Namespace) string {
	if m.ConflictPolicy == "" {
		return meta.ConflictDefault
	}
	return m.ConflictPolicy
}
