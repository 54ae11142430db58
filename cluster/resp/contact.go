package resp

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/command"
)

// A node that has lost a partition's leader holds commands, because an election ends within seconds. When it takes
// longer than Options.CutOffAfter, or twice that if a majority answers, the node is cut off or the partition has no
// quorum. Waiting helps in neither case:
//
//   - Commands for the partition are refused at once, and those that wait for its changes get an error.
//   - Clients that listen to its changes are disconnected, so that they can go to another node.
//   - While that holds for all partitions of the namespace, no subscriber stays connected.

// Contact knows the partitions whose leaders this node has lost. Any goroutine may call its exported methods.
type Contact struct {
	srv    *Server
	since  map[partitionName]time.Time // when a leader was first missed; it belongs to Server.Run
	losses atomic.Pointer[losses]      // nil if there are none
	news   leaderNotifier              // under the zero name
}

// losses is an immutable list of the partitions that have been out of reach for Options.CutOffAfter.
type losses struct {
	partitions map[partitionName]bool
	homes      map[string]loss // by namespace, with its databases
}

type loss struct {
	whole bool // all partitions of database 0 are lost
	fresh bool // a partition was lost at the last sample
	// unreached are the nodes that the lost partitions need, and whose gRPC ports don't answer.
	unreached map[uint64]bool
}

// Blockage says that a node refuses commands of a namespace or its databases, because it can't forward them.
type Blockage struct {
	Whole bool     // all partitions of database 0 are lost, for whatever reason
	Nodes []uint64 // whose gRPC ports don't answer, in ascending order
}

// Contact returns the server's Contact.
func (s *Server) Contact() *Contact { return &s.contact }

// sample is called with each tick. While all is well, it looks once a second.
func (c *Contact) sample(tick int64) {
	s := c.srv
	if s.opt.CutOffAfter == 0 || len(c.since) == 0 && tick%int64(time.Second/tickEvery) != 0 {
		return
	}
	now, down, was := s.now(), c.Unreachable(), c.since
	found := &losses{map[partitionName]bool{}, map[string]loss{}}
	c.since = map[partitionName]time.Time{}
	for ns := range s.backend.Namespaces() {
		if ns.Deleted || s.holds.Held(ns.Name) { // nobody leads during a growth's pause
			continue
		}
		lost := 0
		for number := range ns.Partitions {
			if c.reaches(ns, number, down) {
				continue
			}
			at, patience := partitionName{ns.Name, number}, s.opt.CutOffAfter
			// The next leader may die too. A partition that is lost already stays so until it has one.
			if !c.Lost(ns.Name, number) && c.reachesMajority(ns, number, down) {
				patience *= 2
			}
			if c.since[at] = cmp.Or(was[at], now); now.Sub(c.since[at]) >= patience {
				lost++
				l := found.homes[ns.home()]
				l.whole = l.whole || ns.Database == 0 && lost == ns.Partitions
				l.fresh = l.fresh || !c.Lost(ns.Name, number)
				l.addUnreached(c.needs(ns, number), down)
				found.partitions[at], found.homes[ns.home()] = true, l
			}
		}
	}
	homes := found.homes
	if len(homes) == 0 {
		found = nil
	}
	c.losses.Store(found)
	for home, l := range homes {
		if l.fresh {
			s.opt.Logger.Warn("a leader is out of reach: its commands are refused at once", "namespace", home)
			c.news.tell(partitionName{})
		}
	}
}

func (l *loss) addUnreached(needed []Node, down map[uint64]bool) {
	if l.unreached == nil {
		l.unreached = map[uint64]bool{}
	}
	for _, n := range needed {
		if down[n.ID] {
			l.unreached[n.ID] = true
		}
	}
}

// needs returns the nodes whose gRPC ports decide whether a partition's commands can be forwarded. There are none
// while the partition lacks a leader, because no open port would help.
func (c *Contact) needs(ns *Namespace, number int) []Node {
	backend := c.srv.backend
	leader, known := backend.Leader(ns, number)
	switch exec := backend.Executor(ns, number); {
	case !known || !ns.Forward || exec != nil && exec.LacksQuorum():
		return nil
	case exec != nil:
		return []Node{leader}
	}
	return backend.Replicas(ns, number)
}

