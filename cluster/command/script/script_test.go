package script

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// host answers every command with its first argument. An argument "fail" is the host's own error.
type host struct{ logged []string }

var errHost = errors.New("the host fails")

func (h *host) Run(_ *command.Spec, args [][]byte, reply *command.Reply) error {
	if string(args[1]) == "fail" {
		return errHost
	}
	reply.Bulk(args[1])
	return nil
}

func (h *host) Publish(command.Publication) (int64, error) { return 0, nil }

func (h *host) Log(_ int, text string) { h.logged = append(h.logged, text) }

// run runs a script with bounds that hold on a slow machine, too.
func run(t *testing.T, code string, change func(*Call)) (string, error) {
	t.Helper()
	return runOn(t, newMachine(), code, change)
}

func runOn(t *testing.T, m *machine, code string, change func(*Call)) (string, error) {
	t.Helper()
	s, problem := Compile([]byte(code))
	if problem != "" {
		t.Fatalf("%s: %s", code, problem)
	}
	c := &Call{Script: s, Host: &host{}, Reply: &command.Reply{}, Time: time.Minute}
	if change != nil {
		change(c)
	}
	err := m.run(c)
	return string(c.Reply.Buf), err
}

// Scripts that need too much time or memory end, even if they catch errors or work in a coroutine
// or in a library function.
func TestLimits(t *testing.T) {
	for _, code := range []string{
		"while true do end",
		"while true do pcall(function() while true do end end) end",
		"local f f = function() while true do end end pcall(pcall, f) xpcall(f, f)",
		"coroutine.wrap(function() while true do end end)()",
		"local c = coroutine.create(function() while true do end end) coroutine.resume(c)",
		"return string.find(string.rep('a', 60), string.rep('a?', 60) .. string.rep('a', 60))",
		"return string.match(string.rep('a', 1e6), string.rep('.-', 20) .. 'b')",
		"local t = {} for i = 1, 7000 do t[i] = i end while true do table.sort(t, function(a, b) return a > b end) end",
		"local t = {} for i = 1, 1e5 do t[i] = i end while true do table.insert(t, 1, 0) table.remove(t, 1) end",
	} {
		_, err := run(t, code, func(c *Call) { c.Time = 20 * time.Millisecond })
		if !errors.Is(err, ErrLimit) || !strings.Contains(err.Error(), "ran for more than 20ms") {
			t.Errorf("%s: %v", code, err)
		}
	}
	for _, code := range []string{
		"local s = 'x' while true do s = s .. s end",
		"local s = 'x' while true do s = string.rep(s, 2) end",
		"return string.rep('x', 1e15)",
		"local s = string.rep('x', 1e6) return s:gsub('x', s)",
		"local s, t = string.rep('x', 1e6), {} for i = 1, 1000 do t[i] = s end return table.concat(t)",
		"local t = {} t[1] = t t[2] = t return t",
		"local t = {} for i = 1, 1e9 do t[i] = {i} end",
		"local t = {} while true do t[#t + 1] = coroutine.create(function() end) end",
	} {
		_, err := run(t, code, func(c *Call) { c.Memory = 20 << 20 })
		if !errors.Is(err, ErrLimit) || !strings.Contains(err.Error(), "more than 20 MiB") {
			t.Errorf("%s: %v", code, err)
		}
	}
}

// No run sees what a former one did, although they share a state.
func TestRunsAreApart(t *testing.T) {
	const look = "return {#KEYS, #ARGV, tostring(string.format), type(redis.call), cjson.encode(0.123456), getmetatable('').__index == string, redis.call('hgetall', 'x')}"
	m := newMachine()
	before, _ := runOn(t, m, look, nil)
	for _, code := range []string{
		"x = 1", "string.format = nil", "redis.call = nil", "KEYS = {1}", "rawset(string, 'format', 1)", "rawset(_G, 'x', 1)", "getmetatable('').__index = {}",
		"getmetatable(_G).__index = nil", "setmetatable(_G, {})", "setfenv(0, {})", "setfenv(1, {}) y = 1", "setfenv(print or pcall, {})", "table.insert(redis, 1)", "table.sort(_G)",
		"cjson.encode_number_precision(3)", "redis.setresp(3)", "KEYS[1] = 'x' ARGV[9] = 1", "local s = getfenv(0) s.x = 1", "getfenv(pcall).x = 1",
		"local mt = getmetatable(coroutine.create(function() end)) if mt then mt.x = 1 end", "for k, v in pairs(string) do string[k] = 1 end",
	} {
		_, _ = runOn(t, m, code, nil)
		if after, _ := runOn(t, m, look+" -- "+code, nil); after != before {
			t.Errorf("after %s: %q, before %q", code, after, before)
		}
	}
}

