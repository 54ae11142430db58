package undotest

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// collection has the commands for a type whose elements are registers. K is the key, and E an element. A client's
// write gives an element another content than old does, if the type allows that.
type collection struct{ old, write, remove, read, count, oldValue, newValue string }

var collections = map[string]collection{
	"hash": {"hset K E 100", "hset K E 1", "hdel K E", "hget K E", "hlen K", "100", "1"},
	"expiring fields": {
		"hsetex K exat " + far + " fields 1 E 100", "hset K E 1", "hdel K E", "hexpiretime K fields 1 E", "hlen K",
		"[" + far + "]", "[-1]",
	},
	"set":  {"sadd K E", "sadd K E", "srem K E", "sismember K E", "scard K", "1", "1"},
	"zset": {"zadd K 100 E", "zincrby K 1 E", "zrem K E", "zscore K E", "zcard K", "100", "1"},
}

// on returns a command for each of some elements of the key k.
func on(command string, elements ...string) string {
	var all []string
	for _, e := range elements {
		all = append(all, strings.NewReplacer("K", "k", "E", e).Replace(command))
	}
	return strings.Join(all, ";") + ";"
}

func forEachCollection(t *testing.T, test func(s *site, c collection)) {
	for name, c := range collections {
		t.Run(name, func(t *testing.T) { withSite(t, 1, func(s *site) { test(s, c) }) })
	}
}

// applied runs apply, which may leave elements.
func (s *site) applied() {
	s.Helper()
	code, out := s.try("zankv-repair apply --no-confirm undo.txt")
	if left := strings.Contains(out, "left alone: "); code != map[bool]int{false: 0, true: 6}[left] {
		s.Fatalf("exit code %d:\n%s", code, out)
	}
}

// planned makes a plan, which may leave elements.
func (s *site) planned(window string) {
	s.Helper()
	if code, out := s.try("zankv-repair undo --plan undo.txt" + window); code != 0 && code != 6 {
		s.Fatalf("exit code %d:\n%s", code, out)
	}
}

// moments are the requests of the tools before which clients can begin to write.
var moments = []string{"before the plan", "plan DUMP", "after the plan", "apply DUMP", "apply EVAL"}

// repairWhile makes one plan and applies it. From a moment on, clients write before each request that reads or writes
// the key.
func (s *site) repairWhile(window, from string, write func()) {
	begun := false
	at := func(moment string) {
		if begun = begun || moment == from; begun {
			write()
		}
	}
	at("before the plan")
	s.onRequest("DUMP", func() error { at("plan DUMP"); return nil })
	s.planned(window)
	at("after the plan")
	s.onRequest("\nDUMP\r", func() error { at("apply DUMP"); return nil })
	s.alsoOnRequest("\nEVAL\r", func() error { at("apply EVAL"); return nil })
	s.applied()
	s.dial = s.office.Dial
}

// One plan puts back all elements that no client has written, whenever the clients begin.
func TestBusyCollections(t *testing.T) {
	for _, from := range moments {
		t.Run(from, func(t *testing.T) {
			forEachCollection(t, func(s *site, c collection) {
				var all []string
				for i := range 30 {
					all = append(all, fmt.Sprint("e", i))
				}
				s.do(on(c.old, all...) + "expireat k " + far)
				written := 0
				window := s.window("flushdb")
				s.repairWhile(window, from, func() {
					s.do(on(c.write, all[written]))
					written++
				})
				want := strings.Repeat(c.newValue+" ", written) + strings.Repeat(c.oldValue+" ", len(all)-written)
				s.want(on(c.read, all...)+"expiretime k", want+far)

				_, out := s.try("zankv-repair undo --plan next.txt" + window)
				if !strings.Contains(out, "repairs 0 keys") {
					s.Errorf("a second plan:\n%s", out)
				}

				// The undo file takes back only the writes of apply.
				s.run(0, "zankv-repair apply --no-confirm undo.txt.undo")
				s.want(on(c.count, "")+"ttl k", fmt.Sprint(written, " -1"))
			})
		})
	}
}

// Clients keep emptying the key, so each request finds it in the other state. The element that they remove stays away.
func TestCollectionThatComesAndGoes(t *testing.T) {
	for _, from := range moments[:3] {
		for _, first := range []int{0, 1} {
			t.Run(fmt.Sprint(from, " ", first), func(t *testing.T) {
				forEachCollection(t, func(s *site, c collection) {
					s.do(on(c.old, "a", "b", "c") + "expireat k " + far)
					window := s.window("flushdb")
					s.do(on(c.write, "a") + strings.Repeat(on(c.remove, "a"), first))
					writes := first
					s.repairWhile(window, from, func() {
						if writes++; writes < 10 {
							s.do(on([]string{c.write, c.remove}[writes%2], "a"))
						}
					})
					s.want(on(c.read, "b", "c")+"expiretime k", c.oldValue+" "+c.oldValue+" "+far)
					s.want(on(c.count, ""), fmt.Sprint(3-min(writes, 9)%2))
				})
			})
		}
	}
}

