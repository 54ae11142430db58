#define _GNU_SOURCE  // for RUSAGE_THREAD
#include "load.h"

#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>

zankv_load* zankv_load_create(rocksdb_t* db, const char* lower, size_t lower_length, const char* upper, size_t upper_length) {
  zankv_load* load = calloc(1, sizeof(zankv_load) + lower_length + upper_length);
  load->db = db;
  load->lower_length = lower_length;
  load->upper_length = upper_length;
  if (lower_length > 0) memcpy(load->keys, lower, lower_length);
  if (upper_length > 0) memcpy(load->keys + lower_length, upper, upper_length);
  return load;
}

static void walk(zankv_load* load) {
  zankv_iterator* it = zankv_iterator_create(load->db, NULL, load->keys, load->lower_length, load->keys + load->lower_length,
                                             load->upper_length, zankv_blocking);
  const int step = load->walk == zankv_first ? zankv_next : zankv_prev;
  size_t* bytes = &load->value.length;
  if (zankv_iterator_move(it, load->walk, NULL, 0)) {
    *bytes = it->key_length + it->value_length;
    for (const size_t end = *bytes + load->ahead; *bytes < end && zankv_iterator_move(it, step, NULL, 0);) {
      *bytes += it->key_length + it->value_length;
    }
  }
  load->value.error = zankv_iterator_error(it);
  zankv_iterator_destroy(it);
}

// Counts how often the thread has given up its CPU.
static long sleeps(void) {
  struct rusage usage;
  return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_nvcsw : 0;
}

// Either sign alone would take the page cache for a disk. A thread also sleeps for locks, and a busy machine or a
// large block makes the read of a file long, too.
void zankv_load_run(zankv_load* load) {
  enum { untimed = 1, timed = 4 };  // RocksDB's kDisable and kEnableTimeExceptForMutex
  enum { shortest_sleep = 20000 };  // ns
  rocksdb_perfcontext_t* counters = rocksdb_perfcontext_create();
  const uint64_t before = rocksdb_perfcontext_metric(counters, rocksdb_block_read_time);
  const uint64_t blocks = rocksdb_perfcontext_metric(counters, rocksdb_block_read_count);
  const long slept = sleeps();
  rocksdb_set_perf_level(timed);
  if (load->walk != 0) {
    walk(load);
  } else if (load->pack) {
    load->value = zankv_pack(load->db, load->options, load->keys, load->lower_length, NULL, 0);
  } else {
    load->value = zankv_get(load->db, load->options, load->keys, load->lower_length, NULL, 0, load->most);
  }
  rocksdb_set_perf_level(untimed);
  const int64_t reading = (int64_t)(rocksdb_perfcontext_metric(counters, rocksdb_block_read_time) - before);
  load->missed = rocksdb_perfcontext_metric(counters, rocksdb_block_read_count) != blocks;
  if (reading > shortest_sleep && sleeps() != slept) load->waited = reading;
  rocksdb_perfcontext_destroy(counters);
}

struct zankv_reader {
  pthread_t thread;
  sem_t wake;  // posted without a load, it ends the thread
  _Atomic(zankv_load*) load;
  int events;
};

static void* serve(void* argument) {
  zankv_reader* reader = argument;
  for (;;) {
    if (sem_wait(&reader->wake) != 0) continue;
    zankv_load* load = atomic_load(&reader->load);
    if (load == NULL) return NULL;
    zankv_load_run(load);
    atomic_store(&reader->load, NULL);
    eventfd_write(reader->events, 1);
  }
}

zankv_reader* zankv_reader_create(int events) {
  zankv_reader* reader = calloc(1, sizeof(zankv_reader));
  reader->events = events;
  sem_init(&reader->wake, 0, 0);
  sigset_t all, before;  // Go's threads take the signals
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const int failed = pthread_create(&reader->thread, NULL, serve, reader);
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  if (!failed) return reader;
  free(reader);
  return NULL;
}

void zankv_reader_start(zankv_reader* reader, zankv_load* load) {
  atomic_store(&reader->load, load);
  sem_post(&reader->wake);
}

int zankv_reader_busy(zankv_reader* reader) { return atomic_load(&reader->load) != NULL; }

void zankv_reader_destroy(zankv_reader* reader) {
  sem_post(&reader->wake);
  pthread_join(reader->thread, NULL);
  sem_destroy(&reader->wake);
  free(reader);
}
