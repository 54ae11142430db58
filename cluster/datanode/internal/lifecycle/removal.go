package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
)

// A replica that left its raft group is deleted in steps that a crash can interrupt anywhere:
//
//  1. The replica is noted as given up (bootstrap.go), and closed.
//  2. Its folder is renamed to <partition>.removed-<raft id>-<raft group>. That commits the
//     removal. Before it, the order stands in metadata, and the next start follows it.
//  3. The log frees the raft group's part.
//  4. The file replica in the renamed folder is removed. As long as it is there, a start repeats step
//     3. Afterwards the group may belong to a new replica of the partition.
//  5. The folder is deleted in the background.

// removals is the state of removals in this process.
type removals struct {
	*shared
	running atomic.Int32 // steps 1 to 4
	wake    chan struct{}
	// step4 is locked for reading during step 4. So whoever has locked it for writing finds no folder
	// whose file replica is gone, but not yet for good.
	step4 sync.RWMutex
	// purged has the magic codes of the namespaces that this node has purged. followPlacement owns
	// it.
	purged map[int64]bool
}

// Removing reports whether a replica is being removed.
func (k *Keeper) Removing() bool { return k.removals.running.Load() > 0 }

// removeReplica deletes this node's replica of a partition if its raft id is upTo or lower. Ids only
// grow, and a node has one replica of a partition at a time. So an order to delete a newer replica
// than the one here means that this one was to go earlier, and the node has missed that view.
func (k *Keeper) removeReplica(ns *replicas.Namespace, number int, upTo uint64) error {
	dir := k.replicaDir(meta.PartitionID{Namespace: ns.Meta.Name, Number: number})
	magic, err := datadir.ReadMagic(dir)
	if errors.Is(err, os.ErrNotExist) || err == nil && magic != ns.Meta.MagicCode {
		return nil
	}
	if err != nil {
		return err
	}
	id, err := datadir.ReadReplica(dir)
	if err != nil || id.Raft == 0 || id.Raft > upTo {
		return err
	}
	k.removals.running.Add(1)
	defer k.removals.running.Add(-1)
	k.past.giveUp(ns.Meta.MinGID, number, id.Raft)
	k.closeReplica(ns, number)
	k.o.Logger.Info("this node's replica of a partition left the raft group and is deleted",
		"partition", filepath.Base(dir), "replica", id.Raft)
	return k.removals.removeFolder(dir, id)
}

// closeReplica closes a replica that is to be deleted, if it is open.
func (k *Keeper) closeReplica(ns *replicas.Namespace, number int) {
	k.Rebuilds.endRebuild(ns.Meta.GroupID(number))
	if r := ns.Replicas[number].Swap(nil); r != nil {
		if err := r.Close(); err != nil {
			k.o.Logger.Warn("a replica that is to be deleted closed with an error", "partition", r.Name(), "error", err)
		}
	}
}

// removeFolder does the steps from 2 on for a closed replica.
func (rm *removals) removeFolder(dir string, id datadir.ReplicaID) error {
	if have, err := datadir.ReadReplica(dir); err != nil || have != id {
		if err := datadir.WriteSealed(dir, datadir.ReplicaFile, id.String()); err != nil {
			return err
		}
	}
	removed := fmt.Sprintf("%s%s%d-%d", dir, datadir.RemovedMark, id.Raft, id.Group)
	if err := errors.Join(os.Rename(dir, removed), durable.SyncDir(rm.o.DataDir)); err != nil {
		return err
	}
	return rm.freeLog(removed, id)
}

// noteStray logs once that the node has data of a partition that metadata neither places here nor
// wants deleted. That happens after etcd was restored from an older backup.
func (k *Keeper) noteStray(ns *replicas.Namespace, p *meta.Placement) {
	dir := k.replicaDir(p.Partition)
	if magic, err := datadir.ReadMagic(dir); err != nil || magic != ns.Meta.MagicCode {
		return
	}
	if _, said := k.refused.LoadOrStore(dir, true); !said {
		k.o.Logger.Warn("data of a partition is here, but etcd places no replica of it on this node: was etcd restored from an older backup? "+
			"The data is kept and not opened", "partition", p.Partition.String(), "folder", dir)
	}
}

