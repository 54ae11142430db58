package verify

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/archive/streamtest"
	"github.com/zankv/zankv/cdc/event"
)

// sorters order JSON keys as these programs do.
var sorters = map[string]func(a, b string) int{
	"jq":    strings.Compare,
	"jsonb": func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) },
}

// sortKeys sorts the keys of all objects that aren't in arrays, and adds spaces as jsonb does.
func sortKeys(text []byte, compare func(a, b string) int) []byte {
	var object map[string]json.RawMessage
	if json.Unmarshal(text, &object) != nil || object == nil {
		return text
	}
	var members []string
	for _, name := range slices.SortedFunc(maps.Keys(object), compare) {
		quoted, _ := json.Marshal(name) // a string always works
		members = append(members, string(quoted)+": "+string(sortKeys(object[name], compare)))
	}
	return []byte("{" + strings.Join(members, ", ") + "}")
}

func sortLines(lines [][]byte, compare func(a, b string) int) (sorted [][]byte) {
	for _, line := range lines {
		sorted = append(sorted, append(sortKeys(line, compare), '\n'))
	}
	return sorted
}

// Lines of all kinds are proved with sorted keys, also in Debezium's envelope.
func TestSortedKeys(t *testing.T) {
	s := streamtest.New(1).Fill(300, true)
	var envelopes [][]byte
	var parser event.Parser
	for _, line := range s.Lines() {
		var l event.Line
		if err := parser.Parse(line, &l); err != nil {
			t.Fatal(err)
		}
		l.Debezium = true
		envelopes = append(envelopes, event.AppendLine(nil, &l, parser.Names))
	}
	for name, compare := range sorters {
		for _, lines := range [][][]byte{s.Lines(), envelopes} {
			if r := check(t, sortLines(lines, compare), fromTheBeginning(s.Last().Position)); !r.OK() {
				t.Errorf("%s: %s", name, firstProblem(r))
			}
		}
	}
	first := sortLines(envelopes[:1], strings.Compare)[0]
	for _, altered := range [][2]string{{`"connector": "zankv"`, `"connector": "other"`}, {`{`, `{"op": "x", `}} {
		line := bytes.Replace(first, []byte(altered[0]), []byte(altered[1]), 1)
		if r := check(t, [][]byte{line}, Options{}); r.Verdict != Violated {
			t.Errorf("%s is %s", line, r.Verdict)
		}
	}
}

// Altered content is found with sorted keys, too. If the original order can't be found, the verdict
// says that the event isn't proved, and later events are still checked.
func TestSortedFields(t *testing.T) {
	for _, c := range []struct {
		fields          string
		intact, altered Verdict
	}{
		{"dbeac", OK, Violated},
		{"abcdefghijkl", OK, Incomplete},
		{"bacdefghijkl", Incomplete, Incomplete},
	} {
		m := event.Mutation{Op: event.OpHSet, Type: event.TypeHash, Key: []byte("h")}
		for _, name := range c.fields {
			m.Elements = append(m.Elements, event.Element{Sub: []byte{byte(name)}, Value: []byte("value")})
		}
		s := streamtest.New(1)
		m.Version = s.Event().Event.Mutations[0].Version
		m.Version = event.Version{Time: max(m.Version.Time, 1), Cluster: max(m.Version.Cluster, 1)}
		at := s.Add(&event.Event{Mutations: []event.Mutation{m}}).Stamp.Position
		n := len(s.Lines()) - 1
		s.Event()
		lines := sortLines(s.Lines(), strings.Compare)
		for _, want := range []Verdict{c.intact, c.altered} {
			r := check(t, lines, fromTheBeginning(s.Last().Position))
			p := r.Partitions[0]
			if r.Verdict != want || want != OK && p.Problem.Position != at ||
				want == Incomplete && (p.Unproved != 1 || p.Last != s.Last().Position) {
				t.Errorf("%s: %+v: %v; want %s", lines[n], p, p.Problem, want)
			}
			lines[n] = bytes.Replace(lines[n], []byte(`"a": "value"`), []byte(`"a": "other"`), 1)
		}
	}
}
