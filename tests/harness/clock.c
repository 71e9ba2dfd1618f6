// Loaded into a node (LD_PRELOAD): a machine whose wall clock can be set, and that can boot again.
//
//   CHAOS_CLOCK=PATH     a mapped file with one number: how many milliseconds the wall clock is ahead
//   CHAOS_BOOT_ID=PATH   is read in place of the kernel's boot id
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { BILLION = 1000000000 };
static _Atomic int64_t *ahead_ms;

__attribute__((constructor)) static void begin(void) {
    int file = open(getenv("CHAOS_CLOCK"), O_RDONLY);
    ahead_ms = mmap(NULL, sizeof *ahead_ms, PROT_READ, MAP_SHARED, file, 0);
    if (ahead_ms == MAP_FAILED) abort();
    close(file);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    if (syscall(SYS_clock_gettime, clock, time) != 0) return -1;
    if (clock != CLOCK_REALTIME || !ahead_ms) return 0;
    lldiv_t shown = lldiv((int64_t)time->tv_sec * BILLION + time->tv_nsec + *ahead_ms * 1000000, BILLION);
    *time = (struct timespec){shown.quot, shown.rem};
    return 0;
}

int open64(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    mode_t mode = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    if (strcmp(path, "/proc/sys/kernel/random/boot_id") == 0) path = getenv("CHAOS_BOOT_ID");
    return openat(AT_FDCWD, path, flags, mode);
}
