#include "shim.h"

// RocksDB's kMemtableTier, which its C interface doesn't name.
enum { memtables_only = 3 };

char* zankv_size(rocksdb_t* db, const char* lower, size_t lower_length, const char* upper, size_t upper_length,
                 uint64_t* size) {
  char* error = NULL;
  rocksdb_approximate_sizes(db, 1, &lower, &lower_length, &upper, &upper_length, size, &error);
  if (error != NULL) return error;
  rocksdb_readoptions_t* options = rocksdb_readoptions_create();
  rocksdb_readoptions_set_read_tier(options, memtables_only);
  rocksdb_readoptions_set_iterate_upper_bound(options, upper, upper_length);
  rocksdb_iterator_t* it = rocksdb_create_iterator(db, options);
  for (rocksdb_iter_seek(it, lower, lower_length); rocksdb_iter_valid(it); rocksdb_iter_next(it)) {
    size_t key_length, value_length;
    rocksdb_iter_key(it, &key_length);
    rocksdb_iter_value(it, &value_length);
    *size += key_length + value_length;
  }
  rocksdb_iter_get_error(it, &error);
  rocksdb_iter_destroy(it);
  rocksdb_readoptions_destroy(options);
  return error;
}
