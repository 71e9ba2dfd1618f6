// Loaded into a node (LD_PRELOAD): a disk that can stall or fail, and connections that say whose they are.
//
//   CHAOS_DISK=PATH   while PATH.stall exists, syncs and writes of files wait; while PATH.fail exists, they fail (EIO);
//                     while PATH.hold exists, the sync that follows that of a table file waits if it is of a directory,
//                     and first appends a byte to PATH.hold;
//                     while PATH.slow exists, each sync takes as many milliseconds as it says;
//                     while PATH.free exists, the volume has as many free bytes as it says, less the size of PATH.ballast;
//                     if PATH.crash says "N TEXT", the process is killed at its Nth sync, counted from the first one
//                     of a file with TEXT in its path;
//                     PATH.synced is told after each sync how long which file is now for certain
//   CHAOS_FROM=N      connections over loopback come from 127.0.0.N, by which the proxy knows the node
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

static char stall[4096], hold[4096], fail[4096], slow[4096], crash[4096], space[4096], ballast[4096];
static int from, synced = -1;

__attribute__((constructor)) static void begin(void) {
    const char *disk = getenv("CHAOS_DISK"), *node = getenv("CHAOS_FROM");
    if (disk) {
        snprintf(stall, sizeof stall, "%s.stall", disk);
        snprintf(hold, sizeof hold, "%s.hold", disk);
        snprintf(fail, sizeof fail, "%s.fail", disk);
        snprintf(slow, sizeof slow, "%s.slow", disk);
        snprintf(crash, sizeof crash, "%s.crash", disk);
        snprintf(space, sizeof space, "%s.free", disk);
        snprintf(ballast, sizeof ballast, "%s.ballast", disk);
        char path[4096];
        snprintf(path, sizeof path, "%s.synced", disk);
        synced = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    }
    from = node ? atoi(node) : 0;
}

// Whether the disk takes what it is given; waits while it stalls.
static int works(void) {
    while (*stall && access(stall, F_OK) == 0) usleep(5000);
    return !(*fail && access(fail, F_OK) == 0);
}

static int is_file(int fd) {
    struct stat about;
    return fstat(fd, &about) == 0 && S_ISREG(about.st_mode);
}

#define REAL(name) \
    static __typeof__(&name) real; \
    if (!real) real = (__typeof__(&name))dlsym(RTLD_NEXT, #name)
#define OR_FAIL(call) \
    if (works()) return call; \
    errno = EIO; \
    return -1

static void take_time(void) {
    FILE *file = *slow ? fopen(slow, "re") : NULL;
    unsigned ms = 0;
    if (!file) return;
    if (fscanf(file, "%u", &ms) == 1) usleep(ms * 1000);
    fclose(file);
}

static void path_of(int fd, char path[static 4096]) {
    char link[64];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, 4095);
    path[length < 0 ? 0 : length] = 0;
}

static void crash_if_due(int fd) {
    static _Atomic unsigned counted;
    FILE *file = *crash ? fopen(crash, "re") : NULL;
    char text[256], path[4096];
    unsigned due;
    if (!file) return;
    path_of(fd, path);
    int known = fscanf(file, "%u %255s", &due, text) == 2;
    fclose(file);
    if (known && (counted || strstr(path, text)) && ++counted >= due) raise(SIGKILL);
}

static void wait_if_held(int fd, int file) {
    static _Thread_local int follows_table;
    char path[4096];
    int flag = *hold ? open(hold, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
    if (flag < 0) return;
    if (follows_table && !file) {
        syscall(SYS_write, flag, ".", 1);
        while (access(hold, F_OK) == 0) usleep(5000);
    }
    close(flag);
    path_of(fd, path);
    follows_table = strstr(path, ".sst") != NULL;
}

// What is in a file when its sync begins is safe once the sync has ended.
static int sync_with(int (*real)(int), int fd) {
    struct stat before;
    crash_if_due(fd);
    int file = fstat(fd, &before) == 0 && S_ISREG(before.st_mode), result = real(fd);
    wait_if_held(fd, file);
    take_time();
    if (result == 0 && file && synced >= 0) {
        uint64_t safe[2] = {before.st_ino, before.st_size};
        syscall(SYS_write, synced, safe, sizeof safe);
    }
    return result;
}

int fsync(int fd) { REAL(fsync); OR_FAIL(sync_with(real, fd)); }
int fdatasync(int fd) { REAL(fdatasync); OR_FAIL(sync_with(real, fd)); }
int sync_file_range(int fd, off64_t at, off64_t length, unsigned flags) {
    REAL(sync_file_range);
    OR_FAIL(real(fd, at, length, flags));
}
ssize_t pwrite(int fd, const void *from_, size_t length, off_t at) { REAL(pwrite); OR_FAIL(real(fd, from_, length, at)); }
ssize_t pwrite64(int fd, const void *from_, size_t length, off64_t at) {
    REAL(pwrite64);
    OR_FAIL(real(fd, from_, length, at));
}

// Plain writes go to the page cache, so a stalled disk does not stop them. Sockets and logs know no failing disk.
ssize_t write(int fd, const void *bytes, size_t length) {
    REAL(write);
    if (fd > 2 && *fail && access(fail, F_OK) == 0 && is_file(fd)) {
        errno = EIO;
        return -1;
    }
    return real(fd, bytes, length);
}

// The free blocks of this size: those of the real volume, unless PATH.free exists.
static uint64_t free_blocks(uint64_t real, uint64_t block) {
    FILE *file = *space ? fopen(space, "re") : NULL;
    long long bytes;
    struct stat about;
    if (!file) return real;
    int known = fscanf(file, "%lld", &bytes) == 1;
    fclose(file);
    if (!known) return real;
    if (stat(ballast, &about) == 0) bytes -= about.st_size;
    return bytes > 0 ? bytes / block : 0;
}

#define WITH_SPACE(name) \
    int name(const char *path, struct name *about) { \
        REAL(name); \
        int result = real(path, about); \
        if (result == 0) about->f_bfree = about->f_bavail = free_blocks(about->f_bavail, about->f_frsize); \
        return result; \
    }
WITH_SPACE(statvfs)
WITH_SPACE(statvfs64)

int connect(int fd, const struct sockaddr *to, socklen_t length) {
    REAL(connect);
    const struct sockaddr_in *in = (const struct sockaddr_in *)to;
    if (from && to->sa_family == AF_INET && (ntohl(in->sin_addr.s_addr) >> 24) == 127) {
        struct sockaddr_in me = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK - 1 + from)};
        int later = 1;
        // Both may fail where the socket is bound already: then it has no name, and no fault meets it.
        setsockopt(fd, IPPROTO_IP, 24 /* IP_BIND_ADDRESS_NO_PORT */, &later, sizeof later);
        if (bind(fd, (struct sockaddr *)&me, sizeof me) != 0) errno = 0;
    }
    return real(fd, to, length);
}
