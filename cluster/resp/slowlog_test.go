package resp

import (
	"bytes"
	"slices"
	"testing"
)

// A full log reuses the memory of its oldest entry. That changes neither the entries that stay nor those that
// a client has got.
func TestSlowlogReusesMemory(t *testing.T) {
	var l slowlog
	add := func(line string) { l.add(slowEntry{}, bytes.Fields([]byte(line)), 2) }
	lines := func(entries []slowEntry) (all [][]string) {
		for _, e := range entries {
			all = append(all, e.args.words())
		}
		return all
	}
	add("mset a 1 b 2")
	add("get first")
	got := l.latest(2, &session{})
	add("del c")
	if want := [][]string{{"get", "first"}, {"mset", "a", "1", "b", "2"}}; !slices.EqualFunc(lines(got), want, slices.Equal) {
		t.Errorf("the client has %q, want %q", lines(got), want)
	}
	if got, want := lines(l.latest(3, &session{})), [][]string{{"del", "c"}, {"get", "first"}}; !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("the log has %q, want %q", got, want)
	}
	line := bytes.Fields([]byte("set key value"))
	if n := testing.AllocsPerRun(1000, func() { l.add(slowEntry{}, line, 128) }); n > 0 {
		t.Errorf("%v allocations for an entry", n)
	}
}
