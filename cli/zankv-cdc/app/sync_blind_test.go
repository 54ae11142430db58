package app

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/replay"
)

// blindEngine is an engine whose scans skip a span of keys without an error, as they do when a
// table file can't be opened.
type blindEngine struct {
	engine.Engine
	span *atomic.Pointer[[2]string]
}

func (b *blindEngine) NewSnapshot() engine.Snapshot {
	return &blindSnapshot{b.Engine.NewSnapshot(), b.span}
}

type blindSnapshot struct {
	engine.Snapshot
	span *atomic.Pointer[[2]string]
}

func (b *blindSnapshot) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	it, err := b.Snapshot.NewIterator(lower, upper)
	if span := b.span.Load(); err == nil && span != nil {
		it = &blindIterator{it, span}
	}
	return it, err
}

type blindIterator struct {
	engine.Iterator
	span *[2]string
}

func (b *blindIterator) pass(ok bool) bool {
	for ok && bytes.Compare(b.Key(), []byte(b.span[0])) >= 0 && bytes.Compare(b.Key(), []byte(b.span[1])) < 0 {
		ok = b.Iterator.Next()
	}
	return ok
}

func (b *blindIterator) First() bool            { return b.pass(b.Iterator.First()) }
func (b *blindIterator) Next() bool             { return b.pass(b.Iterator.Next()) }
func (b *blindIterator) SeekGE(key []byte) bool { return b.pass(b.Iterator.SeekGE(key)) }

// A replica may miss keys in its scans without noticing. That must not delete them in the target: a
// full sync deletes nothing unless as many keys arrived as the source counts.
func TestSyncFromBlindReplica(t *testing.T) {
	span := new(atomic.Pointer[[2]string])
	a, b := newNodeCluster(t, "dc-a", 1, func(o *datanode.Options) {
		o.OpenEngine = func(dir string) (engine.Engine, error) {
			e, err := mem.Open(dir, mem.Options{})
			return &blindEngine{e, span}, err
		}
	}), newNodeCluster(t, "dc-b", 1)
	const id, keys = "sync-default-to-dc-b", 300
	a.write(0, keys)
	p := startSync(t, a, b, "first")
	b.same(keys)
	p.end()
	has := b.DBSize(t.Context()).Val()
	client := replay.NewClient(replay.ClientOptions{Nodes: []string{b.grpc}})
	defer client.Close()
	for _, missing := range [][2]string{{"\x10t:1", "\x10t:2"}, {"\x10t:5", "\x11"}} { // in the middle, and at the end
		forget := &replaypb.ForgetRequest{Namespace: "default", Sender: &replaypb.Sender{Cluster: "dc-a", Namespace: "default"}}
		if err := client.Forget(t.Context(), forget); err != nil {
			t.Fatal(err)
		}
		span.Store(&missing)
		p = startSync(t, a, b, "blind")
		testkit.Eventually(t, "told that keys are missing", func() bool {
			return strings.Contains(must(t, "changefeed query -c "+id+" --nodes "+a.grpc), "the replica counts 307: it can't read all that it stores")
		})
		if n := b.DBSize(t.Context()).Val(); n != has {
			t.Errorf("%d keys are left of %d", n, has)
		}
		span.Store(nil)
		testkit.Eventually(t, "in step", func() bool {
			return strings.Contains(must(t, "changefeed query -c "+id+" --nodes "+a.grpc), "state       normal")
		})
		p.end()
		a.equalTo(b)
	}
}
