package sentinel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// These lists are the table of clients in deployments/manual/following.md.
var (
	// leaveFrozenNode has the libraries that continue on another node, in all their roles.
	leaveFrozenNode = []string{"node-redis", "Redisson", "HAProxy"}
	// loseAtSwitch has the job queues whose worker takes a job in two steps, and may fail between them.
	loseAtSwitch = []string{"Celery", "rq", "arq"}
)

// scene is two clusters that replicate to each other, and the programs that use them.
type scene struct {
	*programs
	a, b *processes.Cluster
	dir  string
	fed  atomic.Int64 // the last number that the lists got for certain
}

// TestClientsFollow runs every library through one series of events.
func TestClientsFollow(t *testing.T) {
	s := startScene(t)
	s.calmMinute()

	frozen := s.master(s.a)
	frozen.Signal(syscall.SIGSTOP)
	s.awaitProgress(bounded(t), "a frozen node", slices.DeleteFunc(s.parts(), func(p part) bool {
		return !slices.Contains(leaveFrozenNode, p.library)
	}))
	frozen.Signal(syscall.SIGCONT)
	s.recover("the thaw")

	dead := s.master(s.a)
	dead.Kill()
	s.recover("a node's death")
	must(t, "restart", dead.Start())
	must(t, "restart", s.a.Ready(bounded(t), dead))

	switchover := []string{"switchover", "--from", nodesOf(s.a), "--to", nodesOf(s.b)}
	s.await(bounded(t), "the dry run", func() error { return s.repair(append(switchover, "--dry-run")...) })
	s.withoutLoss(s.b, loseAtSwitch, func() {
		must(t, "switchover", s.repair(switchover...))
		s.recover("the switchover")
	})

	s.b.Kill()
	must(t, "failover", s.repair("failover", "--to", nodesOf(s.a), "--from-nodes", nodesOf(s.b)))
	s.recover("the failover")
}

func startScene(t *testing.T) *scene {
	s := &scene{a: startCluster(t, "dc-a"), b: startCluster(t, "dc-b"), dir: t.TempDir()}
	_, err := processes.Output(bounded(t), built.Repair, "close", "--cluster", nodesOf(s.b))
	must(t, "close", err)
	for from, to := range map[*processes.Cluster]*processes.Cluster{s.a: s.b, s.b: s.a} {
		must(t, "the peers", from.FollowPeer(bounded(t), to))
		keepRunning(t, processes.NewSyncer(processes.SyncerOptions{Name: from.ClusterID, Dir: s.dir, From: from, To: to}))
	}
	var master string
	testkit.Await(t, "one master", func() (err error) {
		master, err = agreedMaster(t.Context(), s.a, s.b)
		return err
	})
	// Some libraries never leave a frozen Sentinel. The one that will freeze comes last in its cluster.
	if i := slices.IndexFunc(s.a.Nodes, func(n *processes.Node) bool { return n.Bound("default") == master }); i >= 0 {
		s.a.Nodes[i], s.a.Nodes[2] = s.a.Nodes[2], s.a.Nodes[i]
	}
	sentinels := slices.Concat(s.a.Sentinels(), s.b.Sentinels())
	s.programs = startPrograms(t, "SENTINELS="+strings.Join(sentinels, ","), "HAPROXY="+startHAProxy(t, s.a, s.b))
	var feeding sync.WaitGroup
	t.Cleanup(feeding.Wait)
	feeding.Go(func() { s.feed(t.Context(), sentinels) })
	s.awaitProgress(t.Context(), "the start", s.parts()) // Java takes minutes on a busy machine
	t.Logf("failures at the start: %s", s.takeFailures())
	return s
}

// feed publishes numbers, and pushes them to the libraries' lists, until ctx ends. It repeats a number until
// that is acknowledged.
func (s *scene) feed(ctx context.Context, sentinels []string) {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "default", SentinelAddrs: sentinels, ReadTimeout: time.Second,
	})
	defer client.Close()
	for wait.For(ctx, pace) == nil {
		n := s.fed.Load() + 1
		if _, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error {
			for _, library := range s.libraries {
				if !slices.Contains(jobQueues, library) {
					p.RPush(ctx, library+":queue", n)
				}
			}
			return p.Publish(ctx, "news", n).Err()
		}); err == nil {
			s.fed.Store(n)
		}
	}
}

