package app

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// The first full sync from a former standby leaves the old primary's unsent writes. Both tools can then
// choose either side.
func TestChoiceAfterReturn(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		w.B.SetClosed(t, false)
		sides := []*pairtest.Side{w.A, w.B}
		chosen := map[string]string{"here": "dc-b", "there": "dc-a", "plan-a": "dc-a", "plan-b": "dc-b"}
		for _, s := range sides {
			for key := range chosen {
				do(t, s, "rpush "+key+" "+s.ID)
			}
			do(t, s, "rpush same x")
		}
		w.A.SetClosed(t, true)
		for i, from := range sides {
			pairtest.Carry(t, from, sides[1-i])
			testkit.Eventually(t, "all keys of "+from.ID+" are held back", func() bool {
				listed := must(t, "conflicts list --json --diverged --cluster "+sides[1-i].GRPC)
				return strings.Count(listed, `"key":`) == len(chosen)+1
			})
		}
		awaitStatus(t, "--clusters "+w.A.GRPC+","+w.B.GRPC, 0, inStep(2))
		settle := "conflicts apply --no-confirm --cluster " + w.B.GRPC + " --other " + w.A.GRPC
		for _, side := range []string{"here", "there"} {
			must(t, settle+" --prefer "+side+" --key "+side)
		}
		if got := must(t, settle+" --prefer there --key same"); !strings.Contains(got, "nothing is restored for 1 key") {
			t.Error(got)
		}
		has := func(key string) {
			for _, s := range sides {
				testkit.Eventually(t, key+" in "+s.ID, func() bool {
					return do(t, s, "lrange "+key+" 0 -1") == "["+chosen[key]+"]" && rowOf(t, s, key, "--diverged") == nil
				})
			}
		}
		do(t, w.B, "rpush same y")
		chosen["same"] = "x y"
		has("same")
		has("here")
		has("there")
		plan := t.TempDir() + "/plan"
		if r := command(t, "diff --a "+w.A.GRPC+" --b "+w.B.GRPC+" --plan "+plan); r.code != 1 {
			t.Fatalf("%+v", r)
		}
		text, err := os.ReadFile(plan)
		if err == nil {
			text = regexp.MustCompile(`(?m)^[^#"\n]*"plan-a"`).ReplaceAll(text, []byte(`take A "plan-a"`))
			text = regexp.MustCompile(`(?m)^[^#"\n]*"plan-b"`).ReplaceAll(text, []byte(`take B "plan-b"`))
			err = os.WriteFile(plan, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		if r := command(t, "apply --no-confirm "+plan); r.code != 0 || !strings.Contains(r.stderr, "1 from dc-b") {
			t.Fatalf("%+v", r)
		}
		has("plan-a")
		has("plan-b")
	})
}
