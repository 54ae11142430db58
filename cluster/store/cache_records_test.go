package store

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/engine/mem"
)

// elementsOf lists a key's elements, and closes the snapshot.
func elementsOf(t *testing.T, n *Snapshot, key string) (text string) {
	defer n.Close()
	m, _, _, err := n.Meta(nil, []byte(key))
	must(t, err)
	must(t, n.Elements([]byte(key), &m, Range{}, func(sub []byte, e *Element) bool {
		text += fmt.Sprintf("%q %v;", sub, *e)
		return true
	}))
	return text
}

// Snapshots are taken between commits and during them, and are read at any later point.
func TestCachedRecordsEqualTheirSnapshots(t *testing.T) {
	for seed := range testkit.Seeds(t, 5) {
		r, w, e := rand.New(rand.NewPCG(seed, 9)), newWorld(), &writes{Engine: memEngine(t)}
		s := openStore(t, e, NewCache(1, 0))
		s.SetCaching(true)
		var reads []func()
		e.before = func() {
			for _, key := range universe {
				n, want := s.ClientSnapshot(), elementsOf(t, s.Snapshot(), key)
				reads = append(reads, func() {
					if got := elementsOf(t, n, key); got != want {
						t.Errorf("seed %d, key %q: %s: want %s", seed, key, got, want)
					}
				})
			}
			r.Shuffle(len(reads), func(i, j int) { reads[i], reads[j] = reads[j], reads[i] })
			for keep := r.IntN(2 * len(universe)); len(reads) > keep; reads = reads[1:] {
				reads[0]()
			}
		}
		for a, i := s.NewApply(), 0; i < 300 && !t.Failed(); i++ {
			gather(t, a, w.step(r))
			must(t, a.Commit())
			if e.before(); r.IntN(20) == 0 {
				s.SetCaching(r.IntN(4) > 0)
			}
		}
		for _, read := range reads {
			read()
		}
	}
}

// A commit of other keys doesn't keep a record out of the cache.
func TestRecordIsReadOnce(t *testing.T) {
	disk := new(mem.Disk)
	e, err := mem.Open("", mem.Options{Disk: disk})
	must(t, err)
	s, w := openStore(t, e, NewCache(1, 0)), newWorld()
	s.SetCaching(true)
	commit := func(change func()) {
		a := s.NewApply()
		w.begin()
		change()
		gather(t, a, w.end())
		must(t, a.Commit())
	}
	for _, field := range []string{"a", "b"} {
		commit(func() { w.field("k", field, "v") })
		early := s.ClientSnapshot()
		commit(func() { w.set("other", field, 0) })
		want, reads := elementsOf(t, early, "k"), disk.Reads()
		disk.Forget()
		if got := elementsOf(t, s.ClientSnapshot(), "k"); got != want || disk.Reads() != reads+1 {
			t.Errorf("%s after %d reads: want %s, and only the meta row read", got, disk.Reads()-reads, want)
		}
	}
}
