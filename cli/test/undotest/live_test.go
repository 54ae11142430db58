package undotest

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
)

func (s *site) edit(pairs ...string) {
	s.must(os.WriteFile("undo.txt", []byte(strings.NewReplacer(pairs...).Replace(s.file("undo.txt"))), 0o600))
}

// TestLiveTable has two bad deploys and a failover. Customers write before each request of the tools that reads or
// writes keys, and each apply is interrupted once.
func TestLiveTable(t *testing.T) {
	withSite(t, 2, func(s *site) {
		standby := s.standby()
		stop := s.link(standby)
		var keys []string
		forEach := func(step int, command string) (all []string) {
			for i := 0; i < 1200; i += step {
				all = append(all, strings.ReplaceAll(command, "#", fmt.Sprint(i)))
			}
			return all
		}
		good := func(commands []string) { s.pipe(0, commands); s.pipe(oracle, commands) }
		customers := func() {
			keys = append(keys, fmt.Sprint("users:new", len(keys)))
			good(append(forEach(50, "hincrby users:# logins 1"), "hset "+keys[len(keys)-1]+" email new"))
		}
		deploy := func(commands []string) string {
			from := s.moment()
			s.pipe(0, commands)
			customers()
			return " --nodes " + standby.GRPC + " --from " + from + " --until " + s.moment()
		}
		keys = forEach(1, "users:#")
		good(forEach(1, "hset users:# email e# city c#"))
		s.do("wait")
		first := deploy(forEach(1, "hset users:# email null")) + " --field email --value null"
		s.do("wait")
		stop() // the second deploy reaches the standby after its window
		second := deploy(forEach(1, "hdel users:# city")) + " --field city"
		good(forEach(100, "hsetnx users:# city none"))
		stop = s.link(standby)
		s.do("wait")
		stop()
		s.cluster.Stop()
		s.run(0, "zankv-repair failover --from dc-a --to "+standby.GRPC)
		s.cluster = standby
		clear(s.clients)

		for i, window := range []string{first, second} {
			s.onRequest("DUMP", func() error { customers(); return nil })
			s.undo(6*i, window)
			s.onRequest("HSET\r\n$9\r\nusers:99", func() error { return net.ErrClosed })
			s.apply(1)
			s.onRequest("EVAL", func() error { customers(); return nil })
			s.apply(0, fmt.Sprint(1200-12*i, " keys written"))
		}
		got, want, left := s.contents(0, keys), s.contents(oracle, keys), s.leftKeys()
		for i, key := range keys {
			if (got[i] != want[i]) != left[key] {
				s.Fatalf("%s is %q, want %q; left: %t", key, got[i], want[i], left[key])
			}
		}
	})
}

func TestFullSyncIsNoChange(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do("set untouched 1; set k old")
		s.backUp()
		from := s.moment()
		s.do("set k bad")
		s.dropLog()
		standby := s.standby()
		defer s.link(standby)()
		s.do("wait")
		window := "--nodes " + standby.GRPC + " --from " + from
		s.undo(6, window, "repairs 0 keys", `leave "k": a full sync`)
		s.undo(4, window+" --backup backup", "backups of cluster dc-a can't serve")
	})
}

func TestEarlierValueCanBeChosen(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do("set orders 58000; hset wallet coins 7 name ada")
		window := s.window("flushdb")
		s.do("set orders 0 nx; hset wallet coins 0 seen 1")
		s.undo(6, window, `unsure "orders"`, `unsure "wallet"`)
		s.edit("\nleave ", "\nput ")
		s.run(0, "zankv-repair apply --dry-run undo.txt")
		s.apply(0)
		s.want("get orders; hgetall wallet", "58000 [coins 7 name ada seen 1]")
	})
}

func TestTwoWindowsOnOneRegister(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do("set k old; hset h f old")
		first, second := s.window("set k bad; hset h f bad"), s.window("set k worse; hset h f worse")
		s.undo(0, second)
		s.apply(0)
		s.undo(6, first, `unsure "k"`, `unsure "h"`)
	})
}

func TestFilterCutsTransaction(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do("set a:1 x; set a:2 10; set b:2 10")
		window := s.window("rename a:1 b:1; multi; decr a:2; incr b:2; exec")
		s.undo(6, window+" --table a", "repairs 0 keys", `leave "a:1"`, `leave "b:1"`, `leave "a:2"`, `leave "b:2"`)
	})
}

func TestApplyPrintsTheSameWindow(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do("set k old; wait; set k bad; wait")
		s.undo(0, "--from 30s --until 10s")
		s.do("set k later; set good 1; wait")
		s.run(6, "zankv-repair apply --dry-run undo.txt", `would leave alone`)
		out := s.run(6, "zankv-repair apply --no-confirm undo.txt")
		again := regexp.MustCompile(`zankv-repair undo .*\.next`).FindString(out)
		s.run(6, again, `unsure "k"`, "repairs 0 keys")
	})
}

func TestEditedNoteIsRefused(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do("set k old")
		s.undo(0, s.window("set k bad"))
		s.edit(`future: string "old"`, `future: string "mine"`)
		s.apply(2, "was edited")
		s.want("get k", "bad")
	})
}

func TestContentFilters(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do("hset u:1 email a city b; hset u:2 email null")
		window := s.window("hset u:1 email null city c; hset u:3 email d city null")
		if out := s.run(0, "zankv-cdc tail --field email --value nu*"+window, "u:1"); strings.Contains(out, "u:3") {
			s.Error(out)
		}
		s.undo(0, window+" --key u:2", `leave out 2 changes of the window, such as hset of "u:1"`, "the last change before")
		s.undo(0, window+" --field email --value null")
		s.apply(0)
		s.want("hgetall u:1; hlen u:3", "[city c email a] 2")
		if got := s.cluster.Obstacles(s.T, 2); got != "[]" {
			s.Errorf("after apply, a growth has the obstacles %s", got)
		}
	})
}

func TestNodesFromEnvironment(t *testing.T) {
	t.Setenv("ZANKV_NODES", "127.0.0.1:9")
	withSite(t, 1, func(s *site) { s.undo(5, "--from 1m --timeout 5s", "127.0.0.1:9") })
}
