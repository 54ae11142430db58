package lifecycle

import (
	"log/slog"
	"slices"
	"sync"

	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/wal"
)

// Options configures a Keeper.
type Options struct {
	ID         meta.NodeID
	DataDir    string
	LogOnly    bool // the node keeps logs and no keys
	Meta       *metacache.Cache
	Table      *replicas.Table
	Log        *wal.Log
	Raft       *multiraft.Node
	Space      *disk.Space
	Logger     *slog.Logger
	Rejoin     *Rejoin
	Host       Host
	Front      Router
	OpenEngine func(dir string) (engine.Engine, error)
}

// Host is the node in which replicas run.
type Host interface {
	// ReplicaOptions returns the options of a replica that don't depend on its placement.
	ReplicaOptions(ns *meta.Namespace, number int) partition.Options
	// Settings returns those that may change while the replica is open.
	Settings(ns *meta.Namespace) partition.Settings
	// Fail ends the node.
	Fail(err error)
}

// Router routes clients' commands to replicas. Its methods must not block.
type Router interface {
	NamespacesChanged()
	LeaderChanged(namespace string, partition int)
}

// shared is the state that the Keeper shares with its removals and rebuilds.
type shared struct {
	o       Options
	stores  stores
	refused sync.Map // partitions and namespaces whose refusal has been logged
}

func (s *shared) replicaDir(id meta.PartitionID) string { return datadir.ReplicaDir(s.o.DataDir, id) }

// refuseReplica logs once why a partition or namespace that is placed here isn't opened. The node
// serves its other partitions.
func (s *shared) refuseReplica(what string, err error) {
	if _, said := s.refused.LoadOrStore(what, true); !said {
		s.o.Logger.Error("not opened, though metadata places it here", "partition", what, "err", err)
	}
}

// logOnly returns a function that reports which replicas of a partition keep only the log.
func (s *shared) logOnly(id meta.PartitionID) func(replica uint64) bool {
	return func(replica uint64) bool {
		p := s.o.Meta.View().Partition(id)
		if p == nil {
			return s.o.LogOnly
		}
		node := p.Placement.NodeOf(replica)
		if node == s.o.ID {
			return s.o.LogOnly
		}
		for role, nodes := range p.Placement.Learners {
			if role != meta.RoleJoining && slices.Contains(nodes, node) {
				return true
			}
		}
		return false
	}
}

// place sets the options that give a replica or a stand-in its raft group and its directory.
func (s *shared) place(o *partition.Options, ns *replicas.Namespace, p *meta.Placement) {
	o.Namespace, o.Partition = ns.Meta.Name, uint32(p.Partition.Number)
	o.Group, o.Replica, o.Members = ns.Meta.GroupID(p.Partition.Number), p.RaftIDs[s.o.ID], membersOf(p)
	o.Log, o.Node, o.LogOnly = s.o.Log, s.o.Raft, s.logOnly(p.Partition)
	o.Dir, o.OpenEngine = s.replicaDir(p.Partition), s.stores.open
}
