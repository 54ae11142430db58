package costs

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cli/test/virtual"
	"github.com/zankv/zankv/cluster/engine/mem"
)

// diskRead is the virtual time of a miss. Nothing else takes time on a single node.
const diskRead = time.Millisecond

// coldNode is a node whose disk misses.
type coldNode struct {
	node
	disk  *mem.Disk
	other *redis.Client // writes a cached key
}

func startCold(t *testing.T, partitions int) *coldNode {
	disk := &mem.Disk{Read: diskRead, Load: diskRead}
	c := &virtual.Cluster{ID: "costs", Host: memnet.New().Host(), Partitions: partitions, Disk: disk}
	c.Start(t)
	return &coldNode{node{client: c.Client(0), n: 2000}, disk, c.Client(0)}
}

// waits runs work with empty caches. It returns how many reads it has waited for, one after the other, and how
// long a cached write has waited meanwhile.
func (d *coldNode) waits(t *testing.T, work func()) (waits int, others time.Duration) {
	time.Sleep(time.Second) // earlier work ends
	d.disk.Forget()
	must(t, d.other.Incr(t.Context(), "cached").Err())
	done := make(chan int)
	go func() {
		began := time.Now()
		work()
		done <- int(time.Since(began) / diskRead)
	}()
	for {
		select {
		case waits = <-done:
			return waits, others
		case <-time.After(diskRead * 3 / 4):
			began := time.Now()
			must(t, d.other.Incr(t.Context(), "cached").Err())
			others += time.Since(began)
		}
	}
}

// TestWaitsForTheDisk runs the table with empty caches. waits.txt has the exceptions.
func TestWaitsForTheDisk(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		d, exceptions := startCold(t, 1), readTable(t, "waits.txt")
		d.load(t)
		for i, e := range readTable(t, "commands.txt") {
			if e.growth == "setup" {
				d.do(t, e.line, 0)
				continue
			}
			line := d.withCopy(t, e.line)
			waits, others := d.waits(t, func() { d.do(t, line, d.n/2+i%(d.n/4)) })
			at := slices.IndexFunc(exceptions, func(x entry) bool { return strings.HasPrefix(e.line, x.line) })
			if t.Logf("%4d %8v  %s", waits, others, e.line); at >= 0 && exceptions[at].growth == "holds" {
				continue
			}
			most := 16
			if at >= 0 {
				most = 64
			} else if e.growth == "flat" {
				most = 8
			}
			if waits > most || others > 0 {
				t.Errorf("%s: %d waits, want at most %d; a cached write has waited for %v", e.line, waits, most, others)
			}
		}
	})
}

// TestManyRowsAreLoadedTogether bounds the waits of requests with a hundred keys or elements.
func TestManyRowsAreLoadedTogether(t *testing.T) {
	const n, most = 100, 10
	for _, partitions := range []int{1, 8} {
		testkit.Bubble(t, func(t *testing.T) {
			d := startCold(t, partitions)
			pipeline := func(p redis.Pipeliner, lines ...string) {
				for i := range n {
					p.Do(t.Context(), d.args(lines[i%len(lines)], i)...)
				}
				if _, err := p.Exec(t.Context()); err != nil {
					t.Error(err)
				}
			}
			check := func(what string, most int, work func()) {
				if waits, others := d.waits(t, work); waits == 0 || waits > most || others > 0 {
					t.Errorf("%d partitions, %s: %d waits; a cached write has waited for %v",
						partitions, what, waits, others)
				}
			}
			d.do(t, "FT.CREATE i PREFIX 1 h: SCHEMA f NUMERIC", 0)
			for _, line := range []string{
				"SET s:# 1", "HSET h:# f 1 g 1", "RPUSH l:# a b c", "ZADD z # m#", "SADD {t}:# #",
			} {
				pipeline(d.client.Pipeline(), line)
			}
			for _, lines := range [][]string{
				{"GET s:#"}, {"HGETALL h:#"}, {"HGET h:# f", "LRANGE l:# 0 -1"}, {"INCR s:#"}, {"HINCRBY h:# f 1"},
				{"LPOP l:#"}, {"ZINCRBY z 1 m#"}, {"INCR s:#", "HGETALL h:#"},
			} {
				check(fmt.Sprint("a pipeline of ", lines), most, func() { pipeline(d.client.Pipeline(), lines...) })
			}
			check("MULTI", most, func() { pipeline(d.client.TxPipeline(), "HINCRBY h:# g 1", "HGETALL h:#") })
			check("FT.SEARCH", 3*most, func() { d.do(t, `FT.SEARCH i "\x40f:[0 9]" LIMIT 0 100`, 0) })
			for _, c := range [][2]string{
				{"MGET", "s:#"}, {"MSET", "s:# 2"}, {"ZMSCORE z", "m#"}, {"ZADD z", "0 m#"}, {"SUNION", "{t}:#"},
				{"SUNIONSTORE {t}", "{t}:#"},
				{`EVAL "for _, k in ipairs(KEYS) do redis.call('SCARD', k) end" 100`, "{t}:#"},
				{"DEL", "h:#"},
			} {
				check(c[0], most, func() { d.batch(t, c[0], c[1], 0, n) })
			}
		})
	}
}

// In the table, few draws enter the one prefix that has many keys. Here all of them do.
func TestRandomKeyLoadsBranchesTogether(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		d := startCold(t, 1)
		d.batch(t, "MSET", "cached:@ 1", 0, d.n)
		for range 100 {
			if waits, _ := d.waits(t, func() { d.do(t, "RANDOMKEY", 0) }); waits > 8 {
				t.Fatalf("%d waits", waits)
			}
		}
	})
}
