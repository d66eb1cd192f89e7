// Syncs a log until that fails. Its argument says what it does then. After a restart, it prints the log.
#include "../calls/calls.h"

#include <assert.h>

static int log_file;

static void *fail_to_sync(void *unused) {
    do nap(100), QUIET(pwrite64, log_file, "old", 3, 0);
    while (QUIET(fsync, log_file) == 0);
    return NULL;
}

static void end_with(const char *text, int code) {
    fputs(text, stderr);
    _exit(code);
}

// What a process does while it dies.
static void say_goodbye(const char *program) {
    perror("fsync");
    create("errors", "the log has failed\n");
    QUIET(read, QUIET(open, program, O_RDONLY), buffer, 100);
    QUIET(close, log_file), QUIET(unlink, "errors");
}

int main(int count, char **arguments) {
    int next_index = 9, last_index = 7;
    void *volatile memory;
    if (QUIET(access, "log", F_OK) == 0) {
        QUIET(read, QUIET(open, "log", O_RDONLY), buffer, 3), say("%s", buffer);
        pause();
    }
    log_file = create("log", "");
    QUIET(fsync, QUIET(open, ".", O_RDONLY));
    if (strstr(arguments[1], "pool")) {
        pthread_t thread;
        pthread_create(&thread, NULL, fail_to_sync, NULL), pthread_join(thread, NULL);
    } else {
        fail_to_sync(NULL);
    }
    if (IS("retries")) {
        QUIET(pwrite64, log_file, "new", 3, 0);
        while (QUIET(fsync, log_file) != 0) nap(100);
        pause();
    }
    if (IS("exits") || IS("pool-exits")) end_with("the disk has failed\n", 1);
    if (IS("says-goodbye")) say_goodbye(arguments[0]);
    if (IS("asserts-sync")) assert(fsync(log_file) == 0);
    if (IS("asserts-other")) assert(next_index <= last_index);
    if (IS("frees-twice")) memory = malloc(8), free(memory), free(memory);
    if (IS("pool-logs")) fputs("fsync: Input/output error\n", stderr);
    if (IS("syncs")) nap(1500), QUIET(fsync, log_file);
    if (IS("writes")) QUIET(write, log_file, "more", 4);
    if (IS("reads")) QUIET(pread64, log_file, buffer, 3, 0);
    if (IS("pool-passes-error")) end_with("thread 'main' panicked at a.rs:1:1:\nInput/output error (os error 5)\n", 101);
    if (IS("pool-panics")) end_with("Input/output error\nthread 'main' panicked at a.rs:1:1:\nno leader\n", 101);
    if (IS("pool-in-go")) end_with("panic: cannot save\n\ngoroutine 1 [running]:\nmain.f()\n\t/f.go:1 +0x1\n", 2);
    abort();
}
