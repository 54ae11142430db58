#include "shim.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

// RocksDB's C interface has no function for the version. This one belongs to the Java interface in the
// same library and uses neither argument.
extern int Java_org_rocksdb_RocksDB_version(void* environment, void* class);

int zankv_version(void) { return Java_org_rocksdb_RocksDB_version(NULL, NULL); }

// The same holds for a rate limiter that is in use. In both interfaces, it is the address of a shared_ptr.
extern void Java_org_rocksdb_RateLimiter_setBytesPerSecond(void* environment, void* class, int64_t limiter, int64_t bytes);
extern int64_t Java_org_rocksdb_RateLimiter_getTotalBytesThrough(void* environment, void* class, int64_t limiter);

void zankv_limiter_set(rocksdb_ratelimiter_t* limiter, int64_t bytes_per_second) {
  Java_org_rocksdb_RateLimiter_setBytesPerSecond(NULL, NULL, (intptr_t)limiter, bytes_per_second);
}

int64_t zankv_limiter_passed(rocksdb_ratelimiter_t* limiter) {
  return Java_org_rocksdb_RateLimiter_getTotalBytesThrough(NULL, NULL, (intptr_t)limiter);
}

void zankv_free(void* p) { free(p); }

struct zankv_health {
  _Atomic(char*) error;  // set once
  _Atomic(rocksdb_t*) db;
};

static void stop_if_failed(zankv_health* health) {
  rocksdb_t* db = atomic_load(&health->db);
  if (db != NULL && atomic_load(&health->error) != NULL) rocksdb_cancel_all_background_work(db, 0);
}

// The listener's callbacks. None may be NULL, because RocksDB calls them without a check.
static void on_error(void* state, uint32_t reason, rocksdb_status_ptr_t* status) {
  (void)reason;
  zankv_health* health = state;
  char *error = NULL, *none = NULL;
  rocksdb_status_ptr_get_error(status, &error);
  if (error != NULL && !atomic_compare_exchange_strong(&health->error, &none, error)) free(error);
  stop_if_failed(health);
}
static void on_destroy(void* health) { (void)health; }
static void on_flush(void* health, rocksdb_t* db, const rocksdb_flushjobinfo_t* info) { (void)health, (void)db, (void)info; }
static void on_compaction(void* health, rocksdb_t* db, const rocksdb_compactionjobinfo_t* info) { (void)health, (void)db, (void)info; }
static void on_subcompaction(void* health, const rocksdb_subcompactionjobinfo_t* info) { (void)health, (void)info; }
static void on_ingestion(void* health, rocksdb_t* db, const rocksdb_externalfileingestioninfo_t* info) { (void)health, (void)db, (void)info; }
static void on_stall(void* health, const rocksdb_writestallinfo_t* info) { (void)health, (void)info; }
static void on_memtable(void* health, const rocksdb_memtableinfo_t* info) { (void)health, (void)info; }

zankv_health* zankv_health_watch(rocksdb_options_t* options) {
  zankv_health* health = calloc(1, sizeof(zankv_health));
  rocksdb_options_add_eventlistener(
      options, rocksdb_eventlistener_create(health, on_destroy, on_flush, on_flush, on_compaction, on_compaction, on_subcompaction,
                                            on_subcompaction, on_ingestion, on_error, on_stall, on_memtable));
  return health;
}

void zankv_health_guard(zankv_health* health, rocksdb_t* db) {
  atomic_store(&health->db, db);
  stop_if_failed(health);  // an error may have come before this call
}

void zankv_health_destroy(zankv_health* health) {
  free(atomic_load(&health->error));
  free(health);
}

char* zankv_health_error(zankv_health* health) {
  const char* error = atomic_load_explicit(&health->error, memory_order_acquire);
  return error == NULL ? NULL : strdup(error);
}

