package script

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/monitoring/panics"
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

func (h *host) Refusal(*command.Spec, [][]byte, bool) string { return "" }

func (h *host) Trace([][]byte) {}

func (h *host) Log(_ int, text string) { h.logged = append(h.logged, text) }

// newMachine returns a machine that is closed with the test.
func newMachine(t testing.TB) *machine {
	m := &machine{}
	t.Cleanup(m.close)
	return m
}

// run runs a script with bounds that hold on a slow machine, too.
func run(t *testing.T, code string, change func(*Call)) (string, error) {
	t.Helper()
	return runOn(t, newMachine(t), code, change)
}

func runOn(t *testing.T, m *machine, code string, change func(*Call)) (string, error) {
	t.Helper()
	s, problem := Compile([]byte(code))
	if problem != "" {
		t.Errorf("%s: %s", code, problem)
		return "", nil
	}
	c := &Call{Host: &host{}, Reply: &command.Reply{}, Time: time.Minute}
	if change != nil {
		change(c)
	}
	err := m.eval(s, c)
	return string(c.Reply.Buf), err
}

// Scripts that need too much time end, even if they catch errors or work in a coroutine or in one
// call of a library function. They run at once, and their machines work afterwards.
func TestTimeLimit(t *testing.T) {
	var all sync.WaitGroup
	for _, code := range []string{
		"while true do end",
		"while true do pcall(function() while true do end end) end",
		"local f f = function() while true do end end pcall(pcall, f) xpcall(f, f)",
		"coroutine.wrap(function() while true do end end)()",
		"local c = coroutine.create(function() while true do end end) coroutine.resume(c)",
		"while true do redis.call('get', 'x') end",
		"return string.find(string.rep('a', 60), string.rep('a?', 60) .. string.rep('a', 60))",
		"return string.match(string.rep('a', 1e6), string.rep('.-', 20) .. 'b')",
		"return string.find(string.rep('a', 4e6), string.rep('a', 2e6) .. 'b', 1, true)",
		"return string.rep('', 2^31 - 1)",
		"table.insert({}, -2^31 + 1, 1)",
		"local t = {} for i = 1, 7000 do t[i] = i end while true do table.sort(t, function(a, b) return a > b end) end",
	} {
		all.Go(func() {
			m := newMachine(t)
			got, err := runOn(t, m, code, func(c *Call) { c.Time = 20 * time.Millisecond })
			if got != "" || !errors.Is(err, ErrLimit) || !strings.Contains(err.Error(), "ran for more than 20ms") {
				t.Errorf("%s: %q, %v", code, got, err)
			}
			if got, err := runOn(t, m, "return 1", nil); got != ":1\r\n" {
				t.Errorf("after %s: %q, %v", code, got, err)
			}
		})
	}
	all.Wait()
}

func smallMemory(c *Call) { c.Memory = 20 << 20 }

//zankv:test system
func TestMemoryLimit(t *testing.T) {
	m := newMachine(t)
	for _, code := range []string{
		"local s = 'x' while true do s = s .. s end",
		"local s = 'x' while true do pcall(function() s = string.rep(s, 2) end) end",
		"return string.rep('x', 1e9)",
		"local s = string.rep('x', 1e6) return s:gsub('x', s)",
		"local s, t = string.rep('x', 1e6), {} for i = 1, 1000 do t[i] = s end return table.concat(t)",
		"local s, t = string.rep('x', 1e6), {} for i = 1, 1000 do t[i] = s end return redis.call('get', unpack(t))",
		"local s, t = string.rep('x', 1e6), {} for i = 1, 1000 do t[i] = s end return cjson.encode(t)",
		"local t = {} t[1] = t t[2] = t return t",
		"local t = {} for i = 1, 1e9 do t[i] = {i} end",
		"local t = {} while true do t[#t + 1] = coroutine.create(function() end) end",
		"local s = string.rep(' ', 1000) load(function() return s end)",
	} {
		got, err := runOn(t, m, code, smallMemory)
		if got != "" || !errors.Is(err, ErrLimit) || !strings.Contains(err.Error(), "more than 20 MiB") {
			t.Errorf("%s: %.80q, %v", code, got, err)
		}
	}
}

