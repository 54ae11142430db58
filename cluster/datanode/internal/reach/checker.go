package reach

import (
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/datanode/internal/fitness"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/monitoring/slowness"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/resp"
)

// blockedAfter is the number of rounds for which a port must be silent while another one answers. The ports notice a
// node's death or return at different times.
const blockedAfter = 3

// Options configure a Checker. All are required. The caller may set Contact until it calls a method.
type Options struct {
	ID      meta.NodeID
	Meta    meta.Watcher
	Table   *replicas.Table
	Fitness *fitness.Meter
	Contact *resp.Contact
	Nodes   *http.Client // for the other nodes' HTTP APIs
}

// Checker compares the ports of the other nodes.
type Checker struct {
	Options
	last atomic.Pointer[round]
}

// round is the immutable result of asking all nodes once.
type round struct {
	suspects map[meta.NodeID]suspect
	refusing bool // this node was refusing commands when the round began
	relieved bool // another node can take this one's clients
}

// suspect is a node that answers on only some of its ports.
type suspect struct {
	silent []health.Port
	rounds int
}

// New returns a Checker that knows of no blocked port until Run.
func New(o Options) *Checker {
	c := &Checker{Options: o}
	c.last.Store(new(round))
	return c
}

// Run asks the other nodes until ctx ends. Then it returns nil.
func (c *Checker) Run(ctx context.Context) error {
	every := 4 * c.Fitness.Round()
	for next := time.Now().Add(every); wait.For(ctx, time.Until(next)) == nil; {
		next = time.Now().Add(every)
		c.last.Store(c.askAll(ctx, every))
	}
	return nil
}

func (c *Checker) askAll(ctx context.Context, timeout time.Duration) *round {
	view, was := c.Meta.View(), c.last.Load()
	now := &round{suspects: map[meta.NodeID]suspect{}, refusing: len(c.refusing()) > 0}
	var mu sync.Mutex // guards now
	var asking sync.WaitGroup
	for id, node := range view.Nodes {
		if id == c.ID || !running(view, id) {
			continue
		}
		asking.Go(func() {
			answers, servesAll := c.ping(ctx, node, timeout)
			mu.Lock()
			defer mu.Unlock()
			if silent := c.silentPorts(node, answers); len(silent) > 0 {
				now.suspects[id] = suspect{silent, was.suspects[id].rounds + 1}
			}
			// One firewall rule may hit all nodes, which notice it some seconds apart. So another node's word counts
			// only when this one has been refusing for a whole round.
			now.relieved = now.relieved || was.refusing && servesAll && replaces(node, view.Nodes[c.ID])
		})
	}
	asking.Wait()
	return now
}

// running reports whether a node may be running. A view from the disk doesn't know which nodes are registered.
func running(view *meta.View, id meta.NodeID) bool {
	node := view.Nodes[id]
	return node != nil && (node.Live || view.Saved)
}

// replaces reports whether a node has a port for each namespace for which self has one. self may be nil.
func replaces(node, self *meta.NodeView) bool {
	if self == nil || node.Role != "" {
		return false
	}
	for namespace := range self.NamespacePorts {
		if node.NamespacePorts[namespace] == 0 {
			return false
		}
	}
	return true
}

// ping reports whether a node's HTTP port answers, and whether the node is ready and has lost no leader.
func (c *Checker) ping(ctx context.Context, node *meta.NodeView, timeout time.Duration) (answers, servesAll bool) {
	ctx, speaker := direct.WithSpeaker(ctx)
	a, err := nodeapi.Client{HTTP: c.Nodes, Timeout: timeout}.Do(ctx,
		nodeapi.Request{Address: nodeapi.Address(&node.Node), Node: node.ID, Target: "/ping"})
	if err != nil {
		return false, false
	}
	return true, string(a.Body) == "OK" && (speaker.Doubt == "" || speaker.Doubt == direct.WithoutEtcd)
}

// silentPorts returns those of a node's gRPC and HTTP ports that don't answer, or nil if no port answers. A silent
// raft port has its finding from package fitness.
func (c *Checker) silentPorts(node *meta.NodeView, httpAnswers bool) (silent []health.Port) {
	grpcAnswers := !c.Contact.Unreachable()[uint64(node.ID)]
	trip, pinged := c.Fitness.State().RoundTrips[uint64(node.ID)]
	if raftAnswers := pinged && trip != slowness.Broken; !grpcAnswers && !httpAnswers && !raftAnswers {
		return nil
	}
	if !grpcAnswers {
		silent = append(silent, grpcPort(node))
	}
	if !httpAnswers {
		silent = append(silent, health.Port{Node: uint64(node.ID), Protocol: "HTTP", Address: nodeapi.Address(&node.Node)})
	}
	return silent
}

func grpcPort(node *meta.NodeView) health.Port {
	address := net.JoinHostPort(node.BroadcastAddr, strconv.Itoa(node.GRPCPort))
	return health.Port{Node: uint64(node.ID), Protocol: "gRPC", Address: address}
}

// refusing returns the front end's blockages, without the nodes that are known to be down.
func (c *Checker) refusing() map[string]resp.Blockage {
	view, all := c.Meta.View(), c.Contact.Blockages()
	for namespace, b := range all {
		b.Nodes = slices.DeleteFunc(b.Nodes, func(id uint64) bool { return !running(view, meta.NodeID(id)) })
		if all[namespace] = b; len(b.Nodes) == 0 {
			delete(all, namespace)
		}
	}
	return all
}

// StepsAside reports whether a namespace's clients should leave this node.
func (c *Checker) StepsAside(namespace string) bool {
	b, refuses := c.refusing()[namespace]
	return refuses && (b.Whole || c.last.Load().relieved)
}

// Look returns the state for the node's health, which covers all namespaces.
func (c *Checker) Look() health.Reach {
	view, last, refusing := c.Meta.View(), c.last.Load(), c.refusing()
	r := health.Reach{Refusing: map[string][]health.Port{}}
	for namespace, b := range refusing {
		for _, id := range b.Nodes {
			if node := view.Nodes[meta.NodeID(id)]; node != nil {
				r.Refusing[namespace] = append(r.Refusing[namespace], grpcPort(node))
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(last.suspects)) {
		if s := last.suspects[id]; s.rounds >= blockedAfter {
			r.Blocked = append(r.Blocked, s.silent)
		}
	}
	servesSome := false
	for ns := range c.Table.Configs() {
		servesSome = servesSome || ns.Database == 0 && !ns.Deleted && !refusing[ns.Name].Whole
	}
	r.StepsAside = len(r.Refusing) > 0 && (last.relieved || !servesSome)
	return r
}
