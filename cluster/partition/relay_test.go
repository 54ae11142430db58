package partition

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

const (
	meshOfThree = "ab ac ba bc ca cb"
	firstWrites = "set old 1, set gone 1, rpush q 1, hset h f 1 g 1"
	laterWrites = "set new 1, hset n f 1, sadd s 1, rpush l 1, set old 2, del gone, rpush q 2, hdel h g"
)

// While a's changes rest, no cluster behind the relay forgets tombstones that they need. Afterwards
// all watermarks rise again.
func TestRelayedChangesAfterPause(t *testing.T) {
	for name, c := range map[string]struct{ links, ids string }{
		"chain":      {"ab bc", "abc"},
		"long chain": {"ab bc cd de", "abcde"},
		"ring":       {"ab bc ca", "abc"},
		"line":       {"ab bc cd dc cb ba", "abcd"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newShape(t, c.links)
				s.do("a", firstWrites)
				s.pass(2, "a")
				s.do("a", laterWrites)
				s.pass(4, "b", "ab")
				s.pass(1, "")
				expect(t, "new keys", s.do(c.ids[len(c.ids)-1:], "exists new n s l"), ":4\r\n")
				s.watermarksRise("a")
				s.agree(c.ids)
			})
		})
	}
}

// A sender of an earlier release names no origins, and holds the watermark only by its own time.
func TestRelayOfEarlierRelease(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShape(t, "ab bc")
		s.pass(1, "ab")
		s.flows["bc"].earlier = true
		present := s.clock.now().UnixNano()
		s.pass(2, "b", "ab")
		if got := s.status("c"); got.Watermark < present || len(got.Origins.Of) != 1 {
			t.Errorf("watermark %d, want at least %d; origins %+v, want only b", got.Watermark, present, got.Origins)
		}
	})
}

// A cluster that joins at the head of a chain brings keys from before all watermarks.
func TestRelayedOldKeysOfNewOrigin(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShape(t, "bc")
		s.do("a", firstWrites)
		s.pass(3, "b")
		s.link("ab")
		s.watermarksRise("a")
		s.agree("abc")
	})
}

// Without a direct link, changes come through each relay. The second copy is no conflict, whoever
// has written the key since.
func TestTwoRelays(t *testing.T) {
	for name, links := range map[string]string{
		"diamond":      "ab ac bd cd da",
		"two-way ring": "ab ac bd cd db dc ba ca",
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newShape(t, links)
				for _, late := range []bool{false, true} {
					s.do("a", "set k 1, set k 2, rpush q 1, rpush q 2, sadd s x")
					s.carry("ab", "ac")
					s.flows["bd"].earlier = !late // only the leader's memory knows the first copies
					s.carry("bd")
					s.do("d", "set k 3, rpush q 3, srem s x")
					if late { // only the stored origins do
						s.part("d").onLeader(func(r *Replica) error { return r.readSettings() })
					}
					s.carry("cd")
					s.pass(3, "")
				}
				s.watermarksRise("a")
				s.agree("abcd")
				s.do("a", "rpush q 4")
				s.pass(1, "", "ab")
				expect(t, "with one relay", s.do("d", "llen q"), ":7\r\n")
			})
		})
	}
}

