// Programs that meet a fault after one second. The argument says which.
#include "../calls/calls.h"

// At its first start, it stores a letter through a mapping. At its second start, it prints whether that is still there.
static void store(char **arguments) {
    int file = QUIET(open, "f", O_RDWR);
    if (file >= 0) {
        QUIET(read, file, buffer, 1);
        return say(buffer[0] == 'x' ? "kept" : "lost");
    }
    file = create("f", "");
    QUIET(ftruncate, file, 8192);
    QUIET(fsync, file);
    char *bytes = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (IS("mremap")) bytes = mremap(bytes, 4096, 8192, MREMAP_MAYMOVE | MREMAP_FIXED, (void *)0x10000000);
    bytes[0] = 'x';
    if (IS("msync") || IS("mremap")) QUIET(msync, bytes, 1, MS_SYNC);
    if (IS("other-page")) QUIET(msync, mmap(NULL, 4096, PROT_READ, MAP_SHARED, file, 4096), 1, MS_SYNC);
    if (IS("other-write")) QUIET(pwrite64, QUIET(open, "f", O_WRONLY | O_DSYNC), "y", 1, 4096);
    if (IS("own-write")) QUIET(pwrite64, QUIET(open, "f", O_WRONLY | O_DSYNC), "y", 1, 1);
    if (IS("fsync")) QUIET(fsync, file);
    if (IS("syncfs")) QUIET(syncfs, file);
    if (IS("sync")) QUIET(sync);
    QUIET(pause);
}

static void append(void) {
    int file = create("f", "");
    for (int round = 0; round < 3; round++, nap(1200)) {
        int has_worked = QUIET(write, file, large, 8192) == 8192 && QUIET(fsync, file) == 0;
        say("%s", has_worked ? "ok" : strerror(errno));
    }
    // A server that ends after a fault of its disk is started again.
    QUIET(pause);
}

// Sleeps for two seconds, and then until the wall clock is a minute later than at the start.
static void watch_clocks(void) {
    long wall_us = clock_us(CLOCK_REALTIME), monotonic_us = clock_us(CLOCK_MONOTONIC);
    long child = CHILD(QUIET(clock_nanosleep, CLOCK_REALTIME, TIMER_ABSTIME, MS(wall_us / 1000 + 60500)));
    nap(2000);
    for (int round = 0; round < 2; round++, join(child)) {
        say("wall %ld, monotonic %ld", (clock_us(CLOCK_REALTIME) - wall_us) / 1000000,
            (clock_us(CLOCK_MONOTONIC) - monotonic_us) / 1000000);
    }
}

int main(int count, char **arguments) {
    if (IS("sleep")) {
        long began_us = clock_us(CLOCK_MONOTONIC);
        nap(1500);
        say("%ld s", (clock_us(CLOCK_MONOTONIC) - began_us + 500000) / 1000000);
        return 0;
    }
    IS("append") ? append() : IS("clocks") ? watch_clocks() : store(arguments);
}
