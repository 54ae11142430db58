package costs

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/test/virtual"
	"github.com/zankv/zankv/cluster/command/commandtest"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/rocks"
	"github.com/zankv/zankv/cluster/memory"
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
	d, shared := &node{n: n}, rocks.NewShared(rocks.SharedOptions{})
	t.Cleanup(func() { shared.Close() })
	d.log.FS = wal.OS
	c := &virtual.Cluster{ID: "costs", Partitions: 1, Tune: func(o *datanode.Options) {
		o.Tick, o.Memory = 20*time.Millisecond, memory.Parts{RowCache: 1}
		o.LogFS, o.LogDiskBytes, o.LogSegmentBytes = &d.log, 0, 0
		o.OpenEngine = func(dir string) (engine.Engine, error) {
			e, err := rocks.Open(dir, shared, rocks.Options{})
			return meteredEngine{e, meteredReader{e, &d.meter}}, err
		}
	}}
	c.Start(t)
	d.client = c.Client(0)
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
