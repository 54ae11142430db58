package testkit_test

import (
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func TestNew(t *testing.T) {
	t.Setenv("ZANKV_SEED", "")
	if a, b := testkit.Seed(t), testkit.Seed(t); a != b {
		t.Errorf("two runs got the seeds %d and %d: want the same", a, b)
	}
	t.Setenv("ZANKV_SEED", "17")
	if got := testkit.Seed(t); got != 17 {
		t.Errorf("ZANKV_SEED=17 gave %d", got)
	}
	t.Setenv("ZANKV_SEED", "random")
	if a, b := testkit.Seed(t), testkit.Seed(t); a == b {
		t.Errorf("ZANKV_SEED=random gave %d twice", a)
	}
}

func TestSeeds(t *testing.T) {
	t.Setenv("ZANKV_EFFORT", "2")
	for seed, want := range map[string][]uint64{"": {0, 1, 2, 3}, "17": {17, 18, 19, 20}} {
		t.Setenv("ZANKV_SEED", seed)
		if got := slices.Collect(testkit.Seeds(t, 2)); !slices.Equal(got, want) {
			t.Errorf("ZANKV_SEED=%q: got %v, want %v", seed, got, want)
		}
	}
}
