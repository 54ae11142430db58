package costs

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// entry is a line of a table in testdata; commands.txt explains them.
type entry struct{ growth, line string }

func readTable(t *testing.T, name string) (all []entry) {
	text, err := os.ReadFile("testdata/" + name)
	must(t, err)
	for line := range strings.Lines(string(text)) {
		growth, commands, _ := strings.Cut(strings.TrimSpace(line), " ")
		if growth == "" || growth == "//" {
			continue
		}
		for one := range strings.SplitSeq(commands, " | ") {
			all = append(all, entry{growth, strings.TrimSpace(one)})
		}
	}
	return all
}

var copied = regexp.MustCompile(`~(\w+)`)

// withCopy makes the copy that a line asks for, and returns the line with its name.
func (d *node) withCopy(t *testing.T, line string) string {
	if source := copied.FindStringSubmatch(line); source != nil {
		d.do(t, "COPY "+source[1]+" copy REPLACE", 0)
	}
	return copied.ReplaceAllString(line, "copy")
}

// cost returns the rows of one call, on average. next numbers the calls.
func (d *node) cost(t *testing.T, e entry, next *int) int64 {
	calls, line := 10, d.withCopy(t, e.line)
	if e.growth != "flat" || line != e.line {
		calls = 1
	}
	before := d.meter.rows()
	for range calls {
		*next++
		d.do(t, line, d.n/2+*next%(d.n/4))
	}
	return (d.meter.rows() - before) / int64(calls)
}

// compare runs the entries on two nodes, of which the second has more data or churn. It forgives slack rows.
func compare(t *testing.T, small, large *node, entries []entry, slack int64) {
	next := 0
	for _, e := range entries {
		if e.growth == "setup" {
			small.do(t, e.line, 0)
			large.do(t, e.line, 0)
			continue
		}
		less, more := small.cost(t, e, &next), large.cost(t, e, &next)
		most := map[string]int64{"flat": 2, "linear": 15, "costlier": 15}[e.growth]*less + slack
		// The first slow calls ask for a ranking, which is built in the background.
		for began := time.Now(); more > most && e.growth == "flat" && time.Since(began) < testkit.Patience/60; {
			more = large.cost(t, e, &next)
		}
		if t.Logf("%8d %8d  %s", less, more, e.line); more > most {
			t.Errorf("%s: %d rows, and %d on the larger node: want %s", e.line, less, more, e.growth)
		}
	}
}

// load gives the node a key of each type, as commands.txt lists them.
func (d *node) load(t *testing.T) *node {
	const page = 1000
	for from := 0; from < d.n; from += page {
		for command, each := range map[string]string{
			"HSET hash": "m@ #", "HSET timed": "m@ #", "RPUSH list": "m@", "SADD set": "m@", "ZADD zset": "# m@",
			"ZADD lex": "0 m@", "GEOADD geo": "1.@e1 1.@e1 m@", "MSET": "t:k@ 1", "PFADD hll": "#",
		} {
			d.batch(t, command, each, from, from+page)
		}
		d.batch(t, "HEXPIRE timed 9000 FIELDS 1000", "m@", from, from+page)
		d.do(t, `EVAL "for i = # + 1, # + 1000 do redis.call('XADD', KEYS[1], i, 'f', i) end" 1 stream`, from)
	}
	d.do(t, "SET string "+strings.Repeat("x", 16*d.n), 0)
	d.do(t, `JSON.SET json $ {"n":1,"s":"x","b":true,"a":[1],"o":{"p":1},"big":"`+strings.Repeat("x", 16*d.n)+`"}`, 0)
	return d
}

//zankv:test release
func TestGrowthWithSize(t *testing.T) {
	const randomDraws = 300 // each reads part of a block
	compare(t, startNode(t, 7000).load(t), startNode(t, 70_000).load(t), readTable(t, "commands.txt"), randomDraws)
}

// A pool of workers meets a set that nobody has drawn from. One walk ranks it, which the meter leaves out.
func TestFirstPopsShareOneWalk(t *testing.T) {
	const workers, blockRows = 50, 64
	d := startNode(t, 70_000)
	for from := 0; from < d.n; from += 1000 {
		d.batch(t, "SADD set", "m@", from, from+1000)
	}
	before := d.meter.rows()
	d.do(t, fmt.Sprintf(`EVAL "for i = 1, %d do redis.call('SPOP', KEYS[1]) end" 1 set`, workers), 0)
	if rows := d.meter.rows() - before; rows > 2*workers*blockRows {
		t.Errorf("%d pops took %d rows", workers, rows)
	}
}

// churn inserts n elements into each key, and removes all but the last thousand.
func (d *node) churn(t *testing.T) *node {
	const page = 1000
	for from := 0; from < d.n; from += page {
		d.batch(t, "RPUSH queue", "m@", from, from+page)
		d.batch(t, "SADD set", "m@", from, from+page)
		d.batch(t, "ZADD window", "# m@", from, from+page)
		if from > 0 {
			d.do(t, "LPOP queue 1000", 0)
			d.batch(t, "SREM set", "m@", from-page, from)
			d.do(t, "ZREMRANGEBYSCORE window -inf (#", from)
		}
	}
	return d
}

//zankv:test release
func TestGrowthWithChurn(t *testing.T) {
	const tolerated = 2 * 8 * 1000 // the store walks over eight deleted rows for each element, and SINTER walks twice
	compare(t, startNode(t, 1000).churn(t), startNode(t, 500_000).churn(t), readTable(t, "churn.txt"), tolerated)
}

func TestEveryCommandHasAnEntry(t *testing.T) {
	var names []string
	for _, e := range readTable(t, "commands.txt") {
		if words := strings.Fields(strings.ToLower(e.line)); e.growth != "setup" {
			names = append(names, words[0], strings.Join(words[:min(2, len(words))], "|"))
		}
	}
	for _, spec := range command.All() {
		if spec.Name == "script" || spec.Name == "function" { // they touch no key
			continue
		}
		for _, s := range append([]*command.Spec{spec}, spec.Subcommands...) {
			if s.Run != nil && !slices.Contains(names, s.Name) {
				t.Errorf("%s has no entry in testdata/commands.txt", s.Name)
			}
		}
	}
}

func TestManualListsWhatIsCostlier(t *testing.T) {
	page, err := os.ReadFile("../../../deployments/manual/redis.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Costs\n")
	section, _, _ = strings.Cut(section, "\n## ")
	all := slices.Concat(readTable(t, "commands.txt"), readTable(t, "waits.txt"), readTable(t, "logged.txt"))
	for _, e := range all {
		name, _, _ := strings.Cut(e.line, " ")
		if strings.HasPrefix(name, "JSON.") {
			name = "JSON.*"
		}
		listed := e.growth == "costlier" || e.growth == "holds" || e.growth == "rewrites"
		if listed && !regexp.MustCompile("`"+regexp.QuoteMeta(name)+"[` ]").MatchString(section) {
			t.Errorf("the table of costs in redis.md lacks %s", name)
		}
	}
}