// freeLog frees the log's part of a removed replica, and lets deleteRemoved delete the folder.
func (rm *removals) freeLog(removed string, id datadir.ReplicaID) error {
	if err := rm.o.Log.RemoveGroup(id.Group); err != nil {
		return err
	}
	rm.step4.RLock()
	err := errors.Join(os.Remove(filepath.Join(removed, datadir.ReplicaFile)), durable.SyncDir(removed))
	rm.step4.RUnlock()
	if err != nil {
		return err
	}
	wakeup.Send(rm.wake)
	return nil
}

// resumeRemovals continues the removals that a crash interrupted. No replica may be open.
func (rm *removals) resumeRemovals() error {
	rm.wake = make(chan struct{}, 1)
	if err := errors.Join(rm.readPurged(), rm.nameReplicas()); err != nil {
		return err
	}
	removed, err := rm.removedFolders()
	for _, dir := range removed {
		id, rerr := datadir.ReadReplica(dir)
		if err = errors.Join(err, rerr); rerr == nil && id.Group != 0 {
			err = errors.Join(err, rm.freeLog(dir, id))
		}
	}
	return err
}

func (rm *removals) removedFolders() (all []string, err error) {
	entries, err := os.ReadDir(rm.o.DataDir)
	for _, e := range entries {
		if e.IsDir() && strings.Contains(e.Name(), datadir.RemovedMark) {
			all = append(all, filepath.Join(rm.o.DataDir, e.Name()))
		}
	}
	return all, err
}

// freedFolders returns the removed folders that have reached step 5.
func (rm *removals) freedFolders() ([]string, error) {
	rm.step4.Lock()
	defer rm.step4.Unlock()
	removed, err := rm.removedFolders()
	return slices.DeleteFunc(removed, func(dir string) bool {
		id, err := datadir.ReadReplica(dir)
		return err != nil || id.Group != 0
	}), err
}

// deleteRemoved deletes the folders of removed replicas, until ctx ends.
func (rm *removals) deleteRemoved(ctx context.Context) error {
	for {
		removed, err := rm.freedFolders()
		for _, dir := range removed {
			err = errors.Join(err, deleteFolder(ctx, dir))
		}
		if err != nil && ctx.Err() == nil {
			rm.o.Logger.Error("a removed replica's files can't be deleted; the next start tries again", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-rm.wake:
		}
	}
}

// deleteFolder deletes a folder. It stops between two files when ctx ends.
func deleteFolder(ctx context.Context, dir string) error {
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		return errors.Join(ctx.Err(), os.Remove(path))
	})
	if err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

// nameReplicas marks the folders of an older release with the replica that they belong to, as the
// saved placement has it. Otherwise a node couldn't follow an order to delete a replica that it has
// never opened with this release. Damaged files are reported when the replica is opened.
func (rm *removals) nameReplicas() error {
	for _, ns := range rm.o.Meta.SavedView().Namespaces {
		for i := range ns.Partitions {
			p := &ns.Partitions[i].Placement
			dir := rm.replicaDir(p.Partition)
			magic, err := datadir.ReadMagic(dir)
			if err != nil || magic != ns.MagicCode || !p.HasReplica(rm.o.ID) {
				continue
			}
			if have, err := datadir.ReadReplica(dir); err != nil || have != (datadir.ReplicaID{}) {
				continue
			}
			id := datadir.ReplicaID{Raft: p.RaftIDs[rm.o.ID], Group: ns.GroupID(i)}
			if err := datadir.CheckReplica(dir, id); err != nil {
				return err
			}
		}
	}
	return nil
}
