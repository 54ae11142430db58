package lifecycle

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
	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/partition"
)

// Keeper makes the node's replicas those that metadata places here.
type Keeper struct {
	*shared
	Rebuilds *Rebuilds
	removals *removals
	past     pastGroups
	// unbroken has the magic codes of the namespaces that this process has served until they grew. Only
	// followPlacement changes it, while it opens no replica.
	unbroken map[int64]bool
}

// Open continues the removals that a crash interrupted. It opens no replica yet, and must be called
// before o.Meta runs.
func Open(o Options) (*Keeper, error) {
	s := &shared{o: o}
	s.stores.init(o.OpenEngine)
	k := &Keeper{
		shared: s, removals: &removals{shared: s}, unbroken: map[int64]bool{},
		Rebuilds: &Rebuilds{shared: s, wake: make(chan struct{}, 1), byGroup: map[uint64]*rebuild{}},
	}
	k.openPastGroups()
	if err := k.removals.resumeRemovals(); err != nil {
		return nil, fmt.Errorf("removed replicas: %w", err)
	}
	return k, nil
}

// Loops returns the Keeper's background work. Each function needs a goroutine, and runs until its context ends.
func (k *Keeper) Loops() []func(context.Context) error {
	bound := func(ctx context.Context) error { return k.o.Rejoin.quarantine.boundKept(ctx, k.o.Space.Disk) }
	return []func(context.Context) error{k.followPlacement, k.openLateStores, k.removals.deleteRemoved, bound}
}

// followPlacement opens the replicas that metadata places here, and removes those that it wants
// deleted, until ctx ends.
func (k *Keeper) followPlacement(ctx context.Context) error {
	routed := sync.OnceFunc(func() { close(k.o.Table.Routed) })
	placed := sync.OnceFunc(func() { close(k.o.Table.Placed) })
	ctx, cancel := context.WithCancel(ctx)
	purger := purger{k: k, done: map[int64]bool{}}
	defer purger.confirming.Wait()
	defer cancel()
	for view := range k.Rebuilds.viewsToFollow(ctx) {
		before := k.o.Table.Generation()
		if err := errors.Join(purger.retire(view), purger.follow(ctx, view)); err != nil {
			return err
		}
		purger.forgetMissed(view)
		served := k.route(view)
		if k.o.Table.Generation() != before {
			k.o.Front.NamespacesChanged()
		}
		routed()
		if err := k.holdReplicas(served, view.Saved); err != nil {
			return err
		}
		k.noteFounded(served)
		placed()
	}
	return nil
}

// route updates the table, and returns the namespaces of the view that this node serves. From then
// on it forwards commands to the partitions' leaders.
func (k *Keeper) route(view *meta.View) map[*replicas.Namespace]*meta.NamespaceView {
	served := make(map[*replicas.Namespace]*meta.NamespaceView, len(view.Namespaces))
	for _, nv := range view.Namespaces {
		if k.removals.purged[nv.MagicCode] {
			k.refuseReplica(nv.Name, errPurged)
			continue
		}
		was := k.o.Table.Lookup(nv.Name)
		ns := k.o.Table.Put(withHome(view, &nv.Namespace))
		if ns == nil {
			k.refuseReplica(nv.Name,
				fmt.Errorf("%w: this node still serves it, until it is restarted", errOtherNamespace))
			continue
		}
		if was != nil && was != ns && was.Meta.MagicCode == ns.Meta.MagicCode {
			k.takeSettings(was, ns)
		}
		served[ns] = nv
	}
	return served
}

// holdReplicas makes this node's replicas those that a view places here. saved means that the view
// comes from this node's disk.
func (k *Keeper) holdReplicas(served map[*replicas.Namespace]*meta.NamespaceView, saved bool) error {
	var group errgroup.Group
	group.SetLimit(openAtOnce)
	for ns, nv := range served {
		for i := range nv.Partitions {
			p := &nv.Partitions[i].Placement
			r := ns.Replicas[i].Load()
			if ns.Followed[i] != p.Revision || r == nil && p.HasReplica(k.o.ID) || r != nil && r.Damage() != nil {
				group.Go(func() error { return k.holdReplica(ns, i, p, saved) })
			}
			if r != nil && r.Leading() {
				k.remindOfLeader(&ns.Meta, r, &nv.Partitions[i])
			}
		}
	}
	return group.Wait()
}

