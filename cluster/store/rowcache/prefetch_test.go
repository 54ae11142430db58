package rowcache

import (
	"strconv"
	"sync"
	"testing"
)

// Prefetching takes no lock. It must stay within the cache's memory while the rings wrap around.
func TestPrefetchBesideWrites(t *testing.T) {
	c := New(0, 0)
	key := func(i int) []byte { return strconv.AppendInt(nil, int64(i), 10) }
	const keys = 50_000
	var writing sync.WaitGroup
	writing.Go(func() {
		value := make([]byte, 4000)
		for i := range keys {
			c.Set(key(i), value[:i%len(value)])
		}
	})
	var p Prefetcher
	for i := range 4 * keys {
		p.Add(c, key(i%keys))
	}
	writing.Wait()
	p.Fetch()
	for i := range 5 {
		p.Add(c, key(keys-1-i))
	}
	if got := p.Fetch(); got != 5 {
		t.Errorf("%d of the 5 newest entries were found", got)
	}
}
