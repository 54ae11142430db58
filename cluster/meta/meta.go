package meta

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// NodeID is a data node's registration number. It is allocated once for a data directory and never
// reused. 0 means no node.
type NodeID uint64

// Limits of the metadata. They bound the memory that a reader of metadata allocates.
const (
	MaxPartitions    = 1023
	MaxReplicas      = 5
	MaxNamespaceName = 255
	// GroupStride is the distance between the first group ids of two namespaces.
	GroupStride = 10000

	minTombstoneSeconds = 60
	maxTombstoneSeconds = 10 * 365 * 24 * 3600
)

// The hashes that map keys to partitions, and the ways to make reads linearizable.
const (
	HashCRC16   = "crc16"
	HashMurmur3 = "murmur3"

	ReadLease  = ""
	ReadQuorum = "quorum"
)

// The policies for changes from another cluster when both clusters have written (see package
// conflict).
const (
	ConflictDefault = "default" // or "": strings, hash fields and expiries are decided by time
	ConflictElement = "element" // members of sets and sorted sets are decided by time too
)

var namePattern = regexp.MustCompile(`^[A-Za-z0-9_]+$`)

// Node describes a data node, as the node registers itself. etcd stores it under these JSON names.
type Node struct {
	ID            NodeID `json:"ID"`
	BroadcastAddr string `json:"NodeIP"`
	Hostname      string `json:"Hostname,omitempty"`
	RedisPort     int    `json:"RedisPort"`
	HTTPPort      int    `json:"HttpPort"`
	GRPCPort      int    `json:"RpcPort"`
	// RaftAddr is the address of the node's raft transport, host:port.
	RaftAddr string `json:"RaftTransportAddr"`
	// These map a namespace to a port that serves only this namespace.
	NamespacePorts map[string]int    `json:"NamespacePorts,omitempty"`
	ClusterPorts   map[string]int    `json:"ClusterPorts,omitempty"`
	SentinelPorts  map[string]int    `json:"SentinelPorts,omitempty"`
	Version        string            `json:"Version,omitempty"`
	Tags           map[string]string `json:"Tags,omitempty"`
	// Lost names the namespaces that the node has data of, but that were missing in the metadata
	// when it registered.
	Lost []string `json:"LostNamespaces,omitempty"`
	// Role is "" for a node that holds data. Otherwise it is the node's learner role.
	Role string `json:"LearnerRole,omitempty"`
	// EventFormat is the newest format of events that the node knows. Releases that don't say it know 1.
	EventFormat int `json:"EventFormat,omitempty"`
	// Lines says that the node answers questions at its raft address (transport.Line).
	Lines bool `json:"Lines,omitempty"`
	// SharesLibraries says that the node finds the libraries of functions in database 0, whichever
	// database a client has selected.
	SharesLibraries bool `json:"SharesLibraries,omitempty"`
	// Security is SecurityLevel if the node knows users, hashed passwords and TLS; 0 for earlier releases.
	Security int `json:"Security,omitempty"`
}

// SecurityLevel is Node.Security of this release.
const SecurityLevel = 1

// Validate returns an error if the node can't be registered.
func (n *Node) Validate() error {
	switch {
	case n.ID == 0:
		return fmt.Errorf("meta: node: id is 0: allocate one first")
	case n.BroadcastAddr == "":
		return fmt.Errorf("meta: node %d: no broadcast address", n.ID)
	case n.RaftAddr == "":
		return fmt.Errorf("meta: node %d: no raft address", n.ID)
	}
	return nil
}

