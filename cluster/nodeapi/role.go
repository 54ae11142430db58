package nodeapi

import "github.com/zankv/zankv/cluster/meta"

// Role is one partition's role: who may write to it.
type Role struct {
	Partition       string `json:"partition"`
	SyncerWriteOnly bool   `json:"syncer_write_only"`
	// Position is the position of the entry that switched the role, which applies to everything
	// after it. It is empty if there never was a switch.
	Position string      `json:"position,omitempty"`
	Leader   meta.NodeID `json:"leader_node_id,omitempty"`
	// Generation and Sole are those of the partition's last opening: see store.Generation.
	Generation int64 `json:"generation,omitempty"`
	Sole       bool  `json:"sole,omitempty"`
	// Databases has bit n set if the leader's node knows database n of the namespace. Only the answer
	// for a single partition has it.
	Databases uint16 `json:"database_bits,omitempty"`
	// Error is the reason why the role isn't known. The other fields are empty then.
	Error string `json:"error,omitempty"`
}

// Roles is the role of a cluster.
type Roles struct {
	// Message gives instructions if some partitions couldn't be asked. SyncerWriteOnly means that
	// clients can't write to any partition. Complete means that all partitions were asked and have
	// the same role.
	Message         string `json:"message,omitempty"`
	SyncerWriteOnly bool   `json:"syncer_write_only"`
	Complete        bool   `json:"complete"`
	Partitions      []Role `json:"partitions"`
}

// Closed reports whether clients can write to no partition.
func (r *Roles) Closed() bool { return r.Complete && r.SyncerWriteOnly }

// Open reports whether clients can write to all partitions.
func (r *Roles) Open() bool { return r.Complete && !r.SyncerWriteOnly }

// Primary is a node's answer to the question where a namespace takes writes.
type Primary struct {
	Cluster string `json:"cluster"`
	// InContact says that a leader of the namespace has answered the node within the last seconds, and that
	// no blocked port makes it step aside. Writable says that the node also takes clients' writes.
	InContact bool `json:"in_contact"`
	Writable  bool `json:"writable"`
	// Generation and Sole are those of the cluster's last opening.
	Generation int64 `json:"generation,omitempty"`
	Sole       bool  `json:"sole,omitempty"`
	// Master is the address that the node names to Sentinel's clients; "" if it knows none. Sentinel is its
	// own Sentinel port; "" if it has none.
	Master   string `json:"master,omitempty"`
	Sentinel string `json:"sentinel,omitempty"`
	// Avoid says that the node is too slow to lead, or outside the namespace's leader_dcs. Another is the better master.
	Avoid bool `json:"avoid,omitempty"`
	// Hears has the ids of the Sentinel peers that answer the node, separated by spaces.
	Hears string `json:"hears,omitempty"`
}
