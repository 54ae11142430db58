package drills

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// ledger accounts for the acknowledged writes during a failback. The application can't know when the unsent writes
// of a key arrive. So it reads the key before each write, and the ledger must be able to explain any change.
type ledger struct {
	*drill
	// takesOld and takesNew have the keys that a tool has shown, by the cluster that the operator chose for them.
	takesOld, takesNew map[name]bool
	// before are the primary's keys at the start. lapsed has those that were absent when an unsent expiry had passed.
	before map[name]state
	lapsed map[name]bool
	// files are those that a tool has named. An export must have the values in toExport, and an undo file those
	// in toUndo.
	files            map[string]bool
	toExport, toUndo []value
}

// value is a string, the value of a field, or an entry.
type value struct {
	name
	text string
}

// openLedger begins to account. listed says that the old primary's log can tell which writes it never sent.
func (d *drill) openLedger(listed bool) *ledger {
	l := &ledger{drill: d, takesOld: map[name]bool{}, takesNew: map[name]bool{}, files: map[string]bool{}}
	l.before, l.lapsed = maps.Clone(d.keys), map[name]bool{}
	for n, old := range d.unsent {
		if listed {
			l.toExport = append(l.toExport, old.beyond(n, d.shared[n])...)
		}
	}
	return l
}

// beyond returns the values of a key that none of the other states has.
func (s state) beyond(n name, others ...state) (all []value) {
	texts := func(s state) []string {
		all := slices.Clone(s.items)
		for _, f := range s.fields {
			all = append(all, f.value)
		}
		return all
	}
	for _, text := range texts(s) {
		if !slices.ContainsFunc(others, func(o state) bool { return slices.Contains(texts(o), text) }) {
			all = append(all, value{n, text})
		}
	}
	return all
}

const dumpScript = `return {redis.call('DUMP', KEYS[1]) or '', redis.call('PEXPIRETIME', KEYS[1])}`

// write is the drill's write for a key that may change by itself. It returns false if nothing was written.
func (l *ledger) write(c *cluster, n name) (written bool) {
	if _, unsent := l.unsent[n]; !unsent {
		return l.drill.write(c, n)
	}
	err := c.clients[n.db].Watch(l.ctx, func(tx *redis.Tx) error {
		got, err := tx.EvalRO(l.ctx, dumpScript, []string{n.key}).Slice()
		if err != nil || got[1] == time.Now().UnixMilli() { // the key may or may not exist in its last millisecond
			return err
		}
		l.explain(n, l.decode([]byte(got[0].(string)), max(got[1].(int64), 0)))
		l.keys[n], written = l.send(c, tx, n, l.keys[n])
		return nil
	}, n.key)
	if !l.refused(err) {
		l.must(err)
	}
	return written
}

// decode returns the state in a reply of DUMP.
func (d *drill) decode(dump []byte, expireAt int64) (s state) {
	if len(dump) == 0 {
		return s
	}
	v := sure(rdb.Decode(dump, apply.MaxPayload))(d)
	switch s.expireAt = expireAt; v.Type {
	case event.TypeString:
		s.set("", string(v.String))
	case event.TypeStream:
		for _, entry := range v.Stream.Entries {
			s.push(string(entry.Fields[1]))
		}
		s.read = -1 // without the group
		for _, group := range v.Stream.Groups {
			s.read = slices.IndexFunc(v.Stream.Entries, func(e rdb.StreamEntry) bool { return e.ID == group.Last }) + 1
			s.acked = s.read - len(group.Pending)
		}
	}
	for _, item := range v.Items {
		if v.Type == event.TypeList {
			s.push(string(item.Name))
		} else {
			s.set(string(item.Name), string(item.Value))
		}
	}
	return s
}

