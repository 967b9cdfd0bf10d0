// A library for LD_PRELOAD that slows down a server's disk, in the same way for the JVM and for Node.js.
//
// The file that SLOW_DISK_FILE names holds a number of milliseconds. Each fsync, fdatasync and positional write with
// O_DSYNC first waits that long. The file is read again while a call waits, so removing it ends a stall. A call that
// waits creates the file that SLOW_DISK_USED_FILE names, so that the benchmark can check that the delay took effect.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define POLL_MICROSECONDS 10000
#define ORIGINAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static long now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static long delay_ms(void) {
  FILE *file = fopen(getenv("SLOW_DISK_FILE"), "re");
  if (file == NULL) return 0;
  long ms;
  if (fscanf(file, "%ld", &ms) != 1) ms = 0;
  fclose(file);
  return ms;
}

static void wait_for_disk(void) {
  if (delay_ms() == 0) return;
  close(creat(getenv("SLOW_DISK_USED_FILE"), 0600));
  long start_ms = now_ms();
  while (now_ms() - start_ms < delay_ms()) usleep(POLL_MICROSECONDS);
}

static void wait_if_synchronous(int fd) {
  int flags = fcntl(fd, F_GETFL);
  if (flags != -1 && (flags & O_DSYNC) != 0) wait_for_disk();
}

int fsync(int fd) {
  wait_for_disk();
  return ORIGINAL(fsync)(fd);
}

int fdatasync(int fd) {
  wait_for_disk();
  return ORIGINAL(fdatasync)(fd);
}

ssize_t pwrite64(int fd, const void *bytes, size_t size, off64_t offset) {
  wait_if_synchronous(fd);
  return ORIGINAL(pwrite64)(fd, bytes, size, offset);
}

ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t offset) {
  wait_if_synchronous(fd);
  return ORIGINAL(pwritev64)(fd, parts, count, offset);
}
