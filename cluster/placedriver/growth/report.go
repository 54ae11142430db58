// Package growth is the placement driver's part when a namespace multiplies its partitions: it finds the obstacles,
// takes the order, and commits the new partitions when the data nodes have copied them. DESIGN.md has the design.
package growth

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// Report lists the obstacles to a growth, the disk space for its copies, and its effect on readers.
type Report struct {
	Namespace string             `json:"namespace"`
	From      int                `json:"from"`
	To        int                `json:"to"`
	Obstacles []nodeapi.Obstacle `json:"obstacles"`
	Disks     []Disk             `json:"disks"`
	Readers   []nodeapi.Reader   `json:"readers"`
	// Spanning are the commands in use whose keys share a partition, and wouldn't afterwards. All nodes have watched
	// the commands for WatchedSeconds. Unseen says which commands they can't know.
	Spanning       []string `json:"spanning"`
	WatchedSeconds int64    `json:"watched_seconds"`
	Unseen         []string `json:"unseen,omitempty"`

	// bytes is the size of all replicas, and copied the part of it that the copies have passed.
	bytes, copied float64
	complete      bool
}

// Disk is the space that a node needs for its copies, and the space that it has.
type Disk struct {
	Node   meta.NodeID `json:"node_id"`
	Needed uint64      `json:"needed_bytes"`
	Room   uint64      `json:"room_bytes"`
}

func (r *Report) obstruct(remedy, format string, args ...any) {
	r.Obstacles = append(r.Obstacles, nodeapi.Obstacle{Reason: fmt.Sprintf(format, args...), Remedy: remedy})
}

const (
	askWithin = 3 * time.Second
	// checkWithin allows for sinks that don't answer.
	checkWithin = 25 * time.Second
	seeHealth   = "wait, or do what placedriver ctl health says"
)

// look asks the nodes about an order. first says that it isn't given yet: then they also try the changefeeds' sinks.
func (g *Grower) look(ctx context.Context, v *meta.View, name string, order meta.Growing, first bool) *Report {
	family := v.Family(name)
	r := &Report{
		Namespace: name, From: len(family[0].Partitions), To: order.Partitions, complete: true,
		Obstacles: []nodeapi.Obstacle{}, Disks: []Disk{}, Readers: []nodeapi.Reader{}, Spanning: []string{},
	}
	if r.checkMetadata(family); r.To <= r.From || r.To > meta.MaxPartitions {
		return r
	}
	within := askWithin
	if first {
		within = checkWithin
	}
	target := fmt.Sprintf("/growth/%s?partitions=%d&check=%t", url.PathEscape(name), r.To, first)
	answers := each[nodeapi.Growth](ctx, g, v, family, within, nodeapi.Request{Target: target})
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		r.add(id, answers[id], family)
	}
	for _, ns := range family {
		for i := range ns.Partitions {
			if p := &ns.Partitions[i].Placement; !g.o.Settled(p) {
				r.obstruct(seeHealth, "%s has a replica that is moving, behind or away", ns.Name)
				break
			}
		}
	}
	r.tidy(order)
	return r
}

func (r *Report) checkMetadata(family []*meta.NamespaceView) {
	home := family[0]
	switch {
	case r.To <= r.From:
		r.obstruct("name more; fewer partitions need a second cluster, see partitions.md",
			"the namespace has %d partitions", r.From)
	case r.To%r.From != 0:
		r.obstruct(fmt.Sprintf("name a multiple, such as %d", (r.To/r.From+1)*r.From),
			"%d is no multiple of its %d partitions", r.To, r.From)
	}
	if most := min(meta.MaxPartitions, meta.MaxGrownPartitions/len(family)); r.To > most {
		r.obstruct("name fewer", "with its %d databases in use, it can grow to %d partitions at most", len(family), most)
	}
	if home.Deleted() {
		r.obstruct("placedriver ctl namespace undelete "+home.Name, "the namespace is deleted")
	}
	if slices.ContainsFunc(family, func(ns *meta.NamespaceView) bool { return ns.EventFormat < event.GrowthFormat }) {
		r.obstruct("upgrade all nodes, and run placedriver ctl upgrade formats", "a growth needs the newest formats")
	}
}

