// Unix sockets, and descriptors that are passed through them.
#include "calls.h"
#include <sys/un.h>

#define PATH(path) (&(struct sockaddr_un){AF_UNIX, path})
#define LENGTH sizeof(struct sockaddr_un)
#define NEW syscall(SYS_socket, AF_UNIX, SOCK_STREAM, 0)

static void pairs(void) {
    int ends[2];
    CALL(socketpair, AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends);
    CALL(read, ends[0], buffer, 1);
    CALL(write, ends[0], "ping", 4);
    CALL(write, ends[1], "pong", 4);
    CALL(read, ends[0], EMPTY, 9);
    TEXT(buffer);
    CALL(shutdown, ends[0], SHUT_WR);
    say("events %x %x", events(ends[0], 0), events(ends[1], 0));
    CALL(sendto, ends[0], "a", 1, MSG_NOSIGNAL);
    CALL(read, ends[1], buffer, 9);
    CALL(read, ends[1], buffer, 9);
    CALL(close, ends[0]);
    SHOW(events(ends[1], 0));
    CALL(sendto, ends[1], "a", 1, MSG_NOSIGNAL);
}

static void paths(void) {
    struct stat status;
    int listener = NEW, client = NEW;
    CALL(connect, client, PATH("s"), LENGTH);
    CALL(fchmod, listener, 0700);
    CALL(fchown, listener, -1, -1);
    CALL(bind, listener, PATH("s"), LENGTH);
    CALL(bind, NEW, PATH("s"), LENGTH);
    CALL(stat, "s", &status);
    SHOW(S_ISSOCK(status.st_mode));
    CALL(open, "s", O_RDONLY);
    CALL(getsockname, listener, EMPTY, &(int){99});
    TEXT(buffer + 2);
    CALL(connect, client, PATH("s"), LENGTH);
    CALL(listen, listener, 8);
    long child = LATER(QUIET(connect, client, PATH("s"), LENGTH); QUIET(write, client, "hello", 5));
    int server = CALL(accept, listener);
    CALL(read, server, buffer, 9);
    join(child);
    CALL(connect, client, PATH("s"), LENGTH);

    // It is the file that counts, not how its path is written.
    CALL(rename, "s", "t");
    CALL(connect, NEW, PATH("s"), LENGTH);
    CALL(connect, NEW, PATH("./t"), LENGTH);
    CALL(accept, listener);
    child = LATER(QUIET(shutdown, listener, SHUT_RDWR));
    CALL(accept, listener);
    join(child);
    CALL(close, listener);
    CALL(connect, NEW, PATH("t"), LENGTH);
    CALL(unlink, "t");
}

// A logging library opens such a socket at the start, whether or not the machine has journald or syslog.
static void datagrams_to_nobody(void) {
    int sender = QUIET(socket, AF_UNIX, SOCK_DGRAM, 0), length = 99;
    CALL(bind, sender, PATH(""), sizeof(sa_family_t));
    CALL(getsockname, sender, EMPTY, &length);
    SHOW(length);
    CALL(sendto, sender, "a", 1, 0, PATH("journal"), LENGTH);
    CALL(connect, sender, PATH("journal"), LENGTH);
    CALL(close, QUIET(creat, "journal", 0600));
    CALL(sendto, sender, "a", 1, 0, PATH("journal"), LENGTH);
    CALL(sendto, sender, "a", 1, 0);
}

static void datagrams(void) {
    int sender = QUIET(socket, AF_UNIX, SOCK_DGRAM, 0), receiver = QUIET(socket, AF_UNIX, SOCK_DGRAM, 0), length = 99;
    CALL(bind, receiver, PATH("inbox"), LENGTH);
    CALL(listen, receiver, 1);
    CALL(connect, NEW, PATH("inbox"), LENGTH);
    CALL(sendto, sender, "first", 5, 0, PATH("inbox"), LENGTH);
    CALL(bind, sender, PATH("sender"), LENGTH);
    CALL(connect, sender, PATH("inbox"), LENGTH);
    CALL(read, receiver, buffer, 2);
    long child = LATER(QUIET(write, sender, "second", 6));
    CALL(recvfrom, receiver, large, 99, 0, EMPTY, &length);
    join(child);
    SHOW(length);
    TEXT(buffer + 2);
    CALL(close, receiver);
    CALL(write, sender, "a", 1);
}

static void messages_keep_their_bounds(int kind) {
    int ends[2];
    CALL(socketpair, AF_UNIX, kind | SOCK_NONBLOCK, 0, ends);
    CALL(write, ends[0], "one", 3);
    CALL(write, ends[0], "three", 5);
    CALL(recvfrom, ends[1], buffer, 1, MSG_PEEK | MSG_TRUNC);
    CALL(read, ends[1], buffer, 99);
    CALL(read, ends[1], buffer, 2);
    CALL(read, ends[1], buffer, 99);
    CALL(close, ends[0]);
    CALL(read, ends[1], buffer, 99);
}

static void passes_descriptors(int kind) {
    int ends[2], passed[2];
    QUIET(socketpair, AF_UNIX, kind, 0, ends);
    QUIET(pipe2, passed, O_NONBLOCK);
    struct {
        struct cmsghdr header;
        int file;
    } control = {{CMSG_LEN(4), SOL_SOCKET, SCM_RIGHTS}, passed[1]};
    struct msghdr message = {.msg_iov = &(struct iovec){buffer, 1}, 1, &control, sizeof control};
    for (int copy = 0; copy < 3; copy++) CALL(sendmsg, ends[0], &message, 0);
    // The copies keep the pipe open while they are on their way.
    CALL(close, passed[1]);
    CALL(read, passed[0], buffer, 9);
    CALL(sendmsg, ends[0], &message, 0);
    CALL(recvmsg, ends[1], &message, MSG_CMSG_CLOEXEC);
    SHOW(message.msg_controllen);
    CALL(fcntl, control.file, F_GETFD);
    CALL(write, control.file, "abc", 3);
    CALL(close, control.file);
    message.msg_controllen = 0;
    CALL(recvmsg, ends[1], &message, 0);
    SHOW(message.msg_flags & MSG_CTRUNC);
    CALL(read, passed[0], buffer, 9);
    CALL(read, passed[0], buffer, 9);
    CALL(close, ends[1]);
    CALL(read, passed[0], buffer, 9);
}

int main(void) {
    datagrams();
    messages_keep_their_bounds(SOCK_DGRAM);
    messages_keep_their_bounds(SOCK_SEQPACKET);
    passes_descriptors(SOCK_STREAM);
    passes_descriptors(SOCK_DGRAM);
    datagrams_to_nobody();
    pairs();
    paths();
}
