// Reads that may wait for the disk, and threads that make them. readers.go says why these aren't Go's.
#pragma once

#include "shim.h"

// One read, with its results. It has copies of its keys, so it may outlive the call that made it.
typedef struct {
  rocksdb_t* db;
  const rocksdb_readoptions_t* options;
  int walk;  // 0 gets the row at lower. zankv_first and zankv_last walk over [lower, upper) from that end
  int pack;  // 1 packs the rows with the prefix lower instead
  size_t lower_length, upper_length;
  size_t most;        // as for zankv_get
  size_t ahead;       // the bytes that a walk reads after its first row
  zankv_value value;  // a walk sets error, and length to the bytes that it has read
  int64_t waited;     // the ns in reads of files, or 0 if the thread never slept
  int missed;         // 1 if it has read a block from a file
  char keys[];
} zankv_load;

// The caller frees the result with zankv_free.
zankv_load* zankv_load_create(rocksdb_t* db, const char* lower, size_t lower_length, const char* upper, size_t upper_length);
void zankv_load_run(zankv_load* load);

// A thread that runs one load at a time, and adds 1 to an eventfd after each.
typedef struct zankv_reader zankv_reader;

// Returns NULL if the system refuses a thread.
zankv_reader* zankv_reader_create(int events);
void zankv_reader_start(zankv_reader* reader, zankv_load* load);
int zankv_reader_busy(zankv_reader* reader);
// Ends a thread that isn't busy.
void zankv_reader_destroy(zankv_reader* reader);
