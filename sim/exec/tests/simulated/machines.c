// With `start`, prints its clocks and its process id. Otherwise a thread waits for a futex, a pipe or the end of a
// sleep, again and again, and says when it runs more than 2 ms after it should have.
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

static sem_t semaphore;
static int ends[2];
static char how;
static _Atomic long due_ns;

static long now_ns(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec * 1000000000 + time.tv_nsec;
}

static void *wait_for_ever(void *unused) {
    for (char byte;;) {
        if (how == 'f') sem_wait(&semaphore);
        if (how == 'p' && read(ends[0], &byte, 1) != 1) return unused;
        if (how == 's') due_ns = now_ns(CLOCK_MONOTONIC) + 50000000, usleep(50000);
        if (now_ns(CLOCK_MONOTONIC) > due_ns + 2000000) puts("late"), fflush(stdout);
    }
}

int main(int count, char **arguments) {
    pthread_t thread;
    if (count != 2 || pipe(ends) || sem_init(&semaphore, 0, 0)) return 1;
    if (arguments[1][1] == 't') {
        printf("%ld %ld %d\n", now_ns(CLOCK_REALTIME), now_ns(CLOCK_MONOTONIC), getpid());
        fflush(stdout);
        pause();
    }
    how = arguments[1][0];
    pthread_create(&thread, 0, wait_for_ever, 0);
    while (how != 's') {
        usleep(50000);
        due_ns = now_ns(CLOCK_MONOTONIC);
        if (how == 'f' ? sem_post(&semaphore) : write(ends[1], "x", 1) != 1) return 1;
    }
    pause();
}
