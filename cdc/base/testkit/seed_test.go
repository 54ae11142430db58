package testkit_test

import (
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
