package partition

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine"
)

// slowDisk takes a while for the rows of keys with "far" in their names.
type slowDisk struct {
	engine.Engine
	delay *atomic.Int64
}

func (d slowDisk) Get(dst, key []byte) ([]byte, bool, error) {
	if bytes.Contains(key, []byte("far")) {
		time.Sleep(time.Duration(d.delay.Load()))
	}
	return d.Engine.Get(dst, key)
}

const farKeys = 32

// coldLeader returns a leader that has just missed its cache. That lacks the counters far0, far1 and so on.
func coldLeader(t *testing.T, delay *atomic.Int64) *member {
	c := newCluster(t, 1, func(o *Options) {
		open := o.OpenEngine
		o.OpenEngine = func(dir string) (engine.Engine, error) {
			e, err := open(dir)
			return slowDisk{e, delay}, err
		}
	})
	c.do("set", "other", "1")
	for i := range farKeys {
		c.do("set", fmt.Sprint("far", i), "1")
	}
	m := c.leader()
	must(t, m.replica.do(t.Context(), func() { m.replica.store.SetCaching(true) }))
	c.do("incr", "other")
	time.Sleep(untilTick(0, time.Now()) + time.Millisecond)
	return m
}

func TestMissesAreFetchedTogether(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const read = 10 * time.Millisecond
		var delay atomic.Int64
		m := coldLeader(t, &delay)
		delay.Store(int64(read))
		var reqs []*command.Request
		for i := range farKeys {
			reqs = append(reqs, request("incr", fmt.Sprint("far", i)))
		}
		began := time.Now()
		done := m.pending(reqs...)
		answered(t, "the pipeline", done)
		if took := time.Since(began); took > 2*read*farKeys/laneReaders {
			t.Errorf("%d reads of %v took %v", farKeys, read, took)
		}
		for _, req := range reqs {
			if got := string(req.Reply.Buf); got != ":2\r\n" {
				t.Errorf("%s: got %q, want 2", req.Args, got)
			}
		}
	})
}

func TestMissHoldsUpNoOtherWriter(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var delay atomic.Int64
		m := coldLeader(t, &delay)
		delay.Store(int64(warmPatience / 2))
		far, began := request("incr", "far0"), time.Now()
		done := m.pending(far)
		synctest.Wait()
		if m.submit(request("incr", "other")); time.Since(began) >= warmPatience/2 {
			t.Errorf("a write to a cached key took %v", time.Since(began))
		}
		delay.Store(0)
		if answered(t, "the miss", done); string(far.Reply.Buf) != ":2\r\n" {
			t.Errorf("got %q, want 2", far.Reply.Buf)
		}
	})
}

// A lane goes on, and runs once, although its reader hangs.
func TestLaneOutlastsItsReader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var delay atomic.Int64
		m := coldLeader(t, &delay)
		delay.Store(int64(10 * warmPatience))
		began := time.Now()
		done := m.pending(request("incr", "far0"))
		synctest.Wait()
		delay.Store(0)
		if answered(t, "the miss", done); time.Since(began) < warmPatience || time.Since(began) > 2*warmPatience {
			t.Errorf("answered after %v, want about %v", time.Since(began), warmPatience)
		}
		time.Sleep(20 * warmPatience)
		if got := m.c.do("get", "far0"); got != "$1\r\n2\r\n" {
			t.Errorf("got %q, want 2", got)
		}
		if w := &m.replica.warmer; w.cold.Load() != nil || w.readers.Load() != 0 {
			t.Errorf("without misses the warmer goes on, with %d readers", w.readers.Load())
		}
	})
}
