package datanode

import (
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// The row cache outgrows its part while the system has memory, and shrinks when it has none. INFO says so.
//
//zankv:test system
func TestRowCacheBorrows(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		const part, loan, keys, size = 32 << 20, 64 << 20, 2400, 20 << 10
		var percent atomic.Int64
		percent.Store(50)
		c := startTuned(t, 1, 1, 1, 0, func(o *Options) {
			o.Memory.RowCache, o.Memory.Loans.RowCache = part, loan
			o.Gauge = func() float64 { return float64(percent.Load()) / 100 }
		})
		client := c.client()
		figure := func(name string) int {
			n, err := strconv.Atoi(client.InfoMap(t.Context(), "memory").Item("Memory", "memory_row_cache_"+name))
			must(t, err)
			return n
		}
		value := func(key int) string { return strings.Repeat(strconv.Itoa(key%10), size) }
		for key := keys - 1; key >= 0; key-- { // ascending keys would be a bulk load, which the cache doesn't take
			must(t, client.Set(t.Context(), strconv.Itoa(key), value(key), 0).Err())
		}
		if used, limit := figure("used"), figure("limit"); used <= part || limit != part+loan {
			t.Errorf("with available memory the cache uses %d of %d bytes", used, limit)
		}
		percent.Store(5)
		time.Sleep(10 * time.Second)
		if used := figure("used"); used > part {
			t.Errorf("without available memory the cache uses %d bytes", used)
		}
		for key := 0; key < keys; key += 7 {
			if got, err := client.Get(t.Context(), strconv.Itoa(key)).Result(); got != value(key) {
				t.Fatalf("key %d: got %.10q, %v", key, got, err)
			}
		}
	})
}