// Namespace is the unit of configuration. Catalog.Update can change its settings, except those
// that Options calls fixed.
type Namespace struct {
	Name string `json:"-"`
	// Partitions is at most MaxPartitions, Replicas at most MaxReplicas. If Replicas changes, the
	// placement driver adds or removes replicas.
	Partitions    int    `json:"PartitionNum"`
	Replicas      int    `json:"Replica"`
	PartitionHash string `json:"PartitionHash"`
	// MinGID is the raft group id of partition 0, a multiple of GroupStride. Store.CreateNamespace
	// assigns it.
	MinGID uint64 `json:"MinGID"`
	// MagicCode tells a namespace from a later one with the same name, so that replicas don't open
	// the other one's data.
	MagicCode int64 `json:"MagicCode"`
	// Database is the number under which clients of another namespace select this one; 0 for a namespace
	// that is no database of another one (see package database).
	Database int `json:"Database,omitempty"`
	// OptimizedFsync acknowledges writes before they are synced.
	OptimizedFsync bool `json:"OptimizedFsync"`
	// ReadMode is ReadLease or ReadQuorum.
	ReadMode string `json:"ReadMode,omitempty"`
	// Forward lets a node that doesn't lead a partition forward commands to the leader. Without it
	// clients get ERR_CLUSTER_CHANGED.
	Forward bool `json:"Forward"`
	// RefuseCrossSlot refuses transactions and blocking commands whose keys lie in several partitions.
	// Otherwise they run, and each partition's share takes effect by itself.
	RefuseCrossSlot bool `json:"RefuseCrossSlot,omitempty"`
	// Standalone refuses the commands of Redis Cluster, except on cluster ports.
	Standalone bool `json:"Standalone,omitempty"`
	// SDKRouting lets ZanKV's SDK send each command to its partition's leader (see sdk.go).
	SDKRouting bool `json:"SDKRouting,omitempty"`
	// Password is the password for AUTH; "" means that none is needed. It is a hash, or clear text while
	// nodes may go back to an earlier release (admin.Hasher). Check it with password.Matches, and keep it
	// out of logs and replies.
	Password string `json:"Password,omitempty"`
	// Users are the ACL users by name; a database has none. Lock is set while the namespace's own user is off.
	// Earlier releases keep and ignore both (see users.go). Replace Users, and don't change it in place.
	Users map[string]User `json:"Users,omitempty"`
	Lock  Lock            `json:"Lock,omitzero"`
	// Stamps has the time of the last change of each shared setting, in ms since 1970 (see shared.go). Users
	// that were deleted up to Forgotten have none. Replace Stamps, and don't change it in place.
	Stamps    map[string]int64 `json:"Stamps,omitempty"`
	Forgotten int64            `json:"Forgotten,omitempty"`
	// LocalStamps is the same for the settings that aren't shared with other clusters (see merge.go).
	LocalStamps map[string]int64 `json:"LocalStamps,omitempty"`
	// SentinelPeers are the HTTP addresses of nodes in the namespace's other clusters, separated by commas.
	// With them, the cluster follows the primary (see package primary).
	SentinelPeers string `json:"SentinelPeers,omitempty"`
	// LeaderDCs are the data centres in which the leaders should be, separated by commas; "" means any. Earlier
	// releases keep and ignore it.
	LeaderDCs string `json:"LeaderDCs,omitempty"`
	// MaxClients bounds the namespace's connections to each node, unless it is 0. Earlier releases keep and ignore it.
	MaxClients int `json:"MaxClients,omitempty"`
	// RetainSeconds and RetainBytes set how long, and how much per partition, the log is kept for
	// consumers that haven't registered a position. 0 leaves it to the node.
	RetainSeconds int64 `json:"RetainSeconds,omitempty"`
	RetainBytes   int64 `json:"RetainBytes,omitempty"`
	// TombstoneSeconds is how long deletions are remembered for other clusters. 0 leaves it to the
	// node.
	TombstoneSeconds int64 `json:"TombstoneSeconds,omitempty"`
	// ConflictPolicy is ConflictDefault (or "") or ConflictElement.
	ConflictPolicy string `json:"ConflictPolicy,omitempty"`
	// NotifyEvents are the classes of keyspace notifications that clients get, in the letters of Redis's
	// notify-keyspace-events.
	NotifyEvents string `json:"NotifyEvents,omitempty"`
	// Expiration is the expiration policy; see LocalDeletion. Old records may have the key
	// ExpirationPolicy. It never had an effect, and must not get one.
	Expiration string `json:"Expiration,omitempty"`
	// EventFormat is the format in which leaders write events; 0 means 1. It only grows, when every node
	// knows the format. Catalog.Update can change it.
	EventFormat int `json:"EventFormat,omitempty"`
	// Tags are the node tags that the replicas require. A node qualifies if it has all of them. An
	// empty value only requires that the tag exists.
	Tags map[string]string `json:"Tags,omitempty"`
	// Deletion is set while the namespace is deleted and can still be brought back.
	Deletion Deletion    `json:"Deletion,omitzero"`
	Backups  BackupWatch `json:"Backups,omitzero"`
	// Restores is nil in a database. Replace it, and don't change it in place.
	Restores Restores `json:"Restores,omitempty"`
	// Growing is the order to multiply the partitions. Growths are those that have made the namespace, oldest first.
	Growing Growing  `json:"Growing,omitzero"`
	Growths []Growth `json:"Growths,omitempty"`
	// Edits are the latest changes that commands wrote to the store directly (see edits.go).
	Edits []Edit `json:"Edits,omitempty"`
	// Version counts the changes of the settings. A store that was restored from a backup uses its values
	// again: see NewestSettings. Earlier releases keep it and don't count.
	Version uint64 `json:"SettingsVersion,omitempty"`
}