// a dies after only b got its last writes. c gets them from b, in whichever order it meets them and
// the survivors forget a.
func TestDeadOrigin(t *testing.T) {
	for _, order := range []string{"skipped, c forgets", "skipped, both forget", "earlier leader", "relayed later"} {
		t.Run(order, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newShape(t, meshOfThree)
				s.do("a", firstWrites)
				s.pass(1, "")
				s.do("a", laterWrites)
				skipped := order != "relayed later"
				if s.pass(3, "a", "ac", "bc"); skipped {
					s.pass(3, "ab", "ac") // b forgets the tombstones of the writes
				}
				s.lose("a")
				if order == "earlier leader" {
					s.part("c").own(store.RelayChange(s.flows["bc"].id, nil))
					s.part("c").onLeader(func(r *Replica) error { return r.readSettings() })
				}
				if got := s.sender("bc"); skipped != (len(got.Missing) == 1) || got.NeedsSync != "" ||
					skipped && (got.Missing[0].Cluster != "a" || got.Missing[0].Have >= got.Missing[0].Latest) {
					t.Errorf("before a is forgotten: missing %+v, full sync %q", got.Missing, got.NeedsSync)
				}
				if order != "skipped, c forgets" {
					s.forget("b", "a")
					s.pass(2, "b", "bc", "cb")
				}
				s.forget("c", "a")
				if got := s.flows["bc"].needsSync(); got != skipped || got != (s.sender("bc").NeedsSync != "") {
					t.Fatalf("a full sync is needed: %t, want %t", got, skipped)
				}
				if skipped {
					_, err := s.flows["bc"].send()
					refused(t, "a range", err, intake.RefusedNeedsSync)
					s.sync("bc")
				}
				s.forget("b", "a")
				s.watermarksRise("b")
				expect(t, "new keys", s.do("c", "exists new n s l gone"), ":4\r\n")
				s.agree("bc")
				if got := s.sender("bc"); len(got.Missing) > 0 || got.NeedsSync != "" {
					t.Errorf("at the end: missing %+v, full sync %q", got.Missing, got.NeedsSync)
				}
			})
		})
	}
}

// A cluster leaves a mesh after all have its writes. No full sync follows, although relayed copies
// came first. The others don't keep telling each other of it.
func TestLeavingMesh(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShape(t, meshOfThree+" ad bd cd da db dc")
		s.do("a", firstWrites)
		s.carry("ab", "bc", "bd", "ac", "ad")
		s.lose("a")
		for _, id := range []string{"b", "c", "d"} {
			s.forget(id, "a")
			s.pass(1, "b")
		}
		s.watermarksRise("b")
		s.agree("bcd")
		for id := range s.sides {
			if got := s.status(id).Origins.Of; len(got) != 2 {
				t.Errorf("%s has the origins %+v, want the other two", id, got)
			}
		}
	})
}

// A cluster joins a mesh whose members are at different points of each other's logs.
func TestJoiningMesh(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShape(t, meshOfThree)
		s.do("a", firstWrites+", rpush both 1, set k 1")
		s.do("n", "set own 1, rpush own:q 1")
		for _, peer := range []string{"a", "b", "c"} { // its syncers have begun, too
			s.side("n").replicates(peer)
		}
		s.pass(3, "b")
		s.link("an")
		s.do("a", laterWrites+", rpush both 2, set k 2")
		s.carry("ab")
		s.do("b", "rpush both 3, set k 3")
		s.link("bn") // ahead of a's log
		s.carry("an", "ba")
		s.do("a", "rpush both 4, set k 4, set newest 1")
		s.carry("bn", "an")
		s.link("cn") // behind both
		// c has a backlog from both, in which they take turns at one list.
		for _, name := range []string{"ac", "bc"} {
			flow := s.flows[name]
			_, err := s.part("c").leader().replica.Replay(t.Context(), flow.rangeFrom(flow.place().Reached))
			if name == "ac" {
				refused(t, "a's second turn", err, intake.RefusedWaits)
			} else {
				must(t, err)
			}
		}
		for _, name := range []string{"na", "nb", "nc"} {
			s.link(name)
			s.clock.advance(time.Second)
			s.carry(s.links...)
		}
		s.watermarksRise("a")
		expect(t, "the list", s.do("n", "llen both"), ":4\r\n")
		s.agree("abcn")
	})
}

// A cluster that only takes changes meets a snapshot that lacks a third cluster's latest writes.
func TestSnapshotBehindThirdCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShape(t, "ab an")
		s.do("a", firstWrites)
		s.carry("ab")
		s.do("a", laterWrites)
		s.carry("an")
		s.link("bn")
		s.agree("an")
		s.pass(1, "")
		s.agree("abn")
	})
}