static rocksdb_readoptions_t* iterator_options(const rocksdb_snapshot_t* snapshot, int way) {
  enum { block_cache_tier = 1 };  // RocksDB's kBlockCacheTier
  rocksdb_readoptions_t* options = rocksdb_readoptions_create();
  rocksdb_readoptions_set_fill_cache(options, way != zankv_sweeping);
  if (way == zankv_cached) rocksdb_readoptions_set_read_tier(options, block_cache_tier);
  if (snapshot != NULL) rocksdb_readoptions_set_snapshot(options, snapshot);
  return options;
}

rocksdb_readoptions_t* zankv_read_options(const rocksdb_snapshot_t* snapshot, int way) {
  rocksdb_readoptions_t* options = iterator_options(snapshot, way);
  rocksdb_readoptions_set_prefix_same_as_start(options, 1);
  return options;
}

// Reports whether an error, which may be NULL, says that a read would need the disk.
static int is_miss(const char* error) {
  static const char incomplete[] = "Result incomplete";
  return error != NULL && strncmp(error, incomplete, sizeof incomplete - 1) == 0;
}

zankv_value zankv_failed(char* error) {
  if (!is_miss(error)) return (zankv_value){.error = error};
  free(error);
  return (zankv_value){.missed = 1};
}

zankv_value zankv_get(rocksdb_t* db, const rocksdb_readoptions_t* options, const char* key, size_t key_length, char* dst,
                      size_t capacity, size_t most) {
  zankv_value out = {NULL, NULL, 0, 0, 0};
  rocksdb_pinnableslice_t* pinned = rocksdb_get_pinned(db, options, key, key_length, &out.error);
  if (out.error != NULL) return zankv_failed(out.error);
  if (pinned == NULL) return out;
  const char* value = rocksdb_pinnableslice_value(pinned, &out.length);
  out.found = 1;
  if (out.length > 0 && out.length <= most) {
    if (out.length > capacity) dst = out.large = malloc(out.length);
    memcpy(dst, value, out.length);
  }
  rocksdb_pinnableslice_destroy(pinned);
  return out;
}

char* zankv_write(rocksdb_t* db, const rocksdb_writeoptions_t* options, zankv_health* health, const char* batch, size_t length) {
  char* error = zankv_health_error(health);
  if (error != NULL) return error;
  rocksdb_writebatch_t* b = rocksdb_writebatch_create_from(batch, length);
  rocksdb_write(db, options, b, &error);
  rocksdb_writebatch_destroy(b);
  char* cause = error == NULL ? NULL : zankv_health_error(health);
  if (cause == NULL) return error;
  free(error);
  return cause;
}

zankv_iterator* zankv_iterator_create(rocksdb_t* db, const rocksdb_snapshot_t* snapshot, const char* lower, size_t lower_length,
                                      const char* upper, size_t upper_length, int way) {
  zankv_iterator* it = calloc(1, sizeof(zankv_iterator));
  it->options = iterator_options(snapshot, way);
  it->cached = way == zankv_cached;
  it->lower_length = lower_length;
  it->upper_length = upper_length;
  it->bounds = malloc(lower_length + upper_length + 1);
  if (lower_length > 0) {
    memcpy(it->bounds, lower, lower_length);
    rocksdb_readoptions_set_iterate_lower_bound(it->options, it->bounds, lower_length);
  }
  if (upper_length > 0) {
    memcpy(it->bounds + lower_length, upper, upper_length);
    rocksdb_readoptions_set_iterate_upper_bound(it->options, it->bounds + lower_length, upper_length);
  }
  it->iterator = rocksdb_create_iterator(db, it->options);
  return it;
}

static int compare(const char* a, size_t a_length, const char* b, size_t b_length) {
  const size_t shared = a_length < b_length ? a_length : b_length;
  const int order = shared == 0 ? 0 : memcmp(a, b, shared);
  return order != 0 ? order : (a_length > b_length) - (a_length < b_length);
}

// Moves to the last key below key. RocksDB's own seek finds the last key at or below it.
static void seek_lt(zankv_iterator* it, const char* key, size_t key_length) {
  rocksdb_iter_seek_for_prev(it->iterator, key, key_length);
  if (!rocksdb_iter_valid(it->iterator)) return;
  size_t length;
  const char* found = rocksdb_iter_key(it->iterator, &length);
  if (compare(found, length, key, key_length) == 0) rocksdb_iter_prev(it->iterator);
}

