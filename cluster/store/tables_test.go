package store

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
)

// tableStore is a store with its model.
type tableStore struct {
	*Store
	t testing.TB
	w *world
}

func newTableStore(t testing.TB, e engine.Engine) *tableStore {
	return &tableStore{openStore(t, e, nil), t, newWorld()}
}

func (s *tableStore) write(change func(w *world)) {
	s.w.begin()
	change(s.w)
	a := s.NewApply()
	gather(s.t, a, s.w.end())
	must(s.t, a.Commit())
}

// fill writes n keys with a prefix and values that don't compress.
func (s *tableStore) fill(prefix string, n, valueBytes int) {
	noise, value := rand.NewChaCha8([32]byte{}), make([]byte, valueBytes)
	s.write(func(w *world) {
		for i := range n {
			_, _ = noise.Read(value) // it never fails
			w.set(fmt.Sprintf("%s%07d", prefix, i), string(value), 0)
		}
	})
}

func (s *tableStore) list(q tablestats.Query, enough func() bool) tablestats.List {
	list, err := s.Tables(&q, enough)
	must(s.t, err)
	return list
}

func patient() bool { return false }

// after returns a function that has had enough after so many calls.
func after(calls int) func() bool { return func() bool { calls--; return calls < 0 } }

// TestTablePages adds up partitions of two namespaces whose lists stop at random places. Each table
// must be on one page, with the keys of all partitions.
func TestTablePages(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	letters := []string{"a", "a", "0", ";", ":", ":", "\x00", "\xff"}
	for range testkit.Rounds(t, 30) {
		want, got := map[string]int64{}, map[string]int64{}
		stores := make([]*tableStore, 4)
		for i := range stores {
			stores[i] = newTableStore(t, memEngine(t))
			stores[i].write(func(w *world) {
				for range r.IntN(40) {
					key := ""
					for range r.IntN(5) {
						key += letters[r.IntN(len(letters))]
					}
					w.set(key, "v", 0)
				}
			})
			stores[i].write(func(w *world) { w.rangeDelete("a0", "a:a") })
			for key := range stores[i].w.keys {
				if table, _, ok := strings.Cut(key, ":"); ok {
					want[fmt.Sprint(i%2, " ", table)]++
				}
			}
		}
		for q := (tablestats.Query{Limit: 1 + r.IntN(8)}); ; {
			report := tablestats.NewReport()
			for i, s := range stores {
				report.Add(&q, fmt.Sprint(i%2), &tablestats.Namespace{List: s.list(q, after(r.IntN(10)))})
			}
			text, err := json.Marshal(report)
			must(t, err)
			report = new(tablestats.Report)
			must(t, json.Unmarshal(text, report))
			for name, ns := range report.Namespaces {
				if len(ns.Tables) > q.Limit || ns.WithoutTable != nil && (q.From != "" || report.Next != "") {
					t.Fatalf("page from %q with limit %d: %s", q.From, q.Limit, text)
				}
				for _, table := range ns.Tables {
					if _, twice := got[name+" "+table.Name]; twice || table.Estimated || table.Bytes <= 0 {
						t.Fatalf("%+v, seen before: %t", table, twice)
					}
					got[name+" "+table.Name] = table.Keys
				}
			}
			if q.From = report.Next; q.From == "" {
				break
			}
		}
		if !maps.Equal(got, want) {
			t.Fatalf("got %#v, want %#v", got, want)
		}
	}
}

func TestTableEstimates(t *testing.T) { testTableEstimates(t, memEngine(t)) }

func testTableEstimates(t *testing.T, e engine.Engine) {
	s := newTableStore(t, e)
	s.fill("a:", 6000, 100)
	s.fill("b", 1100, 1)
	s.fill("c:", 3000, 400)
	s.write(func(w *world) { w.hset("d:1", "f=0") })
	must(t, e.Flush())
	// check compares the tables with "name=keys" if they are exact, and "name~thousands" otherwise.
	check := func(table string, enough func() bool, want string) tablestats.List {
		t.Helper()
		list := s.list(tablestats.Query{Table: table, Limit: 10}, enough)
		var got []string
		for _, one := range list.Tables {
			if one.Estimated {
				got = append(got, fmt.Sprintf("%s~%.0f", one.Name, float64(one.Keys)/1000))
			} else {
				got = append(got, fmt.Sprintf("%s=%d", one.Name, one.Keys))
			}
		}
		if list.WithoutTable != nil {
			got = append(got, fmt.Sprint(*list.WithoutTable, " without"))
		}
		if text := strings.Join(got, " "); text != want || list.Keys != int64(len(s.w.keys)) {
			t.Errorf("table %q: %s of %d keys, want %s of %d", table, text, list.Keys, want, len(s.w.keys))
		}
		return list
	}
	all := check("", patient, "a=6000 c=3000 d=1 1100 without").Tables
	if a, c := all[0].Bytes/6000, all[1].Bytes/3000; a < 100 || a > 150 || c < 400 || c > 450 || all[2].Bytes == 0 {
		t.Errorf("bytes: %+v", all)
	}
	const listing = 4 // questions until all tables are found
	check("", after(listing), "a~6 c~3 d=1 1100 without")
	check("", after(listing+5), "a=6000 c=3000 d=1 1100 without") // the last one follows from the sum
	check("", after(1), "a~6")
	check("a", patient, "a=6000")
	check("a", after(0), "a~6")
	check("b", patient, "")

	// Files keep the rows of deleted ranges for a while.
	s.write(func(w *world) { w.rangeDelete("c:", "c:0002900") })
	if c := check("c", patient, "c=100").Tables[0]; c.Bytes > 60_000 {
		t.Errorf("100 keys take %d bytes", c.Bytes)
	}
	s.write(func(w *world) { w.rangeDelete("a:0001900", "d") })
	check("a", after(0), "a~2")
	check("", after(1), "a=1900 d=1 0 without")
}

// A list stops within keys without a table, however many follow.
func TestTablesAmongKeysWithoutTable(t *testing.T) {
	s := newTableStore(t, memEngine(t))
	s.fill("k", stepRows+1, 1)
	if list := s.list(tablestats.Query{Limit: 1}, after(0)); list.Next != "k0001024" || list.WithoutTable != nil {
		t.Errorf("%+v", list)
	}
}
