// Waits that end without a call of the thread that is waited for.
#include "calls.h"
#include <sys/timerfd.h>
#include <x86intrin.h>

static void robust_lock(void) {
    pthread_mutex_t *lock = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
    pthread_mutex_init(lock, &attributes);
    int ends[2];
    QUIET(pipe, ends);
    long child = fork();
    if (child == 0) {
        pthread_mutex_lock(lock);
        QUIET(write, ends[1], "a", 1);
        nap(20);
        _exit(0);
    }
    QUIET(read, ends[0], buffer, 1);
    SHOW(pthread_mutex_lock(lock) == EOWNERDEAD);
    join(child);
}

static void each_expiry_is_an_edge(void) {
    int timer = QUIET(timerfd_create, CLOCK_MONOTONIC, 0), epoll = QUIET(epoll_create1, 0);
    struct epoll_event event = {EPOLLIN | EPOLLET};
    QUIET(epoll_ctl, epoll, EPOLL_CTL_ADD, timer, &event);
    for (int round = 0; round < 2; round++) {
        QUIET(timerfd_settime, timer, TFD_TIMER_ABSTIME, (&(struct itimerspec){{0, 0}, {0, 1}}));
        CALL(epoll_wait, epoll, &event, 1, 20000);
    }
}

static volatile char *page;

static void read_the_counter(int signal) { handled += __rdtsc() != 0; }
static void allow_writes(int signal) { mprotect((void *)page, 4096, PROT_READ | PROT_WRITE); }

// The simulator sees `rdtsc` as a SIGSEGV, which Linux does not let a program block.
static void a_handler_that_blocks_all_signals(void) {
    struct sigaction action = {.sa_handler = read_the_counter};
    sigfillset(&action.sa_mask);
    sigaction(SIGUSR1, &action, NULL);
    handle(SIGSEGV, allow_writes, 0);
    raise(SIGUSR1);
    page = mmap(NULL, 4096, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    page[0] = 7;
    SHOW(handled + page[0]);
}

int main(void) {
    robust_lock();
    each_expiry_is_an_edge();
    a_handler_that_blocks_all_signals();
}
