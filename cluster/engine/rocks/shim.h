// The functions of the hot path. Each takes one call from Go into C, where RocksDB's own C interface
// takes three or four. The listener for background errors is here too, and runs entirely in C.
//
// Ownership: the functions read key and value arguments only during the call. They return errors as
// C strings, which the caller frees with zankv_free. No function calls back into Go.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "rocksdb/c.h"

// Returns the version of the loaded library: major, minor and patch, one byte each.
int zankv_version(void);

void zankv_free(void* p);

// The health of one database: its first background error, which is final. It must outlive the
// database and its options.
typedef struct zankv_health zankv_health;
// Creates a health and registers it in options. The database opened with them reports to it.
zankv_health* zankv_health_watch(rocksdb_options_t* options);
// Makes the first error end all background work of db. That also ends the waits of writes for that
// work: on a full disk RocksDB would let a write wait until there is room.
void zankv_health_guard(zankv_health* health, rocksdb_t* db);
void zankv_health_destroy(zankv_health* health);
// Returns a copy of the first background error, which the caller frees, or NULL.
char* zankv_health_error(zankv_health* health);

void zankv_limiter_set(rocksdb_ratelimiter_t* limiter, int64_t bytes_per_second);
// Returns the bytes that have passed a limiter.
int64_t zankv_limiter_passed(rocksdb_ratelimiter_t* limiter);

// The ways to read: from the disk if necessary, the same without filling the cache, or from the caches alone.
enum { zankv_blocking = 1, zankv_sweeping = 2, zankv_cached = 3 };

// Returns options for zankv_get and zankv_pack. snapshot may be NULL.
rocksdb_readoptions_t* zankv_read_options(const rocksdb_snapshot_t* snapshot, int way);

// The result of a get. If the value fits into dst, it was copied there and large is NULL. Otherwise
// large holds length bytes, which the caller frees with zankv_free. found is 0 for an absent key.
typedef struct {
  char* error;
  char* large;
  size_t length;
  int found;
  int missed;  // 1 if the caches alone can't tell
} zankv_value;
// Of a value that is longer than most, it returns only the length.
zankv_value zankv_get(rocksdb_t* db, const rocksdb_readoptions_t* options, const char* key, size_t key_length, char* dst,
                      size_t capacity, size_t most);

// Returns the result of a read that has ended with an error, which it takes over.
zankv_value zankv_failed(char* error);

// engine.GroupFamily and engine.MostPacked.
enum { zankv_group_family = 0x11, zankv_most_packed = 16 << 10 };
// Makes the filters record the groups of their keys, too.
void zankv_filter_groups(rocksdb_options_t* options);
// Does engine.Pack, with the results of a get. found is 0 if the rows are too long.
zankv_value zankv_pack(rocksdb_t* db, const rocksdb_readoptions_t* options, const char* prefix, size_t prefix_length,
                       char* dst, size_t capacity);

// Applies a batch. Returns NULL or the error. After a background error it returns that error and
// writes nothing.
char* zankv_write(rocksdb_t* db, const rocksdb_writeoptions_t* options, zankv_health* health, const char* batch, size_t length);

// An iterator with its current key and value, which every move updates.
typedef struct {
  const char* key;
  const char* value;
  size_t key_length;
  size_t value_length;
  rocksdb_iterator_t* iterator;
  rocksdb_readoptions_t* options;
  char* bounds;
  size_t lower_length, upper_length;
  int valid;        // 1 if it stands on a key
  int counting;     // 1 if the moves add to deleted
  int64_t deleted;  // the deleted rows that the moves have passed over
  // An iterator of the way zankv_cached notes each move, so that it can be finished after a miss.
  int cached, missed, move;
  char* from;  // the key of a seek, or the one that a step has left
  size_t from_length, from_capacity;
  size_t passed;  // the bytes of the rows that steps have left
} zankv_iterator;
// A bound of length 0 is open.
zankv_iterator* zankv_iterator_create(rocksdb_t* db, const rocksdb_snapshot_t* snapshot, const char* lower, size_t lower_length,
                                      const char* upper, size_t upper_length, int way);
// The moves. zankv_iterator_move returns 1 if the iterator then stands on a key.
enum { zankv_first = 1, zankv_last = 2, zankv_next = 3, zankv_prev = 4, zankv_seek_ge = 5, zankv_seek_lt = 6 };
int zankv_iterator_move(zankv_iterator* it, int move, const char* key, size_t key_length);
// Passes over up to n keys, or -n keys backward, starting with the current one, and returns their
// number. Unless to_length is 0, it stops at the first key at or beyond to. The iterator must stand on
// a key.
int64_t zankv_iterator_skip(zankv_iterator* it, int64_t n, const char* to, size_t to_length);
char* zankv_iterator_error(const zankv_iterator* it);
void zankv_iterator_destroy(zankv_iterator* it);

// Sets size to the bytes of a range in files, plus the lengths of its rows in memtables. Returns NULL or
// the error.
char* zankv_size(rocksdb_t* db, const char* lower, size_t lower_length, const char* upper, size_t upper_length,
                 uint64_t* size);

// Returns a writer of table files that treats the disk as a flush with these options does.
rocksdb_sstfilewriter_t* zankv_table_create(const rocksdb_options_t* options);
// Appends a batch that isn't empty, deletes no ranges, and has ascending keys. Returns NULL or the error.
char* zankv_table_add(rocksdb_sstfilewriter_t* writer, const char* batch, size_t length);
