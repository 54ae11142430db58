package conformance

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// patternBytes are the bytes of names: the ends of the byte order, and all that mean something in a pattern or a key.
const patternBytes = "aab\x00\x00\xff\xff\xfe*?[]\\^-{}"

// scanned is something to scan. In its command lines, % stands for a name or a cursor.
type scanned struct {
	add, remove, scan string
	// table means that scan is ZanKV's own, with text cursors. Redis is asked for the keys of the table t.
	table bool
}

var scannedKinds = []scanned{
	{add: "set % v", remove: "del %", scan: "scan %"},
	{add: "hset k % v", remove: "hdel k %", scan: "hscan k %"},
	{add: "sadd k %", remove: "srem k %", scan: "sscan k %"},
	{add: "zadd k 1 %", remove: "zrem k %", scan: "zscan k %"},
	{add: "set t:% v", remove: "del t:%", scan: "advscan t:% kv", table: true},
	{add: "set t:% v", remove: "del t:%", scan: "advrevscan t:% kv", table: true},
}

// RunPatterns compares scans with random patterns, while names come and go between the pages. scripts says that
// our server lets scripts call SCAN.
func RunPatterns(t *testing.T, ours, oracle Target, scripts bool, seed uint64) {
	r := &patternRun{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, ours: ours, oracle: oracle}
	for _, r.kind = range scannedKinds {
		r.write("flushdb", "")
		r.names = r.names[:0]
		for range 80 {
			r.names = append(r.names, r.name())
			r.write(r.kind.add, r.names[len(r.names)-1])
		}
		ways := []func([][]byte) node{r.plain}
		if !r.kind.table {
			ways = append(ways, r.inTransaction)
			if scripts || r.kind.scan != "scan %" {
				ways = append(ways, r.inScript)
			}
		}
		for i := range 60 {
			r.compare(r.pattern(), ways[i%len(ways)])
		}
	}
}

type patternRun struct {
	*rand.Rand
	t            *testing.T
	ours, oracle Target
	kind         scanned
	names        []string // those that may exist
}

func (r *patternRun) anyByte() string { return patternBytes[r.IntN(len(patternBytes)):][:1] }

func (r *patternRun) name() string {
	name := []string{"", "", "", "\xff", "{a}", "{\xff}", "{}"}[r.IntN(7)]
	for n := r.IntN(4); n > 0 || name == "" && r.kind.table; n-- {
		name += r.anyByte()
	}
	return name
}

// pattern spells the beginning of a name in random ways. A byte that stays as it is may be special.
func (r *patternRun) pattern() (pattern string) {
	name := r.names[r.IntN(len(r.names))]
	for i := range min(len(name), r.IntN(6)) {
		b, other := name[i:i+1], r.anyByte()
		pattern += []string{
			b, b, b, b, b, `\` + b, `\` + b, "[" + b + "]", `[\` + b + "]",
			"[" + other + b + "]", "[^" + other + "]", "[" + b + "-" + other + "]", "?", "*",
		}[r.IntN(14)]
	}
	return pattern + []string{"*", "*", "*", "*", "", "?*", "*" + r.anyByte(), `\`, "["}[r.IntN(9)]
}

func fillIn(line, with string, more ...string) (args [][]byte) {
	for word := range strings.FieldsSeq(line) {
		args = append(args, []byte(strings.Replace(word, "%", with, 1)))
	}
	for _, word := range more {
		args = append(args, []byte(word))
	}
	return args
}

func (r *patternRun) write(line, name string) {
	args := fillIn(line, name)
	if got, want := r.ours.Do(args...), r.oracle.Do(args...); string(got) != string(want) {
		r.t.Fatalf("%q: %q, and Redis says %q", args, got, want)
	}
}

func (r *patternRun) plain(args [][]byte) node {
	reply, _ := parseReply(r.ours.Do(args...))
	return reply
}

func (r *patternRun) inScript(args [][]byte) node {
	return r.plain(append(fillIn("eval % 1 k", "return redis.call(unpack(ARGV))"), args...))
}

func (r *patternRun) inTransaction(args [][]byte) node {
	r.ours.Do([]byte("multi"))
	r.ours.Do(args...)
	reply := r.plain(fillIn("exec", ""))
	if len(reply.parts) == 1 {
		return reply.parts[0]
	}
	return reply
}

// namesOf returns the names in a page, without values and scores.
func (r *patternRun) namesOf(page node) (names []string) {
	if len(page.parts) != 2 {
		r.t.Fatalf("%s: a page is %s", r.kind.scan, page)
	}
	pairs := r.kind.scan[0] == 'h' || r.kind.scan[0] == 'z'
	for i, part := range page.parts[1].parts {
		if !pairs || i%2 == 0 {
			names = append(names, part.text)
		}
	}
	return names
}

// matching returns the names that Redis finds at the moment.
func (r *patternRun) matching(pattern string) map[string]bool {
	line, table := r.kind.scan, ""
	if r.kind.table {
		line, table = "scan %", "t:"
	}
	found := map[string]bool{}
	for cursor := "0"; ; {
		page, _ := parseReply(r.oracle.Do(fillIn(line, cursor, "MATCH", table+pattern, "COUNT", "1000")...))
		for _, name := range r.namesOf(page) {
			found[name[len(table):]] = true
		}
		if cursor = page.parts[0].text; cursor == "0" {
			return found
		}
	}
}

// compare runs one scan. Each page may only have names that Redis finds at that moment, and no name twice. In the end,
// all names must have come that Redis has found at each page.
func (r *patternRun) compare(pattern string, send func([][]byte) node) {
	end := "0"
	if r.kind.table {
		end = ""
	}
	missing, seen, count := r.matching(pattern), map[string]bool{}, strconv.Itoa(1+r.IntN(8))
	for cursor, pages := end, 0; pages == 0 || cursor != end; pages++ {
		if pages > 1000 {
			r.t.Fatalf("%s MATCH %q: no end", r.kind.scan, pattern)
		}
		page, present := send(fillIn(r.kind.scan, cursor, "MATCH", pattern, "COUNT", count)), r.matching(pattern)
		for _, name := range r.namesOf(page) {
			if !present[name] || seen[name] {
				r.t.Fatalf("%s MATCH %q: got %q. Redis has it: %v; it came before: %v",
					r.kind.scan, pattern, name, present[name], seen[name])
			}
			seen[name] = true
		}
		maps.DeleteFunc(missing, func(name string, _ bool) bool { return seen[name] || !present[name] })
		cursor = page.parts[0].text
		r.write([]string{r.kind.add, r.kind.add, r.kind.remove}[r.IntN(3)], r.names[r.IntN(len(r.names))])
	}
	if len(missing) > 0 {
		r.t.Fatalf("%s MATCH %q COUNT %s misses %q", r.kind.scan, pattern, count, slices.Sorted(maps.Keys(missing)))
	}
}