// Neither garbage nor the indexes that a table skips reach the memory limit.
//
//zankv:test system
func TestWithinMemoryLimit(t *testing.T) {
	m := newMachine(t)
	for _, code := range []string{
		"local t = {} t[1e7] = 1 t[2^31 - 1] = 1 t[1e15] = 1",
		"local s = string.rep('x', 2e6) for i = 1, 50 do local copy = redis.call('echo', s .. i) end",
		"coroutine.wrap(function() local s = string.rep('x', 2e6) for i = 1, 50 do local copy = s .. i end end)()",
		"local s, t = string.rep('x', 1e5), {} for i = 1, 140 do t[i] = s .. i end for i = 1, 500 do local copy = i .. s end",
		"collectgarbage('stop') collectgarbage('setpause', 1e6) collectgarbage('setstepmul', 1)",
		"local s = string.rep('x', 1e5) for i = 1, 500 do local copy = s .. i end",
	} {
		if got, err := runOn(t, m, code+" return 1", smallMemory); got != ":1\r\n" {
			t.Errorf("%s: %q, %v", code, got, err)
		}
	}
}

// Long strings that differ in few bytes take linear time: with Lua's own hash, minutes. Equal ones are
// one key, also when the collector was about to free the first.
//
//zankv:test system
func TestLongStrings(t *testing.T) {
	const code = `
		local half, t = string.rep('x', 100), {}
		local function long(i) return half .. string.format('%06d', i) .. half end
		for i = 1, 2e5 do t[long(i)] = i end
		for i = 1, 2e5 do assert(t[long(i)] == i) end
		t = {}
		collectgarbage() collectgarbage('setpause', 100) collectgarbage('setstepmul', 10)
		for i = 1, 1e5 do
			local at = i % 7
			assert(i <= 7 or t[at] == long((i - 7) % 101))
			t[at] = long(i % 101)
		end
		return 1`
	if got, err := run(t, code, nil); got != ":1\r\n" {
		t.Errorf("%q, %v", got, err)
	}
}

// The process returns a script's memory to the operating system, also after the memory limit.
//
//zankv:test system
func TestMemoryIsReturned(t *testing.T) {
	resident := func() (bytes int) {
		debug.FreeOSMemory()
		statm, err := os.ReadFile("/proc/self/statm")
		var all, pages int
		if _, scanErr := fmt.Sscan(string(statm), &all, &pages); err != nil || scanErr != nil {
			t.Fatal(err, scanErr)
		}
		return pages * os.Getpagesize()
	}
	m, before := newMachine(t), resident()
	for _, tables := range []string{"15e4", "1e9"} {
		_, _ = runOn(t, m, "local t = {} for i = 1, "+tables+" do t[i] = {unpack(t, 1, 60)} end", nil)
		if grown := resident() - before; grown > 50<<20 {
			t.Errorf("after %s tables the process has %d MiB more", tables, grown>>20)
		}
	}
}

// A machine keeps compiled scripts up to a bound, and no large buffer.
//
//zankv:test system
func TestMachineStaysSmall(t *testing.T) {
	m := newMachine(t)
	const small = "return gcinfo() < 20 * 1024"
	for i := range 30 {
		code := fmt.Sprintf("local s = '%d%s' %s", i, strings.Repeat("x", 1<<20), small)
		if got, err := runOn(t, m, code, nil); got != ":1\r\n" {
			t.Fatalf("script %d: %q, %v", i, got, err)
		}
	}
	if _, err := runOn(t, m, "return redis.call('echo', string.rep('x', 20e6))", nil); err != nil || m.isOpen() {
		t.Errorf("after a large reply: open %t, %v", m.isOpen(), err)
	}
}

