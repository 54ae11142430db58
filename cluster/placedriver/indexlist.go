package placedriver

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
	"github.com/zankv/zankv/cluster/store/index"
)

const (
	// overviewWithin bounds the question to a node about all partitions' leaders, and listWithin those to
	// all nodes together.
	overviewWithin = 12 * time.Second
	listWithin     = 20 * time.Second
	// listedAtOnce bounds the namespaces that are asked about at the same time.
	listedAtOnce = 8
)

// UnknownState is the state of an index if the leader of a partition doesn't answer.
const UnknownState = "unknown"

// IndexList is the answer to GET /cluster/indexes.
type IndexList struct {
	// Complete says that nothing is missing.
	Complete bool          `json:"complete"`
	Indexes  []ListedIndex `json:"indexes"`
	// Missing names the partitions of which the leader or another replica wasn't asked.
	Missing tablestats.Missing `json:"missing"`
}

// ListedIndex is a secondary index.
type ListedIndex struct {
	Namespace string `json:"namespace"`
	index.Overview
	// Replicas counts those of all partitions. Built counts those that are known to have built the index.
	Replicas int `json:"replicas"`
	Built    int `json:"replicas_built"`
}

// listIndexes answers GET /cluster/indexes. It changes nothing.
func (d *Driver) listIndexes(r *http.Request) (any, error) {
	if d.opts.LearnerRole != "" {
		return d.otherDrivers(r)
	}
	v, err := d.known()
	if err != nil {
		return nil, err
	}
	all := IndexList{Indexes: []ListedIndex{}, Missing: tablestats.Missing{}}
	namespaces, err := d.readable(r, v, &all.Missing)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), listWithin)
	defer cancel()
	lists := make([]IndexList, len(namespaces))
	var asking errgroup.Group
	asking.SetLimit(listedAtOnce)
	for i, ns := range namespaces {
		if mayHaveIndexes(ns) {
			asking.Go(func() error {
				lists[i] = d.indexesOf(ctx, v, ns)
				return nil
			})
		}
	}
	_ = asking.Wait() // no question returns an error
	for _, list := range lists {
		all.Indexes = append(all.Indexes, list.Indexes...)
		for _, gap := range list.Missing {
			all.Missing.Add(gap.Why, gap.Partitions...)
		}
	}
	all.Complete = len(all.Missing) == 0
	return all, nil
}

// indexesOf lists a namespace's indexes. If a leader doesn't answer, it lists those that replicas have.
func (d *Driver) indexesOf(ctx context.Context, v *meta.View, ns *meta.NamespaceView) (list IndexList) {
	var overviews []index.Overview
	err := d.askAnyNode(ctx, ns, indexRequest{method: http.MethodGet, within: overviewWithin}, &overviews)
	if err == nil && len(overviews) == 0 {
		return list
	}
	// Each of these questions has its own limit, so that a silent leader leaves time for them.
	built, replicas := d.countBuilds(context.WithoutCancel(ctx), v, ns, &list.Missing)
	if err != nil {
		for i := range ns.Partitions {
			list.Missing.Add("not all leaders answer: "+err.Error(), ns.Partitions[i].Placement.Partition.String())
		}
		for code := range built {
			name, _ := library.IndexOf(library.NameOf([]byte(code)))
			overviews = append(overviews, index.Overview{Name: name, State: UnknownState, Code: code})
		}
		slices.SortFunc(overviews, func(a, b index.Overview) int { return cmp.Compare(a.Code, b.Code) })
	}
	for _, o := range overviews {
		list.Indexes = append(list.Indexes, ListedIndex{ns.Name, o, replicas, built[o.Code]})
	}
	return list
}

// countBuilds counts a namespace's replicas, and for the code of each index those that have built it.
func (d *Driver) countBuilds(
	ctx context.Context, v *meta.View, ns *meta.NamespaceView, missing *tablestats.Missing,
) (built map[string]int, replicas int) {
	placed := map[meta.NodeID][]int{}
	for i := range ns.Partitions {
		for _, id := range ns.Partitions[i].Placement.Nodes {
			placed[id], replicas = append(placed[id], i), replicas+1
		}
	}
	built = map[string]int{}
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(asked)
	for id, numbers := range placed {
		asking.Go(func() error {
			builds, why := d.buildsOn(ctx, v, id, ns)
			mu.Lock()
			defer mu.Unlock()
			for _, number := range numbers {
				if _, read := slices.BinarySearch(builds.Partitions, number); !read {
					missing.Add(why, ns.Partitions[number].Placement.Partition.String())
				}
			}
			for code, partitions := range builds.Built {
				built[code] += len(slices.DeleteFunc(partitions, func(number int) bool {
					_, belongs := slices.BinarySearch(numbers, number)
					return !belongs
				}))
			}
			return nil
		})
	}
	_ = asking.Wait() // no question returns an error
	slices.SortFunc(*missing, func(a, b tablestats.Gap) int { return cmp.Compare(a.Why, b.Why) })
	return built, replicas
}

// buildsOn asks a node about its replicas. why is the reason if one of them isn't in the answer.
func (d *Driver) buildsOn(
	ctx context.Context, v *meta.View, id meta.NodeID, ns *meta.NamespaceView,
) (builds index.Builds, why string) {
	n := v.Nodes[id]
	if n == nil || !n.Live {
		return builds, fmt.Sprintf("node %d is down", id)
	}
	q := indexRequest{method: http.MethodGet, path: "/replicas", within: askWithin}
	if err := d.client.indexes(ctx, &n.Node, ns, q, &builds); err != nil {
		return index.Builds{}, err.Error()
	}
	return builds, fmt.Sprintf("node %d hasn't opened its replica", id)
}
