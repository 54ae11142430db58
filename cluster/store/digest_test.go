package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

// randomStore returns a store after random entries of every kind, with deletions.
func randomStore(t testing.TB, seed uint64, entries int) (*Store, *world) {
	t.Helper()
	r, w := rand.New(rand.NewPCG(seed, 0)), newWorld()
	w.replicates = true
	s := openStore(t, memEngine(t), nil)
	a := s.NewApply()
	for range entries {
		gather(t, a, w.step(r))
	}
	must(t, a.Commit())
	return s, w
}

// The digests of any ranges add up to the checksum of the store, and so do those of its keys.
func TestDigestsAddUp(t *testing.T) {
	seed := testkit.Seed(t)
	s, w := randomStore(t, seed, 500)
	snap := s.Snapshot()
	defer snap.Close()
	of := DigestOf{Watermark: s.Watermark(), Wall: s.State().Wall}
	want := checksum(t, s).Total
	if want.IsZero() {
		t.Fatal("the store is empty")
	}
	for _, count := range []int64{1, 3, 1 << 20} {
		var total Sum
		for ranged := of; ; {
			next, more, err := snap.Ahead(ranged.From, count)
			must(t, err)
			if ranged.To = nil; more {
				if bytes.Compare(next, ranged.From) <= 0 {
					t.Fatalf("%q is ahead of %q", next, ranged.From)
				}
				ranged.To = next
			}
			must(t, snap.Digests(t.Context(), ranged, func(key []byte, hash Sum) {
				if bytes.Compare(key, ranged.From) < 0 || more && bytes.Compare(key, ranged.To) >= 0 {
					t.Errorf("key %q isn't in [%q, %q)", key, ranged.From, ranged.To)
				}
				total = total.Add(hash)
			}))
			if !more {
				break
			}
			ranged.From = next
		}
		if total != want {
			t.Errorf("in ranges of %d: %s, want %s", count, total, want)
		}
	}
	var keys [][]byte
	for _, key := range slices.Concat(sortedKeys(w.keys), sortedKeys(w.tombstones), sortedKeys(w.dead)) {
		keys = append(keys, []byte(key))
	}
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	sums, err := snap.KeyDigests(t.Context(), of, keys)
	must(t, err)
	var total Sum
	for _, sum := range sums {
		total = total.Add(sum)
	}
	if total != want {
		t.Errorf("key by key: %s, want %s", total, want)
	}
}

// Since selects the keys that have a version above it.
func TestDigestsSince(t *testing.T) {
	s, w := randomStore(t, 1, 300)
	snap := s.Snapshot()
	defer snap.Close()
	middle := w.clock - 1000
	got := map[string]bool{}
	must(t, snap.Digests(t.Context(), DigestOf{Since: middle}, func(key []byte, _ Sum) { got[string(key)] = true }))
	old := 0
	for key, m := range w.keys {
		later := max(m.Version.Time, m.Floor.Time, m.ExpiryVersion.Time) > middle
		if later && !got[key] {
			t.Errorf("%q was changed later, and is missing", key)
		}
		if !later {
			old++
		}
	}
	if old == 0 || len(got) == 0 {
		t.Errorf("%d old keys, %d later ones", old, len(got))
	}
}

// The digest of a content sees each part of it, and nothing that clients don't see.
func TestContentDigest(t *testing.T) {
	names := event.Names{"", "dc-a"}
	sum := func(m event.Meta, items map[string]item) Sum {
		s := fillAll(t, names, map[string]event.Meta{"k": m}, []string{"k"}, map[string]map[string]item{"k": items})
		snap := s.Snapshot()
		defer snap.Close()
		sums, err := snap.KeyDigests(t.Context(), DigestOf{Content: true}, [][]byte{[]byte("k")})
		must(t, err)
		return sums[0]
	}
	seen := map[Sum]string{{}: "nothing"}
	distinct := func(name string, m event.Meta, items map[string]item) Sum {
		got := sum(m, items)
		if other, ok := seen[got]; ok {
			t.Errorf("%s has the digest of %s", name, other)
		}
		seen[got] = name
		return got
	}
	one, two := item{version: version(5), value: "1", score: 1}, item{version: version(5), value: "2", score: 2}
	for _, kind := range []event.Type{event.TypeHash, event.TypeSet, event.TypeZSet, event.TypeList} {
		m := event.Meta{Type: kind, Version: version(5), Generation: 7, Count: 2}
		first := distinct(fmt.Sprint(kind), m, map[string]item{"a": one, "b": two})
		distinct(fmt.Sprint(kind, " with other values"), m, map[string]item{"a": two, "b": one})
		if kind != event.TypeList { // the places of a list's items are internal
			distinct(fmt.Sprint(kind, " with another element"), m, map[string]item{"a": one, "c": two})
		}
		m.ExpireAt = 200
		distinct(fmt.Sprint(kind, " with an expiry"), m, map[string]item{"a": one, "b": two})
		m.ExpireAt, m.Version, m.Generation = 0, version(9), 8
		if sum(m, map[string]item{"a": one, "b": two}) != first {
			t.Errorf("%s: version or generation count", kind)
		}
	}
	text := event.Meta{Type: event.TypeString, Version: version(5), Value: append(make([]byte, event.SegmentBytes), 'x', 0, 0)}
	got := distinct("a string", text, nil)
	bits := event.Meta{Type: event.TypeBitmap, Version: version(5), Generation: 3, Count: event.SegmentBytes + 3}
	if sum(bits, map[string]item{"\x00\x00\x00\x01": {value: "x"}}) != got {
		t.Error("a bitmap isn't equal to the string that clients see")
	}
}
