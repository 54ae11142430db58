package conformance

import (
	"fmt"
	"testing"
)

// databases are commands whose replies depend on the selected database. Copies between databases are left out,
// because our server refuses them.
var databases = family{
	templates: `select %d|select %d|select %d|select %n|set %k %v|set %k %v|get %k|append %k %v|incr %k|rpush %k %v|lrange %k 0 -1|hset %k %v %v|hget %k %v|xadd %k 5-1 f v|xlen %k|del %k|unlink %k %k|exists %k %k %k|type %k|rename %k %k|renamenx %k %k|copy %k %k|copy %k %k db %n|mset %k %v %k %v|mget %k %k %k|dbsize|dbsize|keys %p|randomkey|scan 0|scan 0 match %p count 1|flushdb|flushall|blpop %k 0.001|eval %s 1 %k`,
	domains: map[byte][]string{
		'd': {"0", "1", "2"}, 'n': {"16", "-1", "x", "1x", "99999999999"}, 'k': {"{a}", "{a}b", "{a}c", "{a}d"},
		's': {"return redis.call('exists', KEYS[1])", "return redis.call('set', KEYS[1], 's')"},
	},
}

// RunDatabases compares random commands of two clients that select databases 0 to 2. connect returns a new
// client of our server, oracle one of Redis.
func RunDatabases(t *testing.T, connect, oracle func() *Conn, seed uint64) {
	t.Logf("seed %d", seed)
	g := newGenerator(seed, []*family{&databases})
	clients := [2][2]*Conn{{connect(), oracle()}, {connect(), oracle()}}
	p := &pair{tb: t}
	for range 4 {
		p.history = nil
		for range 300 {
			who := g.IntN(len(clients))
			p.ours, p.oracle = clients[who][0], clients[who][1]
			p.history = append(p.history, fmt.Sprint("client ", who))
			if g.IntN(8) > 0 {
				p.do(g.next()...)
			} else {
				var lines [][][]byte
				for range 1 + g.IntN(4) {
					if line := g.next(); comparable(line) && mayQueue(clients[who][0], line) {
						lines = append(lines, line)
					}
				}
				p.transaction(lines)
			}
			if t.Failed() {
				t.FailNow()
			}
		}
		for number := range 3 {
			p.line(fmt.Sprint("select ", number))
			p.line("dbsize")
			p.contents()
		}
		p.line("flushall")
	}
}
