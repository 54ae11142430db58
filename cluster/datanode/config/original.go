package config

import "cmp"

// originalKeys are the keys of the original ZanKV's data node that have no effect here. The manual
// says what replaces them.
var originalKeys = []string{
	"default_snap_catchup", "default_snap_count", "keep_backup", "keep_wal", "log_dir", "metric_addr", "namespaces",
	"profile_port", "remote_log_addr", "shared_rocks_wal", "slow_limiter_refuse_cost_ms", "state_machine_type",
	"use_redis_v2", "use_rocks_wal", "wal_rocksdb_opts",

	// The original reads max_mainifest_file_size, and its default.conf has max_manifest_file_size.
	"rocksdb_opts.adjust_thread_pool", "rocksdb_opts.background_high_thread", "rocksdb_opts.background_low_thread",
	"rocksdb_opts.block_size", "rocksdb_opts.cache_index_and_filter_blocks", "rocksdb_opts.disable_merge_counter",
	"rocksdb_opts.disable_wal", "rocksdb_opts.enable_partitioned_index_filter", "rocksdb_opts.engine_type",
	"rocksdb_opts.insert_hint_fixed_len", "rocksdb_opts.level0_file_num_compaction_trigger",
	"rocksdb_opts.level_compaction_dynamic_level_bytes", "rocksdb_opts.max_background_compactions",
	"rocksdb_opts.max_background_flushes", "rocksdb_opts.max_bytes_for_level_base",
	"rocksdb_opts.max_mainifest_file_size", "rocksdb_opts.max_manifest_file_size",
	"rocksdb_opts.max_write_buffer_number", "rocksdb_opts.min_level_to_compress",
	"rocksdb_opts.min_write_buffer_number_to_merge", "rocksdb_opts.optimize_filters_for_hits",
	"rocksdb_opts.target_file_size_base", "rocksdb_opts.use_shared_cache", "rocksdb_opts.use_shared_rate_limiter",
	"rocksdb_opts.verify_read_checksum",
}

// defaultsForZero sets the defaults of the keys for which the original's files ask with a zero value.
func (c *Config) defaultsForZero() {
	d := Default()
	c.TickMS, c.ElectionTick = cmp.Or(c.TickMS, d.TickMS), cmp.Or(c.ElectionTick, d.ElectionTick)
	c.MaxScanJob, c.DataRsyncModule = cmp.Or(c.MaxScanJob, d.MaxScanJob), cmp.Or(c.DataRsyncModule, d.DataRsyncModule)
}
