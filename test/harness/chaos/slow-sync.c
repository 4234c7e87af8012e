// Slows the syncs of a process that loads it with LD_PRELOAD.
// Each sync first waits for the microseconds in the file $SLOW_SYNC_DIR/PID, or else for $SLOW_SYNC_US.
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int slowly(long call, int descriptor) {
  long us = atol(getenv("SLOW_SYNC_US"));
  char path[4096];
  snprintf(path, sizeof path, "%s/%d", getenv("SLOW_SYNC_DIR"), getpid());
  FILE *file = fopen(path, "r");
  if (file) {
    long given;
    if (fscanf(file, "%ld", &given) == 1) us = given;
    fclose(file);
  }
  struct timespec left = {us / 1000000, us % 1000000 * 1000};
  while (us > 0 && nanosleep(&left, &left) != 0) {}
  return syscall(call, descriptor);
}

int fsync(int descriptor) { return slowly(SYS_fsync, descriptor); }
int fdatasync(int descriptor) { return slowly(SYS_fdatasync, descriptor); }
