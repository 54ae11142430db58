package lifecycle

import (
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/store"
)

// retire deletes the replicas that the namespaces of a view have outgrown. The table keeps such a namespace, without
// replicas, until route puts its successor there: clients must never find the name missing.
func (p *purger) retire(view *meta.View) error {
	for name, ns := range view.Namespaces {
		for _, g := range ns.Growths {
			if p.k.removals.purged[g.MagicCode] {
				continue
			}
			served := p.k.o.Table.Lookup(name)
			if served != nil && served.Meta.MagicCode != g.MagicCode {
				served = nil
			}
			p.k.unbroken[g.MagicCode] = served != nil
			order := &meta.Purge{Name: name, MagicCode: g.MagicCode, MinGID: g.MinGID, Partitions: int(g.From)}
			folders, err := datadir.PartitionFolders(p.k.o.DataDir)
			if err == nil {
				_, err = p.purge(order, served, folders)
			}
			if err != nil {
				return fmt.Errorf("delete the partitions that namespace %s had before it grew: %w", name, err)
			}
			p.k.o.Logger.Info("a namespace has grown", "namespace", name, "from", g.From, "to", g.To)
		}
	}
	return nil
}

// founding returns how a partition of a grown namespace begins, or nil for another namespace.
func (k *Keeper) founding(ns *meta.Namespace, number int) *partition.Founding {
	g := ns.LastGrowth()
	if g == nil {
		return nil
	}
	f := &partition.Founding{Unbroken: k.unbroken[g.MagicCode], Founding: store.Founding{
		Seal: g.Attempt, Start: g.Start, History: ns.FirstHistory(len(ns.Growths)-1, number),
		Keeps: changefeed.IsConsumer,
	}}
	if _, isNew := k.past.look(ns.MinGID, number); isNew {
		f.Copy = datadir.CopyDir(k.o.DataDir, g.MagicCode, number)
	}
	return f
}
