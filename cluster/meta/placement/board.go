package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/zankv/zankv/cluster/meta"
)

// none is the index of no node.
const none = -1

// spareDisk is the part of a disk, one in so many, that copies leave free.
const spareDisk = 10

// board is a picture that is ready for planning. Nodes, namespaces and partitions are sorted, and
// refer to each other by index. Running steps count as done.
type board struct {
	*Picture
	nodes  []node
	index  map[meta.NodeID]int
	places map[[2]string]int // numbers of data centres and racks
	spaces []space
	parts  []part
	// replicas and leaders are what balance makes even.
	replicas, leaders layer
}

type node struct {
	Node
	registered bool
	live       bool
	gone       bool // away for so long that its replicas are rebuilt elsewhere
	leaving    bool // an operator wants it to be empty
	dc, rack   int
	weight     float64
	room       int64 // bytes that copies may still fill
	held       int64 // the part of room that is only for missing replicas
	copies     int   // copies under way to this node
}

// stays reports whether the node is to keep its replicas.
func (n *node) stays() bool { return !n.gone && !n.leaving }

// space is a namespace.
type space struct {
	Namespace
	*class
	parts             []part
	replicas, leaders tally
	inLeaderDC        map[int]bool // by node
}

// part is a partition.
type part struct {
	*Partition
	space   *space
	voters  []int
	joining []int
	step    *Step   // the step that runs or was planned
	draft   *change // a change that isn't planned yet
}

func newBoard(p *Picture) *board {
	b := &board{Picture: p, index: make(map[meta.NodeID]int, len(p.Nodes)), places: map[[2]string]int{}}
	for _, n := range slices.SortedFunc(slices.Values(p.Nodes), func(a, b Node) int { return cmp.Compare(a.ID, b.ID) }) {
		b.addNode(n, true)
	}
	b.addSpaces()
	b.addParts()
	b.weigh()
	for i := range p.Running {
		b.addRunning(&p.Running[i])
	}
	b.tally()
	return b
}

func (b *board) addNode(n Node, registered bool) int {
	live := registered && n.AwaySince.IsZero()
	room, held := int64(math.MaxInt64), int64(0)
	if n.Disk > 0 {
		room = n.Free - n.Disk/spareDisk
	}
	if n.Holder != "" {
		held = max(room-n.Spare, 0)
	}
	dc := n.Tags[dcTag]
	b.index[n.ID] = len(b.nodes)
	b.nodes = append(b.nodes, node{
		Node:       n,
		registered: registered,
		live:       live,
		gone:       !live && (!registered || b.Now.Sub(n.AwaySince) >= b.Settings.Grace),
		leaving:    n.Draining || n.ReplaceBy != 0,
		dc:         b.place(dc, ""),
		rack:       b.place(dc, "rack "+n.Tags[rackTag]),
		room:       room,
		held:       held,
	})
	return len(b.nodes) - 1
}

func (b *board) place(dc, rack string) int {
	key := [2]string{dc, rack}
	if _, ok := b.places[key]; !ok {
		b.places[key] = len(b.places)
	}
	return b.places[key]
}

// node returns the index of a node. A node that isn't registered becomes one that is gone.
func (b *board) node(id meta.NodeID) int {
	if i, ok := b.index[id]; ok {
		return i
	}
	return b.addNode(Node{ID: id}, false)
}

func (b *board) addSpaces() {
	for _, ns := range slices.SortedFunc(slices.Values(b.Namespaces), func(a, b Namespace) int { return cmp.Compare(a.Name, b.Name) }) {
		b.spaces = append(b.spaces, space{Namespace: ns, inLeaderDC: nodesIn(b.nodes, ns.LeaderDCs)})
	}
}

// addParts takes the partitions over in the order of their ids.
func (b *board) addParts() {
	all := b.Partitions
	byID := func(a, b Partition) int { return a.ID.Compare(b.ID) }
	if !slices.IsSortedFunc(all, byID) {
		all = slices.SortedFunc(slices.Values(all), byID)
	}
	b.parts = make([]part, 0, len(all))
	ids := make([]int, 0, 4*len(all)) // one allocation for most replicas
	indexes := func(nodes []meta.NodeID) []int {
		first := len(ids)
		for _, id := range nodes {
			ids = append(ids, b.node(id))
		}
		return ids[first:len(ids):len(ids)]
	}
	next := 0
	for i := range b.spaces {
		s, first := &b.spaces[i], len(b.parts)
		for ; next < len(all) && all[next].ID.Namespace <= s.Name; next++ {
			if p := &all[next]; p.ID.Namespace == s.Name {
				b.parts = append(b.parts, part{Partition: p, space: s, voters: indexes(p.Voters), joining: indexes(p.Joining)})
			}
		}
		s.parts = b.parts[first:len(b.parts):len(b.parts)]
	}
}

