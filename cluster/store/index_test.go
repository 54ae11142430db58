package store

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/store/index"
)

// numbered writes hashes whose field n has their number.
func (x *indexed) numbered(count int) {
	x.write(func() {
		for i := range count {
			x.field(fmt.Sprintf("a:%04d", i), "n", fmt.Sprint(i))
		}
	})
}

// tick makes a search's clock advance whenever it is read. It returns the number of readings.
func tick(s *Search, step time.Duration) *int {
	readings := new(int)
	s.Elapsed = func() time.Duration {
		*readings++
		return time.Duration(*readings) * step
	}
	return readings
}

func TestStateFormatFollowsIndexes(t *testing.T) {
	x := newIndexed(t, memEngine(t), "i SCHEMA n NUMERIC", "j SCHEMA n TAG")
	for _, dropped := range []string{"i", "j"} {
		x.write(func() { x.define(t, dropped) })
		row, _, err := x.s.engine.Get(nil, []byte{famOwn, ownState})
		must(t, err)
		// An earlier release checks the row as any other.
		if err := checkRow("state", row, stateFixed); errors.Is(err, ErrFormat) != (dropped == "i") {
			t.Errorf("after dropping %s: format %d: %v", dropped, row[0], err)
		}
	}
}

func TestSearchEndsEarly(t *testing.T) {
	x := newIndexed(t, memEngine(t), "i SCHEMA n NUMERIC")
	x.numbered(2000)
	for _, query := range []string{"*", "@n:[0 +inf]", "-@n:[5]", "@n>1 @n>2"} {
		s := x.prepare("FT.SEARCH", "i", query, "TIMEOUT", "3")
		readings := tick(s, time.Millisecond)
		if a := x.search(s); a.Outcome != index.TooSlow || a.Hits != nil || *readings > 300 {
			t.Errorf("%s without time: outcome %d after %d readings of the clock", query, a.Outcome, *readings)
		}
		s = x.prepare("FT.SEARCH", "i", query)
		s.Share.Bytes = 9 * new(index.Hit).Size()
		if a := x.search(s); a.Outcome != index.TooLarge || a.Hits != nil {
			t.Errorf("%s without room: outcome %d", query, a.Outcome)
		}
	}
}

// A query reads about as many entries as it has hits. The clock is read twice for each.
func TestSearchReadsFewEntries(t *testing.T) {
	x := newIndexed(t, memEngine(t), "i SCHEMA n NUMERIC")
	x.numbered(2000)
	for _, line := range [][]string{
		{"HIDX.FROM", "a", "WHERE", "n>=7", "LIMIT", "0", "2"},
		{"FT.SEARCH", "i", "@n>0 @n:[7 8] @n<1000"},
	} {
		s := x.prepare(line...)
		if readings, a := tick(s, 0), x.search(s); hitKeys(a.Hits) != "a:0007 a:0008" || *readings > 100 {
			t.Errorf("%s: %q after %d readings of the clock", line, hitKeys(a.Hits), *readings)
		}
	}
}

// counted counts how often a search looks up from its work, which is once in 64 KiB.
func counted(s *Search) *int {
	calls := new(int)
	s.Stop = func() error {
		*calls++
		return nil
	}
	return calls
}

func TestKeyWithManyEntriesIsCheckedOnce(t *testing.T) {
	x := newIndexed(t, memEngine(t), "i ON JSON SCHEMA $ AS n NUMERIC")
	numbers := make([]string, 5000)
	for i := range numbers {
		numbers[i] = fmt.Sprint(i)
	}
	x.write(func() { x.document("d", "["+strings.Join(numbers, ",")+"]", 0) })
	s := x.prepare("FT.SEARCH", "i", "@n>=0")
	if calls, a := counted(s), x.search(s); a.Total != 1 || *calls > 100 {
		t.Errorf("%d hits after reading about %d times 64 KiB", a.Total, *calls)
	}
}

// However large a value is, and however often a definition reads it, its entries take bounded work.
//
//zankv:test system
func TestCostlyValues(t *testing.T) {
	fields := func(source, kind string) (schema string) {
		for i := range index.MaxFields {
			schema += fmt.Sprintf(" %s AS f%d %s", source, i, kind)
		}
		return schema
	}
	var distinct []string
	for i := range 5000 {
		distinct = append(distinct, fmt.Sprint(i))
	}
	for name, c := range map[string]struct{ definition, value, query string }{
		"a huge value of tags": {"SCHEMA v AS f0 TAG", strings.Repeat(longText+",", 32<<20/257) + "z", "@f0:{z}"},
		"a million numbers": {
			"ON JSON SCHEMA $ AS f0 NUMERIC", "[" + strings.Repeat("1,", 1e6) + "2]", "@f0:[2]"},
		"many fields of a large value": {"SCHEMA" + fields("v", "TAG"), strings.Repeat("a,", 1<<18) + "z", "@f9:{z}"},
		"many fields with many tags":   {"SCHEMA" + fields("v", "TAG"), strings.Join(distinct[:1500], ","), "@f9:{7}"},
		"many paths that descend": {"ON JSON SCHEMA" + fields("$..*..*..n", "NUMERIC"),
			strings.Repeat(`{"a":`, 40) + `{"n":2}` + strings.Repeat("}", 40), "@f9:[2]"},
		"a path that repeats a value": {"ON JSON SCHEMA $[0" + strings.Repeat(",0", 69) + "] AS f0 TAG CASESENSITIVE",
			`["` + strings.Repeat("x", 1<<20) + `z"]`, "@f0:{*z}"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newIndexed(t, memEngine(t), "i "+c.definition)
			d := x.s.Indexes()[0]
			x.write(func() {
				if d.JSON {
					x.document("k", c.value, 0)
				} else {
					x.field("k", "v", c.value)
				}
			})
			if work := x.a.update.maker.takeWork(); work > keyWork+keyEntryBytes {
				t.Errorf("the entries took %d bytes of work", work)
			}
			if n := countRows(t, x.s.engine, famIndex); n != 1+len(d.Fields) {
				t.Errorf("%d rows, want the progress and one entry for each of %d fields", n, len(d.Fields))
			}
			if a := x.search(x.prepare("FT.SEARCH", "i", c.query)); a.Total != 1 {
				t.Errorf("%d hits, outcome %d; want the key", a.Total, a.Outcome)
			}
		})
	}
}

