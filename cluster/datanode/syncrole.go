package datanode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
)

// SyncRole makes a node a learner that sends the cluster's changes to another cluster. It joins
// the partitions' raft groups without a vote, keeps the log and no keys, and serves no Redis
// clients. A placement driver of the same role places its replicas. The first node in a placement
// is the active one, the others stand by.
type SyncRole struct {
	// Name is the learner role: see meta.RoleLogSyncer.
	Name string
	// Open connects a syncer to both clusters. ctx limits the time for that.
	Open func(ctx context.Context, source SyncSource) (Syncer, error)
	// NormalInit is the initial value of SyncSource.NormalInit.
	NormalInit bool
}

// SyncSource is how a syncer reads its node's cluster.
type SyncSource struct {
	// Process names the node as the owner of changefeeds' partitions.
	Process string
	// Nodes are gRPC addresses of the nodes that hold the cluster's data.
	Nodes []string
	// Feed reads this node's log as far as that has what is needed, and otherwise other nodes.
	Feed changefeed.Source
	// NormalInit says that the other cluster has the same content already. Then the syncer
	// compares the two, and continues from the present positions.
	NormalInit bool
}

// Syncer sends changes to another cluster.
type Syncer interface {
	// Run returns when ctx ends. By then the syncer has given all partitions up.
	Run(ctx context.Context) error
	Close() error
	// LogSync and Runnings answer GET /logsync/stats and GET /syncer/runnings.
	LogSync(cluster string) map[string]any
	Runnings() any
	prometheus.Collector
}

const (
	// syncerReach is how long both clusters may take to answer a syncer that starts, syncerPause
	// the time until the next attempt.
	syncerReach = 30 * time.Second
	syncerPause = 2 * time.Second
	// standbyDelay is how long a node leaves a partition to the node before it in the placement.
	// An active node claims its partitions in less time, however many they are.
	standbyDelay = 3 * time.Second
)

// syncing is the syncer of a node with a SyncRole.
type syncing struct {
	sync.Mutex
	running    Syncer // nil while there is none
	normalInit bool
	changed    chan struct{} // closed when normalInit changes
}

func (s *syncing) init(role *SyncRole) {
	s.changed = make(chan struct{})
	s.normalInit = role != nil && role.NormalInit
}

func (s *syncing) set(running Syncer) {
	s.Lock()
	defer s.Unlock()
	s.running = running
}

func (s *syncing) current() Syncer {
	s.Lock()
	defer s.Unlock()
	return s.running
}

// setNormalInit starts the syncer again if the value changes.
func (s *syncing) setNormalInit(on bool) {
	s.Lock()
	defer s.Unlock()
	if s.normalInit != on {
		s.normalInit = on
		close(s.changed)
		s.changed = make(chan struct{})
	}
}

func (s *syncing) wanted() (normalInit bool, changed <-chan struct{}) {
	s.Lock()
	defer s.Unlock()
	return s.normalInit, s.changed
}

// Collect adds the syncer's metrics to the node's.
func (s *syncing) Collect(out chan<- prometheus.Metric) {
	if running := s.current(); running != nil {
		running.Collect(out)
	}
}

// roleName returns the node's learner role, "" if it holds data.
func (o *Options) roleName() string {
	if o.SyncRole == nil {
		return ""
	}
	return o.SyncRole.Name
}

// roleFile is a file in the data folder of a node with a learner role. It holds the role.
const roleFile = "role"

