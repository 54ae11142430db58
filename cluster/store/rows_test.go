package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

// readRows reads all rows above afterKey, in steps and mutations of about limit bytes. It encodes
// and decodes them in the logged form, as for an outside reader.
func readRows(t testing.TB, s *Store, afterKey string, limit int) (rows []event.Mutation) {
	t.Helper()
	snap := s.Snapshot()
	defer snap.Close()
	r, err := snap.Rows([]byte(afterKey))
	must(t, err)
	defer r.Close()
	r.limit = limit
	for {
		part, err := r.Next()
		if errors.Is(err, io.EOF) {
			return rows
		}
		must(t, err)
		var ev event.Event
		must(t, event.Decode(event.Append(nil, &event.Event{Time: 7, Term: 1, Mutations: part}), &ev))
		rows = append(rows, ev.Mutations...)
	}
}

// foldsTo checks that the rows fold to exactly the model's live keys above afterKey.
func foldsTo(t testing.TB, w *world, rows []event.Mutation, afterKey string) {
	t.Helper()
	var fold event.Fold
	versions := map[string]map[string]event.Version{}
	last := ""
	for i := range rows {
		m := &rows[i]
		if string(m.Key) < last || m.Op != event.OpSet && m.Whole == (string(m.Key) == last) {
			t.Fatalf("row %d is of %q, whole: %v, after %q", i, m.Key, m.Whole, last)
		}
		last = string(m.Key)
		fold.Apply(m)
		for j := range m.Elements {
			e := &m.Elements[j]
			if versions[last] == nil {
				versions[last] = map[string]event.Version{}
			}
			if e.Exists && m.Type == event.TypeZSet && e.Was != e.Score {
				t.Fatalf("%q: %q was %v, is %v", m.Key, e.Sub, e.Was, e.Score)
			}
			if e.Exists == m.Type.Undivided() && len(w.items[last]) > 0 {
				t.Fatalf("%q: %q exists: %v", m.Key, e.Sub, e.Exists)
			}
			versions[last][string(e.Sub)] = e.Prev
		}
	}
	must(t, fold.Err())
	n := 0
	for key, want := range w.keys {
		if want.Expired(w.ev.Wall) || key <= afterKey && afterKey != "" {
			continue
		}
		n++
		got, ok := fold.Get([]byte(key))
		if !ok || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("%q is %+v (%v) in the rows, want %+v", key, got, ok, want)
		}
		equalElements(t, &fold, key, &want, w.items[key], versions[key])
	}
	if n != fold.Len() {
		t.Fatalf("%d keys in the rows, want %d", fold.Len(), n)
	}
}

func equalElements(t testing.TB, fold *event.Fold, key string, m *event.Meta, want map[string]item, versions map[string]event.Version) {
	t.Helper()
	n := 0
	for e := range fold.Elements([]byte(key)) {
		n++
		version := versions[string(e.Sub)]
		if m.Type.Undivided() { // its elements share the key's version
			version = want[string(e.Sub)].version
		}
		if got := (item{version: version, value: string(e.Value), score: e.Score}); got != want[string(e.Sub)] {
			t.Fatalf("%s %q: %q is %v in the rows, want %v", m.Type, key, e.Sub, got, want[string(e.Sub)])
		}
	}
	if m.Type.HasElements() && n != len(want) {
		t.Fatalf("%s %q: %d elements in the rows, want %d", m.Type, key, n, len(want))
	}
}

