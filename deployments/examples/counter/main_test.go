//zankv:test system
package main

import (
	"fmt"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
)

func TestCounter(t *testing.T) {
	a, b := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1)
	pairtest.Adopt(t, a, b)
	pairtest.Adopt(t, b, a)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// meet links the clusters until both have a total.
	meet := func(want int64) {
		t.Helper()
		defer pairtest.Carry(t, a, b)()
		defer pairtest.Carry(t, b, a)()
		for _, s := range []*pairtest.Side{a, b} {
			testkit.Await(t, s.ID, func() error {
				if got, err := total(t.Context(), s.Client, "hits"); got != want {
					return fmt.Errorf("got %d and %w, want %d", got, err, want)
				}
				return nil
			})
		}
	}
	must(add(t.Context(), a.Client, a.ID, "hits", 7))
	must(add(t.Context(), b.Client, b.ID, "hits", 5))
	meet(12)
	must(a.Client.Del(t.Context(), "hits").Err())
	must(add(t.Context(), b.Client, b.ID, "hits", 1))
	meet(6) // not 1: dc-b's earlier increments are back
}