// checkRole refuses a data folder of a node with another role: one has keys, and the other
// doesn't.
func checkRole(dir, role string) error {
	b, err := os.ReadFile(filepath.Join(dir, roleFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	_, err = os.Stat(filepath.Join(dir, "myid"))
	if errors.Is(err, os.ErrNotExist) && role != "" {
		return writeDurably(dir, roleFile, role+"\n")
	}
	if have := strings.TrimSpace(string(b)); have != role {
		return fmt.Errorf("data folder %s belongs to a node with learner_role %q, not %q: give this node a folder of its own", dir, have, role)
	}
	return nil
}

// logOnly returns a function that reports which replicas of a partition keep only the log.
func (n *Node) logOnly(id meta.PartitionID) func(replica uint64) bool {
	return func(replica uint64) bool {
		p := n.opts.Meta.View().Partition(id)
		if p == nil {
			return n.opts.SyncRole != nil
		}
		node := p.Placement.NodeOf(replica)
		if node == n.id {
			return n.opts.SyncRole != nil
		}
		for role, nodes := range p.Placement.Learners {
			if role != meta.RoleJoining && slices.Contains(nodes, node) {
				return true
			}
		}
		return false
	}
}

// learns returns the number of partitions in which this node is a learner of its role, and of
// those in which it is the active one.
func (n *Node) learns(v *meta.View) (all, active int) {
	for _, ns := range v.Namespaces {
		for i := range ns.Partitions {
			if at := slices.Index(ns.Partitions[i].Placement.Learners[n.opts.roleName()], n.id); at >= 0 {
				if all++; at == 0 {
					active++
				}
			}
		}
	}
	return all, active
}

// runSyncer runs the syncer while metadata places learners here, until ctx ends.
func (n *Node) runSyncer(ctx context.Context) error {
	if n.opts.SyncRole == nil {
		return nil
	}
	said := ""
	select {
	case <-n.placed:
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		normalInit, changed := n.syncing.wanted()
		// Only one node may set the other cluster's positions.
		due := func(v *meta.View) bool { all, active := n.learns(v); return active > 0 || all > 0 && !normalInit }
		if !n.awaitView(ctx, changed, due) {
			continue
		}
		run, stop := context.WithCancel(ctx)
		var watch sync.WaitGroup
		watch.Go(func() {
			n.awaitView(run, changed, func(v *meta.View) bool { return !due(v) })
			stop()
		})
		err := n.syncOnce(run, normalInit)
		over := run.Err() != nil
		stop()
		watch.Wait()
		if err == nil || over {
			said = ""
			continue
		}
		if err.Error() != said {
			said = err.Error()
			n.opts.Logger.Warn("no changes are sent to the other cluster; it is tried again and again", "err", err)
		}
		_ = wait.For(ctx, syncerPause) // the loop looks at ctx
	}
	return nil
}

// awaitView waits until a view satisfies ok. It returns false if ctx or changed ended the wait.
func (n *Node) awaitView(ctx context.Context, changed <-chan struct{}, ok func(*meta.View) bool) bool {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	views := n.opts.Meta.Watch(ctx)
	for {
		select {
		case v, open := <-views:
			if !open {
				return false
			}
			if ok(v) {
				return true
			}
		case <-changed:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

func (n *Node) syncOnce(ctx context.Context, normalInit bool) (err error) {
	reach, cancel := context.WithTimeout(ctx, syncerReach)
	defer cancel()
	// This node isn't among them, because the claims of a process that dies are free at once if
	// another node holds them.
	nodes := n.grpcAddresses()
	if len(nodes) == 0 {
		return errors.New("no data node of the cluster is up")
	}
	s, err := n.opts.SyncRole.Open(reach, SyncSource{
		Process: net.JoinHostPort(n.opts.Advertise, strconv.Itoa(port(n.opts.Listeners.GRPC))), Nodes: nodes,
		Feed: learnerFeed{n.cdc.source}, NormalInit: normalInit,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	n.syncing.set(s)
	defer n.syncing.set(nil)
	return s.Run(ctx)
}

// refusedAtOnce bounds the connections that are being refused.
const refusedAtOnce = 64

// refuseClients answers the first command of each connection to a Redis port with an error, until
// ctx ends.
func (n *Node) refuseClients(ctx context.Context, group *errgroup.Group, ln net.Listener) {
	group.Go(func() error {
		<-ctx.Done()
		return ignoreClosed(ln.Close())
	})
	group.Go(func() error {
		var answers errgroup.Group
		answers.SetLimit(refusedAtOnce)
		defer func() { _ = answers.Wait() }() // none returns an error
		for ctx.Err() == nil {
			conn, err := ln.Accept()
			if err != nil { // the port is closed, or the process is out of file descriptors
				_ = wait.For(ctx, syncerPause)
				continue
			}
			answers.Go(func() error { refuseClient(conn); return nil })
		}
		return nil
	})
}

func refuseClient(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second)) // fails only if the connection is gone
	if _, err := conn.Read(make([]byte, 512)); err != nil {
		return
	}
	_, _ = io.WriteString(conn, "-ERR this node only sends the cluster's changes to another cluster: connect to a data node\r\n")
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.CloseWrite()
	}
	_, _ = io.Copy(io.Discard, conn) // closing before the client has sent all could lose the answer
}
