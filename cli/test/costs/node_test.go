package costs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command/commandtest"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/rocks"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/wal"
)

// node is a data node with one partition, whose collections have n elements.
type node struct {
	client *redis.Client
	meter  meter
	log    countedLog
	n      int
}

func startNode(t *testing.T, n int) *node {
	d, store, shared := &node{n: n}, memmeta.New(), rocks.NewShared(rocks.SharedOptions{})
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		return l
	}
	port := listen()
	d.log.FS = wal.OS
	opened, err := datanode.Open(t.Context(), datanode.Options{
		ClusterID: "costs", DataDir: t.TempDir(), Advertise: "127.0.0.1", Meta: store, Tick: 20 * time.Millisecond,
		Logger: slog.New(slog.DiscardHandler), DiskSpace: testkit.EmptyDisk, Memory: memory.Parts{RowCache: 1},
		LogFS: &d.log,
		Listeners: datanode.Listeners{
			Redis: listen(), HTTP: listen(), GRPC: listen(), Raft: listen(),
			Namespace: map[string]net.Listener{"default": port},
		},
		OpenEngine: func(dir string) (engine.Engine, error) {
			e, err := rocks.Open(dir, shared, rocks.Options{})
			return meteredEngine{e, meteredReader{e, &d.meter}}, err
		},
	})
	must(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- opened.Run(ctx) }()
	d.client = redis.NewClient(&redis.Options{
		Addr: port.Addr().String(), Protocol: 2, ReadTimeout: testkit.Patience, MaxRetries: -1,
	})
	t.Cleanup(func() {
		cancel()
		must(t, errors.Join(d.client.Close(), <-ended, opened.Close(), store.Close()))
		shared.Close()
	})
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas = "default", 1, 1
	_, err = admin.CreateNamespace(t.Context(), store, admin.CreateOptions{Namespace: ns})
	must(t, err)
	must(t, opened.Serves(t.Context(), "default"))
	return d
}

// do runs a command line. "#" stands for i, "@" for i in seven digits, and "{half}" and "{tenth}" for
// shares of the size.
func (d *node) do(t *testing.T, line string, i int) {
	t.Helper()
	if err := d.client.Do(t.Context(), d.args(line, i)...).Err(); err != nil && !errors.Is(err, redis.Nil) {
		t.Errorf("%.100s: %v", line, err)
	}
}

func (d *node) args(line string, i int) (args []any) {
	for _, word := range commandtest.Words(d.fill(line, i)) {
		args = append(args, word)
	}
	return args
}

func (d *node) fill(line string, i int) string {
	line = strings.ReplaceAll(line, "{half}", strconv.Itoa(d.n/2))
	line = strings.ReplaceAll(line, "{tenth}", strconv.Itoa(d.n/10))
	return strings.ReplaceAll(strings.ReplaceAll(line, "#", strconv.Itoa(i)), "@", fmt.Sprintf("%07d", i))
}

// batch sends one command with the arguments of each for the numbers in [from, to).
func (d *node) batch(t *testing.T, command, each string, from, to int) {
	t.Helper()
	var line strings.Builder
	for line.WriteString(command); from < to; from++ {
		line.WriteString(" " + d.fill(each, from))
	}
	d.do(t, line.String(), 0)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
