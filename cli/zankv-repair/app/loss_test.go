package app

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/pairtest/realpair"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// tailWrites are writes of every type that never leave dc-a. Their keys exist in both clusters.
var tailWrites = []string{
	"set s:1 new", "append s:2 more", "hset h:1 name new", "hdel h:1 old", "sadd set:1 new", "srem set:1 old", "zadd z:1 7.5 new", "rpush l:1 new", "lpop l:1", "lpush l:1 first", "setbit b:1 70 1",
	"pexpireat e:1 4907710813571", "del gone:1", "set {x}only-a 1", "set covered:1 old", "hset covered:2 f old g old", "rpush covered:3 old", "rpush open:1 old",
}

// losing returns two clusters. The first has a tail of writes that the other one never received, and
// clients have written to the other one since.
func losing(t *testing.T) *pairtest.Pair {
	t.Helper()
	w := pairtest.New(t)
	stop := pairtest.Carry(t, w.A, w.B)
	for _, words := range []string{
		"set s:1 old", "set s:2 some", "hset h:1 name old old 1", "sadd set:1 old", "zadd z:1 1 old", "rpush l:1 old second", "setbit b:1 7 1", "set e:1 same", "set gone:1 old", "hset covered:2 f 1", "rpush covered:3 a", "rpush open:1 a",
	} {
		do(t, w.A, words)
	}
	pairtest.AllArrives(t, w.A, w.B)
	stop()
	for _, words := range tailWrites {
		do(t, w.A, words)
	}
	w.A.SetClosed(t, true)
	w.B.SetClosed(t, false)
	do(t, w.B, "set covered:1 later")
	do(t, w.B, "hset covered:2 f later")
	do(t, w.B, "del covered:3")
	do(t, w.B, "rpush open:1 later")
	return w
}

// loss lists exactly the tail that the survivor lacks, from the cluster or from an exported file.
// With --replay the survivor gets the writes of the keys that nobody has written there since.
func TestLoss(t *testing.T) {
	t.Parallel()
	realpair.Use(t)
	w := losing(t)
	file := filepath.Join(t.TempDir(), "unsent")
	from, survivor := " --cluster "+w.A.GRPC, " --survivor "+w.B.GRPC
	if got := must(t, "export "+file+from+survivor); !strings.Contains(got, "KiB") {
		t.Error(got)
	}
	if r := command(t, "export "+file+from+survivor); r.code != 6 {
		t.Errorf("%+v", r)
	}
	for _, source := range []string{from, " --file " + file} {
		r := command(t, "loss --json"+source+survivor)
		if r.code != 1 || r.stderr != "" {
			t.Fatalf("%s: %+v", source, r)
		}
		var got, want []string
		for line := range strings.Lines(r.stdout) {
			var l struct {
				Write   struct{ Key, Command string }
				Covered string `json:"covered_by"`
			}
			if err := json.Unmarshal([]byte(line), &l); err != nil {
				t.Fatal(err)
			}
			if (l.Covered != "") != (l.Write.Key == "covered:1" || l.Write.Key == "covered:3") {
				t.Errorf("%s is covered by %q", l.Write.Key, l.Covered)
			}
			got = append(got, l.Write.Command+" "+l.Write.Key)
		}
		for _, words := range tailWrites {
			want = append(want, strings.Join(strings.Fields(words)[:2], " "))
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", source, got, want)
		}
	}
	w.A.Stop() // it is gone again
	r := command(t, "loss --replay --no-confirm --file "+file+survivor)
	if r.code != 1 || !strings.Contains(r.stdout, "sent the writes of 10 keys, and skipped those of 4") {
		t.Errorf("%+v", r)
	}
	for words, want := range map[string]string{
		"get s:1": "new", "get s:2": "somemore", "hgetall h:1": "[name new]", "smembers set:1": "[new]", "zrange z:1 0 -1 withscores": "[old 1 new 7.5]", "lrange l:1 0 -1": "[first second new]",
		"bitcount b:1": "2", "pexpiretime e:1": "4907710813571", "exists gone:1": "0", "get {x}only-a": "1", "get covered:1": "later", "hgetall covered:2": "[f later]",
	} {
		if got := do(t, w.B, words); got != want {
			t.Errorf("%s: %s, want %s", words, got, want)
		}
	}
	again := command(t, "loss --replay --no-confirm --file "+file+survivor)
	if again.code != 1 || !strings.Contains(again.stdout, "sent the writes of 0 keys") {
		t.Errorf("once more: %+v", again)
	}
	if _, err := os.Stat(file + ".part"); err == nil {
		t.Error("a part stays")
	}
}

// After the missing writes were replayed, both clusters replicate again and the rest is mended, they
// have equal checksums. What the survivor's clients wrote is there.
func TestAfterFailure(t *testing.T) {
	t.Parallel()
	realpair.Use(t)
	w := losing(t)
	between := " --a " + w.A.GRPC + " --b " + w.B.GRPC
	if r := command(t, "loss --replay --no-confirm --cluster "+w.A.GRPC+" --survivor "+w.B.GRPC); r.code != 1 || !strings.Contains(r.stdout, "sent the writes of 10 keys") {
		t.Fatalf("%+v", r)
	}
	pairtest.AdoptDiffering(t, w.B, w.A)
	pairtest.Carry(t, w.A, w.B)
	pairtest.Carry(t, w.B, w.A)
	plan := filepath.Join(t.TempDir(), "plan")
	if r := command(t, "diff --since last-switch --plan "+plan+between); r.code != 1 {
		t.Fatalf("%+v", r)
	}
	if r := command(t, "apply --no-confirm "+plan); r.code != 0 || !strings.Contains(r.stderr, "All writes go to dc-b") {
		t.Fatalf("%+v", r)
	}
	if r := command(t, "diff"+between); r.code != 0 {
		t.Errorf("%+v", r)
	}
	a, err := equal.Dial([]string{w.A.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	b, err := equal.Dial([]string{w.B.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if r, err := equal.Compare(t.Context(), a, b, "default", equal.Options{Tries: 20}); err != nil || !r.Equal() {
		t.Errorf("%+v, %v", r, err)
	}
	for words, want := range map[string]string{"get s:1": "new", "lrange l:1 0 -1": "[first second new]", "get covered:1": "later", "exists gone:1": "0"} {
		for _, s := range []*pairtest.Side{w.A, w.B} {
			if got := do(t, s, words); got != want {
				t.Errorf("%s: %s: %s, want %s", s.ID, words, got, want)
			}
		}
	}
}