func TestElementRemovedAfterThePlan(t *testing.T) {
	for name, earlier := range map[string][]string{"absent key": nil, "present key": {"new"}} {
		t.Run(name, func(t *testing.T) {
			forEachCollection(t, func(s *site, c collection) {
				s.do(on(c.old, "a", "b"))
				window := s.window("flushdb")
				s.do(on(c.write, earlier...))
				s.planned(window)
				s.do(on(c.write, "a") + on(c.remove, "a"))
				s.run(6, "zankv-repair apply --dry-run undo.txt", "in 1 of these elements")
				s.apply(6, "in 1 of these elements")
				s.want(on(c.read, "b")+on(c.count, ""), fmt.Sprint(c.oldValue, " ", 1+len(earlier)))
			})
		})
	}
}

// The damage has overwritten elements, so the patch has values to expect.
func TestClientsOverwriteDamage(t *testing.T) {
	for _, from := range moments {
		t.Run(from, func(t *testing.T) {
			withSite(t, 1, func(s *site) {
				s.do("hset k a old b old; expireat k " + far)
				window := s.window("hset k a bad b bad c bad; expire k 5000")
				writes := 0
				s.repairWhile(window, from, func() {
					writes++
					s.do(fmt.Sprintf("hset k a %d; expireat k %d", writes, 3_000_000_000+writes))
				})
				s.want("hgetall k; expiretime k", fmt.Sprintf("[a %d b old] %d", writes, 3_000_000_000+writes))
			})
		})
	}
}

// A client that writes the whole key has written all its elements.
func TestWholeKeyWrittenAfterThePlan(t *testing.T) {
	for _, c := range []struct{ earlier, later, read, want string }{
		{"", "sadd l x; rename l k", "smembers k", "[x]"},
		{"", "sadd k x; del k", "exists k", "0"},
		{"", "set k x", "get k", "x"},
		{"", "hset k x 1", "hgetall k", "[x 1]"},
		{"sadd k x", "sadd l y; sunionstore k l", "smembers k", "[y]"},
		{"sadd k x", "del k", "exists k", "0"},
		{"sadd k x", "del k; sadd k y", "smembers k", "[y]"},
		{"sadd k x", many("k", 1100, "1") + "; flushdb; sadd k y", "smembers k", "[y]"},
		{"sadd k x; expire k 10", "wait", "exists k", "0"},
		{"sadd k x; expire k 10", "wait; sadd k y", "smembers k", "[y]"},
	} {
		withSite(t, 1, func(s *site) {
			s.do("sadd k a b")
			window := s.window("flushdb")
			s.do(c.earlier)
			s.planned(window)
			s.do(c.later)
			s.apply(6, "it was changed since\n")
			s.want(c.read, c.want)
		})
	}
}

func TestPassedExpirySparesClients(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do("hset k a 1; expire k 15")
		s.undo(0, s.window("flushdb"))
		s.do("wait; hset k b 2")
		s.apply(6)
		s.want("hgetall k; ttl k", "[b 2] -1")
	})
}

// Without the log since the plan, apply can't tell an HSET from a write of the whole key.
func TestPlanWithoutItsSequel(t *testing.T) {
	for name, lose := range map[string]func(s *site) (warning string){
		"dropped log": func(s *site) string { s.dropLog(); return "not checked" },
		"growth":      func(s *site) string { s.cluster.Grow(s.T, 2); return "not checked" },
		"plan of 1.5.0": func(s *site) string {
			text := regexp.MustCompile("#read .*\n").ReplaceAllString(s.file("undo.txt"), "")
			s.must(os.WriteFile("undo.txt", []byte(text), 0o600))
			return ""
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, 1, func(s *site) {
				s.do("hset quiet a 1; hset created a 1; hset patched a 1 b 1")
				window := s.window("flushdb")
				s.do("hset patched c 2")
				s.undo(0, window)
				s.do("hset created b 2; hset patched b 2")
				s.apply(6, lose(s), `"created": it was changed since`)
				s.want("hgetall quiet; hgetall created; hgetall patched", "[a 1] [b 2] [a 1 b 2 c 2]")
			})
		})
	}
}

// Each of these keys is one register. The entries that a list or stream has lost can still be printed.
func TestBusyKeysOfOneRegister(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do(`rpush l old; xadd x 1-1 f old; setbit b 1 1; json.set j $ {"old":1}; set s old`)
		s.undo(0, s.window("flushdb"))
		s.do(`rpush l new; xadd x 2-1 f new; setbit b 2 1; json.set j $ {"new":1}; set s new; del s`)
		s.apply(6, "0 keys written", "5 left alone")
		s.want("lrange l 0 -1; xlen x; bitcount b; json.get j; exists s", `[new] 1 1 {"new":1} 0`)
		s.run(0, "zankv-repair apply --print undo.txt", `RPUSH "l" "old"`, `XADD "x" "*" "f" "old"`)
	})
}
