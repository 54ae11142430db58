package partition

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/monitoring/writestats"
	"github.com/zankv/zankv/cluster/multiraft"
)

func TestWriteStats(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		leader := c.leader()
		follower := c.members[int(leader.id)%2]
		leader.submit(request("set", "a", strings.Repeat("v", 99)), request("get", "a"),
			request("set", "b", strings.Repeat("v", 100)), request("del", "absent"))
		leader.submit(exec("set c "+strings.Repeat("v", 1500), "hset d f "+strings.Repeat("v", 1500)))
		leader.submit(request("blpop", "nothing", "0.1"))
		follower.submit(request("set", "refused", "v"))
		c.equal()
		changes := writestats.Stats{Sizes: [16]uint64{1, 1, 2}, Latencies: [16]uint64{4}}
		commands := [16]uint64{2, 1, 0, 1}
		// split counts the latencies under 32 ms, and the others.
		split := func(s writestats.Stats) (fast, slow uint64) {
			for i, n := range s.Latencies {
				if i <= 5 {
					fast += n
				} else {
					slow += n
				}
			}
			return fast, slow
		}
		if stored, answered := leader.replica.WriteStats(); stored != changes || answered.Sizes != commands {
			t.Errorf("leader: %v and %v, want %v and %v", stored, answered, changes, commands)
		}
		if stored, answered := follower.replica.WriteStats(); stored != changes || answered != (writestats.Stats{}) {
			t.Errorf("follower: %v and %v, want %v and nothing", stored, answered, changes)
		}

		// The time that a write waits for its majority is the cluster's, not the store's.
		c.isolate(follower, true)
		done := leader.pending(request("set", "slow", "v"))
		pause(40)
		c.isolate(follower, false)
		answered(t, "the write", done)
		stored, all := leader.replica.WriteStats()
		if fast, slow := split(all); stored.Latencies[0] != 5 || fast != 4 || slow != 1 {
			t.Errorf("after a write of at least 40 ms: %v and %v", stored.Latencies, all.Latencies)
		}
	})
}

// A replica finds the large collections whose writes it hasn't seen.
func TestLargestAfterSnapshotAndRestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		push := func(key string, n int) { c.do(append([]string{"rpush", key}, make([]string, n)...)...) }
		push("gone", 60)
		m := c.behind(seeded(t))
		check := func(when, want string) {
			t.Helper()
			c.equal()
			top, err := m.replica.TopKeys(func() bool { return false })
			if got := fmt.Sprint(top.Large); got != want || !top.Complete || err != nil {
				t.Errorf("%s: %s, complete: %t, %v; want %s", when, got, top.Complete, err, want)
			}
		}
		push("list", 40)
		c.do("del", "gone")
		for _, other := range c.members {
			if other != m {
				other.forget()
			}
		}
		c.isolate(m, false)
		check("after a snapshot", "[{list 4 40 list}]")
		m.shutdown()
		m.start()
		check("after a restart", "[{list 4 40 list}]")
		c.do("flushdb")
		check("after a range delete", "[]")
	})
}

// discarding is an engine that drops all writes.
type discarding struct{ engine.Engine }

func (discarding) Write(*engine.Batch) error { return nil }

// BenchmarkActivity measures one change in an event of 16, with 1000 keys. "apply" is the path from
// the committed entry to the engine, with and without top keys. "count" is all that the statistics
// add to a leader's write, with top keys.
func BenchmarkActivity(b *testing.B) {
	const changes = 16
	for _, op := range []event.Op{event.OpSet, event.OpHSet} {
		for _, what := range []string{"apply/off", "apply/on", "count"} {
			b.Run(op.String()+"/"+what, func(b *testing.B) {
				var off atomic.Bool
				off.Store(what == "apply/off")
				r := newReplica(Options{Cluster: "test", Namespace: "default", TopKeysOff: &off})
				e, err := mem.Open("", mem.Options{})
				if err == nil {
					err = r.use(discarding{e})
				}
				events, l := benchEvents(op, changes), &queuedLane{}
				for range changes {
					l.reqs = append(l.reqs, &command.Request{Spec: command.Lookup([]byte("set")), Args: make([][]byte, 3)})
				}
				entry := multiraft.Committed{Entries: []raftpb.Entry{{Term: 1, Data: []byte{0}}}}
				own := func(e *raftpb.Entry) *event.Event { return &events[e.Index%uint64(len(events))] }
				b.ResetTimer()
				for done := 0; done < b.N && err == nil; done += changes {
					if entry.Entries[0].Index++; what != "count" {
						err = r.applyCommitted(&entry, own, func() {})
						continue
					}
					l.arrived = time.Now()
					r.countChanges(own(&entry.Entries[0]), entry.Entries[0].Index)
					r.activity.stored.Record(&r.activity.pending, time.Since(time.Now()))
					r.activity.countLane(l)
				}
				if err != nil {
					b.Fatal(err)
				}
			})
		}
	}
}

// benchEvents returns events that write strings, or fields of large hashes. They are few enough to
// stay in the CPU's cache, as an event that was just evaluated does.
func benchEvents(op event.Op, changes int) []event.Event {
	random, value := rand.New(rand.NewPCG(1, 1)), make([]byte, 128)
	events := make([]event.Event, 64)
	for i := range events {
		events[i].Term, events[i].Clusters = 1, []event.ClusterName{{Number: 1, ID: "test"}}
		for range changes {
			m := event.Mutation{
				Op: op, Type: event.TypeString, Key: fmt.Appendf(nil, "key:%012d", random.IntN(100_000)), Value: value,
				Version: event.Version{Time: 1, Cluster: 1},
			}
			if op.OnElements() {
				m.Type, m.Generation, m.Count, m.KeyVersion = event.TypeHash, 1, 100+random.Uint64N(1000), m.Version
				m.Value, m.Elements = nil, []event.Element{{Sub: []byte("field"), Value: value}}
			}
			events[i].Mutations = append(events[i].Mutations, m)
		}
	}
	return events
}
