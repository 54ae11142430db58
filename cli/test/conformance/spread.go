package conformance

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command/commandtest"
)

// RunSpread compares transactions and waiting commands whose keys lie in several partitions of our server.
// connect returns a new client of it, oracle one of Redis.
func RunSpread(t *testing.T, connect, oracle func() *Conn, seed uint64) {
	t.Run("transactions", func(t *testing.T) { spreadTransactions(t, connect(), oracle(), seed) })
	t.Run("waits", func(t *testing.T) { spreadWaits(t, [2]*Conn{connect(), connect()}, [2]*Conn{oracle(), oracle()}, seed) })
}

// spreadTransactions sends transactions of random commands. Commands that our server refuses to queue are left
// out, because the keys of some may not spread.
func spreadTransactions(t *testing.T, ours, oracle *Conn, seed uint64) {
	g := newGenerator(seed, []*family{&strs, &hashes, &lists, &sets, &zsets})
	p := &pair{tb: t, ours: ours, oracle: oracle}
	for range 3 {
		p.reset()
		for range 60 {
			var lines [][][]byte
			for n := 1 + g.IntN(7); len(lines) < n; {
				if line := g.next(); comparable(line) && mayQueue(ours, line) {
					lines = append(lines, line)
				}
			}
			p.transaction(lines)
			if t.Failed() {
				t.FailNow()
			}
		}
		p.contents()
	}
	p.reset()
}

// comparable reports whether a command's reply must be the same as Redis's, byte for byte.
func comparable(line [][]byte) bool {
	name := strings.ToLower(string(line[0]))
	_, compared := find(name, func(f *family) map[string]comparison { return f.compare })
	_, checked := find(name, func(f *family) map[string]func(*pair, [][]byte) { return f.check })
	return !compared && !checked && clockSlack[name] == 0 && name != "randomkey" && name != "scan"
}

func mayQueue(target Target, line [][]byte) bool {
	target.Do([]byte("multi"))
	defer target.Do([]byte("discard"))
	return string(target.Do(line...)) == "+QUEUED\r\n"
}

// transaction runs the lines as one transaction on both sides.
func (p *pair) transaction(lines [][][]byte) {
	p.tb.Helper()
	lines = slices.Concat([][][]byte{{[]byte("multi")}}, lines, [][][]byte{{[]byte("exec")}})
	for _, line := range lines {
		p.history = append(p.history, fmt.Sprintf("%.200q", line))
		if got, want := p.ours.Do(line...), p.oracle.Do(line...); !bytes.Equal(got, want) {
			p.tb.Errorf("%.100q: %.500q, and Redis says %.500q; after\n  %s", line, got, want, strings.Join(tail(p.history, 20), "\n  "))
		}
	}
}

// waits has for each type of keys the commands that wait, a command that fills a key, and commands that don't
// wait. %k stands for several keys, %n for their number, %i for an id of each.
var waits = []struct{ lines, fill, hasty string }{
	{"blpop %k 0|brpop %k 0|blmpop 0 %n %k left|blmpop 0 %n %k right count 2", "rpush %s 1 2 3", "lmpop %n %k left|lmpop %n %k right count 2|blpop %k 0.001"},
	{"bzpopmin %k 0|bzpopmax %k 0|bzmpop 0 %n %k min|bzmpop 0 %n %k max count 2", "zadd %s 1 a 2 b 3 c", "zmpop %n %k min|zmpop %n %k max count 2"},
	{"xread block 0 streams %k %i|xread count 1 block 0 streams %k %i", "xadd %s 5-1 f v", "xread streams %k %i|xread block 1 streams %k %i"},
}

// spreadWaits has one client wait for keys, and another fill them: several before the wait begins, or one at
// any time.
func spreadWaits(t *testing.T, ours, oracle [2]*Conn, seed uint64) {
	g := newGenerator(seed, nil)
	p := &pair{tb: t, ours: ours[1], oracle: oracle[1]}
	p.reset()
	for range 100 {
		kind := waits[g.IntN(len(waits))]
		keys := slices.Clone(domains['k'][:5])
		g.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
		keys = keys[:2+g.IntN(4)]
		early := g.IntN(3) // the keys that are filled before
		lines, waiting := strings.Split(kind.lines, "|"), true
		if g.IntN(3) == 0 {
			lines, waiting = strings.Split(kind.hasty, "|"), false
		}
		line := strings.NewReplacer("%k", strings.Join(keys, " "), "%n", fmt.Sprint(len(keys)), "%i", strings.TrimSpace(strings.Repeat("5 ", len(keys)))).
			Replace(lines[g.IntN(len(lines))])
		for _, i := range g.Perm(len(keys))[:min(early, len(keys))] {
			if g.IntN(8) == 0 {
				p.line("set " + keys[i] + " text")
			} else {
				p.line(fmt.Sprintf(kind.fill, keys[i]))
			}
		}
		var replies [2][]byte
		for _, side := range [][2]*Conn{ours, oracle} {
			side[0].send(commandtest.Words(line))
		}
		if early == 0 && waiting {
			p.line(fmt.Sprintf(kind.fill, keys[g.IntN(len(keys))]))
		}
		for i, waiter := range []*Conn{ours[0], oracle[0]} {
			reply, err := readReply(nil, waiter.in)
			if err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			replies[i] = reply
		}
		p.history = append(p.history, line)
		if !bytes.Equal(replies[0], replies[1]) {
			t.Fatalf("%s: %q, and Redis says %q; after\n  %s", line, replies[0], replies[1], strings.Join(tail(p.history, 8), "\n  "))
		}
		p.contents()
		p.reset()
	}
}
