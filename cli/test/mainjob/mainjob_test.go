package mainjob

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// greeting is a part of the first write's line in the feed.
const greeting = `"op":"set","type":"string","key":"greeting","value":"hello"`

func TestMainJob(t *testing.T) {
	c := start(t, processes.Options{ClusterID: "dc-a", Nodes: 3, Replicas: 3, Partitions: 1})
	must(t, c.client.Set(t.Context(), "greeting", "hello", 0).Err())
	t.Run("Redis clients", c.testClients)
	t.Run("tail", c.testTail)
	t.Run("Kafka", c.testKafka)
	t.Run("sync and diff", c.testSyncAndDiff)
	t.Run("backup and restore", c.testBackup)
}

// testClients writes with redis-cli through each node, and reads with go-redis through the first.
func (c *cluster) testClients(t *testing.T) {
	for i, n := range c.Nodes {
		_, port, err := net.SplitHostPort(n.Bound(c.Namespace))
		must(t, err)
		reply := run(t, 0, "redis-cli", "-p", port, "incr", "visits")
		if got, err := c.client.Get(t.Context(), "visits").Int(); got != i+1 || reply != fmt.Sprintln(i+1) {
			t.Errorf("%s: INCR replied %q, and GET %d, %v; want %d", n.Name, reply, got, err, i+1)
		}
	}
}

func (c *cluster) testTail(t *testing.T) {
	tail := background(t, c.CDC, "tail", "--nodes", c.grpc, "--partition", "0", "--from", "earliest", "--follow")
	must(t, tail.AwaitOutput(bounded(t), greeting))
	must(t, c.client.HSet(t.Context(), "user", "age", 37).Err())
	must(t, tail.AwaitOutput(bounded(t), `"fields":{"age":"37"}`))
}

// testKafka reads a changefeed's topic with the example consumer.
func (c *cluster) testKafka(t *testing.T) {
	consumer, err := processes.BuildExample("kafka-consumer")
	must(t, err)
	broker, err := processes.StartKafka(t.Context(), processes.KafkaOptions{Dir: t.TempDir()})
	must(t, err)
	own(t, broker.Kill, broker.LogTail)
	topic := "kafka://" + broker.Addr() + "/changes"
	run(t, 0, c.CDC, "changefeed", "create", "--nodes", c.grpc, "-c", "changes", "--sink-uri", topic)
	must(t, c.client.Set(t.Context(), "order", "paid", 0).Err())
	reader := background(t, consumer, "--brokers", broker.Addr(), "--topic", "changes")
	must(t, reader.AwaitOutput(bounded(t), `"key":"order","value":"paid"`))
	run(t, 0, c.CDC, "verify", topic)
	run(t, 0, c.CDC, "changefeed", "remove", "--no-confirm", "--nodes", c.grpc, "-c", "changes")
}

// testSyncAndDiff replicates a key that is older than the syncer, and a newer one. Then it overwrites
// both in the target, and diff --since must find only the later write.
func (c *cluster) testSyncAndDiff(t *testing.T) {
	b := start(t, processes.Options{ClusterID: "dc-b", Nodes: 1, Replicas: 1, Partitions: 3})
	background(t, c.CDC, "sync", "--source", c.grpc, "--target", b.grpc)
	ctx := t.Context()
	testkit.Eventually(t, "the older key", func() bool { return b.client.Get(ctx, "greeting").Val() == "hello" })
	must(t, c.client.Set(ctx, "late", "a", 0).Err())
	testkit.Eventually(t, "the newer key", func() bool { return b.client.Get(ctx, "late").Val() == "a" })
	diff := []string{"diff", "--a", c.grpc, "--b", b.grpc}
	run(t, 0, c.Repair, diff...)

	must(t, b.client.Set(ctx, "greeting", "b", 0).Err())
	between := time.Now().Format(time.RFC3339Nano)
	must(t, b.client.Set(ctx, "late", "b", 0).Err())
	for since, both := range map[string]bool{between: false, "1h": true} {
		out := run(t, 1, c.Repair, append(diff, "--since", since)...)
		if !strings.Contains(out, `"late"`) || strings.Contains(out, `"greeting"`) != both {
			t.Errorf("diff --since %s: want late, and greeting: %t\n%s", since, both, out)
		}
	}
}

// testBackup restores into a new cluster with another number of partitions.
func (c *cluster) testBackup(t *testing.T) {
	dir, fresh := t.TempDir(), start(t, processes.Options{ClusterID: "dc-c", Nodes: 1, Replicas: 1, Partitions: 2})
	run(t, 0, c.Backup, "-lookup", c.grpc, "-ns", c.Namespace, "-data_dir", dir)
	run(t, 0, c.Restore, "-lookup", fresh.grpc, "-data", dir)
	if got, err := fresh.client.Get(t.Context(), "greeting").Result(); got != "hello" {
		t.Errorf("GET after the restore: got %q, %v; want hello", got, err)
	}
	run(t, 0, c.Repair, "diff", "--content", "--a", c.grpc, "--b", fresh.grpc)
}

type cluster struct {
	*processes.Cluster
	grpc   string
	client *redis.Client
}

// start starts a cluster whose leaders stay where they are, even on a busy machine.
func start(t *testing.T, o processes.Options) *cluster {
	t.Helper()
	built, err := processes.Build(processes.Race)
	must(t, err)
	o.Binaries, o.Dir, o.Namespace = built, t.TempDir(), "default"
	configure := o.Configure
	o.Configure = func(node int, c *config.Config) {
		if c.ElectionTick, c.LeaderReturnSeconds = 50, new(int64); configure != nil {
			configure(node, c)
		}
	}
	c, err := processes.Start(bounded(t), o)
	must(t, err)
	own(t, c.Kill, c.Logs)
	client := redis.NewClient(&redis.Options{Addr: c.Nodes[0].Bound(o.Namespace), ReadTimeout: testkit.Patience})
	t.Cleanup(func() { _ = client.Close() })
	return &cluster{c, c.Nodes[0].GRPC(), client}
}

// run runs a program that must exit with a code, and returns its standard output.
func run(t *testing.T, code int, path string, args ...string) string {
	t.Helper()
	done, err := processes.Run(bounded(t), path, args...)
	must(t, err)
	if done.Code != code {
		t.Fatalf("%s: exit code %d, want %d\n%s%s", done.Line, done.Code, code, done.Stdout, done.Stderr)
	}
	return done.Stdout
}

func background(t *testing.T, path string, args ...string) *processes.Process {
	t.Helper()
	p := processes.New(filepath.Base(path), filepath.Join(t.TempDir(), "log"), path, args...)
	must(t, p.Start())
	own(t, p.Kill, p.LogTail)
	return p
}

// own kills processes at the end of the test, and prints their logs if it has failed.
func own(t *testing.T, kill func(), logs func() string) {
	t.Cleanup(func() {
		if kill(); t.Failed() {
			t.Log(logs())
		}
	})
}

// bounded returns the test's context with a timeout that only ends a hang.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
