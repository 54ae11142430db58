package app

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/test/pairtest"
)

// An apply that is interrupted again and again writes each key in the end, and leaves those alone
// that clients write meanwhile. Its undo file has what every key had before.
func TestApplyContinues(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		const keys = 300
		w := pairtest.New(t)
		w.B.SetClosed(t, false)
		for i := range keys {
			for _, s := range []*pairtest.Side{w.A, w.B} {
				do(t, s, fmt.Sprintf("rpush list:%d %s %d", i, s.ID, i))
			}
		}
		pairtest.AdoptDiffering(t, w.A, w.B)
		pairtest.AdoptDiffering(t, w.B, w.A)
		pairtest.Carry(t, w.A, w.B)
		pairtest.Carry(t, w.B, w.A)
		plan := filepath.Join(t.TempDir(), "plan")
		if r := command(t, "diff --prefer B --plan "+plan+" --a "+w.A.GRPC+" --b "+w.B.GRPC); r.code != 1 || !strings.Contains(r.stderr, fmt.Sprint(keys, " differences")) {
			t.Fatalf("%.1000s", r.stderr)
		}
		do(t, w.A, "del list:299")
		interrupted := 0
		for timeout := 20 * time.Millisecond; ; timeout = timeout * 3 / 2 {
			r := command(t, fmt.Sprintf("apply --no-confirm --timeout %s %s", timeout, plan))
			if r.code == 0 {
				break
			}
			if r.code != 5 || timeout > time.Minute {
				t.Fatalf("%+v", r)
			}
			interrupted++
		}
		if interrupted < 3 {
			t.Errorf("it was interrupted only %d times", interrupted)
		}
		for _, s := range []*pairtest.Side{w.A, w.B} {
			for i := range keys - 1 {
				if got, want := do(t, s, fmt.Sprintf("lrange list:%d 0 -1", i)), fmt.Sprintf("[dc-b %d]", i); got != want {
					t.Fatalf("%s: list:%d is %s, want %s", s.ID, i, got, want)
				}
			}
		}
		if got := do(t, w.A, "exists list:299"); got != "0" {
			t.Error("a key that a client removed since is back")
		}
		text, err := os.ReadFile(plan + ".undo")
		if err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(string(text), "\nput "); n < keys-1 {
			t.Errorf("the undo file has %d keys", n)
		}
		if r := command(t, "apply --no-confirm "+plan+".undo"); r.code != 0 {
			t.Fatalf("%+v", r)
		}
		for i := range keys - 1 {
			if got, want := do(t, w.B, fmt.Sprintf("lrange list:%d 0 -1", i)), fmt.Sprintf("[dc-a %d]", i); got != want {
				t.Fatalf("undone: list:%d is %s, want %s", i, got, want)
			}
		}
	})
}