// TestRowsFoldToTheState reads random stores as rows, in small and large pieces, from the beginning
// and from any key.
func TestRowsFoldToTheState(t *testing.T) {
	for seed := range testkit.Seeds(t, 15) {
		r := rand.New(rand.NewPCG(seed, 3))
		w := newWorld()
		w.replicates = seed%2 == 1
		s := openStore(t, memEngine(t), nil)
		a := s.NewApply()
		for range 60 {
			for range 1 + r.IntN(4) {
				gather(t, a, w.step(r))
			}
			must(t, a.Commit())
			limit := []int{1, 100, 1000, rowsBytes}[r.IntN(4)]
			foldsTo(t, w, readRows(t, s, "", limit), "")
			if keys := sortedKeys(w.keys); len(keys) > 0 {
				after := keys[r.IntN(len(keys))]
				foldsTo(t, w, readRows(t, s, after, limit), after)
			}
		}
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

// TestRowsOfLargeCollections: only its own content determines where a collection is split, not the
// rows before it. No step is larger than two pieces and one element.
//
//zankv:test system
func TestRowsOfLargeCollections(t *testing.T) {
	w, s := newWorld(), openStore(t, memEngine(t), nil)
	a := s.NewApply()
	for i, op := range []event.Op{event.OpHSet, event.OpSAdd, event.OpZAdd, event.OpRPush, event.OpBits, event.OpXSet} {
		w.begin()
		m, all := w.change(op, fmt.Sprint("large", i), true)
		for j := range 3000 {
			e := event.Element{Sub: fmt.Appendf(nil, "%0100d", j), Value: bytes.Repeat([]byte{1}, 200)}
			switch op {
			case event.OpZAdd:
				e.Value, e.Score = nil, float64(-j)
			case event.OpSAdd:
				e.Value = nil
			case event.OpXSet:
				e.Sub, e.Value = append([]byte("r"), e.Sub...), event.AppendRowString(nil, e.Value)
			case event.OpBits:
				e.Sub = binary.BigEndian.AppendUint32(nil, uint32(j))
			}
			w.element(&m, all, e)
		}
		w.finish(m, all, len(all))
		gather(t, a, w.end())
		must(t, a.Commit())
	}
	all := readRows(t, s, "", rowsBytes)
	foldsTo(t, w, all, "")
	if len(all) < 10 {
		t.Fatalf("%d rows: nothing was cut", len(all))
	}
	rest := readRows(t, s, "large2", rowsBytes)
	from := slices.IndexFunc(all, func(m event.Mutation) bool { return string(m.Key) > "large2" })
	if fmt.Sprint(rest) != fmt.Sprint(all[from:]) {
		t.Error("cut otherwise when the reading began with another key")
	}
	for i := range all {
		if n := len(event.Append(nil, &event.Event{Mutations: all[i : i+1]})); n > rowsBytes+1000 {
			t.Errorf("%q: a mutation of %d bytes", all[i].Key, n)
		}
	}
}

// TestRowsUntil reads a range of keys. The other keys are counted as omitted, so that a reader can
// tell whether rows are missing.
func TestRowsUntil(t *testing.T) {
	w, s := newWorld(), openStore(t, memEngine(t), nil)
	a, r := s.NewApply(), rand.New(rand.NewPCG(1, 1))
	for range 200 {
		gather(t, a, w.step(r))
	}
	must(t, a.Commit())
	all := readRows(t, s, "", rowsBytes)
	keys := sortedKeys(w.keys)
	for range 50 {
		after, before := keys[r.IntN(len(keys))], keys[r.IntN(len(keys))]
		snap := s.Snapshot()
		rows, err := snap.Rows([]byte(after))
		must(t, err)
		rows.Until([]byte(before))
		rows.limit = 100
		var got []string
		returned := map[string]bool{}
		for {
			some, err := rows.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			must(t, err)
			for i := range some {
				got = append(got, fmt.Sprint(some[i]))
				returned[string(some[i].Key)] = true
			}
		}
		var want []string
		for i := range all {
			if key := string(all[i].Key); key > after && key < before {
				want = append(want, fmt.Sprint(all[i]))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("after %q, before %q: %d rows, want %d", after, before, len(got), len(want))
		}
		if n := int64(rows.Omitted()) + int64(len(returned)); n != rows.State().Keys {
			t.Errorf("after %q, before %q: %d keys are accounted for, the state counts %d", after, before, n, rows.State().Keys)
		}
		rows.Close()
		snap.Close()
	}
}

// TestRowsRefuseWhatDoesNotAgree: a count that differs from the number of elements is reported as
// damage.
func TestRowsRefuseWhatDoesNotAgree(t *testing.T) {
	e, w := memEngine(t), newWorld()
	s := openStore(t, e, nil)
	a := s.NewApply()
	w.begin()
	m, all := w.change(event.OpHSet, "h", true)
	w.element(&m, all, event.Element{Sub: []byte("f"), Value: []byte("v")})
	w.finish(m, all, 2)
	gather(t, a, w.end())
	must(t, a.Commit())
	snap := s.Snapshot()
	defer snap.Close()
	r, err := snap.Rows(nil)
	must(t, err)
	defer r.Close()
	if rows, err := r.Next(); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("%v, %v; want ErrCorrupt", rows, err)
	}
}
