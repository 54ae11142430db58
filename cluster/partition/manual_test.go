package partition

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/conflict"
)

var rareConflicts = []string{
	"| set, a member is added again | `SADD k x y` | `SREM k x` | `SREM k x`, `SADD k x` | x y | x y |",
	"| string and a new list | | `SET k v` | `RPUSH k a` | a | a |",
	"| bitmap and collection | | `SETBIT k 5000 1` | `HSET k f a` | f=a | f=a |",
	"| a collection that is emptied again | | `SET k v` | `SADD k x`, `SREM k x` | no key | no key |",
	"| a recreated list | `RPUSH k a` | `DEL k` | `DEL k`, `RPUSH k b` | b | b |",
}

// TestManual runs the table of concurrent writes in the manual, in both directions.
func TestManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../deployments/manual/replication.md")
	must(t, err)
	_, table, found := strings.Cut(string(page), "| type | both have |")
	if !found {
		t.Fatal("the manual has no such table")
	}
	table, _, _ = strings.Cut(table, "\n\n")
	rows := strings.Split(table, "\n")[2:]
	if len(rows) < 20 {
		t.Fatalf("%d rows", len(rows))
	}
	rows = append(rows, rareConflicts...)
	for column, policy := range []conflict.Policy{conflict.PolicyDefault, conflict.PolicyElement} {
		t.Run(fmt.Sprint("policy ", policy), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				p := &pair{t: t, policy: policy}
				p.now.Store(time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC).UnixNano())
				p.start()
				for n, row := range rows {
					cells := strings.Split(strings.Trim(row, "| "), "|")
					for i := range cells {
						cells[i] = strings.TrimSpace(cells[i])
					}
					for first := range p.sides {
						key := fmt.Sprintf("row%d-%d", n, first)
						if got, want := p.concurrently(key, slices.Clone(cells[1:4]), first), cells[4+column]; got != want {
							t.Errorf("%s: %s writes first: %s, want %s", cells[0], pairNames[first], got, want)
						}
					}
				}
			})
		})
	}
}

// concurrently runs the commands that both clusters know, those of the first, and those of the
// other. It describes the result.
func (p *pair) concurrently(key string, cells []string, first int) string {
	var out strings.Builder
	write := func(side int, cell string) {
		for i, line := range strings.Split(cell, "`") {
			if i%2 == 1 {
				p.write(&out, side, strings.Replace(line, " k ", " "+key+" ", 1))
			}
		}
	}
	for i := range cells {
		cells[i] = strings.Replace(strings.ReplaceAll(cells[i], " k`", " k `"), " k `", " "+key+"`", 1)
	}
	write(first, cells[0])
	p.cut = true
	write(first, cells[1])
	write(1-first, cells[2])
	p.heal(&out)
	if strings.Contains(out.String(), "ERR") || strings.Contains(out.String(), "WRONGTYPE") {
		p.t.Errorf("%q: %s", cells, out.String())
	}
	var content [2]string
	diverged := 0
	for i := range p.sides {
		content[i] = p.describe(i, key)
		_, open := p.sides[i].parts[0].leader().conflictRows()
		if slices.ContainsFunc(open, func(d *conflict.Diverged) bool { return string(d.Key) == key }) {
			diverged++
		}
	}
	switch {
	case diverged == 2 && content[0] != content[1]:
		return "diverges"
	case diverged == 0 && content[0] == content[1]:
		return content[0]
	}
	return fmt.Sprintf("%s and %s, recorded as diverged in %d", content[0], content[1], diverged)
}

// describe describes a key as the manual's table does.
func (p *pair) describe(i int, key string) string {
	words := func(line string) []string { return strings.Fields(strings.ReplaceAll(p.do(i, line+" "+key), `"`, "")) }
	var text string
	switch words("TYPE")[0] {
	case "none":
		return "no key"
	case "string":
		if text = words("GET")[0]; len(p.do(i, "STRLEN "+key)) > 1 {
			text = "bits"
			for _, n := range []int{5000, 5001, 9000} {
				if p.do(i, fmt.Sprintf("GETBIT %s %d", key, n)) == "1" {
					text += fmt.Sprint(" ", n)
				}
			}
		}
	case "hash":
		text = pairs(words("HGETALL"))
	case "zset":
		text = pairs(strings.Fields(strings.ReplaceAll(p.do(i, "ZRANGE "+key+" 0 -1 WITHSCORES"), `"`, "")))
	case "set":
		members := words("SMEMBERS")
		slices.Sort(members)
		text = strings.Join(members, " ")
	case "stream":
		text = p.do(i, "XRANGE "+key+" - +")
	case "list":
		text = strings.ReplaceAll(p.do(i, "LRANGE "+key+" 0 -1"), `"`, "")
	}
	if at := p.do(i, "PEXPIRETIME "+key); at != "-1" {
		text += ", expires in 9000 s"
	}
	return text
}

// pairs joins names and their values, in the order of names.
func pairs(words []string) string {
	var all []string
	for pair := range slices.Chunk(words, 2) {
		all = append(all, strings.Join(pair, "="))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}
