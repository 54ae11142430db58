package undotest

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// writes has the commands for each type. K is the key, E an element, N a number that is used once, and T such a time.
// A command after + reads the registers that it writes, and one after = writes the whole key.
var writes = map[string][]string{
	"string": {"=set K N", "=set K N pxat T", "+incrby K N", "+append K 1"},
	"bitmap": {"+setbit K N0 1", "+setbit K N 1"},
	"json":   {`json.set K $ {"n":N}`, "+json.numincrby K $.n N"},
	"list":   {"+rpush K N N", "+lpush K N", "+lpop K", "+lset K 0 N", "+ltrim K 1 -1"},
	"stream": {"+xadd K * f N", "+xtrim K maxlen 1", "+xgroup create K gN 0"},
	"hash":   {"hset K E N E N", "hmset K E N", "hdel K E", "+hincrby K n N", "+hsetex K pxat T fields 1 E N"},
	"set":    {"sadd K E E", "sadd K E", "srem K E"},
	"zset":   {"+zadd K N E N E", "zrem K E", "+zincrby K N E"},
}

var anyType = []string{"=del K", "=unlink K", "pexpireat K T", "persist K"}

// registers is a key as clients see it: "ttl", and "value" or the elements. An absent register is "".
type registers map[string]string

func (r registers) exists() bool {
	for name, value := range r {
		if name != "ttl" && value != "" {
			return true
		}
	}
	return false
}

// modelKey knows nothing of events. It sees which registers a command has changed by reading the key.
type modelKey struct {
	database          int
	table, kind, name string
	now               registers
	// saved has the registers whose last write is bad, with their values before that run of bad writes.
	saved registers
	built map[string]bool
}

func (s *site) read(k *modelKey) registers {
	c, ctx, r := s.client(k.database), s.Context(), registers{}
	kind, err := c.Type(ctx, k.name).Result()
	switch s.must(err); kind {
	case "none":
		return r
	case "hash":
		for field, value := range c.HGetAll(ctx, k.name).Val() {
			r[field] = fmt.Sprint(value, c.HPExpireTime(ctx, k.name, field).Val())
		}
	case "set":
		for _, member := range c.SMembers(ctx, k.name).Val() {
			r[member] = "member"
		}
	case "zset":
		for _, z := range c.ZRangeWithScores(ctx, k.name, 0, -1).Val() {
			r[fmt.Sprint(z.Member)] = fmt.Sprint(z.Score)
		}
	default:
		r["value"] = c.Dump(ctx, k.name).Val()
	}
	if at := s.send(k.database, "pexpiretime "+k.name).Val(); at != int64(-1) {
		r["ttl"] = fmt.Sprint(at)
	}
	return r
}

// repaired returns the key without its bad writes.
func (k *modelKey) repaired() registers {
	r := maps.Clone(k.now)
	maps.Copy(r, k.saved)
	if maps.DeleteFunc(r, func(_, value string) bool { return value == "" }); !r.exists() {
		return registers{}
	}
	return r
}

func (k *modelKey) forget() { k.saved, k.built = registers{}, map[string]bool{} }

// note records a command that has led to a content.
func (k *modelKey) note(command string, bad bool, after registers) {
	before, names := k.now, maps.Clone(k.now)
	maps.Copy(names, after)
	for name := range names {
		saved, damaged := k.saved[name]
		switch {
		case before[name] == after[name]:
		case bad || name == "ttl" && !after.exists(): // the loss of the last element doesn't write the expiry
			if !damaged {
				k.saved[name] = before[name]
			}
		case command[0] == '+' && damaged && (saved != before[name] || k.built[name]):
			k.built[name] = true
		default:
			delete(k.saved, name)
			delete(k.built, name)
		}
	}
	created := strings.HasPrefix(command, "json.set") && !before.exists()
	whole := !bad && (command[0] == '=' || created) && !maps.Equal(before, after)
	if k.now = after; whole || !after.exists() && !k.repaired().exists() {
		k.forget()
	}
}

type model struct {
	*site
	random *rand.Rand
	keys   []*modelKey
	bad    []string // the commands that are bad in the window, in the table "in"
	number int
	story  map[*modelKey][]string
}

func nameOf(command string) string { return strings.TrimLeft(strings.Fields(command)[0], "+=") }

func newModel(s *site, seed uint64) *model {
	m := &model{site: s, random: rand.New(rand.NewPCG(seed, 0)), story: map[*modelKey][]string{}}
	m.bad = []string{"del", "pexpireat", "flushdb", "delprefix", "getset"}
	for _, kind := range slices.Sorted(maps.Keys(writes)) {
		for i, table := range []string{"in", "in", "in", "in", "in", "in", "in", "out"} {
			k := &modelKey{database: i % 2, table: table, kind: kind, now: registers{}}
			k.name = fmt.Sprint(table, ":", kind, i)
			k.forget()
			m.keys = append(m.keys, k)
		}
		for _, command := range writes[kind] {
			if m.random.IntN(3) > 0 {
				m.bad = append(m.bad, nameOf(command))
			}
		}
	}
	return m
}

