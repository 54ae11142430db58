package app

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/pairtest/realpair"
)

// differing are commands that two clusters run with their own ID and number N. They leave a key of
// each type that differs, one that differs only in its expiry, and one only in its version.
var differing = []string{
	"set s:1 from-ID", "hset h:1 name from-ID", "sadd set:1 from-ID", "zadd z:1 1 from-ID", "rpush l:1 from-ID", "setbit b:1 7N 1", "set e:1 same pxat 19N7710813571", "set v:1 same",
}

// differ returns two clusters that replicate in both directions and differ in 10 keys. One of these
// has bytes that would break a line.
func differ(t *testing.T) (w *pairtest.Pair, between string) {
	t.Helper()
	w = pairtest.New(t)
	w.B.SetClosed(t, false)
	for i, s := range []*pairtest.Side{w.A, w.B} {
		for _, row := range differing {
			do(t, s, strings.NewReplacer("ID", s.ID, "N", fmt.Sprint(i)).Replace(row))
		}
	}
	pairtest.MustSet(t, w.A, strange, strange)
	do(t, w.B, "set only-b 1")
	pairtest.AdoptDiffering(t, w.A, w.B)
	pairtest.AdoptDiffering(t, w.B, w.A)
	pairtest.Carry(t, w.A, w.B)
	pairtest.Carry(t, w.B, w.A)
	return w, " --a " + w.A.GRPC + " --b " + w.B.GRPC
}

const strange = "\x00\n# \"take A\" \xff\u202e\\"

// A plan makes two clusters equal, and its undo file brings back what was overwritten.
func TestDiffAndApply(t *testing.T) {
	t.Parallel()
	realpair.Use(t)
	w, between := differ(t)
	plan := filepath.Join(t.TempDir(), "plan.txt")
	r := command(t, "diff --prefer A --prefer /list=B --prefer v=leave --plan "+plan+between)
	if r.code != 1 || strings.Count(r.stdout, "\n") != 10 || !strings.Contains(r.stderr, "10 differences") {
		t.Fatalf("%+v", r)
	}
	if r := command(t, "diff --plan "+plan+between); r.code != 6 || !strings.Contains(r.stderr, "exists") {
		t.Errorf("a plan was replaced: %+v", r)
	}
	do(t, w.A, "set s:1 later") // since the plan was made
	if r := command(t, "apply "+plan); r.code != 2 || !strings.Contains(r.stderr, "--no-confirm") {
		t.Errorf("it didn't ask: %+v", r)
	}
	r = command(t, "apply --no-confirm --json "+plan)
	if r.code != 0 || !strings.Contains(r.stdout, `"written":8`) {
		t.Fatalf("%+v", r)
	}
	if r := command(t, "apply --no-confirm "+plan); r.code != 6 || !strings.Contains(r.stderr, "already applied") {
		t.Errorf("%+v", r)
	}
	r = command(t, "diff --json"+between)
	var left struct{ Key string }
	if err := json.Unmarshal([]byte(r.stdout), &left); err != nil || r.code != 1 || left.Key != "v:1" || r.stderr != "" {
		t.Errorf("only v:1 should differ: %+v", r)
	}
	for _, s := range []*pairtest.Side{w.A, w.B} {
		if got, err := s.Client.Get(t.Context(), strange).Result(); err != nil || got != strange {
			t.Errorf("%s: %q, %v", s.ID, got, err)
		}
		for words, want := range map[string]string{"hget h:1 name": "from-dc-a", "lrange l:1 0 -1": "[from-dc-b]", "exists only-b": "0", "get s:1": "later"} {
			if got := do(t, s, words); got != want {
				t.Errorf("%s: %s: %s, want %s", s.ID, words, got, want)
			}
		}
	}

	r = command(t, "apply --no-confirm --json "+plan+".undo")
	if r.code != 0 || !strings.Contains(r.stdout, `"written":8`) {
		t.Fatalf("%+v", r)
	}
	for _, s := range []*pairtest.Side{w.A, w.B} {
		for words, want := range map[string]string{"hget h:1 name": "from-dc-b", "lrange l:1 0 -1": "[from-dc-a]", "get only-b": "1", "dbsize": "9"} {
			if got := do(t, s, words); got != want {
				t.Errorf("undone: %s: %s: %s, want %s", s.ID, words, got, want)
			}
		}
	}
}

// A mistake in an edited plan is found before anything is written.
func TestBadPlan(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                       "isn't a plan",
		"zankv-plan 1\n":         "unexpected EOF",
		"take C \"k\" none none": "line 5: \"take C\"",
		"take A \"k none none":   "line 5: a quote isn't closed",
		"take A \"k\" none":      "two versions",
		"\ufeffzankv-plan 1\r\n": "unexpected EOF",
		"\xff\xfez\x00":          "save it as UTF-8",
	} {
		plan := filepath.Join(t.TempDir(), "plan")
		if strings.HasPrefix(text, "take") {
			text = "zankv-plan 1\nnamespace \"n\"\nA \"a\" \"127.0.0.1:1\"\nB \"b\" \"127.0.0.1:1\"\n" + text
		}
		if err := os.WriteFile(plan, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if r := command(t, "apply --no-confirm "+plan); r.code != 2 || !strings.Contains(r.stderr, want) {
			t.Errorf("%q: %+v, want %q", text, r, want)
		}
	}
}