// DefaultNamespace returns a namespace with the default settings.
func DefaultNamespace() Namespace {
	return Namespace{PartitionHash: HashCRC16, Forward: true}
}

// GroupID returns the raft group id of a partition.
func (n *Namespace) GroupID(partition int) uint64 { return n.MinGID + uint64(partition) }

// Validate checks the namespace's settings. It ignores MinGID and MagicCode.
func (n *Namespace) Validate() error {
	if err := ValidateNamespaceName(n.Name); err != nil {
		return err
	}
	switch {
	case n.Partitions < 1 || n.Partitions > MaxPartitions:
		return fmt.Errorf("meta: namespace %s: %d partitions: want 1 to %d", n.Name, n.Partitions, MaxPartitions)
	case n.Replicas < 1 || n.Replicas > MaxReplicas:
		return fmt.Errorf("meta: namespace %s: %d replicas: want 1 to %d", n.Name, n.Replicas, MaxReplicas)
	case n.PartitionHash != HashCRC16 && n.PartitionHash != HashMurmur3:
		return fmt.Errorf("meta: namespace %s: partition hash %q: want %s or %s", n.Name, n.PartitionHash, HashCRC16, HashMurmur3)
	case n.SDKRouting && n.PartitionHash != HashMurmur3:
		return fmt.Errorf("meta: namespace %s: sdk_routing needs the SDK's partition hash, %s; got %s",
			n.Name, HashMurmur3, n.PartitionHash)
	case n.ReadMode != ReadLease && n.ReadMode != ReadQuorum:
		return fmt.Errorf("meta: namespace %s: read mode %q: want %q (lease) or %s", n.Name, n.ReadMode, ReadLease, ReadQuorum)
	case n.ConflictPolicy != "" && n.ConflictPolicy != ConflictDefault && n.ConflictPolicy != ConflictElement:
		return fmt.Errorf("meta: namespace %s: conflict policy %q: want %s or %s", n.Name, n.ConflictPolicy, ConflictDefault, ConflictElement)
	case n.Database < 0 || n.Database >= database.Count || n.Database > 0 && database.Home(n.Name, n.Database) == n.Name:
		return fmt.Errorf("meta: namespace %s: it can't be database %d: want 0 to %d, and a name that says so, as jobs_db1 does", n.Name, n.Database, database.Count-1)
	case !keyevent.Valid(n.NotifyEvents):
		return fmt.Errorf("meta: namespace %s: keyspace notifications %.40q: want letters of %s", n.Name, n.NotifyEvents, keyevent.Letters)
	case n.MaxClients < 0:
		return fmt.Errorf("meta: namespace %s: max_clients %d: want 0 or more", n.Name, n.MaxClients)
	case n.RetainSeconds < 0 || n.RetainBytes < 0:
		return fmt.Errorf("meta: namespace %s: retention of %d s and %d bytes: want none below 0", n.Name, n.RetainSeconds, n.RetainBytes)
	case n.TombstoneSeconds != 0 && (n.TombstoneSeconds < minTombstoneSeconds || n.TombstoneSeconds > maxTombstoneSeconds):
		return fmt.Errorf("meta: namespace %s: deletions are remembered for %d s: want %d to %d, or 0 for the nodes' setting",
			n.Name, n.TombstoneSeconds, minTombstoneSeconds, maxTombstoneSeconds)
	}
	return cmp.Or(n.validateExpiration(), n.validatePeers(), n.validateLeaderDCs())
}

