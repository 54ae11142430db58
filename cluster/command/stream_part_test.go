package command_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/commandtest"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// TestRestoreParts restores a stream in parts. A part that doesn't follow, or that has rows which no
// command writes, changes nothing.
func TestRestoreParts(t *testing.T) {
	e := commandtest.NewExecutor(func() int64 { return 1000 }, func(problem string) { t.Error(problem) })
	do := func(line string, args ...[]byte) string {
		t.Helper()
		return string(e.Do(append(commandtest.Words(line), args...)...))
	}
	stream := rdb.Stream{Last: event.StreamID{Ms: 9}, First: event.StreamID{Ms: 1}, Added: 12}
	for ms := range uint64(5) {
		stream.Entries = append(stream.Entries, rdb.StreamEntry{ID: event.StreamID{Ms: ms + 1}, Fields: [][]byte{[]byte("f"), []byte("v")}})
	}
	first := stream.Entries[0].ID
	stream.Groups = []rdb.StreamGroup{{Name: []byte("g"), Last: first, Read: 1, Pending: []rdb.StreamPending{{ID: first, Time: 5, Count: 7}},
		Consumers: []rdb.StreamConsumer{{Name: []byte("ann"), Seen: 5, Active: 5, Pending: []event.StreamID{first}}}}}
	state, rows, _ := stream.Rows()
	part := func(before int, rows ...event.Element) []byte {
		w := rdb.BeginRows(nil, event.TypeStream, uint64(before), state, uint64(len(rows)))
		for _, r := range rows {
			w.String(r.Sub)
			w.String(r.Value)
		}
		return w.End()
	}
	if got := do("restore s 0", part(0, rows[:3]...)); got != "+OK\r\n" {
		t.Fatalf("the first part: %q", got)
	}
	row := func(name string, texts ...string) event.Element {
		one := event.Element{Sub: []byte(name)}
		for _, text := range texts {
			one.Value = event.AppendRowString(one.Value, text)
		}
		return one
	}
	half := slices.Clone(rows[3:])
	half[0].Value = event.AppendRowString(nil, "field")
	for what, payload := range map[string][]byte{
		"a gap":                     part(4, rows[4:]...),
		"a repeated part":           part(1, rows[1:]...),
		"rows below those there":    part(3, rows[2:]...),
		"rows in another order":     part(3, rows[4], rows[3]),
		"a row twice":               part(3, rows[3], rows[3]),
		"a field without a value":   part(3, half...),
		"an unknown row":            part(3, row("x", "1")),
		"a row without a name":      part(3, row("", "1")),
		"a group with words":        part(3, row("gx", "0-0", "many", "0", "0-0")),
		"a group without a state":   part(3, row("gx", "0-0")),
		"no rows":                   part(3),
		"a damaged string in a row": part(3, event.Element{Sub: []byte("o"), Value: []byte{9}}),
	} {
		if got := do("restore s 0", payload); !strings.HasPrefix(got, "-ERR ") {
			t.Errorf("%s: %q", what, got)
		}
	}
	if got := do("restore nosuch 0", part(3, rows[3:]...)); !strings.HasPrefix(got, "-ERR the payload continues") {
		t.Errorf("a part of an absent key: %q", got)
	}
	if got := do("restore s 0", part(3, rows[3:]...)); got != "+OK\r\n" {
		t.Fatalf("the last part: %q", got)
	}
	w, out, err := rdb.BeginStream(nil, state)
	for _, r := range rows {
		if err == nil {
			err = out.Row(r.Sub, r.Value)
		}
	}
	if err != nil || out.End() != nil {
		t.Fatal(err)
	}
	if got := do("dump s"); !bytes.Contains([]byte(got), w.End()) {
		t.Errorf("%q", got)
	}
}
