package shapes

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/indextest"
	"github.com/zankv/zankv/cluster/meta"
)

// Both clusters write the same keys, with conflicts. In each, the indexes agree with its own content.
func TestQueriesEqualAScanInASecondCluster(t *testing.T) {
	for _, policy := range []string{meta.ConflictDefault, meta.ConflictElement} {
		t.Run(policy, func(t *testing.T) {
			inWorld(t, func(w *world) {
				r := rand.New(rand.NewPCG(testkit.Seed(t), 1))
				a := w.add(setup{partitions: 2, hash: meta.HashCRC16, policy: policy})
				b := w.add(setup{partitions: 3, hash: meta.HashCRC16, policy: policy})
				table := &indextest.Table{Name: "t", Rand: r}
				w.must(table.Create(a.client))
				w.must(table.Create(b.client))
				write := func(writers ...*cluster) {
					for range 30 {
						w.must(table.Write(pick(r, writers).client))
						pass(time.Millisecond)
					}
				}
				write(a) // these arrive by a full sync
				links := []*link{w.link(a, b, 0), w.link(b, a, 0)}
				for round := range testkit.Rounds(t, 4) {
					pass(20 * time.Second) // nothing changes between a query and its scan
					for range 20 {
						w.must(table.Check(a.client, a.client))
						w.must(table.Check(b.client, b.client))
					}
					if round == 0 && table.Found == 0 {
						w.t.Fatal("no query has found a key")
					}
					if round%2 == 0 {
						links[0].stop()
						links[1].stop()
					}
					write(a, b)
					w.start(links[0])
					w.start(links[1])
				}
			})
		})
	}
}

func TestLateExpireRevivesAKeyInTheIndex(t *testing.T) {
	inWorld(t, func(w *world) {
		s := setup{partitions: 1, hash: meta.HashCRC16, policy: meta.ConflictDefault}
		a, b := w.add(s), w.add(s)
		w.do(a, "FT.CREATE", "x", "SCHEMA", "n", "NUMERIC")
		w.do(b, "FT.CREATE", "x", "SCHEMA", "n", "NUMERIC")
		want := func(keys string) {
			w.t.Helper()
			if got := fmt.Sprint(w.do(b, "FT.SEARCH", "x", "@n:[1 1]", "NOCONTENT")); got != keys {
				w.t.Fatalf("got %s, want %s", got, keys)
			}
		}
		l := w.link(a, b, 0)
		pass(20 * time.Second)
		w.do(a, "HSET", "k", "n", 1)
		w.do(a, "EXPIRE", "k", 20)
		pass(10 * time.Second)
		want("[1 k]")
		l.stop()
		w.do(a, "EXPIRE", "k", 1000)
		pass(30 * time.Second)
		want("[0]")
		w.start(l)
		pass(20 * time.Second)
		want("[1 k]")
	})
}