// remindOfLeader announces this leader again if metadata shows an older term. That happens after
// etcd was restored from an older backup.
func (k *Keeper) remindOfLeader(ns *meta.Namespace, r *partition.Replica, shown *meta.PartitionView) {
	if l := r.Leadership(); l.Leading && l.Term > shown.Leader.Term {
		k.o.Meta.Announcer.Announce(ns, meta.Leader{Partition: shown.Placement.Partition, Node: k.o.ID, Term: l.Term})
	}
}

// holdReplica removes, opens or updates this node's replica of one partition. Only a view from the
// store can order a removal, and tell the replica for certain who the others are.
func (k *Keeper) holdReplica(ns *replicas.Namespace, number int, p *meta.Placement, saved bool) error {
	if order, ok := p.Removings[k.o.ID]; ok && !saved {
		if err := k.removeReplica(ns, number, order.RaftID); err != nil {
			return fmt.Errorf("remove %s: %w", p.Partition, err)
		}
	}
	if !saved {
		k.closeToRecover(ns, number, p)
		if err := k.closeGone(ns, number, p); err != nil {
			return fmt.Errorf("remove %s: %w", p.Partition, err)
		}
	}
	closed := k.Rebuilds.tendDamage(ns, number, p, saved)
	if !closed && ns.Replicas[number].Load() == nil && p.HasReplica(k.o.ID) {
		if err := k.openReplica(ns, number, p, saved); err != nil {
			return err
		}
	}
	if saved {
		return nil
	}
	if r := ns.Replicas[number].Load(); r != nil {
		r.SetMembers(membersOf(p))
	} else if !p.HasReplica(k.o.ID) {
		k.noteStray(ns, p)
	}
	ns.Followed[number] = p.Revision
	return nil
}

