// Preloaded into the brokers of both systems. A sync takes 200 ms longer while the folder $SLOW_DISK_PIDS has
// a file that is named after the process id.
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static void delay(void) {
  const char *folder = getenv("SLOW_DISK_PIDS");
  char marker[PATH_MAX];
  if (folder == NULL) return;
  snprintf(marker, sizeof marker, "%s/%d", folder, getpid());
  if (access(marker, F_OK) == 0) usleep(200 * 1000);
}

int fsync(int file) {
  delay();
  return syscall(SYS_fsync, file);
}

int fdatasync(int file) {
  delay();
  return syscall(SYS_fdatasync, file);
}