// One syncer is enough to mend keys that the other cluster's clients wrote.
func TestApplyOneWay(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		pairtest.Adopt(t, w.B, w.A)
		w.B.SetClosed(t, false)
		for _, s := range []*pairtest.Side{w.B, w.A} {
			do(t, s, "rpush l:1 "+s.ID)
			do(t, s, "set s:1 "+s.ID)
		}
		do(t, w.B, "set only-b 1")
		w.B.SetClosed(t, true)
		pairtest.AdoptDiffering(t, w.A, w.B)
		pairtest.Carry(t, w.A, w.B)
		plan := filepath.Join(t.TempDir(), "plan")
		between := " --a " + w.A.GRPC + " --b " + w.B.GRPC
		if r := command(t, "diff --prefer B --plan "+plan+between); r.code != 1 || !strings.Contains(r.stderr, "3 differences") {
			t.Fatalf("%+v", r)
		}
		if r := command(t, "apply --no-confirm "+plan); r.code != 0 || !strings.Contains(r.stdout, "3 keys written") {
			t.Fatalf("%+v", r)
		}
		if r := command(t, "diff"+between); r.code != 0 {
			t.Errorf("%+v", r)
		}
		if got := do(t, w.A, "lrange l:1 0 -1"); got != "[dc-b]" {
			t.Error(got)
		}
	})
}

// Clusters that don't answer, or aren't those of the plan, end apply before it writes an undo file.
func TestApplyElsewhere(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-c", 1)
		plan := filepath.Join(t.TempDir(), "plan")
		if err := os.WriteFile(plan, []byte("zankv-plan 1\nnamespace \"default\"\nA \"dc-a\" \"127.0.0.1:1\"\nB \"dc-b\" \"127.0.0.1:1\"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		other := pairtest.NewSide(t, "dc-b", 1)
		strangers := filepath.Join(t.TempDir(), "strangers") // clusters that don't replicate
		do(t, s, "set k 1")
		if r := command(t, "diff --plan "+strangers+" --a "+s.GRPC+" --b "+other.GRPC); r.code != 1 {
			t.Fatalf("%+v", r)
		}
		if r := command(t, "apply --no-confirm "+strangers); r.code != 3 || !strings.Contains(r.stderr, "zankv-cdc sync") {
			t.Errorf("%+v", r)
		}
		for words, code := range map[string]int{"": 5, " --a " + s.GRPC: 2, " --a " + s.GRPC + " --through C": 2} {
			if r := command(t, "apply --no-confirm "+plan+words); r.code != code {
				t.Errorf("%s: %+v, want exit code %d", words, r, code)
			}
		}
		if _, err := os.Stat(plan + ".undo"); err == nil {
			t.Error("there is an undo file")
		}
	})
}

// Nodes of an older version can't compare contents, and the error says what to do.
func TestDiffOldNodes(t *testing.T) {
	t.Parallel()
	_, old := world(t)
	s := pairtest.NewSide(t, "dc-c", 1)
	r := command(t, "diff --a "+s.GRPC+" --b "+strings.Fields(old)[1])
	if r.code != 5 || !strings.Contains(r.stderr, "upgrade") {
		t.Errorf("%+v", r)
	}
}

// --since compares only keys that were changed later, given as a time, as positions, or by the last
// switch.
func TestDiffSince(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w, between := differ(t)
		place := func() string {
			places, err := w.A.Peer.Places(pairtest.Context(t), "default")
			if err != nil {
				t.Fatal(err)
			}
			return fmt.Sprintf("0=%d-%d,1=%d-%d", places[0].Applied.Term, places[0].Applied.Index, places[1].Applied.Term, places[1].Applied.Index)
		}
		for _, since := range []string{"last-switch", "1h", "0=1-1,1=1-1"} {
			if r := command(t, "diff --since "+since+between); r.code != 1 || strings.Count(r.stdout, "\n") != 10 {
				t.Errorf("%s: %+v", since, r)
			}
		}
		do(t, w.A, "set between 1")
		do(t, w.A, "set {b}etween 1")
		do(t, w.A, "set {c}etween 1")
		now, at := time.Now().UTC().Format(time.RFC3339Nano), place()
		for _, since := range []string{now, at} {
			if r := command(t, "diff --since "+since+between); r.code != 0 || r.stdout != "" {
				t.Errorf("%s: %+v", since, r)
			}
		}
		for since, want := range map[string]string{"2-4": "belongs to one partition", "0=2-4,7=2-4": "no partition 7", "soon": "no time"} {
			if r := command(t, "diff --since "+since+between); r.code != 2 || !strings.Contains(r.stderr, want) {
				t.Errorf("%s: %+v", since, r)
			}
		}
	})
}

// A difference names the places of the last writes as the conflict log does, and says that the key
// has diverged.
func TestDiffDetails(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := parted(t)
		want := map[string]string{}
		for _, s := range []*pairtest.Side{w.A, w.B} {
			testkit.Eventually(t, "tags has diverged in "+s.ID, func() bool {
				row := rowOf(t, s, "tags", "--diverged")
				if row == nil {
					return false
				}
				last := row["last"].(map[string]any)
				want[last["cluster"].(string)] = fmt.Sprintf("%s/%v %s", last["cluster"], last["partition"], last["position"])
				return true
			})
		}
		r := command(t, "diff --json --a "+w.A.GRPC+" --b "+w.B.GRPC)
		var d struct {
			Key, Conflict string
			A, B          struct{ Position string }
		}
		if err := json.Unmarshal([]byte(r.stdout), &d); err != nil {
			t.Fatalf("%v: %+v", err, r)
		}
		if d.Key != "tags" || d.Conflict != "diverged" || d.A.Position != want["dc-a"] || d.B.Position != want["dc-b"] {
			t.Errorf("%+v, want the places %v", d, want)
		}
	})
}
