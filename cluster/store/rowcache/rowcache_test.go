//zankv:test concurrent
package rowcache

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func number(n int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

// TestNeverStale fills the cache several times over, from two goroutines with keys of their own. Small
// values fill the index first, and large ones the ring.
//
//zankv:test system
func TestNeverStale(t *testing.T) {
	seed := testkit.Seed(t)
	noise := make([]byte, 2*MaxEntry)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for _, load := range []struct{ keys, longest, steps int }{{400_000, 8, 700_000}, {40_000, 2000, 150_000}, {1000, MaxEntry + 2000, 10_000}} {
		c := New(0, 0)
		var both sync.WaitGroup
		for g := range 2 {
			both.Go(func() {
				r, model, hits := rand.New(rand.NewPCG(seed, uint64(g))), make([][]byte, load.keys), 0
				for step := range load.steps {
					n := r.IntN(load.keys)
					switch key, what := number(2*n+g), r.IntN(10); {
					case what == 0:
						c.Delete(key)
						model[n] = nil
					case what < 7:
						model[n] = noise[r.IntN(MaxEntry/2):][:r.IntN(load.longest)]
						c.Set(key, model[n])
					default:
						got, ok := c.Get(key, key)
						if ok && (model[n] == nil || !bytes.Equal(got[len(key):], model[n])) {
							t.Errorf("%+v, step %d: got %.8x, want %.8x", load, step, got[len(key):], model[n])
							return
						}
						if ok {
							hits++
						}
					}
				}
				if hits < load.steps/20 {
					t.Errorf("%+v: only %d hits", load, hits)
				}
			})
		}
		both.Wait()
		found := uint64(0)
		for n := range 2 * load.keys {
			if _, ok := c.Get(nil, number(n)); ok {
				found++
			}
		}
		if s := c.Stats(); s.Entries != found || s.Bytes > s.MaxBytes || s.MaxBytes > leastBytes {
			t.Errorf("%+v: %+v, and %d keys are found", load, s, found)
		}
	}
}

// present returns how many of the keys below n the cache has.
func present(c *Cache, n int) (found int) {
	var buf []byte
	for i := range n {
		var ok bool
		if buf, ok = c.Get(buf[:0], number(i)); ok {
			found++
		}
	}
	return found
}

func TestRewritingDisplacesNothing(t *testing.T) {
	const keys = 20_000
	c, value := New(0, 0), make([]byte, 1000)
	for n := range keys {
		c.Set(number(n), value)
	}
	for n := range 5 * keys {
		c.Set(number(n%1000), value[:len(value)-n%7])
	}
	if got := present(c, keys); got < keys {
		t.Errorf("%d of %d keys are left", got, keys)
	}
}

func TestReadKeysOutlastAFlood(t *testing.T) {
	const keys = 2000
	c, value := New(0, 0), make([]byte, 1000)
	for n := range 100 * keys {
		c.Set(number(n), value)
		if n >= keys && n%(5*keys) == keys {
			if got := present(c, keys); got < keys/2 {
				t.Fatalf("after %d other keys, %d of %d are left", n, got, keys)
			}
		}
	}
}

func TestLongestEntry(t *testing.T) {
	c, key := New(0, 0), []byte("k")
	for _, length := range []int{MaxEntry - 1, 1 << 16} {
		c.Set(key, make([]byte, length))
		if got, ok := c.Get(nil, key); ok != (length < MaxEntry) || ok && len(got) != length {
			t.Errorf("a value of %d bytes: got %d, %t", length, len(got), ok)
		}
	}
}
