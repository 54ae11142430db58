package partition

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// In these tests the disk counts as fast when some work begins. Only the work's own first reads show that it is slow.

func unnoticedDisk(t *testing.T) { slowDisk(t).Unnoticed = 10 }

// wideRequest repeats some words for all cold keys, with a key's number in place of "#".
func wideRequest(head, each string) *command.Request {
	args := strings.Fields(head)
	for i := range coldKeys {
		args = append(args, strings.Fields(strings.ReplaceAll(each, "#", fmt.Sprint(i)))...)
	}
	return request(args...)
}

func TestDiskTurnsSlowDuringCommand(t *testing.T) {
	t.Parallel()
	count := fmt.Sprint(coldKeys)
	const exist = "local n = 0 for _, k in ipairs(keys) do n = n + redis.call('exists', k) end return n"
	for _, row := range []struct{ fill, head, each, want string }{
		{"hset k# f v", "unlink", "k#", ":" + count},
		{"zadd z 1 m#", "zadd z ch", "2 m#", ":" + count},
		{"set k# v", "fcall exist " + count, "k#", ":" + count},
		{"set k# v", "exists", "k#", ":" + count},
		{"hset h f# v", "hmget h", "f#", "*" + count + strings.Repeat("\r\n$1\r\nv", coldKeys)},
	} {
		t.Run(row.head, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				unnoticedDisk(t)
				c := newCluster(t, 1, nil)
				c.forKeys(row.fill)
				c.do("function", "load", "#!lua name=l\nredis.register_function('exist', function(keys) "+exist+" end)")
				c.do("fcall", "exist", "0")
				m, req := c.leader(), wideRequest(row.head, row.each)
				c.unhindered(row.head, coldKeys/20, func() {
					if req.ReadStale = req.Spec.Flags&(command.Write|command.Scripted) == 0; req.ReadStale {
						m.replica.Read(req)
					} else {
						m.submit(req)
					}
				})
				expect(t, row.head, string(req.Reply.Buf), row.want+"\r\n")
			})
		})
	}
}

func TestDiskTurnsSlowDuringExpiry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		unnoticedDisk(t)
		clock := &manual{}
		c := newCluster(t, 1, func(o *Options) { o.Clock = clock.now })
		c.forKeys("set k# v ex 100")
		c.unhindered("the expiry", coldKeys, func() {
			clock.advance(time.Hour)
			c.onGoroutine(isClean)
		})
	})
}

func TestDiskTurnsSlowDuringRange(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		unnoticedDisk(t)
		a, b, _, _ := two(t, 1, 1)
		link := a.flows(b)
		a.forKeys("incr k#")
		link.catchUp()
		a.forKeys("incr k#")
		rng := link.rangeFrom(link.place().Reached)
		b.unhindered("the range", coldKeys/20, func() {
			if done, err := b.leader().replica.Replay(t.Context(), rng); err != nil || done.Applied != coldKeys {
				t.Errorf("%+v, %v", done, err)
			}
		})
	})
}

func TestDiskTurnsSlowDuringImport(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		unnoticedDisk(t)
		c := newCluster(t, 1, nil)
		c.beginImport()
		var units []ImportUnit
		for i := range int64(2 * coldKeys) {
			units = append(units, importUnit(i+1, fmt.Sprint("incr k", i%coldKeys)))
		}
		var at int64
		importUpTo := func(end int64) {
			for err := error(nil); at < end; must(t, err) {
				at, err = c.imports(at, units[at:end]...)
			}
		}
		importUpTo(coldKeys)
		c.unhindered("the import", coldKeys/20, func() { importUpTo(2 * coldKeys) })
		expect(t, "the counters", c.do("mget", "k0", fmt.Sprint("k", coldKeys-1)), "*2\r\n"+bulk("2")+bulk("2"))
	})
}

// Without the same random numbers, each attempt would miss other members.
func TestRepeatedRequestDrawsAsBefore(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		unnoticedDisk(t)
		c := newCluster(t, 1, nil)
		c.forKeys("set k# v")
		draws := eval(`for i = 1, 30 do redis.call('get', 'k' .. redis.call('srandmember', 's')) end return 1`)
		args := []string{"sadd", "s"}
		for i := range coldKeys {
			args = append(args, fmt.Sprint(i))
		}
		c.do(args...)
		c.unhindered("the script", 100, func() { expect(t, "the script", c.leader().run(draws), ":1\r\n") })
	})
}