// No run sees what a former one did, although they share a state.
func TestRunsAreApart(t *testing.T) {
	const look = "local n = 0 for _, t in pairs{_G, string, table, redis, cjson} do for _ in pairs(t) do n = n + 1 end end " +
		"return {n, #KEYS, #ARGV, tostring(string.format), tostring(('').rep), type(redis.call), cjson.encode(0.123456), " +
		"getmetatable('').__index == string, redis.call('get', 'x'), true, math.random(1e6), pcall(function() return x end)}"
	m := newMachine(t)
	before, _ := runOn(t, m, look, nil)
	if !strings.HasPrefix(before, "*13\r\n") {
		t.Fatal(before)
	}
	for _, code := range []string{
		"x = 1", "string.format = nil", "redis.call = nil", "KEYS = {1}", "rawset(string, 'format', 1)", "rawset(_G, 'x', 1)",
		"getmetatable('').__index = {}", "getmetatable('').__index.rep = 1", "rawget(getmetatable(''), '__index').rep = 1",
		"getmetatable(_G).__index = nil", "setmetatable(_G, {})", "getmetatable(string).__index.rep = 1",
		"setfenv(0, {})", "setfenv(1, {}) y = 1", "setfenv(pcall, {})", "getfenv(0).x = 1", "getfenv(pcall).x = 1",
		"coroutine.wrap(function() getfenv(0).x = 1 end)()", "loadstring('x = 1')()", "rawget(_G, '_G').x = 1",
		"table.insert(redis, 1)", "table.sort(_G)", "table.remove(string)", "select(2, pairs(string)).rep = 1",
		"for k, v in pairs(_G) do pcall(function() v.x = 1 end) end", "setmetatable({}, {__newindex = string}).rep = 1",
		"cjson.encode_number_precision(3)", "cjson.new().encode_number_precision(3)", "redis.setresp(3)",
		"KEYS[1] = 'x' ARGV[9] = 1", "math.randomseed(7)",
	} {
		_, _ = runOn(t, m, code, nil)
		if after, _ := runOn(t, m, look+" -- "+code, nil); after != before {
			t.Errorf("after %s: %q, before %q", code, after, before)
		}
	}
	for range 2 {
		if got, _ := runOn(t, m, "local n = #KEYS setfenv(1, {KEYS = {1}}) return n", nil); got != ":0\r\n" {
			t.Errorf("a script's own setfenv: %q", got)
		}
	}
}

// An error of the host ends the script, which can't catch it. The machine keeps its state, because
// the host ends scripts routinely, to run them again.
func TestHostFails(t *testing.T) {
	m := newMachine(t)
	for _, code := range []string{
		"pcall(redis.call, 'get', 'fail') redis.log(3, 'x') return 1",
		"redis.pcall('get', 'fail') redis.log(3, 'x') while true do end",
		"xpcall(function() redis.call('get', 'fail') end, function() redis.log(3, 'x') end)",
		"coroutine.wrap(function() pcall(redis.call, 'get', 'fail') while true do end end)()",
	} {
		h := &host{}
		got, err := runOn(t, m, code, func(c *Call) { c.Host = h })
		if !errors.Is(err, errHost) || got != "" || h.logged != nil || !m.isOpen() {
			t.Errorf("%s: %q, %v, logged %q, open %t", code, got, err, h.logged, m.isOpen())
		}
	}
}

type brokenHost struct{ host }

func (*brokenHost) Run(*command.Spec, [][]byte, *command.Reply) error { panic("a bug") }

// A panic of the host isn't hidden by a script that catches errors.
func TestHostPanics(t *testing.T) {
	_, err := run(t, "pcall(redis.call, 'get', 'x') return 1", func(c *Call) { c.Host = &brokenHost{} })
	if p, ok := err.(*panics.Panic); !ok || !strings.HasPrefix(p.Error(), "a bug\n") {
		t.Errorf("got %.80v, want the panic", err)
	}
}