// An error of the host ends the script, which can't catch it.
func TestHostFails(t *testing.T) {
	got, err := run(t, "pcall(redis.call, 'get', 'fail') redis.pcall('get', 'fail') return 1", nil)
	if !errors.Is(err, errHost) || got != "" {
		t.Errorf("%q, %v", got, err)
	}
}

type brokenHost struct{ host }

func (*brokenHost) Run(*command.Spec, [][]byte, *command.Reply) error { panic("a bug") }

// A panic of the host isn't hidden by a script that catches errors.
func TestHostPanics(t *testing.T) {
	defer func() {
		if p := fmt.Sprint(recover()); !strings.HasPrefix(p, "a bug\n") {
			t.Errorf("panic: %.80s", p)
		}
	}()
	_, _ = run(t, "pcall(redis.call, 'get', 'x') return 1", func(c *Call) { c.Host = &brokenHost{} })
	t.Error("it returned")
}

// Values and recursions that would end the process if they weren't bounded.
func TestHostileScripts(t *testing.T) {
	for code, want := range map[string]string{
		"error(newproxy(true))": "-ERR userdata: ",
		"local p = newproxy(true) getmetatable(p).__tostring = function() error('x') end error(p)":           "-ERR userdata: ",
		"cjson.decode_max_depth(1e9) return cjson.decode(string.rep('[', 5e6))":                              "-ERR user_script:1: Found too many nested data structures",
		"cjson.encode_max_depth(1e9) local t = {} for i = 1, 1e5 do t = {t} end return cjson.encode(t)":      "-ERR user_script:1: Cannot serialise, excessive nesting",
		"return cmsgpack.unpack(string.rep('\\145', 5e6))":                                                   "-ERR user_script:1: too many return values",
		"local t = {} for i = 1, 1e5 do t = {t} end return t":                                                "*1\r\n*1\r\n",
		"local t = setmetatable({}, {}) getmetatable(t).__index = function(t, k) return t[k] end return t.x": "-ERR user_script:1: stack overflow",
		"local f f = function() return coroutine.wrap(f)() end return f()":                                   "-ERR ",
		"return string.find(string.rep('x', 1e6), string.rep('x?', 1e6))":                                    "-ERR user_script:1: pattern too complex",
	} {
		if got, err := run(t, code, nil); !strings.HasPrefix(got, want) || err != nil {
			t.Errorf("%s: %.200q, %v", code, got, err)
		}
	}
}

func TestLog(t *testing.T) {
	h := &host{}
	_, err := run(t, "redis.log(redis.LOG_WARNING, 'a', 1, string.rep('x', 5000))", func(c *Call) { c.Host = h })
	if err != nil || len(h.logged) != 1 || !strings.HasPrefix(h.logged[0], "a 1 xx") || len(h.logged[0]) != longestLog {
		t.Errorf("%d messages, %v", len(h.logged), err)
	}
}

// Deeply nested programs are refused. They would overflow the compiler's stack.
func TestNesting(t *testing.T) {
	const n = 100_000
	for _, code := range []string{
		"return " + strings.Repeat("(", n) + "1" + strings.Repeat(")", n), "return " + strings.Repeat("-", 1) + strings.Repeat(" -", n) + "1", "return " + strings.Repeat("{", n),
		"return 1" + strings.Repeat("+1", n), "return 1" + strings.Repeat(" ..1", n), "return x" + strings.Repeat(".x", n), "return x" + strings.Repeat("()", n),
		"if x then " + strings.Repeat("elseif x then ", n) + "end", strings.Repeat("do ", n) + strings.Repeat("end ", n),
	} {
		if _, problem := Compile([]byte(code)); !strings.Contains(problem, "ERR Error compiling script") {
			t.Errorf("%.40s: %q", code, problem)
		}
	}
	if _, problem := Compile([]byte("return 1" + strings.Repeat("+1", 1000))); problem != "" {
		t.Error(problem)
	}
}

func BenchmarkGetSet(b *testing.B) {
	s, _ := Compile([]byte("redis.call('get', KEYS[1]) return redis.call('set', KEYS[1], ARGV[1])"))
	c := Call{Script: s, Keys: [][]byte{[]byte("key")}, Args: [][]byte{[]byte("value")}, Host: &host{}, Reply: &command.Reply{}}
	for b.Loop() {
		c.Reply.Buf = c.Reply.Buf[:0]
		if err := Run(&c); err != nil {
			b.Fatal(err)
		}
	}
}
