package etcdmeta

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cluster/meta"
)

// root is the prefix of all clusters' metadata.
const root = "/ZanRedisDBMetaData/"

// layout names the keys of one cluster; see the package comment.
type layout struct {
	prefix string // root, cluster id and a slash
	role   string // Options.DriverRole
}

func (l layout) clusterMeta() string        { return l.prefix + "ClusterMeta" }
func (l layout) compaction() string         { return l.prefix + "Compaction" }
func (l layout) claim(ns string) string     { return l.prefix + "Claims/" + ns }
func (l layout) namespace(ns string) string { return l.prefix + "Namespaces/" + ns + "/" }
func (l layout) meta(ns string) string      { return l.namespace(ns) + "NamespaceMeta" }
func (l layout) node(id meta.NodeID) string { return l.prefix + "DataNodes/" + nodeName(id) }
func (l layout) addr(id meta.NodeID) string { return l.prefix + "NodeAddresses/" + nodeName(id) }
func (l layout) purge(magic int64) string {
	return l.prefix + "DeletedNamespaces/" + strconv.FormatInt(magic, 10)
}
func (l layout) at(p meta.PartitionID) string {
	return l.namespace(p.Namespace) + strconv.Itoa(p.Number)
}

func (l layout) replicas(p meta.PartitionID) string { return l.at(p) + "/ReplicaInfo" }
func (l layout) leader(p meta.PartitionID) string   { return l.at(p) + "/RealLeader" }

func nodeName(id meta.NodeID) string { return "Node-" + strconv.FormatUint(uint64(id), 10) }

// clusterMeta is the value of ClusterMeta.
type clusterMeta struct {
	// UID identifies this content of etcd. It changes if etcd is wiped and filled again.
	UID      string      `json:"UID"`
	MaxGID   uint64      `json:"MaxGID"`
	MaxRegID meta.NodeID `json:"MaxRegID"`
}

// presence is the value of DataNodes/Node-<id>.
type presence struct {
	meta.Node
	Instance string `json:"Instance"`
	// Since is when the process registered, in ns since 1970; 0 for earlier releases.
	Since int64 `json:"Since,omitempty"`
}

// change is a key that was written, or removed if value is nil, at a revision.
type change struct {
	key      string
	value    []byte
	revision int64
	lease    clientv3.LeaseID // 0: no lease
}

// apply passes a change to the builder. It ignores unknown keys. A value that can't be decoded
// changes nothing and is an error.
func (l layout) apply(b *meta.Builder, c change) error {
	rest, ok := strings.CutPrefix(c.key, l.prefix)
	if !ok {
		return nil
	}
	kind, name, _ := strings.Cut(rest, "/")
	var err error
	switch kind {
	case "Namespaces":
		err = applyNamespace(b, name, c)
	case "DataNodes", "NodeAddresses":
		err = applyNode(b, kind, name, c)
	case tlsKey:
		err = applyTLS(b, c)
	case "DeletedNamespaces":
		err = applyPurge(b, name, c)
	}
	if err != nil {
		return fmt.Errorf("%w: key %s at revision %d: %w", meta.ErrCorrupt, c.key, c.revision, err)
	}
	return nil
}

func applyNode(b *meta.Builder, kind, name string, c change) error {
	digits, _ := strings.CutPrefix(name, "Node-")
	n, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return fmt.Errorf("node name %q: want Node-<id>", name)
	}
	id := meta.NodeID(n)
	if kind == "DataNodes" {
		b.SetLive(id, c.value != nil)
		return nil
	}
	if c.value == nil {
		b.SetNode(id, nil)
		return nil
	}
	var node meta.Node
	if err := json.Unmarshal(c.value, &node); err != nil {
		return err
	}
	if node.ID != id {
		return fmt.Errorf("value says node %d", node.ID)
	}
	b.SetNode(id, &node)
	return nil
}

func applyPurge(b *meta.Builder, name string, c change) error {
	magic, err := strconv.ParseInt(name, 10, 64)
	if err != nil {
		return err
	}
	if c.value == nil {
		b.SetPurge(magic, nil)
		return nil
	}
	p, err := decodePurge(magic, c.value)
	if err == nil {
		b.SetPurge(magic, p)
	}
	return err
}

func decodePurge(magic int64, value []byte) (*meta.Purge, error) {
	p := new(meta.Purge)
	if err := json.Unmarshal(value, p); err != nil {
		return nil, err
	}
	if p.MagicCode != magic || p.Partitions > meta.MaxPartitions {
		return nil, fmt.Errorf("value says magic code %d and %d partitions", p.MagicCode, p.Partitions)
	}
	return p, meta.ValidateNamespaceName(p.Name)
}

func applyNamespace(b *meta.Builder, rest string, c change) error {
	name, item, _ := strings.Cut(rest, "/")
	if item == "NamespaceMeta" {
		if c.value == nil {
			b.SetNamespace(name, nil)
			return nil
		}
		ns, err := decodeNamespace(name, c.value)
		if err != nil {
			return err
		}
		b.SetNamespace(name, &ns)
		return nil
	}
	number, item, _ := strings.Cut(item, "/")
	if number == usersFolder {
		return applyUserChanges(b, name, item, c)
	}
	if item != "ReplicaInfo" && item != "RealLeader" {
		return nil
	}
	id, err := meta.ParsePartitionID(name + "-" + number)
	if err != nil {
		return err
	}
	if item == "RealLeader" {
		return applyLeader(b, id, c)
	}
	return applyPlacement(b, id, c)
}

func applyLeader(b *meta.Builder, id meta.PartitionID, c change) error {
	if c.value == nil {
		b.SetLeader(id, nil, 0)
		return nil
	}
	leader := meta.Leader{Partition: id}
	if err := json.Unmarshal(c.value, &leader); err != nil {
		return err
	}
	b.SetLeader(id, &leader, c.revision)
	return nil
}

func applyPlacement(b *meta.Builder, id meta.PartitionID, c change) error {
	if c.value == nil {
		b.SetPlacement(id, nil)
		return nil
	}
	p, err := decodePlacement(id, c.value, c.revision)
	if err != nil {
		return err
	}
	b.SetPlacement(id, &p)
	return nil
}

func decodePlacement(id meta.PartitionID, value []byte, revision int64) (meta.Placement, error) {
	p := meta.Placement{Partition: id, Revision: revision}
	if err := json.Unmarshal(value, &p); err != nil {
		return p, err
	}
	return p, p.Validate()
}

// decodeNamespace decodes a namespace. Settings that an older release didn't write get their
// defaults.
func decodeNamespace(name string, value []byte) (meta.Namespace, error) {
	ns := meta.DefaultNamespace()
	if err := json.Unmarshal(value, &ns); err != nil {
		return ns, err
	}
	ns.Name = name
	return ns, ns.Validate()
}

// encode encodes this package's own types, which never fails.
func encode(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("etcdmeta: encode %T: %v", v, err))
	}
	return string(b)
}
