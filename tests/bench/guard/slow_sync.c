// Preloaded into a member, this adds a fixed number of instructions to each sync of its log.

#define _GNU_SOURCE
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int descriptor) {
  for (volatile int count = 0; count < 10'000; count++) {
  }
  return (int)syscall(SYS_fdatasync, descriptor);
}