// explain accepts a key's content in the primary if unsent writes have made it. They may replace a write of the
// primary's clients only if the operator has chosen that.
func (l *ledger) explain(n name, got state) {
	now, trail := l.keys[n], l.trail[n]
	if end := merge(l.unsent[n], now); !got.exists() && end.expireAt != 0 && !end.exists() {
		l.lapsed[n] = true
	}
	if got.String() == now.String() {
		return
	}
	for i, old := range slices.Backward(trail) {
		next := old
		if next.written = now.written; !n.ordered() {
			next = merge(old, now)
		}
		if got.String() != next.String() {
			continue
		}
		expired := now.expireAt != 0 && !now.exists()
		// A new list or stream in place of an absent one neither drops an entry nor brings one back.
		fresh := n.ordered() && !now.exists() && len(next.beyond(n, l.shared[n])) == len(next.items)
		if l.contested(n) && !expired && !fresh {
			lost := now.beyond(n, append(slices.Clone(trail), next, l.shared[n])...)
			if !got.exists() && now.exists() { // its values may still be stored
				lost = now.beyond(n, append(slices.Clone(trail), l.shared[n])...)
			}
			if (lost != nil || n.ordered() || old.written > now.written) && !l.takesOld[n] {
				l.Fatalf("%s was %s, and is %s, which the operator hasn't chosen", n, now, got)
			}
			l.toUndo = append(l.toUndo, lost...)
		}
		l.expectSaved(n, now, got)
		l.tell("unsent writes have made %s %s", n, got)
		if l.keys[n] = next; n.ordered() && i == len(trail)-1 {
			delete(l.unsent, n)
		}
		return
	}
	l.Fatalf("%s was %s, and is %s. The unsent writes lead to %s", n, now, got, l.unsent[n])
}

// expectSaved checks rule 11 for a key that unsent writes have changed.
func (l *ledger) expectSaved(n name, was, is state) {
	if is.expireAt != 0 && (was.expireAt == 0 || is.expireAt < was.expireAt) {
		is = state{}
	}
	for _, v := range was.beyond(n, is) {
		if was.exists() && slices.Contains(l.before[n].beyond(n), v) {
			l.toUndo = append(l.toUndo, v)
		}
	}
}

// close checks that each unsent write has arrived, is superseded, or was given up by choice. It then looks for the
// values that must be in files.
func (l *ledger) close() {
	for _, n := range slices.Collect(maps.Keys(l.unsent)) {
		l.explain(n, l.read(l.primary, n))
	}
	for n, old := range l.unsent {
		if now := l.keys[n]; l.takesNew[n] || l.lapsed[n] {
			if delete(l.unsent, n); n.ordered() && now.replaced <= old.written {
				l.toUndo = append(l.toUndo, old.beyond(n, now, l.shared[n])...)
			}
		}
	}
	l.deliver()
	for n := range l.unsent {
		if l.needsChoice(n) {
			l.Fatalf("%s has lost %s, which the operator hasn't chosen", n, l.unsent[n])
		}
	}
	l.unsent = nil
	l.verify()
	var exported, undone []value
	for file := range l.files {
		if strings.HasSuffix(file, ".jsonl") {
			exported = append(exported, l.readExport(file)...)
		} else if _, err := os.Stat(file); err == nil { // an empty one is removed
			undone = append(undone, l.readUndo(file)...)
		}
	}
	for _, v := range l.toExport {
		if !slices.Contains(exported, v) {
			l.Fatalf("no export has the unsent value %s of %s", v.text, v.name)
		}
	}
	for _, v := range l.toUndo {
		if !slices.Contains(undone, v) {
			l.Fatalf("the value %s of %s was given up, and no undo file has it", v.text, v.name)
		}
	}
}

var entryID = regexp.MustCompile(`"paid","(\d+-0)"`)

func (d *drill) readExport(path string) (all []value) {
	for _, file := range sure(filepath.Glob(path + "*"))(d) {
		var parser event.Parser
		for text := range bytes.Lines(sure(os.ReadFile(file))(d)) {
			var line event.Line
			d.must(parser.Parse(text, &line))
			n := name{strings.Count(file, ".db1"), string(line.Mutation.Key)}
			all = append(all, value{n, string(line.Mutation.Value)})
			for _, e := range line.Mutation.Elements {
				all = append(all, value{n, string(e.Value)})
			}
			for _, id := range entryID.FindAllSubmatch(text, -1) {
				all = append(all, value{n, string(id[1])})
			}
		}
	}
	return all
}

// readUndo gets the entries of lists and streams as an operator does, and the other values from the put lines.
func (d *drill) readUndo(path string) (all []value) {
	for line := range strings.Lines(string(sure(os.ReadFile(path))(d))) {
		if strings.HasPrefix(line, "put ") {
			e := sure(plan.Parse(strings.TrimSpace(line)))(d)
			if n := (name{e.Database, string(e.Key)}); !strings.HasPrefix(n.key, "lock:") && !n.ordered() {
				all = append(all, d.decode(e.Dump, 0).beyond(n)...)
			}
		}
	}
	for line := range strings.Lines(d.run("zankv-repair apply " + path + " --print --json").String()) {
		var entry struct {
			DB      int
			Command []string
		}
		d.must(json.Unmarshal([]byte(line), &entry))
		all = append(all, value{name{entry.DB, entry.Command[1]}, entry.Command[len(entry.Command)-1]})
	}
	return all
}
