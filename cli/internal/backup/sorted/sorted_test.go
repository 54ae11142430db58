package sorted

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// Records of many runs come back in order, merged by key, in any range.
func TestSorted(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	for _, n := range []int{0, 1, 20_000} {
		w := NewWriter(t.TempDir())
		w.most = 20_000
		want := map[string]string{}
		for i := range n {
			key, value := fmt.Sprint(r.IntN(2*n)), fmt.Sprintf("%d,%0*d;", i, r.IntN(20), 0)
			want[key] += value
			if err := w.Add([]byte(key), []byte(value)); err != nil {
				t.Fatal(err)
			}
		}
		f, err := w.Finish(func(older, newer []byte) []byte { return append(older, newer...) })
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if f.Count() != int64(len(want)) {
			t.Errorf("%d records, want %d", f.Count(), len(want))
		}
		keys := slices.Sorted(maps.Keys(want))
		for range 50 {
			from, to := fmt.Sprint(r.IntN(2*n+1)), fmt.Sprint(r.IntN(2*n+1))
			var end []byte
			if r.IntN(3) > 0 {
				end = []byte(to)
			}
			left, _ := slices.BinarySearch(keys, from)
			right := len(keys)
			if end != nil {
				right, _ = slices.BinarySearch(keys, to)
			}
			expected := keys[min(left, right):right]
			err := f.Range([]byte(from), end, func(key, value []byte) (bool, error) {
				if len(expected) == 0 || string(key) != expected[0] || string(value) != want[string(key)] {
					t.Fatalf("[%s, %s): got %s = %s, want %.3q", from, end, key, value, expected)
				}
				expected = expected[1:]
				return true, nil
			})
			if err != nil || len(expected) > 0 {
				t.Fatalf("[%s, %s): %d are missing, %v", from, end, len(expected), err)
			}
		}
	}
}

// The values of a key come back in the order in which they were added, also if they fill several runs
// and several blocks of a run. Remove leaves no file.
func TestEach(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	w := NewWriter(dir)
	w.most = 10 * blockBytes
	keys, want := []string{"a", "a\x00", "b"}, map[string][]string{"none": nil}
	for i := range 2000 {
		key, value := keys[i%len(keys)], fmt.Sprintf("%01000d", i)
		want[key] = append(want[key], value)
		if err := w.Add([]byte(key), []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	if len(w.runs) < 2 {
		t.Errorf("only %d runs are on disk", len(w.runs))
	}
	for key := range want {
		var got []string
		err := w.Each([]byte(key), func(value []byte) error {
			got = append(got, string(value))
			return nil
		})
		if err != nil || !slices.Equal(got, want[key]) {
			t.Errorf("%q: %d values, want %d in order: %v", key, len(got), len(want[key]), err)
		}
	}
	if err := w.Remove(); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v, %v", left, err)
	}
}
