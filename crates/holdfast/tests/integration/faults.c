/* Simulates disk errors in a node that loads this library by LD_PRELOAD. Only regular files fail, not sockets and pipes.
 *
 *   FAULT_FILE     while this file exists, writes fail with the error number in it
 *   FAULT_KILL_AT  the number of the sync (of a file or directory) at which the process is killed
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

static int fails(int fd) {
    const char *path = getenv("FAULT_FILE");
    struct stat file;
    if (!path || fstat(fd, &file) || !S_ISREG(file.st_mode)) return 0;
    int saved = errno, fault = open(path, O_RDONLY | O_CLOEXEC);
    errno = saved;
    if (fault < 0) return 0;
    char text[16] = {0};
    ssize_t length = read(fault, text, sizeof text - 1);
    close(fault);
    errno = length > 0 ? atoi(text) : EIO;
    return 1;
}

static void count_sync(void) {
    static int count;
    const char *at = getenv("FAULT_KILL_AT");
    if (at && __atomic_add_fetch(&count, 1, __ATOMIC_SEQ_CST) == atoi(at)) kill(getpid(), SIGKILL);
}

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

ssize_t write(int fd, const void *bytes, size_t count) {
    return fails(fd) ? -1 : NEXT(write)(fd, bytes, count);
}

ssize_t writev(int fd, const struct iovec *parts, int count) {
    return fails(fd) ? -1 : NEXT(writev)(fd, parts, count);
}

ssize_t pwrite(int fd, const void *bytes, size_t count, off_t at) {
    return fails(fd) ? -1 : NEXT(pwrite)(fd, bytes, count, at);
}

ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t at) {
    return fails(fd) ? -1 : NEXT(pwrite64)(fd, bytes, count, at);
}

int fdatasync(int fd) {
    count_sync();
    return NEXT(fdatasync)(fd);
}

int fsync(int fd) {
    count_sync();
    return NEXT(fsync)(fd);
}