// ValidateNamespaceName returns an error if s can't be a namespace's name.
func ValidateNamespaceName(s string) error {
	if len(s) > MaxNamespaceName {
		return fmt.Errorf("meta: namespace name of %d bytes: want at most %d", len(s), MaxNamespaceName)
	}
	if !namePattern.MatchString(s) {
		return fmt.Errorf("meta: namespace name %q: want letters, digits and _ only", s)
	}
	return nil
}

// PartitionID names a partition in the cluster.
type PartitionID struct {
	Namespace string
	Number    int
}

// String returns the form that people see: "default-0".
func (p PartitionID) String() string { return p.Namespace + "-" + strconv.Itoa(p.Number) }

// Compare orders partitions by namespace, then by number.
func (p PartitionID) Compare(q PartitionID) int {
	return cmp.Or(strings.Compare(p.Namespace, q.Namespace), cmp.Compare(p.Number, q.Number))
}

// ParsePartitionID parses the form that String returns.
func ParsePartitionID(s string) (PartitionID, error) {
	ns, num, ok := strings.Cut(s, "-")
	if !ok {
		return PartitionID{}, fmt.Errorf("meta: partition %q: want namespace-number, as in default-0", s)
	}
	if err := ValidateNamespaceName(ns); err != nil {
		return PartitionID{}, fmt.Errorf("meta: partition %q: %w", s, err)
	}
	n, err := strconv.Atoi(num)
	if err != nil || n < 0 || n >= MaxPartitions || strconv.Itoa(n) != num {
		return PartitionID{}, fmt.Errorf("meta: partition %q: number %q: want 0 to %d", s, num, MaxPartitions-1)
	}
	return PartitionID{Namespace: ns, Number: n}, nil
}

// RoleJoining is the learner role of a replica that gets a vote as soon as it has caught up.
const RoleJoining = "joining"

// RoleLogSyncer is the learner role of nodes that keep the log and no keys, to send it to another
// cluster. Further roles of this kind begin with it.
const RoleLogSyncer = "role_log_syncer"

// Removal orders a node to delete its replica. It concerns the replica with this raft id only,
// because the node may have got a newer one meanwhile.
type Removal struct {
	RaftID uint64 `json:"RemoveReplicaID"`
	// Time is when the replica left the group, in nanoseconds since 1970.
	Time int64 `json:"RemoveTime"`
}

// Recovery orders a node to go on with its replica as the only one of the raft group. An operator
// gives up the others when the partition has lost its quorum for good.
type Recovery struct {
	// From is the raft id that the replica has, Replica the one that it gets. Both stay afterwards, as
	// a record.
	From    uint64 `json:"FromReplicaID"`
	Replica uint64 `json:"ReplicaID"`
	// Term is above every term that the group may have reached.
	Term uint64 `json:"Term"`
	Time int64  `json:"Time"` // in nanoseconds since 1970
}

