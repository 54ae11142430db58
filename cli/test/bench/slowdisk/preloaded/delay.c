// A library for LD_PRELOAD that delays reads of RocksDB's table files. slowdisk.go describes the model.
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// The file that ZANKV_SLOW_DISK names.
static struct control {
  _Atomic int64_t delay;  // ns, below a second
  _Atomic int64_t reads;  // that were delayed
}* control;

__attribute__((constructor)) static void map_control(void) {
  const char* path = getenv("ZANKV_SLOW_DISK");
  const int file = path == NULL ? -1 : open(path, O_RDWR);
  control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (control == MAP_FAILED) {
    perror("map the file ZANKV_SLOW_DISK");
    exit(1);
  }
  close(file);
}

// Reports whether a read begins where this thread's last one of the file has ended.
static int sequential(int file, off_t offset, size_t length) {
  enum { remembered = 512 };
  static _Thread_local off_t ends[remembered];
  const off_t end = ends[file % remembered];
  ends[file % remembered] = offset + (off_t)length;
  return offset > 0 && offset == end;
}

static int holds_rows(int file) {
  char descriptor[40], path[PATH_MAX];
  snprintf(descriptor, sizeof descriptor, "/proc/self/fd/%d", file);
  const ssize_t length = readlink(descriptor, path, sizeof path - 1);
  path[length < 0 ? 0 : length] = '\0';
  const char* extension = strrchr(path, '.');
  return extension != NULL && (strcmp(extension, ".sst") == 0 || strcmp(extension, ".blob") == 0);
}

// A node's timer slack would double the delay, and a disk's interrupt knows no slack.
static void sleep_exactly(int64_t ns) {
  const int slack = prctl(PR_GET_TIMERSLACK);
  prctl(PR_SET_TIMERSLACK, 1);
  for (struct timespec left = {.tv_nsec = ns}; nanosleep(&left, &left) != 0;) continue;
  prctl(PR_SET_TIMERSLACK, slack);
}

ssize_t pread(int file, void* buffer, size_t length, off_t offset) {
  const int64_t delay = control == NULL ? 0 : control->delay;
  if (delay > 0 && file >= 0 && !sequential(file, offset, length) && holds_rows(file)) {
    control->reads++;
    sleep_exactly(delay);
  }
  return syscall(SYS_pread64, file, buffer, length, offset);
}

ssize_t pread64(int file, void* buffer, size_t length, off64_t offset) __attribute__((alias("pread")));
