// Package admin changes a cluster's metadata on behalf of an operator: it creates namespaces and
// waits until they are ready.
package admin

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
)

// Store is the part of a meta.Store that this package needs.
type Store interface {
	meta.Catalog
	meta.Watcher
}

// CreateOptions describe a namespace to create.
type CreateOptions struct {
	// Namespace holds the settings; start from meta.DefaultNamespace. CreateNamespace assigns
	// MinGID and MagicCode.
	Namespace meta.Namespace
	// MinNodes is the number of suitable live nodes to wait for. It is at least the number of
	// replicas.
	MinNodes int
	// Wait bounds the time until the metadata store shows these nodes, but not the work after that.
	// 0 means no limit besides ctx.
	Wait time.Duration
	// ImplyStandalone sets Namespace.Standalone if no node has a cluster port for the namespace.
	ImplyStandalone bool
}

// CreateNamespace waits for enough suitable live nodes, places the namespace on the nodes that are
// live by then, and stores it, with its password as Hasher leaves it. meta.ErrExists: the name is
// taken. placement.ErrTooFewNodes: too few nodes appeared in time. meta.ErrUnknownDC: none of the
// nodes is in one of its LeaderDCs.
func CreateNamespace(ctx context.Context, s Store, o CreateOptions) (meta.Namespace, error) {
	ns := o.Namespace
	if err := ns.Validate(); err != nil {
		return ns, err
	}
	v, candidates, err := candidates(ctx, s, &o)
	if err != nil {
		return ns, err
	}
	if ns.Database == 0 { // a database copies the stored settings of its namespace
		if err := v.CheckLeaderDCs(&ns, nil); err != nil {
			return ns, err
		}
	}
	// Applications name their keys by the answers to CLUSTER. So the choice is stored, and doesn't follow the ports.
	if o.ImplyStandalone && ns.PartitionHash == meta.HashCRC16 && !hasClusterPort(v, ns.Name) {
		ns.Standalone = true
	}
	placements, err := placement.Initial(ns, candidates)
	if err != nil {
		return ns, err
	}
	ns.MagicCode, ns.EventFormat = time.Now().UnixNano(), knownFormat(v)
	for _, other := range v.Namespaces { // nodes know copies and purges by the code alone, and a clock may stand still
		ns.MagicCode = max(ns.MagicCode, other.MagicCode+1+int64(ns.Database))
	}
	if ns.LocalDeletion() && ns.EventFormat < event.ExpiredFormat {
		return ns, fmt.Errorf("create namespace %s: expiration_policy %s needs the newest formats: "+
			"upgrade all nodes, and run `placedriver ctl upgrade formats`", ns.Name, meta.ExpireLocally)
	}
	Hasher{}.hash(&ns)
	return s.CreateNamespace(ctx, ns, placements)
}

// hasClusterPort reports whether any node, live or not, has a cluster port for a namespace.
func hasClusterPort(v *meta.View, namespace string) bool {
	for _, n := range v.Nodes {
		if n.ClusterPorts[namespace] != 0 {
			return true
		}
	}
	return false
}

// knownFormat returns the newest format of events that every registered node knows. In a cluster that
// hasn't switched to it, it is the format of the other namespaces: nodes can still go back to the earlier
// release then. Once there are namespaces, nodes that are down don't count: the switch has judged them.
func knownFormat(v *meta.View) int {
	known := math.MaxInt
	for _, n := range v.Nodes {
		if n.Live || len(v.Namespaces) == 0 {
			known = min(known, max(n.EventFormat, 1))
		}
	}
	for _, ns := range v.Namespaces {
		known = min(known, max(ns.EventFormat, 1))
	}
	return known
}

// candidates waits until enough suitable nodes are live. It also returns the view that has them.
func candidates(ctx context.Context, s Store, o *CreateOptions) (*meta.View, []placement.Candidate, error) {
	if o.Wait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Wait)
		defer cancel()
	}
	ns, atLeast := o.Namespace, max(o.MinNodes, o.Namespace.Replicas)
	var last *meta.View
	var fit []placement.Candidate
	err := until(ctx, s, func(v *meta.View) bool {
		last, fit = v, placement.Candidates(v, ns)
		return v.Namespaces[ns.Name] != nil || len(fit) >= atLeast
	})
	switch {
	case err == nil && last.Namespaces[ns.Name] != nil && last.Namespaces[ns.Name].Deleted():
		return nil, nil, fmt.Errorf("create namespace %s: %w: %s. To have the name for a new one at once, end that time: placedriver ctl namespace delete %s --grace 0",
			ns.Name, meta.ErrExists, last.Namespaces[ns.Name].WhyDeleted(), ns.Name)
	case err == nil && last.Namespaces[ns.Name] != nil:
		return nil, nil, fmt.Errorf("create namespace %s: %w", ns.Name, meta.ErrExists)
	case err == nil && len(holders(last, ns.Name)) > 0:
		return nil, nil, fmt.Errorf("create namespace %s: %w: nodes %v hold data of it: zankv namespace restore "+
			"brings it back. For an empty one of that name, stop each of these nodes, move its directories "+
			"%s-<number> out of its data directory, and start it",
			ns.Name, ErrLost, holders(last, ns.Name), ns.Name)
	case err == nil:
		return last, fit, nil
	case last == nil:
		return nil, nil, fmt.Errorf("create namespace %s: etcd didn't answer: %w: check that it runs at the given "+
			"addresses", ns.Name, err)
	default:
		return nil, nil, fmt.Errorf("create namespace %s: %w: %d nodes are live, %d of them fit (tags, role), want %d: %w",
			ns.Name, placement.ErrTooFewNodes, len(last.LiveNodes()), len(fit), atLeast, err)
	}
}

// ErrLost: etcd has lost the namespace, but nodes still have data of it.
var ErrLost = errors.New("etcd has lost a namespace of this name")

// holders returns the nodes that have data of a lost namespace, in order.
func holders(v *meta.View, name string) (ids []meta.NodeID) {
	for id, n := range v.Nodes {
		if slices.Contains(n.Lost, name) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// WaitReady returns when every partition of the namespace has a live leader.
func WaitReady(ctx context.Context, s meta.Watcher, name string) error {
	missing := fmt.Errorf("namespace %s: %w", name, meta.ErrNotFound)
	err := until(ctx, s, func(v *meta.View) bool {
		missing = notReady(v, name)
		return missing == nil
	})
	if err != nil {
		return fmt.Errorf("wait until namespace %s is ready: %w: %w", name, missing, err)
	}
	return nil
}

// ErrNotReady: a partition has no live leader.
var ErrNotReady = errors.New("not ready")

func notReady(v *meta.View, name string) error {
	ns := v.Namespaces[name]
	if ns == nil {
		return fmt.Errorf("namespace %s: %w", name, meta.ErrNotFound)
	}
	for i := range ns.Partitions {
		id := ns.Partitions[i].Placement.Partition
		if n := v.LeaderNode(id); n == nil || !n.Live {
			return fmt.Errorf("%w: partition %s has no live leader", ErrNotReady, id)
		}
	}
	return nil
}

// until returns nil at the first view that ok accepts, or an error if ctx or the store ends first.
func until(ctx context.Context, s meta.Watcher, ok func(*meta.View) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for v := range s.Watch(ctx) {
		if ok(v) {
			return nil
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return meta.ErrClosed
}