func (m *model) write(count int, inWindow bool) {
	for range count {
		k := m.keys[m.random.IntN(len(m.keys))]
		from := writes[k.kind]
		if n := m.random.IntN(30); n < 6 {
			from = anyType
		} else if n == 6 && inWindow {
			from = []string{"=getset K N"} // changes the type
		}
		command := from[m.random.IntN(len(from))]
		text := placeholder.ReplaceAllStringFunc(strings.TrimLeft(command, "+="), func(letter string) string {
			m.number++
			return map[string]string{
				"K": k.name, "E": fmt.Sprint("e", m.random.IntN(4)), "N": fmt.Sprint(m.number),
				"T": fmt.Sprint(4_000_000_000_000 + m.number),
			}[letter]
		})
		err := m.send(k.database, text).Err()
		if _, refused := errors.AsType[redis.Error](err); !refused {
			m.must(err)
		}
		m.observe(k, command, text, inWindow)
	}
}

var placeholder = regexp.MustCompile(`[KENT]`)

func (m *model) observe(k *modelKey, command, text string, inWindow bool) {
	bad := inWindow && k.table == "in" && slices.Contains(m.bad, nameOf(command))
	m.story[k] = append(m.story[k], fmt.Sprintf("%s (bad: %t)", text, bad))
	k.note(command, bad, m.read(k))
}

// wipe removes many keys of database 1 within the window.
func (m *model) wipe() {
	command := []string{"flushdb", "delprefix in:s"}[m.random.IntN(2)]
	m.must(m.send(1, command).Err())
	for _, k := range m.keys {
		if k.database == 1 {
			m.observe(k, "="+command, command, true)
		}
	}
}

func (m *model) compare(when string, want func(*modelKey) registers) {
	for _, k := range m.keys {
		if got := m.read(k); !maps.Equal(got, want(k)) {
			m.Fatalf("%s: got %.80q, want %.80q after\n%s", when, got, want(k), strings.Join(m.story[k], "\n"))
		}
	}
}

// check plans, applies and reverts an undo. With a truncated log, the plan may leave keys as unknown, or lack them.
func (m *model) check(options string, truncated bool) {
	code, out := m.try("zankv-repair undo --plan undo.txt --table in --command " +
		strings.Join(m.bad, ",") + options)
	if code != 0 && code != 6 {
		m.Fatal(out)
	}
	unsure := regexp.MustCompile(`(?m)^leave .*# unsure: .*`) // TestPairs checks those
	text, left := unsure.ReplaceAllString(m.file("undo.txt"), ""), map[*modelKey]bool{}
	for _, k := range m.keys {
		line := regexp.MustCompile(`(?m)^\w+ "` + k.name + `".*`).FindString(text)
		unknown := strings.Contains(line, "isn't in the log") || line == "" && k.database == 1 && !k.now.exists() &&
			strings.Contains(out, "the plan lacks up to")
		if truncated && unknown || len(k.built) > 0 {
			left[k] = true
		}
		if !(truncated && unknown) && strings.Contains(text, `leave "`+k.name+`"`) != left[k] {
			m.Fatalf("got %q, but built on damage are %v after\n%s", line, k.built, strings.Join(m.story[k], "\n"))
		}
	}
	if (code == 6) != (len(left) > 0 || unsure.MatchString(m.file("undo.txt"))) || !strings.Contains(text, "\nput ") {
		m.Fatalf("exit code %d, and %d keys are left:\n%s", code, len(left), out)
	}
	unchanged := func(k *modelKey) registers { return k.now }
	m.compare("after undo", unchanged)
	m.apply(0)
	m.compare("after apply", func(k *modelKey) registers {
		if regexp.MustCompile(`leave "` + k.name + `".*of some elements`).MatchString(text) {
			maps.DeleteFunc(k.saved, func(name, _ string) bool { return k.built[name] })
		} else if left[k] {
			return k.now
		}
		return k.repaired()
	})
	m.run(0, "zankv-repair apply --no-confirm undo.txt.undo")
	m.compare("after the undo file", unchanged)
}

// TestModel mixes good and bad writes of every type, with each source of the past.
func TestModel(t *testing.T) {
	first := testkit.Seed(t)
	for round := range uint64(testkit.Rounds(t, 8)) {
		seed := first + round
		source := []string{"log", "truncated", "archive", "growth"}[seed%4]
		t.Run(fmt.Sprint(source, "-", seed), func(t *testing.T) {
			withSite(t, 2, func(s *site) { newModel(s, seed).play(source) })
		})
	}
}

func (m *model) play(source string) {
	m.write(250, false)
	options := ""
	switch source {
	case "truncated":
		m.dropLog()
	case "archive", "growth":
		m.backUp()
		options = " --backup backup"
	}
	m.write(80, false)
	options += " --from " + m.moment()
	m.write(80, true)
	m.wipe()
	switch source {
	case "archive":
		m.dropLog()
	case "growth":
		m.cluster.Grow(m.T, 4)
	}
	m.write(80, true)
	options += " --until " + m.moment()
	m.write(50, false)
	m.check(options, source == "truncated")
}
