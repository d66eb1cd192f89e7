// Unix stream sockets, and datagrams that reach nobody.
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

int main(void) {
    datagrams_to_nobody();
    pairs();
    paths();
}
