package faults

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/store"
)

// Replica is a node's replica of a partition, as GET /raft/stats shows it.
type Replica struct {
	Node *Node `json:"-"`
	nodeapi.RaftGroup
}

// Leads reports whether the replica takes itself for the leader.
func (r *Replica) Leads() bool { return r.Stat.RaftState == "StateLeader" }

// Group is a partition's raft group, as the nodes that answer show it.
type Group struct {
	// Leader is the leader of the highest term, or nil.
	Leader   *Replica
	Replicas []*Replica
}

// Voters returns the replicas that have a vote in the leader's configuration.
func (g *Group) Voters() (voters []*Replica) {
	for _, r := range g.Replicas {
		if g.Leader != nil && slices.Contains(g.Leader.Conf.Voters, r.Stat.ID) {
			voters = append(voters, r)
		}
	}
	return voters
}

// Groups asks all nodes that run and aren't isolated, and returns the groups by partition.
func (c *Cluster) Groups() []Group {
	groups, first := make([]Group, c.opts.Partitions), uint64(0)
	if ns := c.Etcd.Store().View().Namespaces[Namespace]; ns != nil && ns.LastGrowth() != nil {
		groups, first = make([]Group, len(ns.Partitions)), ns.GroupID(0)
	}
	for _, n := range c.Running() {
		var replicas []*Replica
		if n.isolated || n.Call(http.MethodGet, "/raft/stats?leader_only=false&namespace="+Namespace, &replicas) != nil {
			continue
		}
		for _, r := range replicas {
			id, err := meta.ParsePartitionID(r.Partition)
			c.Must(err)
			if id.Number >= len(groups) || r.GroupID < first { // the node or etcd hasn't seen a growth yet
				continue
			}
			g := &groups[id.Number]
			r.Node, g.Replicas = n, append(g.Replicas, r)
			if r.Leads() && (g.Leader == nil || r.Stat.Term > g.Leader.Stat.Term) {
				g.Leader = r
			}
		}
	}
	return groups
}

// led waits until a partition has a leader.
func (c *Cluster) led(partition int) (g Group) {
	c.T.Helper()
	c.Await("a leader of "+Partition(partition).String(), func() error {
		if g = c.Groups()[partition]; g.Leader == nil {
			return errors.New("there is none")
		}
		return nil
	})
	return g
}

// Leader waits until a partition has a leader, and returns its node.
func (c *Cluster) Leader(partition int) *Node {
	c.T.Helper()
	return c.led(partition).Leader.Node
}

// Followers waits until a partition has a leader, and returns the running nodes of the other voters.
func (c *Cluster) Followers(partition int) (nodes []*Node) {
	c.T.Helper()
	g := c.led(partition)
	for _, r := range g.Voters() {
		if r != g.Leader {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

// Settled returns nil if each partition has a leader, no learner, and the wanted number of voters, all
// of which run, follow the leader and are the ones that etcd names.
func (c *Cluster) Settled() error {
	ns := c.Etcd.Store().View().Namespaces[Namespace]
	if ns == nil {
		return errors.New("etcd doesn't have the namespace")
	}
	groups := c.Groups()
	if ns.Growing.Partitions != 0 || len(groups) != len(ns.Partitions) {
		return errors.New("the namespace is growing")
	}
	for number, g := range groups {
		if err := g.settled(ns.Replicas, &ns.Partitions[number].Placement); err != nil {
			return fmt.Errorf("%s: %w", Partition(number), err)
		}
	}
	return nil
}

func (g *Group) settled(wanted int, p *meta.Placement) error {
	if g.Leader == nil {
		return fmt.Errorf("no leader among %s; etcd has %+v", g, *p)
	}
	conf, voters := g.Leader.Conf, g.Voters()
	if len(conf.Voters) != wanted || len(voters) != wanted || len(conf.Learners) > 0 || len(p.Nodes) != wanted {
		return fmt.Errorf("want %d voters: the group has %s; etcd has %+v", wanted, g, *p)
	}
	for _, r := range voters {
		if id := r.Node.ID(); !p.Has(id) || p.RaftIDs[id] != r.Stat.ID {
			return fmt.Errorf("the group has %s; etcd has %+v", g, *p)
		}
		if r.Stat.Lead != g.Leader.Stat.ID || !slices.Equal(r.Conf.Voters, conf.Voters) ||
			len(r.Conf.Learners) > 0 {
			return fmt.Errorf("%s doesn't follow: %s", r.Node, g)
		}
	}
	return nil
}

func (g *Group) String() (text string) {
	for _, r := range g.Replicas {
		text += fmt.Sprintf("\n\t%s (node %d): %+v, configuration %+v", r.Node, r.Node.ID(), r.Stat, r.Conf)
	}
	return text
}

// Equal returns nil if all voters of each partition run and have the same content at the same
// position. While clients write, the positions rarely match.
func (c *Cluster) Equal() error {
	for number, g := range c.Groups() {
		if g.Leader == nil || len(g.Voters()) != len(g.Leader.Conf.Voters) {
			return fmt.Errorf("%s: the leader or a voter is missing: %s", Partition(number), &g)
		}
		want, err := g.Leader.checksum("")
		if err != nil {
			return err
		}
		for _, r := range g.Voters() {
			got, err := r.checksum(fmt.Sprintf("?wall=%d&watermark=%d", want.Wall, want.Watermark))
			if err != nil {
				return err
			}
			if got.Position != want.Position || got.Total != want.Total {
				return fmt.Errorf("%s: %s has %d keys with checksum %v at %s, the leader %s has %d with %v at %s", r.Partition,
					r.Node, got.Keys, got.Total, got.Position, g.Leader.Node, want.Keys, want.Total, want.Position)
			}
		}
	}
	return nil
}

func (r *Replica) checksum(query string) (store.Checksum, error) {
	var answer struct{ Checksum store.Checksum }
	if err := r.Node.Call(http.MethodGet, "/cluster/checksum/"+r.Partition+query, &answer); err != nil {
		return store.Checksum{}, fmt.Errorf("checksum of %s on %s: %w", r.Partition, r.Node, err)
	}
	return answer.Checksum, nil
}
