package diff_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// Next finds the keys that changed on either side and became unequal, and compares nothing else.
func TestNext(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		stop := pairtest.Carry(t, w.A, w.B)
		for _, key := range []string{"a", "b", "c", "d"} {
			pairtest.MustSet(t, w.A, key, "1")
			pairtest.Arrives(t, w.B, key, "1")
		}
		c := open(t, w)
		if err := c.All(pairtest.Context(t), func(float64) {}); err != nil {
			t.Fatal(err)
		}
		// settles calls Next until it compares these keys only, and they are unequal. A log may show a
		// change a moment after clients see it.
		settles := func(unequal ...string) {
			t.Helper()
			testkit.Await(t, fmt.Sprintf("the unequal keys %q", unequal), func() error {
				n, err := c.Next(pairtest.Context(t))
				if err != nil {
					t.Fatal(err)
				}
				var got []string
				for _, key := range c.Unequal(0) {
					got = append(got, string(key))
				}
				if n != len(unequal) || !slices.Equal(got, unequal) {
					return fmt.Errorf("%d compared, unequal: %q", n, got)
				}
				return nil
			})
		}
		settles()
		stop()
		pairtest.MustSet(t, w.A, "a", "2")
		pairtest.MustSet(t, w.A, "e", "2")
		settles("a", "e")
		stop = pairtest.Carry(t, w.A, w.B)
		settles()
		stop()
		w.B.SetClosed(t, false)
		pairtest.MustSet(t, w.B, "b", "only in b")
		settles("b")
		if err := w.B.Client.FlushDB(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
		settles("a", "b", "c", "d", "e")
		found := 0
		err := c.Differing(pairtest.Context(t), c.Unequal(0), func(*diff.Difference) error { found++; return nil })
		if err != nil || found != 5 {
			t.Errorf("%d keys differ for good, want 5: %v", found, err)
		}
	})
}

func open(t *testing.T, w *pairtest.Pair) *diff.Recheck {
	t.Helper()
	a, err := contents.Open(pairtest.Context(t), w.A.Peer, pairtest.Namespace)
	if err != nil {
		t.Fatal(err)
	}
	b, err := contents.Open(pairtest.Context(t), w.B.Peer, pairtest.Namespace)
	if err != nil {
		t.Fatal(err)
	}
	c, err := diff.NewRecheck(pairtest.Context(t), a, b)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}