// Returns the deleted rows that all iterators have passed over on this thread, or 0 if the iterator
// doesn't count. A goroutine may change its thread between two calls, so each move takes the difference.
static int64_t deleted_on_thread(const zankv_iterator* it) {
  enum { count_only = 2 };  // RocksDB's kEnableCount
  if (!it->counting) return 0;
  rocksdb_set_perf_level(count_only);
  rocksdb_perfcontext_t* counters = rocksdb_perfcontext_create();
  const uint64_t deleted = rocksdb_perfcontext_metric(counters, rocksdb_internal_delete_skipped_count);
  rocksdb_perfcontext_destroy(counters);
  return (int64_t)deleted;
}

static void note_move(zankv_iterator* it, int move, const char* key, size_t key_length) {
  if (!it->cached) return;
  if (move == zankv_next || move == zankv_prev) {
    size_t value_length;
    key = rocksdb_iter_key(it->iterator, &key_length);
    rocksdb_iter_value(it->iterator, &value_length);
    it->passed += key_length + value_length;
  }
  if (key_length > it->from_capacity) {
    free(it->from);
    it->from_capacity = 2 * key_length;
    it->from = malloc(it->from_capacity);
  }
  if (key_length > 0) memcpy(it->from, key, key_length);
  it->from_length = key_length;
  it->move = move;
}

static int end_move(zankv_iterator* it, int64_t deleted_before) {
  it->deleted += deleted_on_thread(it) - deleted_before;
  it->valid = rocksdb_iter_valid(it->iterator);
  it->missed = 0;
  if (!it->valid && it->cached) {
    char* error = zankv_iterator_error(it);
    it->missed = is_miss(error);
    free(error);
  }
  if (!it->valid) return 0;
  it->key = rocksdb_iter_key(it->iterator, &it->key_length);
  it->value = rocksdb_iter_value(it->iterator, &it->value_length);
  return 1;
}

int zankv_iterator_move(zankv_iterator* it, int move, const char* key, size_t key_length) {
  const int64_t deleted = deleted_on_thread(it);
  if (key == NULL) key = "";
  note_move(it, move, key, key_length);
  switch (move) {
    case zankv_first: rocksdb_iter_seek_to_first(it->iterator); break;
    case zankv_last: rocksdb_iter_seek_to_last(it->iterator); break;
    case zankv_next: rocksdb_iter_next(it->iterator); break;
    case zankv_prev: rocksdb_iter_prev(it->iterator); break;
    case zankv_seek_ge: rocksdb_iter_seek(it->iterator, key, key_length); break;
    case zankv_seek_lt: seek_lt(it, key, key_length); break;
  }
  return end_move(it, deleted);
}

int64_t zankv_iterator_skip(zankv_iterator* it, int64_t n, const char* to, size_t to_length) {
  const int64_t deleted = deleted_on_thread(it);
  const int back = n < 0;
  if (back) n = n == INT64_MIN ? INT64_MAX : -n;
  int64_t passed = 0;
  for (; passed < n && rocksdb_iter_valid(it->iterator); passed++) {
    if (to_length > 0) {
      size_t length;
      const char* key = rocksdb_iter_key(it->iterator, &length);
      const int order = compare(key, length, to, to_length);
      if (back ? order <= 0 : order >= 0) break;
    }
    note_move(it, back ? zankv_prev : zankv_next, NULL, 0);
    if (back) {
      rocksdb_iter_prev(it->iterator);
    } else {
      rocksdb_iter_next(it->iterator);
    }
  }
  end_move(it, deleted);
  return passed;
}

char* zankv_iterator_error(const zankv_iterator* it) {
  char* error = NULL;
  rocksdb_iter_get_error(it->iterator, &error);
  return error;
}

void zankv_iterator_destroy(zankv_iterator* it) {
  rocksdb_iter_destroy(it->iterator);
  rocksdb_readoptions_destroy(it->options);
  free(it->bounds);
  free(it->from);
  free(it);
}
