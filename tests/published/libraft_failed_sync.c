// For LD_PRELOAD: makes the first fsync that closes a log segment of libraft fail with EIO. All other calls work.
#define _GNU_SOURCE
#include <errno.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

// A new segment has 8 MiB, and is synced too. libraft cuts it to its used length right before it closes it.
#define MAX_USED_BYTES (1024 * 1024)

// Returns the name of the file if it is a segment that is being closed, and otherwise NULL. `path` is its buffer.
static const char *closing_segment(int file, char path[PATH_MAX]) {
    char link[32];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, path, PATH_MAX - 1);
    struct stat status;
    if (length < 0 || fstat(file, &status) != 0 || !S_ISREG(status.st_mode) || status.st_size > MAX_USED_BYTES) {
        return NULL;
    }
    path[length] = '\0';
    const char *name = basename(path);
    return strncmp(name, "open-", strlen("open-")) == 0 ? name : NULL;
}

int fsync(int file) {
    static atomic_bool has_failed;
    char path[PATH_MAX];
    const char *name = closing_segment(file, path);
    if (name != NULL && !atomic_exchange(&has_failed, true)) {
        fprintf(stderr, "injected: EIO for the fsync of %s\n", name);
        errno = EIO;
        return -1;
    }
    return (int)syscall(SYS_fsync, file);
}
