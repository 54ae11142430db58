// These functions replace the C library's for the whole program. Each reports its step, and waits
// for the watcher before it goes on.
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "steps.h"

// held lasts from a step's report to its end. So the next report finds a sync complete.
static pthread_mutex_t held = PTHREAD_MUTEX_INITIALIZER;
static int watcher = -1;

void powercut_report_to(int socket) {
  pthread_mutex_lock(&held);
  watcher = socket;
  pthread_mutex_unlock(&held);
}

// Begins a step that syncs a descriptor, or with -1 one that changes a name.
static void begin(int32_t synced) {
  pthread_mutex_lock(&held);
  char answer;
  if (watcher >= 0 && (write(watcher, &synced, sizeof synced) < 0 || read(watcher, &answer, 1) < 0)) watcher = -1;
}

static int end(long result) {
  pthread_mutex_unlock(&held);
  return (int)result;
}

int fsync(int fd) { return begin(fd), end(syscall(SYS_fsync, fd)); }
int fdatasync(int fd) { return begin(fd), end(syscall(SYS_fdatasync, fd)); }
int link(const char* from, const char* to) { return begin(-1), end(linkat(AT_FDCWD, from, AT_FDCWD, to, 0)); }
int rename(const char* from, const char* to) { return begin(-1), end(renameat(AT_FDCWD, from, AT_FDCWD, to)); }
int unlink(const char* name) { return begin(-1), end(unlinkat(AT_FDCWD, name, 0)); }
