package datanode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/store"
)

// followPlacement opens the replicas that metadata places here, and removes those that it wants
// deleted, until ctx ends.
func (n *Node) followPlacement(ctx context.Context) error {
	routed := sync.OnceFunc(func() { close(n.routed) })
	placed := sync.OnceFunc(func() { close(n.placed) })
	ctx, cancel := context.WithCancel(ctx)
	purger := purger{n: n, done: map[int64]bool{}}
	defer purger.confirming.Wait()
	defer cancel()
	for view := range n.viewsToFollow(ctx) {
		before := n.table.current.Load()
		if err := purger.follow(ctx, view); err != nil {
			return err
		}
		served := n.route(view)
		if n.table.current.Load() != before {
			n.front.NamespacesChanged()
		}
		routed()
		if err := n.holdReplicas(served, view.Saved); err != nil {
			return err
		}
		n.noteFounded(served)
		placed()
	}
	return nil
}

// route updates the table, and returns the namespaces of the view that this node serves. From then
// on it forwards commands to the partitions' leaders.
func (n *Node) route(view *meta.View) map[*namespace]*meta.NamespaceView {
	served := make(map[*namespace]*meta.NamespaceView, len(view.Namespaces))
	for _, nv := range view.Namespaces {
		if n.removals.purged[nv.MagicCode] {
			n.refuseReplica(nv.Name, errPurged)
			continue
		}
		was := n.table.lookup(nv.Name)
		ns := n.table.put(withHomeLock(view, &nv.Namespace))
		if ns == nil {
			n.refuseReplica(nv.Name, fmt.Errorf("%w: this node still serves it, until it is restarted", errOtherNamespace))
			continue
		}
		if was != nil && was != ns {
			n.takeSettings(was, ns)
		}
		served[ns] = nv
	}
	return served
}

// holdReplicas makes this node's replicas those that a view places here. saved means that the view
// comes from this node's disk.
func (n *Node) holdReplicas(served map[*namespace]*meta.NamespaceView, saved bool) error {
	var group errgroup.Group
	group.SetLimit(openAtOnce)
	for ns, nv := range served {
		for i := range nv.Partitions {
			p := &nv.Partitions[i].Placement
			r := ns.replicas[i].Load()
			if ns.followed[i] != p.Revision || r == nil && p.HasReplica(n.id) || r != nil && r.Damage() != nil {
				group.Go(func() error { return n.holdReplica(ns, i, p, saved) })
			}
			if r != nil && r.Leading() {
				n.remindOfLeader(r, &nv.Partitions[i])
			}
		}
	}
	return group.Wait()
}

// remindOfLeader announces this leader again if metadata shows an older term. That happens after
// etcd was restored from an older backup.
func (n *Node) remindOfLeader(r *partition.Replica, shown *meta.PartitionView) {
	if l := r.Leadership(); l.Leading && l.Term > shown.Leader.Term {
		n.announcer.announce(meta.Leader{Partition: shown.Placement.Partition, Node: n.id, Term: l.Term})
	}
}

// holdReplica removes, opens or updates this node's replica of one partition. Only a view from the
// store can order a removal, and tell the replica for certain who the others are.
func (n *Node) holdReplica(ns *namespace, number int, p *meta.Placement, saved bool) error {
	if order, ok := p.Removings[n.id]; ok && !saved {
		if err := n.removeReplica(ns, number, order.RaftID); err != nil {
			return fmt.Errorf("remove %s: %w", p.Partition, err)
		}
	}
	if !saved {
		n.closeToRecover(ns, number, p)
		if err := n.closeGone(ns, number, p); err != nil {
			return fmt.Errorf("remove %s: %w", p.Partition, err)
		}
	}
	if closed := n.tendDamage(ns, number, p, saved); !closed && ns.replicas[number].Load() == nil && p.HasReplica(n.id) {
		if err := n.openReplica(ns, number, p, saved); err != nil {
			return err
		}
	}
	if saved {
		return nil
	}
	if r := ns.replicas[number].Load(); r != nil {
		r.SetMembers(membersOf(p))
	} else if !p.HasReplica(n.id) {
		n.noteStray(ns, p)
	}
	ns.followed[number] = p.Revision
	return nil
}

