// Clocks, sleeps and timers. Only lower bounds of times are compared.
#include "calls.h"
#include <sys/timerfd.h>
#include <sys/times.h>

#define TIMER(every_ms, first_ms) (&(struct itimerspec){*MS(every_ms), *MS(first_ms)})

static void clocks(void) {
    struct timespec now;
    struct timeval day;
    CALL(clock_gettime, CLOCK_REALTIME, &now);
    CALL(gettimeofday, &day, NULL);
    SHOW(labs(day.tv_sec - now.tv_sec) < 60 && labs(QUIET(time) - time(NULL)) < 60 && now.tv_sec > 1700000000);
    CALL(clock_gettime, 99, &now);
    CALL(clock_gettime, CLOCK_MONOTONIC, BAD);
    CALL(clock_getres, CLOCK_MONOTONIC, &now);
    SHOW(QUIET(times, buffer) != -1);

    long began_us = clock_us(CLOCK_MONOTONIC);
    CALL(nanosleep, MS(5), NULL);
    CALL(clock_nanosleep, CLOCK_REALTIME, 0, MS(5), NULL);
    SHOW(clock_us(CLOCK_MONOTONIC) - began_us >= 10000);
    long until_ms = clock_us(CLOCK_REALTIME) / 1000 + 5;
    CALL(clock_nanosleep, CLOCK_REALTIME, TIMER_ABSTIME, MS(until_ms), NULL);
    SHOW(clock_us(CLOCK_REALTIME) / 1000 >= until_ms);
    CALL(clock_nanosleep, CLOCK_MONOTONIC, TIMER_ABSTIME, MS(0), NULL);
    CALL(nanosleep, (&(struct timespec){0, 1000000000}), NULL);
    CALL(nanosleep, (&(struct timespec){-1, 0}), NULL);
    // A loop that waits for the clock ends.
    for (began_us = clock_us(CLOCK_MONOTONIC); clock_us(CLOCK_MONOTONIC) < began_us + 2000;) {}
}

static void alarms(void) {
    struct itimerval old;
    CALL(alarm, 1000);
    SHOW(QUIET(alarm, 0) > 900);
    CALL(setitimer, ITIMER_REAL, (&(struct itimerval){{7, 0}, {1000, 0}}), NULL);
    CALL(getitimer, ITIMER_REAL, &old);
    say("every %ld, far %d", old.it_interval.tv_sec, old.it_value.tv_sec > 900);
    CALL(setitimer, ITIMER_REAL, EMPTY, &old);
    SHOW(join(CHILD(QUIET(setitimer, ITIMER_REAL, (&(struct itimerval){{0, 0}, {0, 5000}})); QUIET(pause))));
}

static void timers(void) {
    struct itimerspec old;
    long count;
    int timer = CALL(timerfd_create, CLOCK_MONOTONIC, TFD_NONBLOCK);
    CALL(timerfd_create, CLOCK_REALTIME, TFD_CLOEXEC);
    CALL(timerfd_create, CLOCK_BOOTTIME, 0);
    CALL(timerfd_create, CLOCK_MONOTONIC, 1);
    CALL(timerfd_create, CLOCK_MONOTONIC_RAW, 0);
    CALL(timerfd_create, CLOCK_REALTIME_COARSE, 0);
    CALL(timerfd_create, CLOCK_PROCESS_CPUTIME_ID, 0);
    CALL(timerfd_create, CLOCK_TAI, 0);
    CALL(timerfd_create, -1, 0);
    CALL(timerfd_settime, timer, 4, TIMER(0, 1), NULL);
    CALL(timerfd_settime, BAD, 4, TIMER(0, 1), NULL);
    CALL(timerfd_settime, BAD, 0, TIMER(0, 1), NULL);
    CALL(timerfd_settime, timer, 0, BAD, NULL);
    CALL(timerfd_settime, timer, 0, (&(struct itimerspec){{0, 0}, {0, -1}}), NULL);
    CALL(timerfd_settime, timer, TFD_TIMER_CANCEL_ON_SET, TIMER(0, 0), NULL);
    CALL(read, timer, &count, 8);
    CALL(timerfd_settime, timer, 0, TIMER(7000, 1000000), NULL);
    CALL(timerfd_gettime, timer, &old);
    say("every %ld, far %d", old.it_interval.tv_sec, old.it_value.tv_sec > 900);
    CALL(timerfd_gettime, 1, &old);
    long child = LATER(QUIET(timerfd_settime, timer, TFD_TIMER_ABSTIME, TIMER(0, 1), NULL));
    SHOW(events(timer, POLLIN));
    join(child);
    CALL(read, timer, &count, 4);
    CALL(read, timer, &count, 8);
    SHOW(count);
    CALL(fcntl, timer, F_SETFL, 0);
    CALL(timerfd_settime, timer, 0, TIMER(1, 1), NULL);
    nap(5);
    CALL(read, timer, &count, 8);
    SHOW(count >= 5);
}

int main(void) {
    clocks();
    alarms();
    timers();
}
