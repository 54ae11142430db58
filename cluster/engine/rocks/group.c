// Groups of rows, as engine/group.go defines them. An iterator reads a block of each file whose range covers its
// first key. With groups in the filters, it passes over the files that have no row of its group.
#include <stdlib.h>
#include <string.h>

#include "shim.h"

// Returns 0 for a key without a group.
static size_t group_length(const char* key, size_t length) {
  if (length == 0 || key[0] != zankv_group_family) return 0;
  for (size_t i = 2; i < length; i++) {
    if (key[i] == 1 && key[i - 1] == 0) return i + 1;
  }
  return 0;
}

static char* group_of(void* state, const char* key, size_t length, size_t* group) {
  (void)state;
  *group = group_length(key, length);
  return (char*)key;
}

static unsigned char has_group(void* state, const char* key, size_t length) {
  (void)state;
  return group_length(key, length) > 0;
}

// Each file records this name. RocksDB doesn't look for groups in the filter of a file without it.
static const char* rule_name(void* state) {
  (void)state;
  return "zankv.group";
}

static void destroy_rule(void* state) { (void)state; }

void zankv_filter_groups(rocksdb_options_t* options) {
  rocksdb_options_set_prefix_extractor(
      options, rocksdb_slicetransform_create(NULL, destroy_rule, group_of, has_group, has_group, rule_name));
}

zankv_value zankv_pack(rocksdb_t* db, const rocksdb_readoptions_t* options, const char* prefix, size_t prefix_length,
                       char* dst, size_t capacity) {
  unsigned char rows[zankv_most_packed];
  zankv_value out = {.found = 1};
  rocksdb_iterator_t* it = rocksdb_create_iterator(db, options);
  for (rocksdb_iter_seek(it, prefix, prefix_length); rocksdb_iter_valid(it); rocksdb_iter_next(it)) {
    size_t key_length, value_length;
    const char* key = rocksdb_iter_key(it, &key_length);
    if (key_length < prefix_length || memcmp(key, prefix, prefix_length) != 0) break;
    const char* value = rocksdb_iter_value(it, &value_length);
    const size_t rest = key_length - prefix_length, at = out.length;
    const unsigned char header[] = {rest & 0xff, rest >> 8 & 0xff, value_length & 0xff, value_length >> 8 & 0xff};
    out.length += sizeof header + rest + value_length;
    if (out.length > sizeof rows) {
      out.found = 0;
      break;
    }
    memcpy(rows + at, header, sizeof header);
    memcpy(rows + at + sizeof header, key + prefix_length, rest);
    if (value_length > 0) memcpy(rows + at + sizeof header + rest, value, value_length);
  }
  rocksdb_iter_get_error(it, &out.error);
  rocksdb_iter_destroy(it);
  if (out.error != NULL) return zankv_failed(out.error);
  if (out.found && out.length > 0) {
    if (out.length > capacity) dst = out.large = malloc(out.length);
    memcpy(dst, rows, out.length);
  }
  return out;
}
