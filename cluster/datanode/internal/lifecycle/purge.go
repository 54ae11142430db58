package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
)

// purger deletes this node's data of namespaces that were deleted for good.
//
// Each replica is deleted in the steps of removal.go. Then the node notes that it has purged the
// namespace, and confirms the order. Until then metadata has the order, so a node that was
// interrupted or away gets it again.
type purger struct {
	k          *Keeper
	done       map[int64]bool // by magic code; followPlacement owns it
	confirming sync.WaitGroup
}

// follow carries out a view's orders. A view from this node's disk has none.
func (p *purger) follow(ctx context.Context, view *meta.View) error {
	maps.DeleteFunc(p.done, func(magic int64, _ bool) bool { return view.Purges[magic] == nil })
	var due []*meta.Purge
	for magic := range view.Purges {
		if order := view.Purged(magic); order != nil && !p.done[magic] {
			due = append(due, order)
		}
	}
	if len(due) == 0 {
		return nil
	}
	p.k.removals.running.Add(1)
	defer p.k.removals.running.Add(-1)
	folders, err := datadir.PartitionFolders(p.k.o.DataDir)
	if err != nil {
		return err
	}
	for _, order := range due {
		had, err := p.purge(order, p.k.o.Table.Remove(order), folders)
		if err != nil {
			return fmt.Errorf("delete the data of namespace %s, which was deleted for good: %w", order.Name, err)
		}
		if had > 0 {
			p.k.o.Logger.Info("this node's data of a namespace that was deleted for good is deleted",
				"namespace", order.Name, "partitions", had)
		}
		p.done[order.MagicCode] = true
		p.confirming.Go(func() { p.confirm(ctx, order) })
	}
	return nil
}

// forgetMissed stops serving the namespaces whose purge this node has missed. Only nodes with replicas confirm an
// order, so it may be gone before another node sees it.
func (p *purger) forgetMissed(view *meta.View) {
	for config := range p.k.o.Table.Configs() {
		was, now := p.k.o.Table.WithConfig(config), view.Namespaces[config.Name]
		// A namespace that is merely missing may be younger than a backup from which etcd was restored.
		purged := now == nil && config.Deleted || now != nil && now.MagicCode != was.Meta.MagicCode
		for i := 0; purged && i < len(was.Replicas); i++ {
			purged = was.Replicas[i].Load() == nil
		}
		if purged {
			p.k.o.Table.Remove(&meta.Purge{Name: config.Name, MagicCode: was.Meta.MagicCode})
		}
	}
}

// purgedFile lists the magic codes of the namespaces that this node has purged, one a line.
const purgedFile = "purged"

// errPurged: only an older backup of etcd can bring a purged namespace back. The node has
// forgotten how it voted in the namespace's raft groups, so it must not take part in them again.
var errPurged = errors.New("this node deleted the namespace's data, because it was deleted for good: etcd was restored from an older backup. Delete the namespace again")

// readPurged reads the list of purged namespaces. Of a damaged list it keeps what it can: a wrong magic code
// matches no namespace.
func (rm *removals) readPurged() error {
	rm.purged = map[int64]bool{}
	text, err := datadir.Read(rm.o.DataDir, purgedFile)
	for word := range strings.FieldsSeq(string(text)) {
		if magic, err := strconv.ParseInt(word, 10, 64); err == nil {
			rm.purged[magic] = true
		}
	}
	if errors.Is(err, datadir.ErrGarbled) {
		rm.o.Logger.Warn("the list of purged namespaces is damaged, and may be incomplete", "err", err)
	} else if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// notePurged adds a namespace to the list. That comes before the purge is confirmed.
func (rm *removals) notePurged(magic int64) error {
	if rm.purged[magic] {
		return nil
	}
	rm.purged[magic] = true
	var text strings.Builder
	for _, magic := range slices.Sorted(maps.Keys(rm.purged)) {
		fmt.Fprintln(&text, magic)
	}
	return datadir.WriteSealed(rm.o.DataDir, purgedFile, text.String())
}

// purge closes and deletes a namespace's replicas, and returns their number. served may be nil.
func (p *purger) purge(order *meta.Purge, served *replicas.Namespace, folders []datadir.PartitionFolder) (int, error) {
	dirs := map[int]string{}
	for _, f := range folders {
		if f.Magic == order.MagicCode && f.ID.Namespace == order.Name {
			dirs[f.ID.Number] = f.Dir
		}
	}
	var group errgroup.Group
	group.SetLimit(openAtOnce)
	for number := range order.Partitions {
		group.Go(func() error {
			if served != nil {
				p.k.closeReplica(served, number)
			}
			return p.delete(dirs[number], order.MinGID+uint64(number))
		})
	}
	if err := group.Wait(); err != nil {
		return 0, err
	}
	p.k.o.Rejoin.quarantine.purgeKept(order.Name)
	if err := p.k.removals.notePurged(order.MagicCode); err != nil {
		return 0, err
	}
	p.k.past.forget(order.MinGID)
	return len(dirs), nil
}

// delete deletes a closed replica's folder, if it has one, and its group's part of the log.
func (p *purger) delete(dir string, group uint64) error {
	if dir == "" { // it was never here, or somebody moved it away
		return p.k.o.Log.RemoveGroup(group)
	}
	id, _ := datadir.ReadReplica(dir) // only for the name of the folder
	return p.k.removals.removeFolder(dir, datadir.ReplicaID{Raft: id.Raft, Group: group})
}

// confirm tells metadata that the node has no data left of the namespace.
func (p *purger) confirm(ctx context.Context, order *meta.Purge) {
	err := metacache.Persist(ctx, p.k.o.Logger, "a namespace's deletion isn't confirmed there yet", func() error {
		return p.k.o.Meta.ConfirmPurge(ctx, order.MagicCode, p.k.o.ID)
	})
	if err != nil && ctx.Err() == nil {
		p.k.o.Logger.Warn("the deletion of a namespace's data can't be confirmed; the next start tries again",
			"namespace", order.Name, "err", err)
	}
}