func (k *Keeper) openReplica(ns *replicas.Namespace, number int, p *meta.Placement, saved bool) error {
	dir := k.replicaDir(p.Partition)
	if err := k.checkNotGivenUp(ns, p); err != nil {
		k.refuseReplica(filepath.Base(dir), err)
		return nil
	}
	log := k.o.Log.Group(ns.Meta.GroupID(number))
	recoverIn := k.recoverIn(p, saved)
	known := logKnows(log)
	err := checkMagic(dir, ns.Meta.MagicCode, known && !k.o.Rejoin.Asked)
	if err == nil && recoverIn == 0 {
		err = datadir.CheckReplica(dir, datadir.ReplicaID{Raft: p.RaftIDs[k.o.ID], Group: log.ID()})
	}
	if k.Rebuilds.awaitsCopy(ns, number, p, saved, err) {
		return nil
	}
	if errors.Is(err, errOtherNamespace) || errors.Is(err, datadir.ErrOtherReplica) {
		k.refuseReplica(filepath.Base(dir), k.o.Rejoin.withRemedy(err))
		return nil
	}
	if err != nil {
		return err
	}
	id := meta.PartitionID{Namespace: ns.Meta.Name, Number: number}
	o := k.o.Host.ReplicaOptions(&ns.Meta, number)
	k.place(&o, ns, p)
	o.Voters, o.Preferred = k.founders(ns, p), p.Nodes[0] == k.o.ID
	o.Founding = k.founding(&ns.Meta, number)
	o.StoreTurns, o.RecoverIn = k.storeTurns(&ns.Meta, recoverIn), recoverIn
	o.OnLeadership = func(l multiraft.Leadership) { k.noteLeadership(&ns.Meta, id, l) }
	o.OnDamage, o.Replaceable = k.Rebuilds.poke, func() bool { return k.Rebuilds.replaceable(id) }
	o.Fatal = func(err error) { k.o.Host.Fail(k.o.Rejoin.withRemedy(err)) }
	r, err := partition.Open(o)
	if err != nil && k.Rebuilds.awaitsCopy(ns, number, p, saved, err) {
		return nil
	}
	if err != nil {
		return k.o.Rejoin.withRemedy(fmt.Errorf("open %s: %w", id, err))
	}
	ns.Replicas[number].Store(r)
	k.Rebuilds.noteOpened(r, log.ID(), dir)
	if recoverIn > 0 {
		return k.noteRecovered(dir, p, log.ID())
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
	have, err := datadir.ReadMagic(dir)
	switch {
	case errors.Is(err, os.ErrNotExist) && known:
		return fmt.Errorf("%w: the log knows the partition's raft group, and the directory %s is missing",
			multiraft.ErrStateLost, dir)
	case errors.Is(err, os.ErrNotExist):
		if err := durable.MkdirAll(dir); err != nil {
			return err
		}
		return datadir.WriteSealed(dir, "magic", strconv.FormatInt(code, 10)+"\n")
	case err != nil:
		return err
	case have != code:
		return fmt.Errorf("%w: %s has magic code %d, metadata has %d: move the directory away and restart the node",
			errOtherNamespace, dir, have, code)
	}
	return nil
}

// Close closes all replicas. The loops must have returned.
func (k *Keeper) Close() {
	var group sync.WaitGroup
	for _, r := range k.o.Table.All {
		group.Go(func() {
			if err := r.Close(); err != nil {
				k.o.Logger.Warn("partition closed with an error; the next start recovers it from the log",
					"partition", r.Name(), "error", err)
			}
		})
	}
	group.Wait()
}

// noteLeadership is called by a replica when its leader changes.
func (k *Keeper) noteLeadership(ns *meta.Namespace, id meta.PartitionID, l multiraft.Leadership) {
	if l.Leader != 0 {
		k.o.Front.LeaderChanged(id.Namespace, id.Number)
	}
	if !l.Leading {
		k.o.Logger.Debug("follows", "partition", id.String(), "term", l.Term, "leader", l.Leader)
		time.AfterFunc(announceWithin, func() { k.announceFor(ns, id, l) })
		return
	}
	k.o.Logger.Info("leads", "partition", id.String(), "term", l.Term)
	k.o.Meta.Announcer.Announce(ns, meta.Leader{Partition: id, Node: k.o.ID, Term: l.Term})
}

// announceWithin is how long a leader may take to announce itself.
const announceWithin = 2 * time.Second

// announceFor announces another node's leadership if metadata lacks it. That node may have lost etcd, and nodes
// without a replica hear of the election in no other way.
func (k *Keeper) announceFor(ns *meta.Namespace, id meta.PartitionID, l multiraft.Leadership) {
	shown := k.o.Meta.View().Namespaces[id.Namespace]
	if l.Leader == 0 || shown == nil || len(shown.Partitions) != ns.Partitions {
		return
	}
	p := &shown.Partitions[id.Number]
	if node := p.Placement.NodeOf(l.Leader); node != 0 && l.Term > p.Leader.Term {
		k.o.Meta.Announcer.Announce(ns, meta.Leader{Partition: id, Node: node, Term: l.Term})
	}
}

// withHome returns a namespace's settings. A database grows with its home namespace. It is locked while that is, even
// if it was created during that change or the change broke off.
func withHome(view *meta.View, ns *meta.Namespace) *meta.Namespace {
	own, home := *ns, view.Namespaces[database.Home(ns.Name, ns.Database)]
	own.Growing = view.Growing(ns)
	if !ns.DefaultOff() && home != nil && home.DefaultOff() {
		own.SwitchDefault(true, home.Password)
	}
	return &own
}

// takeSettings passes a namespace's changed settings to its replicas.
func (k *Keeper) takeSettings(was, ns *replicas.Namespace) {
	switch {
	case ns.Meta.Deleted() && !was.Meta.Deleted():
		k.o.Logger.Warn("a namespace was deleted: clients are refused, and its data is kept for a while",
			"namespace", ns.Meta.Name, "until", time.Unix(0, ns.Meta.Deletion.Until).UTC())
	case was.Meta.Deleted() && !ns.Meta.Deleted():
		k.o.Logger.Info("a deleted namespace is back", "namespace", ns.Meta.Name)
	default:
		k.o.Logger.Info("a namespace's settings have changed", "namespace", ns.Meta.Name)
	}
	settings := k.o.Host.Settings(&ns.Meta)
	if reflect.DeepEqual(settings, k.o.Host.Settings(&was.Meta)) {
		return
	}
	for i := range ns.Replicas {
		if r := ns.Replicas[i].Load(); r != nil {
			r.Configure(settings)
		}
	}
}
