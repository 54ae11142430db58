package partition

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

const (
	everyKind = "set s 1 px 999999999, incr n, hset h f 1 g 1, sadd m x y, zadd z 1 x 2 y, rpush l 1 2, " +
		"xadd x 1-1 f 1, setbit b 9000 1, set gone 1, hset other f 1, sadd w 1, sunionstore w w"
	// everyChange changes each key of everyKind.
	everyChange = "append s 2, pexpire s 888888888, incr n, hdel h g, hset h f 2, srem m y, zincrby z 1 x, " +
		"lpop l, rpush l 3, xadd x 2-1 f 2, del b, setbit b 1 1, del gone, del other, rpush other 1, sadd w 2"
)

// longList is a command that makes a list of three rows in a snapshot.
var longList = "rpush long" + strings.Repeat(" "+strings.Repeat("x", 20_000), 30)

// A full sync's results come back to their writer through a ring, when it has written again.
func TestFullSyncGoesRound(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShape(t, "ca")
		s.do("a", everyKind)
		s.link("ab")
		s.link("bc")
		s.do("a", everyChange)
		s.carry("ca")
		s.pass(3, "")
		s.agree("abc")
	})
}

// A relay takes a second full sync, after its source has forgotten the tombstones. The cluster
// behind the relay only reads the log.
func TestFullSyncBeforeRelay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShape(t, "ab bc ad")
		s.do("a", everyKind+","+longList)
		s.pass(1, "")
		s.do("a", everyChange+", rpush long 1")
		s.forget("a", "b")
		s.pass(3, "a", "ab")
		s.sync("ab")
		s.do("a", "set gone 2, rpush l 4, rpush long 2")
		s.pass(2, "")
		s.agree("abc")
	})
}

// The faster of two relays began with a snapshot, which lacked old removals. They still come from
// the slower one.
func TestRemovalOnSlowerWay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShape(t, "ab bd cd")
		s.do("a", everyKind)
		s.pass(1, "")
		s.do("a", everyChange)
		s.forget("b", "d")
		s.pass(4, "a", "bd")
		s.link("ac")
		s.pass(2, "", "bd")
		s.pass(2, "")
		s.agree("abd")
	})
}

// The first link of a ring begins while its target has keys of its own.
func TestOnlyHereEnds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShape(t, "")
		s.do("b", everyKind)
		s.link("ab")
		s.link("bc")
		s.pass(2, "")
		if got := s.status("b").ConflictRows; got != 11 {
			t.Errorf("%d records while a lacks 11 keys", got)
		}
		s.link("ca")
		s.pass(3, "")
		s.agree("abc")
	})
}

// A cluster returns, and its incoming link begins first. What it has written and removed meanwhile
// stays so, and the records of that end when the other cluster has it.
func TestReturnWithIncomingLinkFirst(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShape(t, "ab ba ac")
		s.do("a", everyKind+", set lease 1 ex 999999, hset anew f 1, expire anew 999999")
		s.pass(2, "")
		s.forget("a", "b")
		s.forget("b", "a")
		s.forget("a", "c")
		s.links = nil
		s.do("a", everyChange+", del lease, del anew")
		s.clock.advance(2 * time.Hour)
		s.pass(2, "a")
		s.do("a", "hset anew g 1")
		s.link("ba")
		s.link("ab")
		s.pass(3, "")
		expect(t, "removed content", s.do("a", "exists gone")+s.do("a", "hexists h g"), ":0\r\n:0\r\n")
		expect(t, "a removed key with an expiry", s.do("a", "exists lease"), ":0\r\n")
		expect(t, "the expiry of a key that was made again", s.do("a", "ttl anew"), ":-1\r\n")
		s.agree("ab")
		if got := s.status("a").Diverged; got != 0 {
			t.Errorf("%d keys have diverged", got)
		}
	})
}

// A change of a list comes through one relay while another one's full sync has brought only a part.
// It waits for the rest. If that never comes, the key has diverged.
func TestChangeOfPartialList(t *testing.T) {
	for _, completes := range []bool{true, false} {
		t.Run(fmt.Sprint("the rest comes: ", completes), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newShape(t, "ab ac bd cd")
				s.do("a", longList)
				s.sync("ac")
				s.do("a", "rpush long 1")
				s.carry("ab")
				d, bd, cd := s.part("d").leader().replica, s.flows["bd"], s.flows["cd"]
				part := cd.rangeFrom(cd.place().Reached)
				first := &part.Slices[0]
				first.Event.Mutations, first.Numbers = first.Event.Mutations[:1], nil
				part.Slices, part.Time, part.Origins = part.Slices[:1], 0, nil
				part.To = store.MutationPosition{Position: first.Position, Done: 1}
				_, err := d.Replay(t.Context(), part)
				must(t, err)
				_, err = d.Replay(t.Context(), bd.rangeFrom(bd.place().Reached))
				if e, ok := errors.AsType[*intake.ReplayError](err); !ok || e.Refusal != intake.RefusedWaits {
					t.Fatalf("got %v, want the change to wait", err)
				}
				if completes {
					s.carry("cd", "bd", "ac")
					s.agree("abcd")
					return
				}
				s.clock.advance(time.Minute)
				s.carry("bd")
				if got := s.status("d").Diverged; got != 1 {
					t.Errorf("%d keys have diverged, want 1", got)
				}
			})
		})
	}
}
