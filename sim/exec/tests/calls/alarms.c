// Timers that send signals, signals with a value, and CPU time.
#include "calls.h"
#include <sys/signalfd.h>
#include <sys/timex.h>

#define TIMER(every_ms, first_ms) (&(struct itimerspec){*MS(every_ms), *MS(first_ms)})

static void timers(sigset_t *blocked) {
    struct itimerspec left;
    siginfo_t details;
    int timer, silent;
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN, .sigev_value.sival_int = 42};
    CALL(timer_create, 99, &event, &timer);
    CALL(timer_create, CLOCK_MONOTONIC, &event, &timer);
    CALL(timer_create, CLOCK_REALTIME, &(struct sigevent){.sigev_notify = SIGEV_NONE}, &silent);
    CALL(timer_settime, silent, 0, TIMER(7000, 1000000), NULL);
    CALL(timer_gettime, silent, &left);
    say("every %ld, far %d", left.it_interval.tv_sec, left.it_value.tv_sec > 900);
    CALL(timer_settime, timer, 0, TIMER(2, 2), NULL);
    nap(20);
    SHOW(sigwaitinfo(blocked, &details) == SIGRTMIN);
    say("code %d, value %d, overrun %d", details.si_code, details.si_value.sival_int, details.si_overrun >= 5);
    SHOW(QUIET(timer_getoverrun, timer) >= 5);
    SHOW(join(CHILD(CALL(timer_gettime, timer, &left))));
    CALL(timer_delete, timer);
    CALL(timer_delete, timer);
    while (sigtimedwait(blocked, &details, MS(0)) > 0) {}
    QUIET(timer_create, CLOCK_REALTIME, &event, &timer);
    long at_ms = clock_us(CLOCK_REALTIME) / 1000 + 5;
    CALL(timer_settime, timer, TIMER_ABSTIME, TIMER(0, at_ms), NULL);
    SHOW(sigwaitinfo(blocked, &details) == SIGRTMIN && clock_us(CLOCK_REALTIME) / 1000 >= at_ms);
}

static void queued_signals(sigset_t *blocked) {
    struct signalfd_siginfo taken;
    int file = CALL(signalfd, -1, blocked, 8);
    siginfo_t details = {.si_code = SI_QUEUE, .si_pid = getpid(), .si_value.sival_int = 1};
    CALL(rt_sigqueueinfo, getpid(), SIGRTMIN, &details);
    details.si_value.sival_int = 2;
    CALL(rt_sigqueueinfo, getpid(), SIGRTMIN, &details);
    details.si_value.sival_int = 3;
    CALL(rt_tgsigqueueinfo, getpid(), gettid(), SIGRTMIN, &details);
    for (int count = 0; count < 3; count++) SHOW((read(file, &taken, sizeof taken), taken.ssi_int));
    kill(getpid(), SIGRTMIN);
    SHOW((sigwaitinfo(blocked, &details), details.si_uid == getuid()));
}

static void cpu_time(void) {
    long before_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
    nap(200);
    SHOW(clock_us(CLOCK_THREAD_CPUTIME_ID) - before_us < 100000);
    // A loop that waits for it ends.
    while (clock_us(CLOCK_PROCESS_CPUTIME_ID) < before_us + 20000) {}
    SHOW(QUIET(adjtimex, &(struct timex){0}) >= 0);
    SHOW(QUIET(clock_adjtime, CLOCK_REALTIME, &(struct timex){0}) >= 0);
}

int main(void) {
    sigset_t blocked;
    sigemptyset(&blocked), sigaddset(&blocked, SIGRTMIN), sigprocmask(SIG_BLOCK, &blocked, NULL);
    timers(&blocked);
    queued_signals(&blocked);
    cpu_time();
}