// Placement says which nodes hold a partition.
type Placement struct {
	Partition PartitionID `json:"-"`
	// Nodes have one voting replica each. The first one is the preferred leader.
	Nodes []NodeID `json:"RaftNodes"`
	// RaftIDs holds each replica's id within the raft group. A replica that is created again gets a
	// new id.
	RaftIDs   map[NodeID]uint64 `json:"RaftIDs"`
	MaxRaftID uint64            `json:"MaxRaftID"`
	// Learners maps a learner role to the nodes with a replica without a vote. The first node of a
	// role is the active one.
	Learners map[string][]NodeID `json:"LearnerNodes,omitempty"`
	// Removings names the replicas that left the raft group and whose data their nodes shall delete.
	Removings map[NodeID]Removal `json:"Removings,omitempty"`
	Recovery  Recovery           `json:"Recovery,omitzero"`
	// Corrected is when a data node last brought the placement up to date, after the store was restored
	// from a backup, in ns since 1970.
	Corrected int64 `json:"Corrected,omitempty"`
	// Revision is the store's revision of the last change to this placement.
	Revision int64 `json:"-"`
}

// NodeOf returns the node whose replica has this raft id, or 0.
func (p *Placement) NodeOf(raftID uint64) NodeID {
	for id, r := range p.RaftIDs {
		if r == raftID {
			return id
		}
	}
	return 0
}

// Has reports whether the node has a voting replica.
func (p *Placement) Has(id NodeID) bool { return slices.Contains(p.Nodes, id) }

// HasReplica reports whether the node has a replica, with or without a vote.
func (p *Placement) HasReplica(id NodeID) bool {
	if p.Has(id) {
		return true
	}
	for _, nodes := range p.Learners {
		if slices.Contains(nodes, id) {
			return true
		}
	}
	return false
}

// Clone returns a copy that shares nothing with the placement.
func (p *Placement) Clone() Placement {
	c := *p
	c.Nodes, c.RaftIDs, c.Removings = slices.Clone(p.Nodes), maps.Clone(p.RaftIDs), maps.Clone(p.Removings)
	c.Learners = maps.Clone(p.Learners)
	for role, nodes := range c.Learners {
		c.Learners[role] = slices.Clone(nodes)
	}
	return c
}

// Validate checks the placement on its own, without the rest of the metadata. There may be one more
// node than MaxReplicas, because a replica that moves gets its new place before it leaves the old one.
func (p *Placement) Validate() error {
	if len(p.Nodes) == 0 || len(p.Nodes) > MaxReplicas+1 {
		return fmt.Errorf("meta: placement of %s: %d nodes: want 1 to %d", p.Partition, len(p.Nodes), MaxReplicas+1)
	}
	seen := map[uint64]NodeID{}
	for i, id := range p.Nodes {
		if id == 0 || slices.Contains(p.Nodes[:i], id) {
			return fmt.Errorf("meta: placement of %s: nodes %v: want different ids, none 0", p.Partition, p.Nodes)
		}
		if p.RaftIDs[id] == 0 {
			return fmt.Errorf("meta: placement of %s: node %d has no raft id", p.Partition, id)
		}
	}
	for id, r := range p.RaftIDs {
		if other, twice := seen[r]; twice || r == 0 || r > p.MaxRaftID {
			return fmt.Errorf("meta: placement of %s: raft id %d of node %d: want one of its own (node %d) between 1 and %d",
				p.Partition, r, id, other, p.MaxRaftID)
		}
		seen[r] = id
	}
	return nil
}

// Leader is a partition's leader, as the leader announced itself. It is only a hint for routing:
// raft decides who leads.
type Leader struct {
	Partition PartitionID `json:"-"`
	Node      NodeID      `json:"Node"` // 0: no leader was announced yet
	Term      uint64      `json:"Term"`
}

var clusterPattern = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,255}$`)

// ValidateClusterID returns an error if s can't be a cluster's id. The id is part of keys in the
// store and of versions in events.
func ValidateClusterID(s string) error {
	if !clusterPattern.MatchString(s) {
		return fmt.Errorf("meta: cluster id %q: want 1 to 255 letters, digits, dots, _ and -", s)
	}
	return nil
}

// RetainFor converts a retention in seconds. It is at most a century, so that no sum with it overflows.
func RetainFor(seconds int64) time.Duration {
	const century = 100 * 365 * 24 * 3600
	return time.Duration(min(seconds, century)) * time.Second
}
