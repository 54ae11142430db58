#include <stdbool.h>

#include "shim.h"

// A writer of RocksDB's C interface passes the rate limiter by, writes without steps, and drops its file from the
// page cache. Only the constructor in C++ can change that. These are its symbol, the destructor's and the
// comparator's, and two functions of the Java interface (see shim.c).
extern void construct_writer(void* writer, const void* file_options, const void* options, const void* comparator, void* family,
                             bool drops_cache, int priority, bool skips_filters)
    __asm__("_ZN7rocksdb13SstFileWriterC1ERKNS_10EnvOptionsERKNS_7OptionsEPKNS_10ComparatorEPNS_18ColumnFamilyHandleEbNS_3Env10IOPriorityEb");
extern void destruct_writer(void* writer) __asm__("_ZN7rocksdb13SstFileWriterD1Ev");
extern const void* bytewise_comparator(void) __asm__("_ZN7rocksdb18BytewiseComparatorEv");
extern int64_t Java_org_rocksdb_EnvOptions_newEnvOptions__J(void* environment, void* class, int64_t options);

// RocksDB's IO_HIGH, the priority of a flush.
enum { flush_priority = 2 };

rocksdb_sstfilewriter_t* zankv_table_create(const rocksdb_options_t* options) {
  // The handles of options are the addresses of their objects. That of a writer points to its object's address.
  rocksdb_envoptions_t* file_options = (void*)(intptr_t)Java_org_rocksdb_EnvOptions_newEnvOptions__J(NULL, NULL, (intptr_t)options);
  rocksdb_sstfilewriter_t* writer = rocksdb_sstfilewriter_create(file_options, options);
  void* object = *(void**)writer;
  destruct_writer(object);
  construct_writer(object, file_options, options, bytewise_comparator(), NULL, false, flush_priority, false);
  rocksdb_envoptions_destroy(file_options);
  return writer;
}

// Reads a field of a batch, and moves at behind it.
static const char* take_field(const char** at, size_t* length) {
  *length = 0;
  for (int shift = 0, more = 1; more; shift += 7) {
    unsigned char byte = (unsigned char)*(*at)++;
    *length |= (size_t)(byte & 0x7f) << shift;
    more = byte & 0x80;
  }
  const char* field = *at;
  *at += *length;
  return field;
}

char* zankv_table_add(rocksdb_sstfilewriter_t* writer, const char* batch, size_t length) {
  enum { header = 12, tag_put = 0x01 };  // as in engine.Batch
  char* error = NULL;
  for (const char* at = batch + header; at < batch + length && error == NULL;) {
    size_t key_length, value_length;
    bool puts = *at++ == tag_put;
    const char* key = take_field(&at, &key_length);
    if (puts) {
      const char* value = take_field(&at, &value_length);
      rocksdb_sstfilewriter_put(writer, key, key_length, value, value_length, &error);
    } else {
      rocksdb_sstfilewriter_delete(writer, key, key_length, &error);
    }
  }
  return error;
}
