package growth

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// flushWithin includes the nodes' rehearsal, which may take half of it.
	flushWithin = 90 * time.Second
	// The new partitions begin at a round index. A sealed partition still logs elections, so there is a margin.
	indexStep, termMargin = 1_000_000, 10
)

// attempt is one try to seal the partitions, and to replace them.
type attempt struct {
	g      *Grower
	view   *meta.View
	family []*meta.NamespaceView
	order  meta.Growing
	// sealed has the nodes' answers.
	sealed map[meta.NodeID]answer[nodeapi.Sealed]
}

func (a *attempt) name() string { return a.family[0].Name }

// rehearse returns nil if the attempt can succeed. No client waits for it.
func (a *attempt) rehearse(ctx context.Context) error {
	_, err := step[struct{}](ctx, a, nodeapi.GrowthFlush, flushWithin)
	return err
}

// run returns nil if the namespace has grown. Otherwise the partitions serve again.
func (a *attempt) run(ctx context.Context) error {
	// A store that was restored from a backup has an older number, so the clock gives the next one.
	before := a.order
	a.order.Attempt, a.order.Sealing = max(before.Attempt+1, uint64(time.Now().UnixMilli())), true
	_, err := a.g.o.Office.Update(ctx, a.name(), func(ns *meta.Namespace) error {
		if ns.Growing != before || ns.MagicCode != a.family[0].MagicCode {
			return fmt.Errorf("%w: the order has changed", meta.ErrStale)
		}
		ns.Growing = a.order
		return nil
	})
	if err == nil {
		err = a.changeOver(ctx)
	}
	if err != nil {
		a.g.withdraw(ctx, a.name(), a.order.Attempt)
	}
	return err
}

func (a *attempt) changeOver(ctx context.Context) (err error) {
	within := a.order.Patience(len(a.family)) + time.Second // nodes withdraw it before, and say why
	if _, err := step[struct{}](ctx, a, nodeapi.GrowthHold, within); err != nil {
		return err
	}
	if a.sealed, err = step[nodeapi.Sealed](ctx, a, nodeapi.GrowthSeal, within); err != nil {
		return err
	}
	return a.g.o.Office.ReplaceNamespaces(ctx, a.name(), a.successors)
}

func (g *Grower) withdraw(ctx context.Context, name string, attempt uint64) {
	if _, err := g.o.Office.Update(ctx, name, meta.Withdraw(attempt)); err != nil && ctx.Err() == nil {
		g.o.Logger.Warn("an attempt to grow a namespace can't be withdrawn; retrying", "namespace", name, "err", err)
	}
}

// step has all nodes take a step.
func step[T any](ctx context.Context, a *attempt, name string, within time.Duration) (map[meta.NodeID]answer[T], error) {
	target := fmt.Sprintf("/growth/%s/%s?attempt=%d", url.PathEscape(a.name()), name, a.order.Attempt)
	all := each[T](ctx, a.g, a.view, a.family, within, nodeapi.Request{Method: http.MethodPost, Target: target})
	var err error
	for _, one := range all {
		err = errors.Join(err, one.err)
	}
	return all, err
}

// successors plans the new namespaces. v is what the store has at the commit.
func (a *attempt) successors(v *meta.View) (all []meta.Successor, err error) {
	family := v.Family(a.name())
	if len(family) == 0 || family[0].Growing != a.order || family[0].Deleted() {
		return nil, fmt.Errorf("%w: the attempt was withdrawn", meta.ErrStale)
	}
	now := time.Now().UnixNano()
	g := event.Growth{From: uint32(len(family[0].Partitions)), To: uint32(a.order.Partitions), Time: now}
	for _, s := range a.sealed {
		g.Start.Term = max(g.Start.Term, s.value.Highest.Term+termMargin)
		g.Start.Index = max(g.Start.Index, (s.value.Highest.Index/indexStep+2)*indexStep)
		g.Time = max(g.Time, s.value.Created)
	}
	for _, ns := range family {
		next := meta.Successor{}
		if next.Namespace, err = meta.Changed(ns.Namespace, endOrder); err != nil {
			return nil, err
		}
		next.Growths = append(slices.Clone(ns.Growths), meta.Growth{
			Growth: g, Attempt: a.order.Attempt, MagicCode: ns.MagicCode, MinGID: ns.MinGID, Ends: a.ends(ns),
		})
		next.Partitions, next.MinGID, next.MagicCode = int(g.To), 0, now+int64(ns.Database)
		if next.Placements, err = a.placements(ns); err != nil {
			return nil, err
		}
		all = append(all, next)
	}
	return all, nil
}

// ends returns those of a namespace's partitions, or nil if nodes of an earlier release have all replicas of one.
func (a *attempt) ends(ns *meta.NamespaceView) (all []event.End) {
	for i := range ns.Partitions {
		for _, s := range a.sealed {
			if end, ok := s.value.Ends[ns.Partitions[i].Placement.Partition.String()]; ok {
				all = append(all, end)
				break
			}
		}
		if len(all) == i {
			return nil
		}
	}
	return all
}

// placements puts each new partition on the nodes of its parent. The parent's leader comes first.
func (a *attempt) placements(ns *meta.NamespaceView) (all []meta.Placement, err error) {
	before := store.Partitioning{Hash: ns.PartitionHash, Partitions: uint32(len(ns.Partitions))}
	after := store.Partitioning{Hash: ns.PartitionHash, Partitions: uint32(a.order.Partitions)}
	for n := range after.Partitions {
		parent := &ns.Partitions[after.Sharing(n, before).First].Placement
		if was := a.view.Partition(parent.Partition); was == nil || !slices.Equal(was.Placement.Nodes, parent.Nodes) {
			return nil, fmt.Errorf("%w: partition %s is new, or has moved", meta.ErrStale, parent.Partition)
		}
		p := meta.Placement{
			Partition: meta.PartitionID{Namespace: ns.Name, Number: int(n)}, RaftIDs: map[meta.NodeID]uint64{},
			MaxRaftID: uint64(len(parent.Nodes)),
		}
		for i, id := range parent.Nodes {
			leads, sealed := a.sealed[id].value.Leads[parent.Partition.String()]
			if !sealed {
				return nil, fmt.Errorf("node %d has no replica of %s", id, parent.Partition)
			}
			if p.RaftIDs[id] = uint64(i + 1); leads {
				p.Nodes = slices.Insert(p.Nodes, 0, id)
			} else {
				p.Nodes = append(p.Nodes, id)
			}
		}
		all = append(all, p)
	}
	return all, nil
}
