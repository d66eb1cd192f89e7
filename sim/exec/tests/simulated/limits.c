// Programs at the limits of the simulator. The argument says which.
#include "../calls/calls.h"

static volatile int flag;
static long rounds;

static void *set_flag(void *unused) {
    nap(3);
    flag = 1;
    return NULL;
}

// Runs long enough to be looked at, and no integer register changes.
static void count_without_registers(void) {
    long began_us = clock_us(CLOCK_MONOTONIC);
    double sum = 0;
    rounds = 30000000;
    __asm__ volatile("1: decq %0; jnz 1b" : "+m"(rounds));
    long counters[2] = {0, 30000000};
    __asm__ volatile("1: subq $1, 16(%0, %1, 8); jnz 1b" : : "r"(counters), "r"(-1L) : "memory");
    __asm__ volatile("1: addsd %1, %0; comisd %2, %0; jb 1b" : "+x"(sum) : "x"(1.0), "x"(5e7));
    say("%ld ms", (clock_us(CLOCK_MONOTONIC) - began_us) / 1000);
}

// Runs long enough to be taken for a wait.
static void compute_for_seconds(void) {
    long began_us = clock_us(CLOCK_MONOTONIC), hash = 3;
    for (long round = 0; round < 1500000000; round++) __asm__ volatile("imul %0, %0" : "+r"(hash));
    say("%ld ms", (clock_us(CLOCK_MONOTONIC) - began_us) / 1000);
}

// A round has so many different instructions that none of them identifies the loop.
static void wait_in_long_rounds(void) {
    while (!flag) __asm__ volatile(".rept 20000; incq %0; .endr" : "+m"(rounds));
}

// As code of the JVM does. A step over `popf` would leave the trap flag set.
static void restore_flags(void) {
    for (long round = 0; round < 3000000; round++) {
        __asm__ volatile("sub $128, %%rsp; push $0x202; .byte 0x48, 0x9d; push $0x202; popf; add $128, %%rsp" : : : "cc");
    }
    say("done");
}

static void fail_much_later(void) {
    for (int round = 0; round < 20; round++) nap(1);
    _exit(1);
}

static void abort_after_a_full_disk(long ms) {
    if (QUIET(access, "log", F_OK) == 0) pause();
    int file = create("log", "");
    while (QUIET(write, file, large, 4096) > 0) nap(100);
    nap(ms);
    abort();
}

int main(int count, char **arguments) {
    pthread_t thread;
    long result = 20;
    if (IS("flag")) {
        pthread_create(&thread, NULL, set_flag, NULL);
        // Like a spin in the runtime of Go, it counts up and down again.
        while (!flag) __asm__ volatile("incq %0; pause; decq %0" : "+m"(rounds));
        say("set at %ld", clock_us(CLOCK_MONOTONIC));
    }
    if (IS("counts-to-flag")) {
        pthread_create(&thread, NULL, set_flag, NULL);
        while (!flag) rounds++;
        say("set after %ld rounds", rounds);
    }
    // If each wait had to be learnt, this would take minutes.
    for (int wait = 0; IS("counts-often") && wait < 200; wait++) {
        flag = 0;
        pthread_create(&thread, NULL, set_flag, NULL);
        while (!flag) rounds++;
        nap(1);
    }
    if (IS("long-rounds")) {
        pthread_create(&thread, NULL, set_flag, NULL);
        wait_in_long_rounds();
        say("set");
    }
    if (IS("long-rounds-for-ever")) wait_in_long_rounds();
    if (IS("long-computation")) compute_for_seconds();
    if (IS("for-ever")) for (;;) {}
    if (IS("computation")) count_without_registers();
    if (IS("unknown")) say("last words"), QUIET(msgsnd, -1, 0);
    if (IS("optional")) _exit(syscall(SYS_inotify_init) < 0);
    if (IS("recovers")) syscall(SYS_inotify_init), say("inotify is not supported"), fail_much_later();
    if (IS("falls-back")) syscall(SYS_inotify_init), nap(2000), _exit(1);
    if (IS("aborts-later")) abort_after_a_full_disk(atol(arguments[2]));
    if (IS("flags")) restore_flags();
    if (IS("32-bit")) __asm__ volatile("int $0x80" : "+a"(result));
    if (IS("full-eventfd")) QUIET(write, QUIET(eventfd, 1), &(long){-2}, 8);
}
