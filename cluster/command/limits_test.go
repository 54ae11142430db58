package command_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command"
)

// configured returns limits that an operator has set below the default ones.
func configured() command.Limits {
	l := command.Limits{Key: 10240, SubKey: 10240, Value: 8 << 20, Batch: 5000, PFAdd: 5000, Keys: 5000}
	l.SetDefaults()
	return l
}

// each repeats a format with the numbers from 1 to n.
func each(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i+1)
	}
	return b.String()
}

// TestManyArguments: by default a command takes as many arguments as an event has room for. A
// configured limit refuses them.
func TestManyArguments(t *testing.T) {
	const n = 6000
	free, limited := newExecutor(t), newExecutor(t)
	limited.Limits = configured()
	for _, c := range []struct{ line, reply string }{
		{"sadd s" + each(" %d", n), ":6000\r\n"},
		{"smismember s" + each(" %d", n), "*6000\r\n:1\r\n"},
		{"srem s" + each(" %d", n), ":6000\r\n"},
		{"hset h" + each(" %d v", n), ":6000\r\n"},
		{"hmget h" + each(" %d", n), "*6000\r\n$1\r\nv\r\n"},
		{"hexpire h 100 fields 6000" + each(" %d", n), "*6000\r\n:1\r\n"},
		{"hdel h" + each(" %d", n), ":6000\r\n"},
		{"zadd z" + each(" 1 %d", n), ":6000\r\n"},
		{"zrem z" + each(" %d", n), ":6000\r\n"},
		{"geoadd g" + each(" 1 1 %d", n), ":6000\r\n"},
		{"rpush l" + each(" %d", n), ":6000\r\n"},
		{"pfadd p" + each(" %d", n), ":1\r\n"},
		{"bitfield b" + each(" incrby u8 %d000 7", n), "*6000\r\n:7\r\n"},
		{"mset" + each(" k%d v", n), "+OK\r\n"},
		{"del" + each(" k%d", n), ":6000\r\n"},
	} {
		args := words(c.line)
		if got := string(free.Do(args...)); !strings.HasPrefix(got, c.reply) {
			t.Errorf("%.20s: %.80q, want %q", c.line, got, c.reply)
		}
		if got := string(limited.Do(args...)); !strings.HasPrefix(got, "-"+command.ErrBatchSize) {
			t.Errorf("%.20s with a limit: %.80q", c.line, got)
		}
	}
	if n := limited.Store.Len(); n != 0 {
		t.Errorf("refused commands have made %d keys", n)
	}
}

// TestBitsEndWithTheLongestValue: no bitmap gets longer than a string may be.
func TestBitsEndWithTheLongestValue(t *testing.T) {
	e := newExecutor(t)
	do(t, e, "setbit b 268435455 1", ":0\r\n")
	do(t, e, "bitfield b get u8 268435448 set u8 268435448 2", "*2\r\n:1\r\n:1\r\n")
	do(t, e, "setbit b 268435456 1", "-"+command.ErrBitOffset+"\r\n")
	do(t, e, "bitfield b set u8 268435449 1", "-"+command.ErrBitOffset+"\r\n")
	do(t, e, "strlen b", ":33554432\r\n")
}

// TestDeliveriesFollowTheLimits: XREADGROUP and XAUTOCLAIM take all entries, unless an event has no
// room for them or max_batch is set.
func TestDeliveriesFollowTheLimits(t *testing.T) {
	for want, limits := range map[int]command.Limits{5100: {}, 7: {Batch: 7}, 292: {Event: 100_000}} {
		e := newExecutor(t)
		e.Limits = limits
		e.Limits.SetDefaults()
		for i := range min(2*want, 5100) {
			e.Do(words(fmt.Sprintf("xadd s %d-1 f v", i+1))...)
		}
		do(t, e, "xgroup create s g 0", "+OK\r\n")
		for _, line := range []string{"xreadgroup group g a streams s >", "xautoclaim s g b 0 0 count 9999"} {
			if got := strings.Count(string(e.Do(words(line)...)), "$1\r\nv\r\n"); got != want {
				t.Errorf("%+v: %s: %d entries, want %d", limits, line, got, want)
			}
		}
	}
}

// TestWithKeysCostsWhatItReturns: a pop over several partitions asks for its keys one by one, which
// must not take quadratic time.
func TestWithKeysCostsWhatItReturns(t *testing.T) {
	for line, want := range map[string]string{
		"blpop" + each(" k%d", 1000) + " 0":                 "[blpop k5 0]",
		"lmpop 1000" + each(" k%d", 1000) + " left count 2": "[lmpop 1 k4 left count 2]",
	} {
		args := words(line)
		spec, _, _ := command.Resolve(args, &command.DefaultLimits)
		var got [][]byte
		allocs := testing.AllocsPerRun(10, func() { got = spec.WithKeys(args, 5) })
		if fmt.Sprintf("%s", got) != want || allocs > 2 || cap(got) > 10 {
			t.Errorf("%s with room for %d after %v allocations, want %s", got, cap(got), allocs, want)
		}
	}
}
