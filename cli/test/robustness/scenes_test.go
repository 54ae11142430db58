package robustness

import (
	"cmp"
	"context"
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// TestScenes lets nodes join, leave, die and lose their network while clients write, a changefeed
// archives, and a syncer carries everything into another cluster. The leading placement driver is
// killed in the middle of each scene. A run of all tests plays some; -run TestScenes plays all, and
// -run 'TestScenes/a_node_joins' a single one.
func TestScenes(t *testing.T) {
	t.Parallel()
	if _, err := built(); err != nil { // here, so that the process apart doesn't build them at the same time
		t.Fatal(err)
	}
	const some = "^TestScenes$"
	pattern := flag.Lookup("test.run").Value.String()
	if apart, err := processes.Apart(cmp.Or(pattern, some), t.Output()); !apart {
		if err != nil {
			t.Fatal(err)
		}
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), inAll)
	defer cancel()
	s := startStage(t, ctx)
	seed := testkit.Seed(t)
	s.Rand = rand.New(rand.NewPCG(seed, 0))
	w := NewWorkload(seed, clients, s.connect)
	s.Workload, w.Pause = w, clientPause(t)
	running, stop := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() { defer close(ended); w.Run(running) }()
	defer func() { stop(); <-ended }()
	for _, scene := range scenes {
		if pattern == some && !scene.often {
			continue
		}
		t.Run(scene.name, func(t *testing.T) {
			if err := s.Play(ctx, scene); err != nil {
				t.Fatalf("%v\n%s\n%s", err, w.Troubles(), s.Cluster.Logs())
			}
		})
		if t.Failed() {
			return
		}
	}
	var answer any
	if err := s.Cluster.Control(ctx, &answer, "balance", "on", "--window", "always"); err != nil {
		t.Fatal(err)
	}
	if err := s.settle(ctx, balanced); err != nil {
		t.Fatalf("the end isn't balanced: %v", err)
	}
	stop()
	<-ended
	t.Logf("%d commands answered; what clients met:\n%s", w.acked.Load(), w.Troubles())
	s.check(t, ctx)
}

// stageUnderTest is a stage and everything that watches it.
type stageUnderTest struct {
	*Stage
	pair    *Pair
	tails   []*Tail
	archive string
}

// ensureFreeSpace mounts a tmpfs at dir if its disk is nearly full, because a placement driver moves no
// replica to such a disk. Only a process that is apart may call it.
func ensureFreeSpace(t *testing.T, dir string) {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil {
		t.Fatal(err)
	}
	if disk.Bavail > disk.Blocks/6 {
		return
	}
	t.Logf("the disk is nearly full, so the files in %s are in memory and won't be kept", dir)
	if err := syscall.Mount("zankv-stage", dir, "tmpfs", 0, "size=8g,mode=0700"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

func startStage(t *testing.T, ctx context.Context) *stageUnderTest {
	t.Helper()
	dir := artifacts(t)
	ensureFreeSpace(t, dir)
	network, err := processes.NewNetwork(len(centres))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := network.Close(); err != nil {
			t.Error(err)
		}
	})
	bin, err := built()
	if err != nil {
		t.Fatal(err)
	}
	p := &Pair{Shared: []Shared{{Name: namespace, Partitions: [2]int{partitions, 1}}}}
	t.Cleanup(p.Kill)
	for i, o := range []processes.Options{
		{Nodes: stageNodes, Replicas: 3, Network: network, Drivers: 2, Configure: func(node int, c *config.Config) { c.Tags = map[string]string{"dc_info": centres[node]} }},
		{Nodes: 1, Replicas: 1},
	} {
		o.Binaries, o.Namespace, o.Partitions, o.ClusterID = bin, namespace, p.Shared[0].Partitions[i], pairIDs[i]
		o.Dir = filepath.Join(dir, o.ClusterID)
		if err := os.Mkdir(o.Dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if p.Clusters[i], err = processes.Start(ctx, o); err != nil {
			t.Fatal(err)
		}
	}
	c := p.Clusters[0]
	s := &stageUnderTest{Stage: NewStage(&Faults{Cluster: c, Logf: t.Logf}), pair: p, tails: startTails(t, c), archive: "file://" + filepath.Join(dir, "archive")}
	if _, err := s.operator().Create(ctx, "archive", namespace, s.archive); err != nil {
		t.Fatal(err)
	}
	if err := p.Carry(0); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *stageUnderTest) operator() *Operator {
	return &Operator{Binary: s.Cluster.CDC, Nodes: s.Cluster.GRPCAddrs()}
}

// check compares what clients, the feeds, the archive and the other cluster know with the store.
func (s *stageUnderTest) check(t *testing.T, ctx context.Context) {
	t.Helper()
	reader := s.connect(0, 0)
	defer reader.Close()
	if err := s.Workload.ReadAll(ctx, reader); err != nil {
		t.Fatal(err)
	}
	if err := CheckLinearizable(s.Workload.mu.history, keyLimit, filepath.Dir(s.Cluster.Dir)); err != nil {
		t.Error(err)
	}
	took, err := s.pair.AwaitEqual(ctx, s.pair.Shared...)
	if err != nil {
		t.Error(err)
	}
	t.Logf("the other cluster is equal after %v", took.Round(time.Millisecond))
	folds, now := s.folds(t, ctx), time.Now()
	content, err := ReadStore(ctx, s.Cluster.Nodes[0].Bound(namespace))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Workload.CheckKept(content); err != nil {
		t.Error(err)
	}
	if err := CompareFold(folds, content, now); err != nil {
		t.Error(err)
	}
	report, err := s.operator().Verify(ctx, s.archive)
	if err != nil {
		t.Error(err)
	}
	t.Logf("%d keys in the store; zankv-cdc verify:\n%s", len(content), report)
	if err := s.pair.Stop(ctx); err != nil {
		t.Error(err)
	}
}

// folds ends the feeds when they have everything, and returns their content.
func (s *stageUnderTest) folds(t *testing.T, ctx context.Context) (folds []*event.Fold) {
	t.Helper()
	client := patientClient(s.Cluster.Nodes[0], namespace)
	defer client.Close()
	keys, err := MarkerKeys(ctx, client, partitions)
	if err != nil {
		t.Fatal(err)
	}
	m, err := Mark(ctx, client, keys)
	if err != nil {
		t.Fatal(err)
	}
	for i, tail := range s.tails {
		if _, err := tail.Await(ctx, keys[i], m.Value); err != nil {
			t.Error(err)
		}
		fold, err := tail.Stop()
		if err != nil {
			t.Error(err)
		}
		folds = append(folds, fold)
	}
	return folds
}
