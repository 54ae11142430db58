package app

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// dumped returns the serialised value and the expiry of a key.
func dumped(t *testing.T, s *pairtest.Side, key string) string {
	t.Helper()
	return fmt.Sprintf("%q until %s", s.Client.Dump(t.Context(), key).Val(), do(t, s, "pexpiretime "+key))
}

// inBoth waits until a key has this content in both clusters.
func inBoth(t *testing.T, w *pairtest.Pair, key, want string) {
	t.Helper()
	for _, s := range []*pairtest.Side{w.A, w.B} {
		testkit.Await(t, key+" in "+s.ID, func() error {
			if got := dumped(t, s, key); got != want {
				return fmt.Errorf("it is %s, want %s", got, want)
			}
			return nil
		})
	}
}

// The undo file of conflicts apply brings back the lost content of every type, in both clusters.
func TestUndoConflicts(t *testing.T) {
	t.Parallel()
	// dc-a runs the first commands, which reach dc-b. While the two are disconnected, dc-a runs the
	// second ones, and then dc-b the third.
	keys := map[string][3]string{
		"string":  {"set K 0", "set K a", "set K b pxat 4102444800000"},
		"removed": {"set K 0", "set K a", "del K"},
		"revived": {"set K 0", "del K", "set K b"},
		"expiry":  {"set K 0", "pexpireat K 4102444800000", "pexpireat K 4102444800001"},
		"hash":    {"hset K other 0", "hset K f a", "hset K f b"},
		"set":     {"sadd K m other", "srem K m; sadd K m", "srem K m"},
		"zset":    {"zadd K 0 other", "zadd K 1 m", "zadd K 2 m"},
		"list":    {"rpush K 0", "rpush K a", "rpush K b"},
		"stream":  {"xadd K 1-1 f 0", "xadd K 2-1 f a", "xadd K 2-2 f b"},
		"bitmap":  {"setbit K 0 1", "setbit K 1 1", "setbit K 2 1"},
		"json":    {"json.set K $ [0]", "json.set K $ [1]", "json.set K $ [2]"},
		"changed": {"hset K other 0", "hset K f a", "hset K f b"},
	}
	w := pairtest.New(t)
	stop := pairtest.Carry(t, w.A, w.B)
	for step, s := range []*pairtest.Side{w.A, w.A, w.B} {
		for key, commands := range keys {
			for words := range strings.SplitSeq(commands[step], ";") {
				do(t, s, strings.Replace(words, "K", key, 1))
			}
		}
		if step == 0 {
			pairtest.AllArrives(t, w.A, w.B)
			stop()
			pairtest.Adopt(t, w.B, w.A)
			w.B.SetClosed(t, false)
		}
	}
	pairtest.Carry(t, w.A, w.B)
	pairtest.Carry(t, w.B, w.A)
	pairtest.AllArrives(t, w.A, w.B)
	pairtest.AllArrives(t, w.B, w.A)

	// settle takes dc-a's side. It returns the undo file and dc-b's content, which is lost.
	settle := func(t *testing.T, key string) (file, lost string) {
		file, lost = filepath.Join(t.TempDir(), "undo"), dumped(t, w.B, key)
		row, other := rowOf(t, w.A, key, "--diverged"), " --other "+w.B.GRPC
		if row == nil {
			row, other = rowOf(t, w.A, key, ""), ""
		}
		if row == nil {
			t.Fatal("there is no conflict")
		}
		words := fmt.Sprintf("conflicts apply %s --side here --cluster %s --undo %s", row["id"], w.A.GRPC, file)
		if other != "" {
			if r := command(t, words); r.code != 3 || !strings.Contains(r.stderr, "--other") {
				t.Errorf("the content that is lost can't be read: %+v", r)
			}
		}
		would := must(t, words+other+" --dry-run")
		r := command(t, words+other)
		if r.code != 0 || !strings.HasPrefix(r.stdout, strings.Replace(would, "would write", "wrote", 1)) ||
			r.stderr != "to undo it: zankv-repair apply "+file+"\n" {
			t.Fatalf("%+v after %s", r, would)
		}
		t.Log(r.stdout)
		settled := dumped(t, w.A, key)
		if settled == lost {
			t.Fatal("nothing was lost")
		}
		inBoth(t, w, key, settled)
		return file, lost
	}
	delete(keys, "changed")
	for key := range keys {
		t.Run(key, func(t *testing.T) {
			file, lost := settle(t, key)
			if got := must(t, "apply --no-confirm --json "+file); !strings.Contains(got, `"written":1`) {
				t.Error(got)
			}
			inBoth(t, w, key, lost)
		})
	}

	t.Run("changed since", func(t *testing.T) {
		file, lost := settle(t, "changed")
		do(t, w.A, "hset changed other later")
		r := command(t, "apply --no-confirm "+file)
		if r.code != 6 || !strings.Contains(r.stdout, "it was changed since") ||
			do(t, w.A, "hget changed other") != "later" {
			t.Errorf("%+v", r)
		}

		// A process that dies during the write leaves the line without a digest.
		withSum := func(sum string) string {
			text, err := os.ReadFile(file)
			edited := filepath.Join(t.TempDir(), "edited")
			if err == nil {
				err = os.WriteFile(edited, regexp.MustCompile(`if=\S+`).ReplaceAllLiteral(text, []byte(sum)), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			return edited
		}
		r = command(t, "apply --no-confirm "+withSum("if="+strings.Repeat("?", 32)))
		sum := regexp.MustCompile(`if=\w+`).FindString(r.stdout)
		if r.code != 6 || sum == "" || do(t, w.A, "hget changed other") != "later" {
			t.Fatalf("%+v", r)
		}
		// With --b, apply waits for the other cluster.
		must(t, "apply --no-confirm --json --b "+w.B.GRPC+" "+withSum(sum))
		if got := dumped(t, w.B, "changed"); got != lost {
			t.Errorf("dc-b has %s, want %s", got, lost)
		}
	})
}

// One undo file has all keys of a run, also if they were written in the other cluster.
func TestUndoMany(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		diverge(t, w, "jobs", "work")
		w.B.SetClosed(t, true)
		lost := map[string]string{"jobs": dumped(t, w.A, "jobs"), "work": dumped(t, w.A, "work")}
		words := "conflicts apply --all --prefer here --no-confirm --json --cluster " + w.B.GRPC + " --other " + w.A.GRPC
		if r := command(t, words+" --undo "+t.TempDir()); r.code != 6 || dumped(t, w.A, "jobs") != lost["jobs"] {
			t.Errorf("the file exists: %+v", r)
		}
		file := filepath.Join(t.TempDir(), "undo")
		must(t, words+" --undo "+file)
		for key := range lost {
			if got := do(t, w.A, "lrange "+key+" 0 -1"); got != "[from-dc-b]" {
				t.Errorf("%s is %s", key, got)
			}
		}
		if got := must(t, "apply --no-confirm --json "+file); !strings.Contains(got, `"equal":0,"left":0`) {
			t.Error(got)
		}
		for key, want := range lost {
			inBoth(t, w, key, want)
		}
	})
}
