// Preloaded into a server, this adds READ_DELAY_US microseconds to each read at an offset, as a disk without a page cache would.
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static useconds_t delay;

__attribute__((constructor)) static void configure(void) {
  const char* text = getenv("READ_DELAY_US");
  delay = text ? atoi(text) : 0;
}

ssize_t preadv2(int file, const struct iovec* parts, int count, off_t offset, int flags) {
  if (delay > 0 && (flags & RWF_NOWAIT)) {
    errno = EAGAIN;
    return -1;
  }
  if (delay > 0) usleep(delay);
  return syscall(SYS_preadv2, file, parts, count, offset, 0L, flags);
}

ssize_t preadv(int file, const struct iovec* parts, int count, off_t offset) {
  return preadv2(file, parts, count, offset, 0);
}

ssize_t pread(int file, void* bytes, size_t length, off_t offset) {
  return preadv2(file, &(struct iovec){bytes, length}, 1, offset, 0);
}

ssize_t preadv64v2(int, const struct iovec*, int, off64_t, int) __attribute__((alias("preadv2")));
ssize_t preadv64(int, const struct iovec*, int, off64_t) __attribute__((alias("preadv")));
ssize_t pread64(int, void*, size_t, off64_t) __attribute__((alias("pread")));
