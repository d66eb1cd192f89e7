// Threads that wait without blocking. The argument says how.
#include "../calls/calls.h"

static volatile int flag;
static int ends[2];

static void *act_later(void *unused) {
    nap(3000);
    flag = 1;
    write(ends[1], "", 1);
    return NULL;
}

// Returns the number of its polls.
static long poll_and_block(void) {
    long polls = 0;
    for (int round = 0; round < 100; round++, nap(2))
        for (long due_us = clock_us(CLOCK_MONOTONIC) + 10000; clock_us(CLOCK_MONOTONIC) < due_us; polls++)
            poll(NULL, 0, 0);
    return polls;
}

// Returns how many milliseconds its last piece of work takes. It never blocks between those pieces.
static long wait_and_work(void) {
    long began_us = 0;
    poll_and_block();
    for (int piece = 0; piece < 5; piece++, write(1, "", 0)) {
        began_us = clock_us(CLOCK_MONOTONIC);
        for (int check = 0; check < 600; check++) poll(NULL, 0, 0);
    }
    return (clock_us(CLOCK_MONOTONIC) - began_us) / 1000;
}

// Prints by how many milliseconds it has missed the end of three seconds.
int main(int count, char **arguments) {
    pthread_t thread;
    if (IS("again")) return say("%ld", poll_and_block()), 0;
    if (IS("later")) return say("%ld", wait_and_work()), 0;
    pipe2(ends, O_NONBLOCK);
    long due_us = clock_us(CLOCK_MONOTONIC) + 3000000;
    if (IS("counter"))
        for (unsigned long end = __builtin_ia32_rdtsc() + 3000000000; __builtin_ia32_rdtsc() < end;) {}
    // This is no wait. It must be over when the three seconds are.
    for (int round = 0; IS("work") && round < 2000; round++) buffer[__builtin_ia32_rdtsc() % 8] += __builtin_ia32_rdtsc();
    if (IS("work")) while (clock_us(CLOCK_MONOTONIC) < due_us) usleep(1000);
    if (!IS("clock")) pthread_create(&thread, NULL, act_later, NULL);
    if (IS("clock")) while (clock_us(CLOCK_MONOTONIC) < due_us) {}
    if (IS("yield")) while (!flag) QUIET(sched_yield);
    if (IS("read")) while (read(ends[0], buffer, 1) < 1) {}
    if (IS("poll")) while (poll(NULL, 0, 0) + poll(&(struct pollfd){ends[0], POLLIN}, 1, 0) == 0) {}
    for (int tick = 0; IS("ticks") && tick < 2850; tick++) poll(NULL, 0, 0), usleep(1000);
    if (IS("ticks")) return say("%ld", (clock_us(CLOCK_MONOTONIC) - due_us) / 100000), 0;
    say("%ld", (clock_us(CLOCK_MONOTONIC) - due_us) / 1000);
}
