package app

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// equalTo waits until the checksums of both clusters are equal.
func (c *nodeCluster) equalTo(other *nodeCluster) {
	c.t.Helper()
	var clusters []*equal.Cluster
	for _, one := range []*nodeCluster{c, other} {
		dialled, err := equal.Dial([]string{one.grpc})
		if err != nil {
			c.t.Fatal(err)
		}
		defer dialled.Close()
		clusters = append(clusters, dialled)
	}
	testkit.Await(c.t, "equal checksums", func() error {
		r, err := equal.Compare(c.t.Context(), clusters[0], clusters[1], "default", equal.Options{})
		if err == nil && !r.Equal() {
			err = fmt.Errorf("compared: %+v", r)
		}
		return err
	})
}

// The first sync carries the source's whole state, with keys of every type, to a cluster with
// another number of partitions. A process that starts later continues with the stream, without
// another full sync.
func TestSyncFull(t *testing.T) {
	a, b := newNodeCluster(t, "dc-a", 2), newNodeCluster(t, "dc-b", 3)
	t.Setenv("ZANKV_NODES", a.grpc)
	ctx := t.Context()
	a.write(0, 300)
	pipe := a.Pipeline()
	for i := range 100 {
		pipe.HSet(ctx, "users:1", fmt.Sprint("f", i), strings.Repeat("x", 100))
		pipe.RPush(ctx, "list:1", i)
		pipe.SAdd(ctx, "set:1", i)
		pipe.ZAdd(ctx, "zset:1", redis.Z{Member: i, Score: float64(i)})
	}
	pipe.Set(ctx, "gone:1", "x", 0)
	pipe.Del(ctx, "gone:1")
	if _, err := pipe.Exec(ctx); err != nil {
		t.Fatal(err)
	}
	p := startSync(t, a, b, "one")
	b.same(300)
	a.equalTo(b)
	if n := b.LLen(ctx, "list:1").Val(); n != 100 {
		t.Errorf("the list has %d items", n)
	}
	// A worker saves its state only after the target has acknowledged the last keys.
	testkit.Await(t, "the report of the full sync's end", func() error {
		if out := must(t, "changefeed query -c sync-default-to-dc-b"); !strings.Contains(out, "state       normal") {
			return fmt.Errorf("query:\n%s", out)
		}
		return nil
	})
	p.end()
	a.write(300, 400)
	p = startSync(t, a, b, "two")
	b.same(400)
	a.equalTo(b)
	p.end()
	if text := p.text.String(); strings.Contains(text, "snapshot") {
		t.Errorf("the second one began anew:\n%s", text)
	}
}
