package rowcache

import (
	"bytes"
	"math/rand/v2"
	"os"
	"sync"
	"syscall"
	"testing"
	"unsafe"

	"github.com/zankv/zankv/cdc/base/testkit"
)

const mib = 1 << 20

// resident returns the bytes of the cache that the system has provided.
func resident(t *testing.T, c *Cache) (total int) {
	t.Helper()
	first, last := &c.shards[0], &c.shards[len(c.shards)-1]
	from, to := uintptr(unsafe.Pointer(&first.index[0])), uintptr(unsafe.Pointer(&last.ring[len(last.ring)-1]))
	pages := make([]byte, int(to-from)/os.Getpagesize()+1)
	if _, _, err := syscall.Syscall(syscall.SYS_MINCORE, from, to-from, uintptr(unsafe.Pointer(&pages[0]))); err != 0 {
		t.Fatal(err)
	}
	for _, p := range pages {
		total += int(p&1) * os.Getpagesize()
	}
	return total
}

func fill(c *Cache, keys int) {
	value := make([]byte, 1000)
	for n := range keys {
		c.Set(number(n), value)
	}
}

func TestLoan(t *testing.T) {
	const keys = 80_000
	c := New(0, 128*mib)
	if fill(c, keys); present(c, keys) > keys/2 || c.Borrowed() != 0 {
		t.Fatalf("without a loan: %d keys, and %d bytes borrowed", present(c, keys), c.Borrowed())
	}
	c = New(0, 128*mib)
	c.Lend(128 * mib)
	if fill(c, keys); present(c, keys) < keys-keys/1000 {
		t.Errorf("with a loan: %d of %d keys", present(c, keys), keys)
	}
	had := present(c, keys)
	if c.Lend(c.Borrowed()); present(c, keys) != had {
		t.Errorf("with the loan that it has taken: %d of %d keys", present(c, keys), had)
	}
	before := resident(t, c)
	c.Lend(0)
	if got, left := resident(t, c), present(c, keys); got > before-40*mib || left < keys/4 || left > keys/2 {
		t.Errorf("after the loan: %d keys, and %d of %d bytes resident", left, got, before)
	}
	if s := c.Stats(); s.Bytes > s.MaxBytes || s.MaxBytes > leastBytes || c.Borrowed() != 0 {
		t.Errorf("after the loan: %+v", s)
	}
}

func TestDeadEntriesBorrowNothing(t *testing.T) {
	c, value := New(0, 128*mib), make([]byte, 1000)
	c.Lend(128 * mib)
	for n := range 100_000 {
		c.Set(number(n), value)
		c.Delete(number(n - 1000))
	}
	if got := c.Borrowed(); got != 0 {
		t.Errorf("%d bytes borrowed for 1000 keys", got)
	}
}

// TestNeverStaleUnderLoans resizes the shards at all states of their rings, beside a prefetcher.
//
//zankv:test system
func TestNeverStaleUnderLoans(t *testing.T) {
	const keys, steps = 20_000, 200_000
	r, c := rand.New(rand.NewPCG(testkit.Seed(t), 0)), New(0, 96*mib)
	noise, model := make([]byte, 2*MaxEntry), make([][]byte, keys)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	var prefetching sync.WaitGroup
	defer prefetching.Wait()
	prefetching.Go(func() {
		var p Prefetcher
		for n := range 5 * steps {
			p.Add(c, number(n%keys))
		}
	})
	borrowed := int64(0)
	for step := range steps {
		n := r.IntN(keys)
		if got, ok := c.Get(nil, number(n)); ok && (model[n] == nil || !bytes.Equal(got, model[n])) {
			t.Fatalf("step %d: got %.8x, want %.8x", step, got, model[n])
		}
		if model[n] = noise[r.IntN(MaxEntry):][:r.IntN(10_000)]; r.IntN(10) == 0 {
			model[n] = nil
			c.Delete(number(n))
		} else {
			c.Set(number(n), model[n])
		}
		if step%5000 == 0 {
			borrowed = max(borrowed, c.Borrowed())
			c.Lend(r.Int64N(96 * mib))
		}
	}
	if s, found := c.Stats(), present(c, keys); s.Entries != uint64(found) || s.Bytes > s.MaxBytes || borrowed == 0 {
		t.Errorf("%+v, %d keys are found, and %d bytes were borrowed", s, found, borrowed)
	}
}

func TestShardsStaySmall(t *testing.T) {
	c := New(256*mib, 32<<30)
	if s := &c.shards[0]; len(s.ring) > 2*resizedBytes || s.length < 2*MaxEntry {
		t.Errorf("%d shards, with rings of %d to %d bytes", len(c.shards), s.length, len(s.ring))
	}
}

func TestFullCacheTakesFewOffers(t *testing.T) {
	const keys = 4000
	c, value := New(0, 0), make([]byte, 1000)
	offer := func(times int) int {
		for n := range times * keys {
			c.Offer(number(n%keys), value)
		}
		return present(c, keys)
	}
	if got := offer(1); got != keys {
		t.Errorf("an empty cache takes %d of %d", got, keys)
	}
	c = New(0, 0)
	for n := range 50_000 {
		c.Set(number(keys+n), value)
	}
	if once, often := offer(1), offer(5*admitEvery); once > keys/4 || often < keys*9/10 {
		t.Errorf("a full cache takes %d of %d keys at once, and %d in time", once, keys, often)
	}
}