func (n *Node) openReplica(ns *namespace, number int, p *meta.Placement, saved bool) error {
	dir := n.replicaDir(p.Partition)
	if err := n.checkNotGivenUp(ns, p); err != nil {
		n.refuseReplica(filepath.Base(dir), err)
		return nil
	}
	log := n.log.Group(ns.meta.GroupID(number))
	recoverIn := n.recoverIn(p, saved)
	known := logKnows(log)
	err := checkMagic(dir, ns.meta.MagicCode, known && !n.rejoin.asked)
	if err == nil && recoverIn == 0 {
		err = checkReplica(dir, replicaID{Raft: p.RaftIDs[n.id], Group: log.ID()})
	}
	if n.awaitsCopy(ns, number, p, saved, err) {
		return nil
	}
	if errors.Is(err, errOtherNamespace) || errors.Is(err, errOtherReplica) {
		n.refuseReplica(filepath.Base(dir), n.withRemedy(err))
		return nil
	}
	if err != nil {
		return err
	}
	voters := n.founders(ns, p)
	id := meta.PartitionID{Namespace: ns.meta.Name, Number: number}
	front := &replicaFront{n.front, id}
	r, err := partition.Open(partition.Options{
		Cluster: n.opts.ClusterID, Namespace: ns.meta.Name, Partition: uint32(number),
		Cut:   store.Partitioning{Hash: ns.meta.PartitionHash, Partitions: uint32(len(ns.replicas))},
		Group: ns.meta.GroupID(number), Replica: p.RaftIDs[n.id], Members: membersOf(p), Voters: voters, Preferred: p.Nodes[0] == n.id,
		Dir: dir, OpenEngine: n.stores.open, StoreTurns: n.storeTurns(&ns.meta, recoverIn), Cache: n.cache, Log: n.log, Node: n.raft, Logger: n.opts.Logger, LogOnly: n.logOnly(id),
		OnLeadership: func(l multiraft.Leadership) { n.noteLeadership(id, l) },
		OnDamage:     n.rebuilds.poke, Replaceable: func() bool { return n.replaceable(id) },
		RecoverIn: recoverIn, Fatal: func(err error) { n.fail(n.withRemedy(err)) },
		Settings: n.settings(&ns.meta), SyncerOnly: n.opts.SyncerOnly, StartClosed: n.opts.StartClosed,
		Wall:   n.clock,
		Limits: &n.opts.Limits, MaxEventBytes: n.opts.Limits.Event, LargeWrites: n.large, SinglePartition: len(ns.replicas) == 1, HashTags: ns.meta.PartitionHash == meta.HashCRC16, Database: ns.meta.Database,
		DiskFull: n.space.refusal, ExpiryBudget: &n.expiry, HomeRole: n.roles.homeRole(&ns.meta),
		Observer: front, ScriptHost: front, Compactor: replicaCompactor{n.optimizer, id.String()},
		FlightBytes: int(n.opts.Memory.Writes),
		BuildPace:   &n.builds,
		TopKeysOff:  n.surveys.topKeysOff(id.Namespace),
		NamesKeys:   func() bool { return n.namesKeys(id.Namespace) },
	})
	if err != nil && n.awaitsCopy(ns, number, p, saved, err) {
		return nil
	}
	if err != nil {
		return n.withRemedy(fmt.Errorf("open %s: %w", id, err))
	}
	ns.replicas[number].Store(r)
	n.noteOpened(r, log.ID(), dir)
	if recoverIn > 0 {
		return n.noteRecovered(dir, p, log.ID())
	}
	return nil
}

// membersOf returns the nodes of a partition's replicas, by raft id.
func membersOf(p *meta.Placement) map[uint64]transport.NodeID {
	members := make(map[uint64]transport.NodeID, len(p.RaftIDs))
	for node, id := range p.RaftIDs {
		members[id] = transport.NodeID(node)
	}
	return members
}

var errOtherNamespace = errors.New("there is data of an earlier namespace of this name")

// checkMagic refuses a folder with data of another namespace of the same name, and marks a new
// folder. known means that the log knows the raft group. If the folder is missing then, it isn't
// new: it was lost, or the group belongs to another partition.
func checkMagic(dir string, code int64, known bool) error {
	have, err := readMagic(dir)
	switch {
	case errors.Is(err, os.ErrNotExist) && known:
		return fmt.Errorf("%w: the log knows the partition's raft group, and the folder %s is missing", multiraft.ErrStateLost, dir)
	case errors.Is(err, os.ErrNotExist):
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		return writeDurably(dir, "magic", strconv.FormatInt(code, 10)+"\n")
	case err != nil:
		return err
	case have != code:
		return fmt.Errorf("%w: %s has magic code %d, metadata has %d: move the folder away and restart the node", errOtherNamespace, dir, have, code)
	}
	return nil
}

func (n *Node) closePartitions() {
	var group sync.WaitGroup
	n.table.each(func(_ *namespace, r *partition.Replica) bool {
		group.Go(func() {
			if err := r.Close(); err != nil {
				n.opts.Logger.Warn("partition closed with an error; the next start recovers it from the log", "partition", r.Name(), "error", err)
			}
		})
		return true
	})
	group.Wait()
}

// noteLeadership is called by a replica when its leader changes.
func (n *Node) noteLeadership(id meta.PartitionID, l multiraft.Leadership) {
	n.noteElection(id, l)
	if !l.Leading {
		n.opts.Logger.Debug("follows", "partition", id.String(), "term", l.Term, "leader", l.Leader)
		return
	}
	n.opts.Logger.Info("leads", "partition", id.String(), "term", l.Term)
	n.announcer.announce(meta.Leader{Partition: id, Node: n.id, Term: l.Term})
}

// withHomeLock returns a namespace's settings. A database is locked while its home namespace is, even if it was
// created during that change or the change broke off.
func withHomeLock(view *meta.View, ns *meta.Namespace) *meta.Namespace {
	home := view.Namespaces[database.Home(ns.Name, ns.Database)]
	if ns.DefaultOff() || home == nil || !home.DefaultOff() {
		return ns
	}
	locked := *ns
	locked.SwitchDefault(true, home.Password)
	return &locked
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