// agreedMaster returns the master, if all Sentinels of the clusters name the same one.
func agreedMaster(ctx context.Context, clusters ...*processes.Cluster) (string, error) {
	var sentinels []string
	for _, c := range clusters {
		sentinels = append(sentinels, c.Sentinels()...)
	}
	return agreedMasterAt(ctx, sentinels)
}

// agreedMasterAt is agreedMaster for the Sentinels at these addresses.
func agreedMasterAt(ctx context.Context, sentinels []string) (master string, err error) {
	var named []string
	for _, address := range sentinels {
		client := redis.NewSentinelClient(&redis.Options{Addr: address})
		answer, failure := client.GetMasterAddrByName(ctx, "default").Result()
		named, err = append(named, strings.Join(answer, ":")), errors.Join(err, failure, client.Close())
	}
	if err == nil && slices.Min(named) != slices.Max(named) {
		err = fmt.Errorf("the Sentinels name %v", named)
	}
	return named[0], err
}

// master waits until all Sentinels name one node, and returns it.
func (s *scene) master(c *processes.Cluster) (master *processes.Node) {
	s.await(bounded(s.t), "one master", func() error {
		named, err := agreedMaster(s.t.Context(), s.a, s.b)
		for _, master = range c.Nodes {
			if master.Bound("default") == named {
				return err
			}
		}
		return errors.Join(err, fmt.Errorf("%q isn't in %s", named, c.ClusterID))
	})
	return master
}

func (s *scene) calmMinute() {
	first := s.master(s.a).Bound("default")
	s.withoutLoss(s.a, nil, func() {
		for began := time.Now(); time.Since(began) < time.Minute; must(s.t, "a pause", wait.For(s.t.Context(), pace)) {
			if named, err := agreedMaster(s.t.Context(), s.a, s.b); err != nil || named != first {
				s.t.Fatalf("the master has moved from %s to %s: %v", first, named, err)
			}
		}
	})
	if failures := s.takeFailures(); len(failures) > 0 {
		s.t.Errorf("failures in a calm minute: %s", failures)
	}
}

// recover waits until every program works again.
func (s *scene) recover(what string) {
	s.t.Helper()
	s.awaitProgress(bounded(s.t), what, s.parts())
	s.t.Logf("failures after %s: %s", what, s.takeFailures())
}

// withoutLoss runs an event. Each write that was acknowledged meanwhile must be in a cluster exactly once, and
// each item or job must reach its consumer, except in the excused libraries.
func (s *scene) withoutLoss(in *processes.Cluster, excused []string, event func()) {
	s.tend()
	before, first := maps.Clone(s.numbers), int(s.fed.Load())+1
	event()
	s.tend()
	var items []int
	for n := first; n <= int(s.fed.Load()); n++ {
		items = append(items, n)
	}
	client := redis.NewClient(&redis.Options{Addr: in.Nodes[0].Bound("default")})
	defer client.Close()
	wanted := map[string][]int{}
	for _, library := range s.libraries {
		writes := s.numbers[part{library, writer}][len(before[part{library, writer}]):]
		if wanted[library] = writes; slices.Contains(jobQueues, library) {
			continue
		}
		wanted[library] = items
		for _, n := range writes {
			if got, err := client.Get(s.t.Context(), fmt.Sprint(library, ":", n)).Result(); got != "1" {
				s.t.Errorf("write %d of %s has left %q, %v; want 1", n, library, got, err)
			}
		}
	}
	s.await(bounded(s.t), "the consumers", func() (err error) {
		for library, numbers := range wanted {
			for _, n := range numbers {
				if !slices.Contains(s.numbers[part{library, consumer}], n) && !slices.Contains(excused, library) {
					err = errors.Join(err, fmt.Errorf("%s hasn't consumed %d", library, n))
				}
			}
		}
		return err
	})
}

// repair runs a command of zankv-repair that switches.
func (s *scene) repair(args ...string) error {
	_, err := processes.Output(bounded(s.t), built.Repair, append(args, "--state", filepath.Join(s.dir, args[0]))...)
	return err
}

func nodesOf(c *processes.Cluster) string { return strings.Join(c.GRPCAddrs(), ",") }
