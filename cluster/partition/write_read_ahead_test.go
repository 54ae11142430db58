package partition

import (
	"bytes"
	"fmt"
	"sync"
	"testing"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine"
)

// gate stops iterators over the elements of one key while it is closed.
type gate struct {
	key     string
	reached chan struct{} // closed when an iterator has arrived at the closed gate
	once    sync.Once
	opened  chan struct{} // closed by open
	open    func()
	closed  chan struct{} // closed when the gate closes for the first time
}

func newGate(key string) *gate {
	opened := make(chan struct{})
	return &gate{
		key: key, reached: make(chan struct{}), closed: make(chan struct{}),
		opened: opened, open: sync.OnceFunc(func() { close(opened) }),
	}
}

func (g *gate) pass(lower []byte) {
	select {
	case <-g.closed:
	default:
		return
	}
	if bytes.Contains(lower, []byte(g.key)) {
		g.once.Do(func() { close(g.reached) })
		<-g.opened
	}
}

// tune puts the gate before the engines of a cluster.
func (g *gate) tune(o *Options) {
	open := o.OpenEngine
	o.OpenEngine = func(dir string) (engine.Engine, error) {
		e, err := open(dir)
		return gatedEngine{e, g}, err
	}
}

type gatedEngine struct {
	engine.Engine
	gate *gate
}

func (e gatedEngine) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	e.gate.pass(lower)
	return e.Engine.NewIterator(lower, upper)
}

func (e gatedEngine) NewSnapshot() engine.Snapshot {
	return gatedSnapshot{e.Engine.NewSnapshot(), e.gate}
}

type gatedSnapshot struct {
	engine.Snapshot
	gate *gate
}

func (s gatedSnapshot) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	s.gate.pass(lower)
	return s.Snapshot.NewIterator(lower, upper)
}

// fillHash adds fields to a hash.
func (c *cluster) fillHash(key string, fields int) {
	c.t.Helper()
	args := []string{"hset", key}
	for i := range fields {
		args = append(args, fmt.Sprint("field", i), fmt.Sprint(i))
	}
	c.do(args...)
}

// TestWritesBesideRename holds up the read of a large hash that is renamed. Other writes go on. A
// write of the new name, sent later, finds the renamed hash.
func TestWritesBesideRename(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGate("large")
		c := newCluster(t, 3, g.tune)
		t.Cleanup(g.open)
		c.fillHash("large", 1500)
		close(g.closed)
		renamed, later := make(chan string, 1), make(chan string, 1)
		go func() { renamed <- c.do("rename", "large", "moved") }()
		<-g.reached
		if got := c.do("set", "small", "1"); got != "+OK\r\n" {
			t.Errorf("a write beside the rename: %q", got)
		}
		req := request("hset", "moved", "added", "1")
		c.leader().replica.Submit([]*command.Request{req}, func() { later <- string(req.Reply.Buf) })
		if got := c.do("exists", "large", "moved"); got != ":1\r\n" {
			t.Errorf("before the rename is done: exists %q", got)
		}
		g.open()
		if got := <-renamed; got != "+OK\r\n" {
			t.Errorf("rename: %q", got)
		}
		if got := <-later; got != ":1\r\n" {
			t.Errorf("the later write: %q", got)
		}
		if got := c.do("hlen", "moved"); got != ":1501\r\n" {
			t.Errorf("hlen %q, want the renamed fields and the added one", got)
		}
		if got := c.do("exists", "large"); got != ":0\r\n" {
			t.Errorf("the old name: exists %q", got)
		}
		c.equal()
	})
}

// TestCopiesOfLargeCollections renames and copies large collections of every type.
func TestCopiesOfLargeCollections(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		const size = 1200
		for _, add := range []string{"hset", "sadd", "zadd", "rpush"} {
			args := []string{add, add}
			for i := range size {
				if add == "hset" || add == "zadd" {
					args = append(args, fmt.Sprint(i))
				}
				args = append(args, fmt.Sprint("e", i))
			}
			c.do(args...)
		}
		c.do("setbit", "bits", "5000000", "1")
		for _, key := range []string{"hset", "sadd", "zadd", "rpush", "bits"} {
			want := c.do("dump", key)
			if got := c.do("copy", key, "copy"); got != ":1\r\n" {
				t.Errorf("copy %s: %q", key, got)
			}
			if got := c.do("rename", key, "renamed"); got != "+OK\r\n" {
				t.Errorf("rename %s: %q", key, got)
			}
			if c.do("dump", "copy") != want || c.do("dump", "renamed") != want || c.do("exists", key) != ":0\r\n" {
				t.Errorf("%s isn't the same under its new names", key)
			}
			if got := c.do("renamenx", "copy", "renamed"); got != ":0\r\n" {
				t.Errorf("renamenx %s: %q", key, got)
			}
			c.do("del", "copy", "renamed")
		}
	})
}
