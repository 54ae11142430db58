package command_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/commandtest"
)

// testBudget is a node's budget.
type testBudget struct{ limit, used int64 }

func (b *testBudget) account(most int64) *command.Account {
	return &command.Account{Most: most, Reserve: func(n int64) bool {
		if b.used+n > b.limit {
			return false
		}
		b.used += n
		return true
	}}
}

// largeKeys returns a store with a string of 64 KiB, and collections of 1 MiB.
func largeKeys(t *testing.T) *commandtest.Store {
	e := newExecutor(t)
	long := strings.Repeat("x", 16<<10)
	for _, line := range []string{
		"set s " + strings.Repeat(long, 4), "set short " + long[:4000], "setbit bits 8000000 1",
		"hset h" + each(" %d "+long, 64), "rpush l" + each(" %d"+long, 64), "sadd set" + each(" %d"+long, 64),
		"zadd z" + each(" 1 %d"+long, 64), "geoadd g" + each(" 1 1 %d"+long, 64), "mset" + each(" k%d"+long+" v", 64),
		"xadd x 1" + each(" %d "+long, 64), "xgroup create x g 0", "rpush one s",
		"json.set j $ [" + strings.Repeat("1,", 4<<10) + "1]",
	} {
		if reply := e.Do(words(line)...); reply[0] == '-' {
			t.Fatalf("%.20s: %s", line, reply)
		}
	}
	return e.Store
}

func evaluate(t *testing.T, s *commandtest.Store, line string, r *command.Reply) error {
	args := words(line)
	spec, _, problem := command.Resolve(args, &command.DefaultLimits)
	if problem != "" {
		t.Fatalf("%.40s: %s", line, problem)
	}
	c := command.Context{Spec: spec, Args: args, Now: 1000, View: s, Reply: r}
	c.SinglePartition, c.Streams, c.JSON = true, true, true
	if spec.Flags&command.Write != 0 {
		c.Tx = s
	}
	return c.Evaluate()
}

// TestCommandsObeyTheirAccount runs commands that need much memory with growing accounts. Each is refused
// within its account at first, and in the end replies as it does without one.
//
//zankv:test system
func TestCommandsObeyTheirAccount(t *testing.T) {
	times := func(s string) string { return strings.Repeat(s, 64) }
	shared := largeKeys(t)
	for _, line := range []string{
		"mget" + times(" s"), "get bits", "hmget h" + times(" 1"), "hgetall h", "hrandfield h -64 withvalues",
		"srandmember set -64", "zrandmember z -64", "lrange l 0 -1", "zrange z 0 -1", "smembers set", "keys k*",
		"sunion set set", "sintercard 64" + times(" set"), "zunion 2 z z", "zintercard 2 z set",
		"sort_ro l alpha limit 0 1", "sort_ro one by nosort" + times(" get *"),
		"geosearch g fromlonlat 1 1 byradius 1 km count 1", "xrange x - +", "xread streams x x 0 0", "dump h",
		"lcs short short idx minmatchlen 5000", "json.mget" + times(" j") + " $", "json.get j indent " + times("xx"),
		"json.get j" + each(" $[:%d000]", 64), "hscan h 0 count 100", "scan 0 count 100",
		"lpop l 64", "spop set 63", "spop set 64", "zpopmin z 63", "sort l alpha store d", "sunionstore d set set",
		"zunionstore d 1 z", "zrangestore d z 0 -1", "bitop not d bits", "xreadgroup group g c streams x >",
	} {
		t.Run(fmt.Sprintf("%.24s", line), func(t *testing.T) {
			store := func() *commandtest.Store { return shared }
			if command.Lookup(words(line)[0]).Flags&command.Write != 0 && !strings.HasPrefix(line, "xread ") {
				store = func() *commandtest.Store { return largeKeys(t) }
			}
			var want command.Reply
			if err := evaluate(t, store(), line, &want); err != nil || want.IsError() {
				t.Fatalf("%v, %.100s", err, want.Buf)
			}
			for _, most := range []int64{300 << 10, 900 << 10, 32 << 20} {
				b := testBudget{limit: 1 << 30}
				r := command.Reply{Account: b.account(most)}
				switch err := evaluate(t, store(), line, &r); {
				case err == nil && most == 300<<10:
					t.Errorf("not refused")
				case err == nil && !bytes.Equal(r.Buf, want.Buf):
					t.Errorf("with %d bytes: %.100q, want %.100q", most, r.Buf, want.Buf)
				case err != nil && (most == 32<<20 || !errors.Is(err, command.ErrMemory)):
					t.Errorf("with %d bytes: %v", most, err)
				case int64(cap(r.Buf)) > most+16<<10:
					t.Errorf("with %d bytes: a buffer of %d", most, cap(r.Buf))
				}
				if r.Release(); b.used != 0 || r.Account.Used() != 0 {
					t.Errorf("with %d bytes: %d aren't returned", most, r.Account.Used())
				}
			}
		})
	}
}

// TestAccountsShareTheBudget: while one client has the budget, another gets only small replies and those in parts.
func TestAccountsShareTheBudget(t *testing.T) {
	s, b := largeKeys(t), testBudget{limit: 1 << 20}
	first := command.Reply{Account: b.account(4 << 20)}
	if err := evaluate(t, s, "lrange l 0 -1", &first); err != nil {
		t.Fatal(err)
	}
	b.limit = b.used
	second := command.Reply{Account: b.account(4 << 20)}
	if err := evaluate(t, s, "lrange l 0 -1", &second); err == nil || !strings.Contains(err.Error(), "try again later") {
		t.Errorf("beyond the budget: %v", err)
	}
	second.Rewind(0)
	var parts []byte
	second.Spill = func(part []byte) error { parts = append(parts, part...); return nil }
	err := evaluate(t, s, "lrange l 0 -1", &second)
	if err != nil || !bytes.Equal(append(parts, second.Buf...), first.Buf) {
		t.Errorf("in parts: %d bytes, %v", len(parts), err)
	}
	if first.Account.Clear(); b.used != 0 {
		t.Errorf("%d bytes aren't returned", b.used)
	}
}
