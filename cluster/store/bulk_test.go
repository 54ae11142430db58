package store

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/engine"
)

// marks counts the batches that are marked as bulk.
type marks struct {
	engine.Engine
	marked int
}

func (m *marks) Write(b *engine.Batch) error {
	if b.Bulk() {
		m.marked++
	}
	return m.Engine.Write(b)
}

func TestBulkLoadIsRecognized(t *testing.T) {
	const events, keys = 60, 50
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	value := strings.Repeat("v", 4000)
	for _, c := range []struct {
		name  string
		key   func(n int) int
		pause time.Duration
		bulk  bool
	}{
		{"ascending", func(n int) int { return n }, time.Millisecond, true},
		{"events overtake each other", func(n int) int { return (n/keys^1)*keys + n%keys }, time.Millisecond, true},
		{"ascending slowly", func(n int) int { return n }, time.Second, false},
		{"random", func(int) int { return r.IntN(1e9) }, time.Millisecond, false},
		{"the same keys in order", func(n int) int { return n % keys }, time.Millisecond, false},
		{"one key", func(int) int { return 0 }, time.Millisecond, false},
	} {
		e, w, cache := &marks{Engine: memEngine(t)}, newWorld(), NewCache(64<<20, 0)
		s := openStore(t, e, cache)
		s.SetCaching(true)
		a := s.NewApply()
		for n := range events {
			w.clock += int64(c.pause)
			w.begin()
			for i := range keys {
				w.set(fmt.Sprintf("%010d", c.key(n*keys+i)), value, 0)
			}
			gather(t, a, w.end())
			must(t, a.Commit())
		}
		vacant, cached := s.Vacant([]byte("next")), int(cache.Stats().Entries)
		if e.marked > events/2 != c.bulk || e.marked > 0 != c.bulk || vacant != c.bulk || cached < len(w.keys)/2 != c.bulk {
			t.Errorf("%s: %d marked batches, %d of %d keys cached, vacant: %t", c.name, e.marked, cached, len(w.keys), vacant)
		}
	}
}

// Loads begin and end at random in a random story. No vacant key has rows, and the cache stays right.
func TestBulkLoadChangesNoResult(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	vacant := 0
	for story := range 100 {
		w, s := newWorld(), openStore(t, memEngine(t), NewCache(1<<20, 0))
		w.replicates = story%2 == 0
		s.SetCaching(true)
		a := s.NewApply()
		var buf []byte
		for range 60 {
			switch r.IntN(8) {
			case 0:
				s.bulk.credit = 0
			case 1, 2:
				s.bulk.credit, s.bulk.loaded = 2*bulkCredit, bulkCredit
			}
			gather(t, a, w.step(r))
			must(t, a.Commit())
			for _, key := range universe {
				if s.Vacant([]byte(key)) {
					_, exists := w.keys[key]
					_, buried := w.tombstones[key]
					if vacant++; exists || buried {
						t.Fatalf("%q counts as vacant; it exists: %t, and has a tombstone: %t", key, exists, buried)
					}
				}
				buf = sameAsModel(t, s, w, buf, key)
			}
		}
	}
	if vacant == 0 {
		t.Error("no key was ever vacant")
	}
}

// A seek would walk over all rows after the load's last key, if they were deleted.
func TestSurveySparesLargeRanges(t *testing.T) {
	x := newIndexed(t, memEngine(t))
	x.write(func() { x.set("z", strings.Repeat("v", 2*surveyBytes), 0) })
	x.s.bulk.credit, x.s.bulk.loaded = 2*bulkCredit, bulkCredit
	x.write(func() { x.set("a", "v", 0) })
	if !x.s.bulk.on || x.s.Vacant([]byte("b")) {
		t.Errorf("bulk: %t, vacant: %t", x.s.bulk.on, x.s.Vacant([]byte("b")))
	}
}