// add adds a node's answer.
func (r *Report) add(id meta.NodeID, a answer[nodeapi.Growth], family []*meta.NamespaceView) {
	if a.err != nil {
		r.complete = false
		r.obstruct(seeHealth, "%v", a.err)
		r.Unseen = append(r.Unseen, fmt.Sprintf("the clients of node %d", id))
		return
	}
	if len(r.Disks) == 0 || a.value.WatchedSeconds < r.WatchedSeconds {
		r.WatchedSeconds = a.value.WatchedSeconds
	}
	disk, complete := Disk{Node: id, Room: a.value.Room}, map[string]bool{}
	for _, c := range a.value.Copies {
		disk.Needed += uint64(float64(c.Bytes) * (1 - c.Progress))
		r.bytes, r.copied = r.bytes+float64(c.Bytes), r.copied+float64(c.Bytes)*c.Progress
		complete[c.Partition] = c.Complete
	}
	r.complete = r.complete && lacking(family, id, func(name string) bool { return complete[name] }) == ""
	if r.Disks = append(r.Disks, disk); disk.Needed > disk.Room {
		remedy, held := "enlarge its disk, or add a node and let balancing move replicas", ""
		if a.value.Holder != "" {
			remedy = "let that consumer catch up, remove it, " + remedy
			held = " beside the log that " + a.value.Holder + " needs"
		}
		r.obstruct(remedy, "node %d needs %s for its copies, and has %s%s", id, bytesize.Text(int64(disk.Needed)),
			bytesize.Text(int64(disk.Room)), held)
	}
	r.Obstacles = append(r.Obstacles, a.value.Obstacles...)
	r.Readers = append(r.Readers, a.value.Readers...)
	if r.To%r.From == 0 { // nodes know nothing of other counts
		r.Spanning = append(r.Spanning, a.value.Spanning...)
	}
	r.Unseen = append(r.Unseen, a.value.Unseen...)
}

// tidy removes what several nodes have said, and adds the readers that the order may not drop.
func (r *Report) tidy(order meta.Growing) {
	slices.Sort(r.Spanning)
	slices.Sort(r.Unseen)
	slices.SortFunc(r.Readers, func(a, b nodeapi.Reader) int { return cmp.Compare(a.Name, b.Name) })
	r.Spanning, r.Unseen, r.Readers = slices.Compact(r.Spanning), slices.Compact(r.Unseen), slices.Compact(r.Readers)
	for _, reader := range r.Readers {
		if reader.Dropped && !order.DropReaders {
			r.obstruct("allow that with --drop-readers", "%s would lose the position", reader.Name)
		}
	}
	seen := map[string]bool{}
	r.Obstacles = slices.DeleteFunc(r.Obstacles, func(o nodeapi.Obstacle) bool {
		again := seen[o.Reason]
		seen[o.Reason] = true
		if o.FullSync && order.AllowFullSync && !again {
			r.Readers = append(r.Readers, nodeapi.Reader{Name: o.Reason,
				Sees: "its target gets a full sync if it lacks changes, and is unfit for a failover until that ends"})
		}
		return again || o.FullSync && order.AllowFullSync
	})
}

// lacking returns the name of a partition that a node is a voter of, and that it hasn't reported, or "".
func lacking(family []*meta.NamespaceView, id meta.NodeID, reported func(partition string) bool) string {
	for _, ns := range family {
		for i := range ns.Partitions {
			if p := &ns.Partitions[i].Placement; p.Has(id) && !reported(p.Partition.String()) {
				return p.Partition.String()
			}
		}
	}
	return ""
}

type answer[T any] struct {
	value T
	err   error
}

// each sends a request to the nodes that have a replica of the family, and to the other live ones, which have clients.
func each[T any](ctx context.Context, g *Grower, v *meta.View, family []*meta.NamespaceView, within time.Duration,
	r nodeapi.Request) map[meta.NodeID]answer[T] {
	all := map[meta.NodeID]answer[T]{}
	for _, ns := range family {
		for i := range ns.Partitions {
			for _, id := range ns.Partitions[i].Placement.Nodes {
				all[id] = answer[T]{err: fmt.Errorf("node %d is away", id)}
			}
		}
	}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, n := range v.LiveNodes() {
		if n.Role != "" {
			continue
		}
		asking.Go(func() {
			var a answer[T]
			a.err = g.o.Send(ctx, within, &n.Node, r, &a.value)
			mu.Lock()
			defer mu.Unlock()
			all[n.ID] = a
		})
	}
	asking.Wait()
	return all
}
