package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// TestJobsOutliveLeaders runs job queues with their default settings at a follower, while the leader is killed or
// frozen again and again. No worker may exit, no enqueue may fail, and each job must run once.
func TestJobsOutliveLeaders(t *testing.T) {
	const timesEach = 10
	home := installedClients(t)
	python := "PYTHONPATH=" + filepath.Join(home, "python")
	applications := []application{
		{"python/celery_failover.py", python, []string{"python3"}},
		{"python/rq_failover.py", python, []string{"python3"}},
		{"node/bullmq_failover.js", "NODE_PATH=" + filepath.Join(home, "node", "node_modules"), []string{"node"}},
	}
	if processes.HasRubyAndPHP() {
		applications = append(applications, application{"ruby/sidekiq_failover.rb", "", []string{"ruby"}})
	}
	c := ownCluster(t, processes.Options{
		Nodes: 3, Partitions: 1, Replicas: 3,
		Configure: func(_ int, c *config.Config) { c.LeaderReturnSeconds = new(int64) },
	})
	follower, victims := c.Nodes[0], c.Nodes[1:]
	var queues []*jobQueue
	for _, a := range applications {
		queues = append(queues, startJobQueue(t, a, follower.Bound(c.Namespace)))
	}
	awaitJobs(t, queues)
	for i := range 2 * timesEach {
		victim := victims[i%2]
		makeLeader(t, c, victim)
		awaitJobs(t, queues)
		makeLeader(t, c, victim) // a busy machine may have caused an election meanwhile
		if i/2%2 == 0 {
			t.Logf("fault %d kills %s", i+1, victim.Name)
			victim.Kill()
			awaitJobs(t, queues)
			must(t, "restart", victim.Start())
		} else {
			t.Logf("fault %d freezes %s", i+1, victim.Name)
			victim.Signal(syscall.SIGSTOP)
			awaitJobs(t, queues)
			victim.Signal(syscall.SIGCONT)
		}
		must(t, "the victim's return", c.Ready(bounded(t), victim))
	}
	awaitJobs(t, queues)
	for _, q := range queues {
		q.stopProducer()
	}
	for _, q := range queues {
		q.check()
	}
}

// makeLeader returns when all running nodes take a node for the leader of the only partition.
func makeLeader(t *testing.T, c *processes.Cluster, to *processes.Node) {
	t.Helper()
	var info struct {
		ID int `json:"node_id"`
	}
	must(t, "/info", processes.GetJSON(t.Context(), to.HTTP(), "/info", &info))
	transfer := fmt.Sprintf("/cluster/leader/transfer/%s-0?to=%d", c.Namespace, info.ID)
	testkit.Await(t, to.Name+" to lead", func() error {
		views, arrived := map[string]bool{}, false
		for _, n := range c.Nodes {
			if n.PID() == 0 {
				continue
			}
			client := plain(t, n.Bound(c.Namespace))
			raft, err := client.Info(t.Context(), "raft").Result()
			_ = client.Close()
			switch leads := strings.Contains(raft, "role=leader"); {
			case leads && n != to:
				return errors.Join(fmt.Errorf("%s leads", n.Name), post(t, n.HTTP(), transfer))
			case leads:
				arrived = true
			case err != nil:
				return err
			}
			views[termAndLeader.FindString(raft)] = true
		}
		if !arrived || len(views) > 1 {
			return fmt.Errorf("the nodes have the views %v", views)
		}
		return nil
	})
}

var termAndLeader = regexp.MustCompile(`term=\d+,leader=\d+`)

// awaitJobs returns when each queue has run a job that was enqueued after the call. Right after a fault,
// that enqueue finds no leader.
func awaitJobs(t *testing.T, queues []*jobQueue) {
	t.Helper()
	wanted := make([]int, len(queues))
	for i, q := range queues {
		wanted[i] = q.demand()
	}
	for i, q := range queues {
		testkit.Await(t, "a job of "+q.program, func() error {
			if ran := q.latest(); ran < wanted[i] {
				return fmt.Errorf("the last one was %d, want %d", ran, wanted[i])
			}
			return nil
		})
	}
}