func TestExtremes(t *testing.T) {
	file, err := os.ReadFile("testdata/extremes.txt")
	if err != nil {
		t.Fatal(err)
	}
	for story := range strings.SplitSeq(strings.TrimSpace(string(file)), "\n\n") {
		if strings.HasPrefix(story, "#") {
			continue
		}
		code, want, _ := strings.Cut(story, "\n")
		got, err := run(t, code, nil)
		if !strings.HasPrefix(strings.ReplaceAll(got, "\r\n", " "), want) || want == "" || err != nil {
			t.Errorf("%s: %.200q, %v; want %s", code, got, err, want)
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

// Deeply nested programs are refused, and so is bytecode. Long flat ones aren't.
func TestCompile(t *testing.T) {
	const n = 100_000
	dumped, _ := run(t, "return string.dump(function() return 1 end)", nil)
	_, bytecode, _ := strings.Cut(dumped, "\r\n")
	for _, code := range []string{
		"return " + strings.Repeat("(", n) + "1" + strings.Repeat(")", n), "return " + strings.Repeat(" -", n) + "1",
		"return " + strings.Repeat("{", n), "return 1" + strings.Repeat(" ..1", n),
		strings.Repeat("do ", n) + strings.Repeat("end ", n), bytecode,
	} {
		if _, problem := Compile([]byte(code)); !strings.Contains(problem, "ERR Error compiling script") {
			t.Errorf("%.40q: %q", code, problem)
		}
	}
	if got, err := run(t, "local a = 1 return a"+strings.Repeat("+a", n), nil); got != ":100001\r\n" {
		t.Errorf("%q, %v", got, err)
	}
}

// call calls a function of a library.
func call(t testing.TB, l *Library, name string, args ...string) string {
	c := &Call{Host: &host{}, Reply: &command.Reply{}, Time: time.Minute, Memory: 64 << 20}
	for _, arg := range args {
		c.Args = append(c.Args, []byte(arg))
	}
	if err := l.call(name, c); err != nil {
		return err.Error()
	}
	return string(c.Reply.Buf)
}

func newLibrary(t testing.TB, code string) *Library {
	l, problem := NewLibrary(code)
	if problem != "" {
		t.Fatal(problem)
	}
	return l
}

// A library's code runs once, so its variables last. It runs again after a call that passed the memory
// limit or kept too much.
//
//zankv:test system
func TestLibraryRunsOnce(t *testing.T) {
	l := newLibrary(t, `#!lua name=l
		local n, kept = 0
		redis.register_function('count', function() n = n + 1 return n end)
		redis.register_function('get', function(_, args) return redis.call('get', args[1]) end)
		redis.register_function('keep', function(_, args) kept = string.rep('x', args[1]) return 0 end)`)
	for _, step := range [][3]string{
		{"count", "", ":1"}, {"count", "", ":2"}, {"get", "fail", errHost.Error()}, {"keep", "1e6", ":0"}, {"count", "", ":3"},
		{"keep", "1e9", "ERR the script needs more"}, {"count", "", ":1"}, {"keep", "17e6", ":0"}, {"count", "", ":1"},
	} {
		if got := call(t, l, step[0], step[1]); !strings.HasPrefix(got, step[2]) {
			t.Fatalf("%q: %q", step, got)
		}
	}
}

// Former releases stored names that differ only in case, and may have stored code that Lua refuses.
func TestStoredLibraries(t *testing.T) {
	all := Libraries{}
	for name, function := range map[string]string{"a": "'f'", "b": "'F'", "broken": "'g' +"} {
		all[name] = all.Stored("#!lua name=" + name + "\nredis.register_function(" + function + ", function() end)")
	}
	for function, library := range map[string]string{"f": "a", "F": "b"} {
		if l, _ := all.find(function); l != all[library] {
			t.Errorf("%s is in %s", function, l.Name)
		}
	}
	if got := all.notFound(); !strings.Contains(got, "'broken' can't be loaded: ERR Error compiling function") {
		t.Error(got)
	}
}

// A library that nobody knows any more frees its Lua state.
func TestLibraryIsFreed(t *testing.T) {
	l := newLibrary(t, "#!lua name=l\nredis.register_function('f', function() return 1 end)")
	call(t, l, "f")
	h := l.home
	testkit.Eventually(t, "the state is freed", func() bool {
		runtime.GC()
		h.Lock()
		defer h.Unlock()
		return !h.isOpen()
	})
}

func BenchmarkGetSet(b *testing.B) {
	s, _ := Compile([]byte("redis.call('get', KEYS[1]) return redis.call('set', KEYS[1], ARGV[1])"))
	c := Call{Keys: [][]byte{[]byte("key")}, Args: [][]byte{[]byte("value")}, Host: &host{}, Reply: &command.Reply{}}
	for b.Loop() {
		c.Reply.Buf = c.Reply.Buf[:0]
		m := takeMachine()
		if err := m.eval(s, &c); err != nil {
			b.Fatal(err)
		}
		returnMachine(m)
	}
}
