package monitor

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/zankv/zankv/cdc/base/metric"
)

var (
	rowCacheBytes = metric.Desc("row_cache_bytes", "Recently used rows")
	cacheLookups  = metric.Desc("cache_lookups_total", "Lookups in the cache of rows, or in that of blocks", "cache")
	cacheMisses   = metric.Desc("cache_misses_total", "Of these, the ones that the cache couldn't answer", "cache")
	missSeconds   = metric.Desc("block_miss_seconds", "Time of the reads that have missed the cache of blocks")
)

// collectReads exports the metrics of the caches.
func (st *Stats) collectReads(out metric.Scrape) {
	rows := st.Cache.Stats()
	out.Gauge(rowCacheBytes, float64(rows.Bytes))
	out.Counter(cacheLookups, rows.Gets, "row")
	out.Counter(cacheMisses, rows.Misses, "row")
	blocks := st.EngineReads()
	out.Counter(cacheLookups, blocks.Reads, "block")
	out.Counter(cacheMisses, blocks.Misses, "block")
	out <- prometheus.MustNewConstSummary(missSeconds, blocks.Misses, blocks.Waited.Seconds(), nil)
}