// If a path can't be followed to its end, nobody knows whether the key matches.
func TestHopelessPathFailsTheQuery(t *testing.T) {
	x := newIndexed(t, memEngine(t), "i ON JSON SCHEMA $[0"+strings.Repeat(",0", 50_000)+"] AS t TAG")
	x.write(func() { x.document("k", `["`+strings.Repeat("x", 4<<20)+`"]`, 0) })
	if a := x.search(x.prepare("FT.SEARCH", "i", "@t:{x*}")); a.Outcome != index.TooSlow {
		t.Errorf("outcome %d with %d hits, want TooSlow", a.Outcome, a.Total)
	}
}

func TestSlicesWithLargeValuesAreShort(t *testing.T) {
	x := newIndexed(t, memEngine(t), "i SCHEMA v TAG")
	x.write(func() {
		for i := range 10 {
			x.field(fmt.Sprint(i), "v", strings.Repeat("x", buildBytes))
		}
	})
	x.write(func() {
		x.define(t, "j SCHEMA v TAG")
		for i := range 5 {
			x.del(fmt.Sprint(i))
		}
	})
	more, err := x.s.Clean(1000)
	must(t, errors.Join(err, x.s.BuildIndexes(1000)))
	if !more || !x.s.BuildDue() {
		t.Errorf("after one slice each: more to clean %t, more to build %t", more, x.s.BuildDue())
	}
}

func TestIndexStatus(t *testing.T) {
	x := newIndexed(t, memEngine(t))
	x.numbered(1000)
	x.write(func() {
		x.field("a:0000", "n", "none")
		x.field("a:0001", "t", "x,y")
		x.expireAt("a:0002", x.wall)
		x.set("a:string", "1", 0)
		x.field("b", "n", "1")
		x.define(t, "i PREFIX 1 a: SCHEMA n NUMERIC t TAG")
	})
	status := func(rows int64) index.Status {
		snap := x.s.Snapshot()
		defer snap.Close()
		st, err := snap.IndexStatus("i", rows, x.wall)
		must(t, err)
		return st
	}
	for _, want := range []float64{0, 0.25, 0.5, 0.75, 0.99} {
		if st := status(0); st.Built || math.Abs(st.Progress-want) > 0.02 || st.Keys != 0 {
			t.Errorf("%+v, want a progress of %g", st, want)
		}
		must(t, x.s.BuildIndexes(250))
	}
	st := status(10_000)
	want := index.Figures{Bytes: st.Bytes, Keys: 999, Entries: 1001, Invalid: 1}
	if !st.Built || st.Progress != 1 || st.Figures != want || st.Bytes < 30*want.Entries {
		t.Errorf("%+v, want %+v", st, want)
	}
	if st := status(200); !st.Estimated || st.Keys/100 != 9 && st.Keys/100 != 10 || (st.Entries+50)/100 != 10 {
		t.Errorf("%+v, want estimates of about %+v", st, want)
	}
	x.write(func() { x.define(t, "i") })
	if st := status(10); st.Time != x.clock || len(st.Code) > 0 || len(x.entries()) > 0 {
		t.Errorf("after the deletion: %+v, and %d rows", st, len(x.entries()))
	}
}

// Entries name the documents that lack a field, so ismissing doesn't read the others.
func TestMissingFieldsOfDocumentsHaveEntries(t *testing.T) {
	x := newIndexed(t, memEngine(t), "j ON JSON SCHEMA $.a AS a TAG INDEXMISSING $.b AS b TAG")
	x.write(func() {
		x.document("has", `{"a":"","b":""}`, 0)
		x.document("lacks", `{}`, 0)
	})
	if rows := x.entries()[1:]; len(rows) != 1 || !strings.Contains(rows[0], `field 1: missing "" of "lacks"`) {
		t.Errorf("entries: %q", rows)
	}
	r := searcher{index: x.s.indexes.Load().named("j")}
	if _, planned := r.choose(x.prepare("FT.SEARCH", "j", "ismissing(@a)").Root); !planned {
		t.Error("the query checks all keys")
	}
}
