package placedriver

import (
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cluster/meta"
)

// dataNode is a data node as clients of ZanKV read it: ports are strings.
type dataNode struct {
	ID               string `json:"node_id,omitempty"`
	BroadcastAddress string `json:"broadcast_address"`
	Hostname         string `json:"hostname"`
	RedisPort        string `json:"redis_port"`
	HTTPPort         string `json:"http_port"`
	GRPCPort         string `json:"grpc_port"`
	Version          string `json:"version"`
	DC               string `json:"dc_info"`
	// NamespacePorts is set only for /datanodes?ports=true.
	NamespacePorts map[string]int `json:"namespace_ports,omitempty"`
}

func describe(n *meta.NodeView) dataNode {
	if n == nil {
		return dataNode{}
	}
	return dataNode{
		ID: strconv.FormatUint(uint64(n.ID), 10), BroadcastAddress: n.BroadcastAddr, Hostname: n.Hostname, Version: n.Version, DC: n.Tags["dc_info"],
		RedisPort: strconv.Itoa(n.RedisPort), HTTPPort: strconv.Itoa(n.HTTPPort), GRPCPort: strconv.Itoa(n.GRPCPort),
	}
}

func (d *Driver) info(*http.Request) (any, error) {
	return map[string]any{"version": d.opts.Self.Version, "cluster_id": d.opts.ClusterID, "leads": d.leading.Load() != nil}, nil
}

func (d *Driver) namespaces(*http.Request) (any, error) {
	v, err := d.known()
	if err != nil {
		return nil, err
	}
	names := []string{}
	for _, name := range slices.Sorted(maps.Keys(v.Namespaces)) {
		if !v.Namespaces[name].Deleted() {
			names = append(names, name)
		}
	}
	return map[string]any{"namespaces": names}, nil
}

// dataNodes lists the live data nodes that hold data, or those of the driver's learner role.
func (d *Driver) dataNodes(r *http.Request) (any, error) {
	v, err := d.known()
	if err != nil {
		return nil, err
	}
	nodes := []dataNode{}
	for _, n := range v.LiveNodes() {
		if n.Role == d.opts.LearnerRole {
			node := describe(n)
			if r.FormValue("ports") == "true" {
				node.NamespacePorts = n.NamespacePorts
			}
			nodes = append(nodes, node)
		}
	}
	return map[string]any{"nodes": nodes}, nil
}

// pdNode is a placement driver as clients of ZanKV read it.
type pdNode struct {
	ID       string `json:"ID"`
	NodeIP   string `json:"NodeIP"`
	Hostname string `json:"Hostname"`
	HTTPPort string `json:"HttpPort"`
	Version  string `json:"Version"`
}

func (d *Driver) drivers(*http.Request) (any, error) {
	v := d.opts.Drivers.View()
	if v.Revision == 0 {
		return nil, refuse(http.StatusServiceUnavailable, "the placement drivers aren't known yet: check that etcd runs at the addresses given")
	}
	all, leader := []pdNode{}, pdNode{}
	for _, one := range v.Drivers {
		node := pdNode{ID: one.ID, NodeIP: one.BroadcastAddr, Hostname: one.Hostname, HTTPPort: strconv.Itoa(one.HTTPPort), Version: one.Version}
		if all = append(all, node); one.ID == v.Leader {
			leader = node
		}
	}
	return map[string]any{"pdnodes": all, "pdleader": leader}, nil
}

// partitionNodes are the nodes of a partition.
type partitionNodes struct {
	Leader   dataNode   `json:"leader"`
	Replicas []dataNode `json:"replicas"`
}

// leaderForClients returns a partition's leader, or 0. Until the first election after a growth it returns the node
// that will campaign, which holds the commands. Without a leader, the SDK fails until its next periodic query.
func leaderForClients(ns *meta.NamespaceView, partition int) meta.NodeID {
	p := &ns.Partitions[partition]
	if p.Leader.Node == 0 && ns.LastGrowth() != nil && len(p.Placement.Nodes) > 0 {
		return p.Placement.Nodes[0]
	}
	return p.Leader.Node
}

// query answers GET /query/<namespace>. With the epoch of an earlier answer it returns 304 if
// nothing has changed.
func (d *Driver) query(r *http.Request) (any, error) {
	v, err := d.known()
	if err != nil {
		return nil, err
	}
	name := r.PathValue("namespace")
	ns := v.Namespaces[name]
	if ns == nil {
		return nil, refuse(http.StatusNotFound, "there is no namespace %.40q", name)
	}
	if ns.Deleted() {
		return nil, refuse(http.StatusNotFound, "%s", ns.WhyDeleted())
	}
	if r.FormValue("epoch") == strconv.FormatInt(v.Revision, 10) {
		return nil, refuse(http.StatusNotModified, "unchanged")
	}
	partitions := make(map[int]partitionNodes, len(ns.Partitions))
	for i := range ns.Partitions {
		p := &ns.Partitions[i]
		one := partitionNodes{Leader: describe(v.Nodes[leaderForClients(ns, i)]), Replicas: []dataNode{}}
		for _, id := range p.Placement.Nodes {
			if n := v.Nodes[id]; n != nil {
				one.Replicas = append(one.Replicas, describe(n))
			}
		}
		partitions[i] = one
	}
	if gateway := gatewayFor(r, v, ns); gateway != nil {
		partitions = map[int]partitionNodes{0: behindGateway(v, ns, gateway)}
	}
	return map[string]any{
		"epoch": v.Revision, "partition_num": len(partitions), "replicator": ns.Replicas, "partition_hash": ns.PartitionHash,
		"expire_policy": option(ns, "expiration_policy"), "fsync_optimized": ns.OptimizedFsync, "eng_type": option(ns, "engtype"), "partitions": partitions,
	}, nil
}