// part returns a partition, or nil if its namespace isn't known.
func (b *board) part(id meta.PartitionID) *part {
	i, ok := slices.BinarySearchFunc(b.parts, id, func(p part, id meta.PartitionID) int { return p.ID.Compare(id) })
	if !ok {
		return nil
	}
	return &b.parts[i]
}

// addRunning changes a partition to what it is after the step.
func (b *board) addRunning(s *Step) {
	p := b.part(s.Partition)
	if p == nil {
		return
	}
	c := newChange(p, s.Kind, s.Cause, none, none)
	if s.From != 0 {
		c.from = b.node(s.From)
	}
	if s.To != 0 {
		c.to = b.node(s.To)
	}
	if s.Leader != 0 {
		c.leader = b.node(s.Leader)
	}
	p.step = s
	p.voters = c.voters()
	if c.copies() && !slices.Contains(p.Voters, s.To) {
		b.nodes[c.to].copies++
		b.nodes[c.to].room -= p.Bytes
	}
}

// weigh gives each node the size of its disk as weight. Disks that differ by less than a tenth
// weigh the same, or else no count would be even for nodes that are alike.
func (b *board) weigh() {
	var known []*node
	for i := range b.nodes {
		b.nodes[i].weight = 1
		if b.nodes[i].Disk > 0 {
			known = append(known, &b.nodes[i])
		}
	}
	if len(known) == 0 {
		return
	}
	slices.SortFunc(known, func(a, b *node) int { return cmp.Compare(a.Disk, b.Disk) })
	smallest := known[0].Disk
	size := smallest
	for _, n := range known {
		if n.Disk-size >= size/10 {
			size = n.Disk
		}
		n.weight = float64(size) / float64(smallest)
	}
}

// sound reports whether a voter can be counted on.
func (b *board) sound(p *part, n int) bool {
	node := &b.nodes[n]
	return node.live && slices.Contains(p.CaughtUp, node.ID) && !slices.Contains(p.Lost, node.ID)
}

// spare returns how many sound voters the partition can lose before it loses its quorum. It is
// negative if the quorum is lost.
func (b *board) spare(p *part) int {
	sound := 0
	for _, n := range p.voters {
		if b.sound(p, n) {
			sound++
		}
	}
	return sound - b.needed(p)
}

// needed returns the size of the partition's quorum.
func (b *board) needed(p *part) int {
	members := 0
	for _, n := range p.voters {
		members += bit(!slices.Contains(p.Left, b.nodes[n].ID))
	}
	return quorum(members)
}

func quorum(voters int) int { return voters/2 + 1 }

// canChange reports whether the partition's group can change its members: nothing else changes it,
// and it has a leader and a quorum.
func (b *board) canChange(p *part) bool {
	return p.step == nil && p.Leader != 0 && b.spare(p) >= 0
}

// MayRemove reports whether the group can do without the replica on this node. The other voters must
// have a caught-up quorum. If the replica is a good voter, the wanted number of good voters must be
// left, too. Ask it again immediately before the removal.
func (p *Partition) MayRemove(id meta.NodeID, wanted int) bool {
	voters, good, need := 0, 0, 0
	for _, v := range p.Voters {
		sound := slices.Contains(p.CaughtUp, v) && !slices.Contains(p.Lost, v)
		if v != id {
			voters, good = voters+1, good+bit(sound)
		} else if sound {
			need = wanted
		}
	}
	return good >= max(quorum(voters), need)
}

// mayRemove is MayRemove for the number of replicas that the namespace wants.
func (b *board) mayRemove(p *part, n int) bool { return p.MayRemove(b.nodes[n].ID, p.space.Replicas) }

// fitToLead reports whether a node would accept the partition's leadership.
func (b *board) fitToLead(p *part, n int) bool { return !slices.Contains(p.Unfit, b.nodes[n].ID) }
