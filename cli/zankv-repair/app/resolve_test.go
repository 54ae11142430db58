package app

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// diverge makes keys in both clusters that can't be merged, and waits until both clusters say so.
func diverge(t *testing.T, w *pairtest.Pair, keys ...string) {
	t.Helper()
	pairtest.Adopt(t, w.B, w.A)
	w.B.SetClosed(t, false)
	for _, s := range []*pairtest.Side{w.A, w.B} { // dc-b is later
		for _, key := range keys {
			do(t, s, "rpush "+key+" from-"+s.ID)
		}
	}
	pairtest.Carry(t, w.A, w.B)
	pairtest.Carry(t, w.B, w.A)
	for _, s := range []*pairtest.Side{w.A, w.B} {
		testkit.Eventually(t, "the keys have diverged in "+s.ID, func() bool { return divergedIn(t, s) == len(keys) })
	}
}

func divergedIn(t *testing.T, s *pairtest.Side) int {
	t.Helper()
	return strings.Count(must(t, "conflicts list --diverged --json --cluster "+s.GRPC), "\n")
}

// apply settles many keys at once: by table, then all. It shows them before it asks. Afterwards both
// clusters have the same, and no row about the keys.
func TestApplyMany(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		diverge(t, w, "jobs:1", "jobs:2", "work:1", "work:2")
		words := "conflicts apply --cluster " + w.A.GRPC + " --other " + w.B.GRPC
		if r := command(t, words+" --prefer newest --all"); r.code != 2 || !strings.Contains(r.stderr, "Resolve 4 keys") ||
			strings.Count(r.stdout, "there, dc-b") != 4 {
			t.Errorf("unconfirmed: %+v", r)
		}
		if got := must(t, words+" --prefer here --table jobs --dry-run"); !strings.Contains(got, "would resolve 2 keys") ||
			!strings.Contains(got, "here, dc-a") || strings.Contains(got, "work") {
			t.Error(got)
		}
		if got := must(t, words+" --prefer here --table jobs --dry-run --json"); strings.Count(got,
			`"side":"here","written":false`) != 2 || !strings.Contains(got, `"RESTORE","jobs:1"`) ||
			!strings.Contains(got, `"keys":2`) {
			t.Error(got)
		}
		if n := divergedIn(t, w.A); n != 4 {
			t.Errorf("%d keys are diverged, and nothing was confirmed", n)
		}
		if got := must(t, words+" --prefer here --key jobs:* --no-confirm"); !strings.Contains(got, "resolved 2 keys") {
			t.Error(got)
		}
		if got := must(t, words+" --prefer newest --all --no-confirm"); !strings.Contains(got, "resolved 2 keys") {
			t.Error(got)
		}
		for _, s := range []*pairtest.Side{w.A, w.B} {
			for key, want := range map[string]string{"jobs:1": "[from-dc-a]", "jobs:2": "[from-dc-a]",
				"work:1": "[from-dc-b]", "work:2": "[from-dc-b]"} {
				testkit.Eventually(t, key+" is settled in "+s.ID,
					func() bool { return do(t, s, "lrange "+key+" 0 -1") == want })
			}
			testkit.Eventually(t, "no key is diverged in "+s.ID, func() bool { return divergedIn(t, s) == 0 })
		}
		if got := must(t, "conflicts list --cluster "+w.A.GRPC); !strings.Contains(got, "0 conflicts") {
			t.Error(got)
		}
		if got := must(t, words+" --prefer newest --all --no-confirm"); got != "resolved 0 keys\n" {
			t.Error(got)
		}
	})
}

// Clients may not write to the cluster with the log. A whole key is then written in the other one.
// If both clusters have the same already, the command says so.
func TestApplyWhereClosed(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		diverge(t, w, "jobs", "same")
		w.B.SetClosed(t, true)
		words := "conflicts apply --all --prefer here --no-confirm --cluster " + w.B.GRPC + " --other " + w.A.GRPC
		if got := must(t, words+" --key jobs"); !strings.Contains(got, "resolved 1 key") {
			t.Error(got)
		}
		for _, s := range []*pairtest.Side{w.A, w.B} {
			testkit.Eventually(t, "jobs is settled in "+s.ID,
				func() bool { return do(t, s, "lrange jobs 0 -1") == "[from-dc-b]" && divergedIn(t, s) == 1 })
		}
		w.B.SetClosed(t, false)
		do(t, w.A, "lset same 0 x")
		do(t, w.B, "lset same 0 x")
		if got := must(t, words); !strings.Contains(got, "nothing is restored for 1 key") {
			t.Error(got)
		}
		for _, s := range []*pairtest.Side{w.A, w.B} {
			if n := divergedIn(t, s); n != 0 {
				t.Errorf("%d keys are diverged in %s", n, s.ID)
			}
		}
	})
}

