// What calls do that cannot be compared with the real kernel: they meet a fault or another machine, or show
// only in a timeline.
#include "../calls/calls.h"
#include <linux/aio_abi.h>
#include <netinet/tcp.h>
#include <sys/timerfd.h>
#include <sys/uio.h>

static void sockets(void) {
    int listener = QUIET(socket, AF_INET, SOCK_STREAM, 0), client = QUIET(socket, AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in to = {AF_INET, htons(80), {htonl(INADDR_LOOPBACK)}}, from = {AF_INET, htons(81), to.sin_addr};
    QUIET(bind, listener, &to, sizeof to);
    QUIET(listen, listener, 1);
    QUIET(bind, client, &from, sizeof from);
    QUIET(connect, client, &to, sizeof to);
    QUIET(write, client, "a", 1);
    QUIET(close, QUIET(accept, listener));

    QUIET(setsockopt, client, IPPROTO_TCP, TCP_NODELAY, &(int){1}, 4);
    QUIET(setsockopt, client, IPPROTO_TCP, TCP_CORK, &(int){0}, 4);
    QUIET(setsockopt, client, SOL_SOCKET, SO_RCVLOWAT, &(int){2}, 4);
    QUIET(setsockopt, client, SOL_SOCKET, SO_RCVLOWAT, &(int){3}, 4);
    QUIET(setsockopt, client, SOL_SOCKET, SO_LINGER, (&(struct linger){1, 5}), 8);
    QUIET(getsockopt, client, IPPROTO_TCP, TCP_INFO, buffer, &(int){99});
    QUIET(setsockopt, client, IPPROTO_TCP, 999, &(int){1}, 4);
}

// Each machine prints the senders that it hears.
static void broadcast(void) {
    int socket = QUIET(socket, AF_INET, SOCK_DGRAM, 0);
    struct sockaddr_in own = {AF_INET, htons(80)}, all = {AF_INET, htons(80), {INADDR_BROADCAST}}, from;
    QUIET(bind, socket, &own, sizeof own);
    nap(500);
    CHECK(QUIET(sendto, socket, "a", 1, 0, &all, sizeof all) == -1 && errno == EACCES);
    QUIET(setsockopt, socket, SOL_SOCKET, SO_BROADCAST, &(int){1}, 4);
    QUIET(sendto, socket, "a", 1, 0, &all, sizeof all);
    while (QUIET(recvfrom, socket, buffer, 1, 0, &from, &(int){sizeof from})) say("%s", inet_ntoa(from.sin_addr));
}

// Makes a request, and waits for its event.
static const char *request(int opcode, int file, const void *bytes, long count, long at, int flags) {
    static aio_context_t context;
    struct iocb one = {.aio_rw_flags = flags, opcode, 0, file, (long)bytes, count, at}, *all = &one;
    struct io_event event;
    if (!context) QUIET(io_setup, 1, &context);
    CHECK(QUIET(io_submit, context, 1, &all) == 1 && QUIET(io_getevents, context, 1, 1, &event, NULL) == 1);
    return event.res < 0 ? strerrorname_np(-event.res) : "ok";
}

// At its first start, it writes a letter. At its second start, it prints whether that is still there.
static void store(char **arguments) {
    int file = QUIET(open, "f", O_RDWR);
    if (file >= 0) {
        QUIET(read, file, buffer, 1);
        return say(buffer[0] == 'x' ? "kept" : "lost");
    }
    QUIET(fsync, file = create("f", "-"));
    request(IOCB_CMD_PWRITE, file, "x", 1, 0, IS("flag") ? RWF_DSYNC : 0);
    if (IS("sync")) request(IOCB_CMD_FDSYNC, file, NULL, 0, 0, 0);
    QUIET(pause);
}

static void append(void) {
    int file = create("f", "");
    for (int round = 0; round < 3; round++, nap(1200)) {
        say("%s", request(IOCB_CMD_PWRITE, file, large, 8192, 0, RWF_APPEND | RWF_DSYNC));
    }
    // A server that ends after a fault of its disk is started again.
    QUIET(pause);
}

static void write_without_waiting(void) {
    int file = QUIET(open, "f", O_RDWR | O_CREAT | O_DIRECT, 0644);
    void *page = aligned_alloc(4096, 4096);
    request(IOCB_CMD_PWRITE, file, page, 4096, 0, 0);
    for (long at = 0; at <= 4096; at += 4096) say("%s", request(IOCB_CMD_PWRITE, file, page, 4096, at, RWF_NOWAIT));
}

// The wall clock jumps by 55 seconds.
static void timers(void) {
    long began_us = clock_us(CLOCK_MONOTONIC), at_ms = clock_us(CLOCK_REALTIME) / 1000 + 58000, count;
    int flags[] = {TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET, TFD_TIMER_ABSTIME, 0}, files[3];
    for (int place = 0; place < 3; place++) {
        files[place] = QUIET(timerfd_create, CLOCK_REALTIME, 0);
        QUIET(timerfd_settime, files[place], flags[place], (&(struct itimerspec){{0}, *MS(place < 2 ? at_ms : 4000)}));
    }
    say("%s", QUIET(timerfd_create, CLOCK_BOOTTIME_ALARM, 0) < 0 ? strerrorname_np(errno) : "ok");
    for (int place = 0; place < 3; place++) {
        const char *result = QUIET(read, files[place], &count, 8) < 0 ? strerrorname_np(errno) : "ok";
        say("%s at %ld s", result, (clock_us(CLOCK_MONOTONIC) - began_us + 500000) / 1000000);
    }
}

// A bug of a server: it reuses its buffer before it has the event of the write.
static void reuse_buffer(void) {
    static char block[4096] __attribute__((aligned(4096))) = "first";
    aio_context_t context = 0;
    int file = QUIET(open, "log", O_RDWR | O_CREAT | O_DIRECT, 0644);
    struct iocb one = {.aio_lio_opcode = IOCB_CMD_PWRITE, 0, file, (long)block, sizeof block}, *all = &one;
    QUIET(write, file, block, sizeof block);
    QUIET(io_setup, 1, &context);
    QUIET(io_submit, context, 1, &all);
    strcpy(block, "reused");
    QUIET(close, file);
    QUIET(io_getevents, context, 1, 1, buffer, NULL);
    QUIET(read, QUIET(open, "log", O_RDONLY), EMPTY, 9);
    say("%s", buffer);
}

int main(int count, char **arguments) {
    if (IS("socket")) sockets();
    else if (IS("broadcast")) broadcast();
    else if (IS("append")) append();
    else if (IS("nowait")) write_without_waiting();
    else if (IS("in-flight")) reuse_buffer();
    else if (IS("timers")) timers();
    else store(arguments);
}