// Blockages returns the result of the last sample, by namespace.
func (c *Contact) Blockages() map[string]Blockage {
	all := map[string]Blockage{}
	if l := c.losses.Load(); l != nil {
		for home, lost := range l.homes {
			if len(lost.unreached) > 0 {
				all[home] = Blockage{Whole: lost.whole, Nodes: slices.Sorted(maps.Keys(lost.unreached))}
			}
		}
	}
	return all
}

// nextLoss returns a channel that is closed when another partition is lost.
func (c *Contact) nextLoss() <-chan struct{} { return c.news.after(partitionName{}) }

// reaches reports whether this node knows a partition's leader, and has a line to it. Without a replica it hears of
// no election unless etcd tells it. So it also needs lines to a majority.
func (c *Contact) reaches(ns *Namespace, number int, down map[uint64]bool) bool {
	backend := c.srv.backend
	if leader, known := backend.Leader(ns, number); !known || down[leader.ID] {
		return false
	}
	if exec := backend.Executor(ns, number); exec != nil {
		return !exec.LacksQuorum() // etcd may name a leader that the replica doesn't hear
	}
	return c.reachesMajority(ns, number, down)
}

// reachesMajority reports whether this node has lines to more than half of a partition's replicas.
func (c *Contact) reachesMajority(ns *Namespace, number int, down map[uint64]bool) bool {
	if len(down) == 0 {
		return true
	}
	replicas := c.srv.backend.Replicas(ns, number)
	return len(replicas) < 2*len(slices.DeleteFunc(slices.Clone(replicas), func(n Node) bool { return down[n.ID] }))
}

// mayElect reports whether a partition lacks a leader, or has only just got one, and can be expected to serve soon.
func (c *Contact) mayElect(ns *Namespace, number int, elected bool) bool {
	down := c.Unreachable()
	return c.srv.opt.CutOffAfter != 0 && (elected || !c.reaches(ns, number, down)) && c.reachesMajority(ns, number, down)
}

// Unreachable returns the nodes that refuse this node's connections, or have been silent for some seconds.
func (c *Contact) Unreachable() map[uint64]bool { return c.srv.channels.Unreachable() }

// Lost reports whether a partition had been out of reach for long at the last sample.
func (c *Contact) Lost(namespace string, number int) bool {
	l := c.losses.Load()
	return l != nil && l.partitions[partitionName{namespace, number}]
}

// stillLost is Lost, unless the partition has come back since the sample.
func (c *Contact) stillLost(ns *Namespace, number int) bool {
	return c.Lost(ns.Name, number) && !c.reaches(ns, number, c.Unreachable())
}

// Lacks returns a namespace of which this node has lost a leader, or "". It looks at the family of a namespace or
// database, or at all if name is "".
func (c *Contact) Lacks(name string) string {
	if l := c.losses.Load(); l != nil {
		for _, home := range slices.Sorted(maps.Keys(l.homes)) {
			if name == "" || isOfFamily(name, home) {
				return home
			}
		}
	}
	return ""
}

// Doubt returns the direct.Speaker.Doubt that follows from Lacks.
func (c *Contact) Doubt(name string) string {
	if home := c.Lacks(name); home != "" {
		return "is cut off from a leader of namespace " + home
	}
	return ""
}

// strands reports whether a client listens for something that this node can't hear.
func (c *Contact) strands(client *conn) bool {
	all, changes := c.losses.Load(), client.copying.Load() || client.tracking.broadcasts()
	if all == nil || !changes && !client.subs.any() {
		return false
	}
	client.session.mu.Lock()
	home := client.session.mu.home
	client.session.mu.Unlock()
	ns, ok := c.srv.backend.Namespace(home)
	return ok && (all.homes[home].whole || all.homes[home].fresh && (changes || ns.Notify != 0))
}

// greetTool answers the HELLO of direct.HelloOption.
func (c *Contact) greetTool(who *session, r *command.Reply, version, cluster, namespace string) {
	if err := direct.CheckCluster(c.srv.opt.ClusterID, cluster); err != nil {
		r.Error(direct.Elsewhere + err.Error())
	} else if doubt := c.Doubt(namespace); doubt != "" {
		r.Error(direct.Elsewhere + "the node " + doubt)
	} else if version == "2" {
		r.OK()
	} else { // a damaged offer is an offer too
		who.checksums.Store(true)
		r.Status(direct.HelloChecksums)
	}
}