// Neither cluster takes the write. Another run can't help, so the command says what does.
func TestApplyWhereBothAreClosed(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		diverge(t, w, "jobs")
		w.A.SetClosed(t, true)
		w.B.SetClosed(t, true)
		r := command(t, "conflicts apply --all --prefer here --no-confirm --cluster "+w.B.GRPC+" --other "+w.A.GRPC)
		if r.code != 3 || !strings.Contains(r.stderr, "closed to clients") {
			t.Errorf("%+v", r)
		}
	})
}

// The way back is started for the first time while clients write to one cluster only, and the other
// one is behind. That is no conflict.
func TestFirstWayBack(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b := pairtest.NewSide(t, "dc-a", 2), pairtest.NewSide(t, "dc-b", 3)
		pause := pairtest.Carry(t, a, b)
		var writing sync.WaitGroup
		var written atomic.Int64
		stop := make(chan struct{})
		for client := range 4 {
			writing.Go(func() {
				for n := 0; ; n++ {
					select {
					case <-stop:
						return
					default:
					}
					key := fmt.Sprint(client, ":", n%50)
					for _, line := range []string{
						"set s%s " + fmt.Sprint(n), "hset h%s f " + fmt.Sprint(n), "rpush l%s x",
						"sadd m%s " + fmt.Sprint(n), "zadd z%s " + fmt.Sprint(n) + " x",
						"setbit b%s " + fmt.Sprint(n) + " 1", "del d%s", "rpush d%s x",
					} {
						do(t, a, strings.Replace(line, "%s", key, 1))
					}
					written.Add(1)
				}
			})
		}
		testkit.Eventually(t, "dc-b has each key", func() bool { return do(t, b, "dbsize") == "1400" })
		pause()
		more := written.Load() + 200
		testkit.Eventually(t, "dc-b is behind", func() bool { return written.Load() > more })
		pairtest.Carry(t, b, a)
		pairtest.AllArrives(t, b, a)
		pairtest.Carry(t, a, b)
		close(stop)
		writing.Wait()
		pairtest.AllArrives(t, a, b)
		for _, s := range []*pairtest.Side{a, b} {
			if got := must(t, "conflicts list --cluster "+s.GRPC); !strings.HasPrefix(got, "0 conflicts") {
				t.Errorf("%s: %.2000s", s.ID, got)
			}
			if n := divergedIn(t, s); n != 0 {
				t.Errorf("%s: %d diverged keys", s.ID, n)
			}
		}
	})
}

// A counter that both clusters increment loses the earlier ones. With a field for each cluster,
// nothing is lost.
func TestCounters(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		pairtest.Adopt(t, w.B, w.A)
		w.B.SetClosed(t, false)
		for _, s := range []*pairtest.Side{w.A, w.B} {
			by := map[string]string{"dc-a": "7", "dc-b": "3"}[s.ID]
			do(t, s, "incrby visits "+by)
			do(t, s, "hincrby hits "+s.ID+" "+by)
			do(t, s, "zincrby {pages}:"+s.ID+" "+by+" home")
		}
		pairtest.Carry(t, w.A, w.B)
		pairtest.Carry(t, w.B, w.A)
		for _, s := range []*pairtest.Side{w.A, w.B} {
			testkit.Eventually(t, "both counts are in "+s.ID,
				func() bool { return do(t, s, "hvals hits") == "[7 3]" && do(t, s, "get visits") == "3" })
			testkit.Eventually(t, "both scores are in "+s.ID, func() bool {
				return do(t, s, "zunion 2 {pages}:dc-a {pages}:dc-b withscores") == "[home 10]"
			})
		}
	})
}
