// Draws sequences of socket calls from seeds, makes the calls, and prints each with its result: see README.md.
// Usage: program FIRST COUNT
//
// A line is `SOCKET CALL ARGUMENTS = RESULT`. No call blocks, and each has its whole effect before the next one. A line
// has nothing that depends on the size of a buffer, on a free port, or on a hash of the kernel.
#include "../calls/calls.h"
#include <net/if.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <sys/utsname.h>

#define CALLS 40
#define COUNT(array) (sizeof array / sizeof *array)
#define ONE_OF(...) ((int[]){__VA_ARGS__}[below(COUNT(((int[]){__VA_ARGS__})))])
// Linux sends a delayed acknowledgement within this time.
#define QUIET_MS 250

// With `SO_REUSEPORT`, a hash chooses the socket. So the kinds that use it ask at once which address has got something.
// The last two kinds make only the calls that tokio has.
static enum { STREAMS, LISTENERS, DATAGRAMS, SHARED_DATAGRAMS, TOKIO_STREAMS, TOKIO_DATAGRAMS } kind;
static const char *const KINDS[] = {
    "streams", "listeners", "datagrams", "shared-datagrams", "tokio-streams", "tokio-datagrams",
};

// Those of IPv4 come first.
enum { ANY, LOOPBACK, OWN, BROADCAST, ANY6, LOOPBACK6, MAPPED_ANY, MAPPED_LOOPBACK };
static const char *const IPS[] = {
    "0.0.0.0", "127.0.0.1", "10.0.0.1", "10.0.0.255", "::", "::1", "::ffff:0.0.0.0", "::ffff:127.0.0.1",
};

typedef union {
    struct sockaddr any;
    struct sockaddr_in old;
    struct sockaddr_in6 new;
} Address;

typedef struct Socket {
    enum { CLOSED, BOUND, STREAM, UDP } role;
    int file, is_ipv6, port, has_stopped_reading;
    // True from a `fill` until the peer has drained the stream.
    int is_full;
    long sent, received;
    struct Socket *peer;
} Socket;

static Socket sockets[5 * CALLS], *waiting;
static int opened, first_port, step;
static unsigned long state;

// SplitMix64.
static int below(int count) {
    unsigned long word = state += 0x9e3779b97f4a7c15;
    word = (word ^ word >> 30) * 0xbf58476d1ce4e5b9;
    word = (word ^ word >> 27) * 0x94d049bb133111eb;
    return (word ^ word >> 31) % count;
}

// The text is valid for the next few calls.
static const char *text(const char *format, ...) {
    static char texts[16][256];
    static int next;
    char *result = texts[next++ % 16];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(result, 256, format, arguments);
    va_end(arguments);
    return result;
}

static const char *outcome(long result) { return result < 0 ? strerrorname_np(errno) : "ok"; }
static const char *amount(long result) { return result < 0 ? strerrorname_np(errno) : text("%ld", result); }

static void note(Socket *socket, const char *call, const char *result) {
    say("%d %s = %s", (int)(socket - sockets), call, result);
    nap(1);
}

// ---- Addresses ----

static Address address_of(int ip, int port) {
    Address address = {.new = {ip >= ANY6 ? AF_INET6 : AF_INET, htons(port)}};
    inet_pton(address.any.sa_family, IPS[ip], ip >= ANY6 ? (void *)&address.new.sin6_addr : &address.old.sin_addr);
    return address;
}

static const char *ip_of(Address address) {
    int is_ipv6 = address.any.sa_family == AF_INET6;
    void *ip = is_ipv6 ? (void *)&address.new.sin6_addr : &address.old.sin_addr;
    return text(is_ipv6 ? "[%s]" : "%s", inet_ntop(address.any.sa_family, ip, buffer, 64));
}

// A port that the kernel has chosen is shown as 0.
static const char *show(Address address) {
    int port = ntohs(address.old.sin_port);
    return text("%s:%d", ip_of(address), port < 32768 ? port : 0);
}

static Address own_address(Socket *socket) {
    Address address;
    getsockname(socket->file, &address.any, &(socklen_t){sizeof address});
    return address;
}

static const char *peer_of(Socket *socket) {
    Address address;
    return getpeername(socket->file, &address.any, &(socklen_t){sizeof address}) ? outcome(-1) : show(address);
}

static int draw_port(void) { return first_port + (kind == STREAMS || kind == TOKIO_STREAMS ? 0 : below(4) == 0); }

// ---- Calls for all sockets ----

static int set(Socket *socket, int level, int name) { return setsockopt(socket->file, level, name, &(int){1}, 4); }

static Socket *add(int role, int file, int is_ipv6) {
    sockets[opened] = (Socket){role, file, is_ipv6};
    // The model has no Nagle's algorithm.
    if (role != UDP) set(&sockets[opened], IPPROTO_TCP, TCP_NODELAY);
    return &sockets[opened++];
}

static Socket *open_socket(int role, int is_ipv6) {
    int type = role == UDP ? SOCK_DGRAM : SOCK_STREAM;
    return add(role, socket(is_ipv6 ? AF_INET6 : AF_INET, type | SOCK_NONBLOCK, 0), is_ipv6);
}

static void discard(Socket *socket) {
    close(socket->file);
    socket->role = CLOSED;
    if (socket == waiting) waiting = NULL;
}

static void close_socket(Socket *socket) {
    discard(socket);
    note(socket, "close", "ok");
}

// NULL if there is none.
static Socket *draw_socket(int role) {
    Socket *found = NULL;
    for (int number = 0, count = 0; number < opened; number++) {
        if (sockets[number].role == role && below(++count) == 0) found = &sockets[number];
    }
    return found;
}

// Returns NULL if it fails.
static Socket *bind_new(int role, int ip, int port, int reuses_address, int reuses_port, int is_ipv6_only) {
    Socket *socket = open_socket(role, ip >= ANY6);
    const char *options = "";
    if (reuses_address && !set(socket, SOL_SOCKET, SO_REUSEADDR)) options = " reuseaddr";
    if (reuses_port && !set(socket, SOL_SOCKET, SO_REUSEPORT)) options = text("%s reuseport", options);
    if (is_ipv6_only && ip >= ANY6 && !set(socket, IPPROTO_IPV6, IPV6_V6ONLY)) options = text("%s v6only", options);
    if (role == UDP) set(socket, SOL_SOCKET, SO_BROADCAST);
    Address address = address_of(ip, port);
    int result = bind(socket->file, &address.any, sizeof address);
    const char *said = outcome(result);
    note(socket, text("bind %s%s", show(address), options), said);
    if (result < 0) discard(socket);
    return result < 0 ? NULL : socket;
}

static int draw_own_ip(void) {
    return ONE_OF(ANY, ANY, ANY, LOOPBACK, LOOPBACK, OWN, ANY6, ANY6, LOOPBACK6, MAPPED_ANY, MAPPED_LOOPBACK);
}

static void show_events(Socket *socket) {
    int all = events(socket->file, 0);
    const char *names = text("[%s%s%s%s%s ]", all & POLLIN ? " in" : "", all & POLLOUT ? " out" : "",
                             all & POLLRDHUP ? " rdhup" : "", all & POLLHUP ? " hup" : "", all & POLLERR ? " err" : "");
    note(socket, "poll", names);
}

static const char *take_error(Socket *socket) {
    int error;
    getsockopt(socket->file, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){4});
    return error ? strerrorname_np(error) : "ok";
}

static void shut_down(Socket *socket, int how) {
    socket->has_stopped_reading |= how != SHUT_WR;
    const char *call = how == SHUT_RD ? "shutdown read" : how == SHUT_WR ? "shutdown write" : "shutdown both";
    note(socket, call, outcome(shutdown(socket->file, how)));
}

static void show_unread(Socket *socket) {
    int count;
    ioctl(socket->file, FIONREAD, &count);
    note(socket, "unread", socket->role == STREAM && count > 1000 ? "many" : amount(count));
}

// ---- TCP ----

// The byte at each position of a stream is that position modulo this.
#define PERIOD 251

static long put(Socket *socket, long count) {
    long result = send(socket->file, large + socket->sent % PERIOD, count, MSG_NOSIGNAL);
    if (result > 0) socket->sent += result;
    return result;
}

static long take(Socket *socket, long count, int flags) {
    static char bytes[1 << 16];
    long result = recv(socket->file, bytes, count, flags);
    CHECK(result <= 0 || !memcmp(bytes, large + socket->received % PERIOD, result));
    if (result > 0 && !flags) socket->received += result;
    return result;
}

// Writes until the buffers of both ends are full, so that some bytes stay unsent.
static void fill(Socket *socket) {
    for (long before = -1; before < socket->sent;) {
        before = socket->sent;
        while (put(socket, 1 << 16) > 0) nap(1);
        if (errno != EAGAIN) return note(socket, "fill", outcome(-1));
        socket->is_full = 1;
        nap(QUIET_MS);
    }
    note(socket, "fill", "EAGAIN");
}

// Reads until nothing more comes, and says whether that was all that the peer has written.
static void drain(Socket *socket) {
    long result, sent = socket->peer ? socket->peer->sent : 0;
    struct pollfd entry = {socket->file, POLLIN};
    do result = take(socket, 1 << 16, 0);
    while (result > 0 || (result < 0 && errno == EAGAIN && socket->received < sent && poll(&entry, 1, 8 * QUIET_MS)));
    const char *end = amount(result);
    if (socket->peer && socket->peer->is_full) nap(QUIET_MS), socket->peer->is_full = 0;
    note(socket, "drain", text("%s %s", socket->received == sent ? "all" : "part", end));
}

static const char *handshake(Socket *socket, int ms) {
    struct pollfd entry = {socket->file, POLLOUT};
    return !poll(&entry, 1, ms) ? "waits" : entry.revents & POLLERR ? "refused" : "ok";
}

static Socket *connect_new(int ip) {
    Socket *socket = open_socket(STREAM, ip >= ANY6);
    Address address = address_of(ip, draw_port());
    CHECK(connect(socket->file, &address.any, sizeof address) < 0 && errno == EINPROGRESS);
    socket->port = own_address(socket).old.sin_port;
    const char *result = handshake(socket, 20);
    note(socket, text("connect %s", show(address)), result);
    if (!strcmp(result, "waits")) waiting = socket;
    if (!strcmp(result, "refused") && (kind != STREAMS || below(2))) discard(socket);
    return socket;
}

// Returns NULL if it fails.
static Socket *accept_from(Socket *listener) {
    Address address;
    int file = accept4(listener->file, &address.any, &(socklen_t){sizeof address}, SOCK_NONBLOCK);
    if (file < 0) return NULL;
    Socket *socket = add(STREAM, file, listener->is_ipv6);
    for (Socket *client = sockets; client < socket && !socket->peer; client++) {
        if (client->port == address.old.sin_port && !client->peer) socket->peer = client, client->peer = socket;
    }
    return socket;
}

static void accept_one(Socket *listener) {
    Socket *socket = accept_from(listener);
    if (!socket) return note(listener, "accept", outcome(-1));
    note(listener, "accept", text("%d from %d", (int)(socket - sockets), (int)(socket->peer - sockets)));
}

static void listen_with(Socket *socket, int backlog) {
    const char *result = outcome(listen(socket->file, backlog));
    note(socket, text("listen %d", backlog), result);
}

static void write_some(Socket *socket, int count) { note(socket, text("write %d", count), amount(put(socket, count))); }
static void read_some(Socket *socket, int most) { note(socket, text("read %d", most), amount(take(socket, most, 0))); }

static void set_zero_linger(Socket *socket) {
    note(socket, "linger 0", outcome(setsockopt(socket->file, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, 8)));
}

static void use_stream(Socket *socket) {
    int is_tokio = kind == TOKIO_STREAMS, count = 1 + below(9), gets_much = socket->peer && socket->peer->is_full;
    switch (below(24)) {
    case 0 ... 5: return socket->is_full ? fill(socket) : write_some(socket, count);
    case 6 ... 9: return read_some(socket, count);
    case 10: return note(socket, text("peek %d", count), amount(take(socket, count, MSG_PEEK)));
    case 11: return below(2) ? fill(socket) : note(socket, "peer", peer_of(socket));
    // After `SHUT_RD`, Linux announces no free room, and the peer finds it only with a probe.
    case 12 ... 13: return gets_much && socket->has_stopped_reading ? show_events(socket) : drain(socket);
    case 14 ... 15: return shut_down(socket, is_tokio ? SHUT_WR : ONE_OF(SHUT_RD, SHUT_WR, SHUT_WR, SHUT_RDWR));
    case 16: return set_zero_linger(socket);
    case 17 ... 18: return close_socket(socket);
    case 19: return note(socket, "error", take_error(socket));
    case 20: return is_tokio ? note(socket, "peer", peer_of(socket)) : show_unread(socket);
    default: return is_tokio ? read_some(socket, count) : show_events(socket);
    }
}

// A connect that has met a full backlog sends its SYN again within this time. It is closed if that is dropped too.
static void await_retry(void) {
    const char *result = handshake(waiting, 4500);
    note(waiting, "await", result);
    if (!strcmp(result, "waits")) close_socket(waiting);
    waiting = NULL;
}

static int listens(Socket *socket) {
    int value;
    getsockopt(socket->file, SOL_SOCKET, SO_ACCEPTCONN, &value, &(socklen_t){4});
    return value;
}

static void use_listener(Socket *listener) {
    switch (below(kind == TOKIO_STREAMS ? 8 : 12)) {
    case 0 ... 6: accept_one(listener); break;
    case 7: close_socket(listener); break;
    case 8: listens(listener) ? shut_down(listener, ONE_OF(SHUT_RD, SHUT_WR)) : listen_with(listener, 1); break;
    case 9: listen_with(listener, below(3)); break;
    default: return show_events(listener);
    }
    if (waiting) await_retry();
}

// Few connections to one listener, and many calls on them.
static void step_of_streams(void) {
    static Socket *last;
    Socket *listener = draw_socket(BOUND), *stream = draw_socket(STREAM);
    int choice = below(16), is_tokio = kind == TOKIO_STREAMS;
    if (step == 0 || (!listener && choice < 3)) {
        int ip = ONE_OF(ANY, ANY6);
        listener = bind_new(BOUND, ip, first_port, is_tokio || below(2), 0, 0);
        if (listener) listen_with(listener, is_tokio ? 128 : below(3));
        last = NULL;
    } else if ((!stream || choice == 0) && !waiting) {
        int count = is_tokio || below(3) ? 1 : 2 + below(3);
        while (count-- && !waiting) connect_new(LOOPBACK);
        if (listener && !waiting && below(4)) accept_one(listener);
    } else if (listener && (choice == 1 || (waiting && choice < 6))) {
        use_listener(listener);
    } else if (waiting && stream == waiting) {
        if (below(4)) return show_events(waiting);
        if (below(2)) shut_down(waiting, SHUT_WR), note(waiting, "error", take_error(waiting));
        close_socket(waiting);
    } else if (last && last->role == STREAM && choice < 10) {
        use_stream(last);
    } else if (last && last->peer && last->peer->role == STREAM && choice < 14) {
        use_stream(last = last->peer);
    } else if (stream) {
        use_stream(last = stream);
    }
}

// Several sockets that want one port, beside the connections that are left of earlier ones.
static void step_of_listeners(void) {
    Socket *bound = draw_socket(BOUND), *stream = draw_socket(STREAM);
    int choice = below(12);
    if (choice < 4 || !bound) {
        int ip = draw_own_ip(), port = draw_port(), reuses_address = below(2), reuses_port = below(2);
        bound = bind_new(BOUND, ip, port, reuses_address, reuses_port, below(3) == 0);
        if (bound && below(4)) listen_with(bound, 8);
    } else if (choice < 7) {
        Socket *client = connect_new(ONE_OF(LOOPBACK, LOOPBACK, OWN, LOOPBACK6, MAPPED_LOOPBACK));
        for (Socket *listener = sockets; listener < client; listener++) {
            Socket *socket = listener->role == BOUND ? accept_from(listener) : NULL;
            if (!socket) continue;
            note(socket, "is accepted by", show(own_address(listener)));
            // It has inherited the options of a listener that a hash may have chosen. The end that closes first waits.
            int reuses_port;
            getsockopt(listener->file, SOL_SOCKET, SO_REUSEPORT, &reuses_port, &(socklen_t){4});
            if (reuses_port) close_socket(client), close_socket(socket);
        }
    } else if (choice < 9 || !stream) {
        below(3) ? close_socket(bound) : listen_with(bound, 8);
    } else {
        below(2) ? close_socket(stream) : use_stream(stream);
    }
}

// ---- UDP ----

// An address of a family that the socket's own address allows.
static Address draw_target(Socket *socket, int may_broadcast) {
    const char *own = ip_of(own_address(socket));
    int ip = strstr(own, "ffff") ? MAPPED_LOOPBACK
           : !strcmp(own, "[::1]") ? LOOPBACK6
           : socket->is_ipv6 ? ONE_OF(LOOPBACK6, MAPPED_LOOPBACK)
           : ONE_OF(LOOPBACK, LOOPBACK, OWN, may_broadcast && strcmp(own, "127.0.0.1") ? BROADCAST : OWN);
    return address_of(ip, draw_port());
}

// The length of the next datagram, the step that has sent it, and its sender.
static const char *receive(Socket *socket, int count, int flags) {
    Address from;
    char bytes[16];
    long result = recvfrom(socket->file, bytes, count, flags, &from.any, &(socklen_t){sizeof from});
    return result < 0 ? outcome(-1) : text("%ld of step %d from %s", result, result ? bytes[0] : 0, show(from));
}

static void send_datagram(Socket *socket, Address *to) {
    static char bytes[1 << 16];
    int count = below(12) ? below(9) : ONE_OF(65507, 65508, 65527, 65528);
    bytes[0] = step;
    const char *result = amount(sendto(socket->file, bytes, count, 0, to ? &to->any : NULL, to ? sizeof *to : 0));
    note(socket, text("send %d of step %d%s", count, step, to ? text(" to %s", show(*to)) : ""), result);
    for (Socket *other = sockets; other < sockets + opened; other++) {
        // Large datagrams would fill a buffer.
        if (other->role != UDP || (kind != SHARED_DATAGRAMS && count < 9)) continue;
        for (const char *got; strcmp(got = receive(other, 9, 0), "EAGAIN");) {
            const char *own = show(own_address(other));
            if (kind != SHARED_DATAGRAMS) note(other, "receive 9", got);
            else if (*got != 'E') say("%s with the peer %s receives %s", own, peer_of(other), got);
        }
    }
}

static void step_of_datagrams(void) {
    Socket *socket = draw_socket(UDP);
    int is_tokio = kind == TOKIO_DATAGRAMS, is_shared = kind == SHARED_DATAGRAMS, choice = below(is_tokio ? 20 : 24);
    int count = 1 + below(9);
    if (!socket || step < 3 || choice < 2) {
        int ip = draw_own_ip(), port = below(5) ? draw_port() : 0, is_ipv6_only = !is_tokio && below(4) == 0;
        int reuses_address = port && kind == DATAGRAMS && below(6), reuses_port = port && is_shared && below(6);
        bind_new(UDP, ip, port, reuses_address, reuses_port, is_ipv6_only);
        return;
    }
    Address to = draw_target(socket, choice > 3);
    switch (choice) {
    case 2 ... 3: {
        const char *result = outcome(connect(socket->file, &to.any, sizeof to));
        return note(socket, text("connect %s", show(to)), result);
    }
    case 4 ... 9: return send_datagram(socket, &to);
    case 10 ... 11: return send_datagram(socket, strcmp(peer_of(socket), "ENOTCONN") || !is_tokio ? NULL : &to);
    case 12 ... 15: return note(socket, text("receive %d", count), receive(socket, count, 0));
    case 16: return note(socket, text("peek %d", count), receive(socket, count, MSG_PEEK));
    case 17: return note(socket, "error", take_error(socket));
    case 18: return below(2) ? note(socket, "peer", peer_of(socket)) : note(socket, "name", show(own_address(socket)));
    case 19: return close_socket(socket);
    // A socket of Linux for IPv6 goes on filtering by the address of its old peer. The model forgets that.
    case 20:
        if (socket->is_ipv6) return show_events(socket);
        return note(socket, "disconnect", outcome(connect(socket->file, &(struct sockaddr){AF_UNSPEC}, 16)));
    case 21: return below(2) ? show_unread(socket) : shut_down(socket, ONE_OF(SHUT_RD, SHUT_WR, SHUT_RDWR));
    default: return show_events(socket);
    }
}

// ---- Sequences ----

// On Linux, the calls stay in a network namespace whose only interface is loopback, with a simulated machine's address.
static void isolate(void) {
    struct utsname machine;
    uname(&machine);
    if (!strcmp(machine.release, "6.1.0") && !strcmp(machine.version, "#1")) return;
    if (unshare(CLONE_NEWUSER | CLONE_NEWNET)) perror("unshare"), exit(1);
    int file = socket(AF_INET, SOCK_DGRAM, 0);
    struct ifreq up = {"lo", .ifr_flags = IFF_UP}, own = {"lo:1", .ifr_addr = address_of(OWN, 0).any};
    struct ifreq mask = own, all = {"lo:1", .ifr_addr = address_of(BROADCAST, 0).any};
    ((struct sockaddr_in *)&mask.ifr_addr)->sin_addr.s_addr = htonl(0xffffff00);
    if (ioctl(file, SIOCSIFFLAGS, &up) || ioctl(file, SIOCSIFADDR, &own) || ioctl(file, SIOCSIFBRDADDR, &all) ||
        ioctl(file, SIOCSIFNETMASK, &mask)) perror("ioctl"), exit(1);
}

int main(int count, char **arguments) {
    isolate();
    for (int place = 0; place < 1 << 17; place++) large[place] = place % PERIOD;
    for (int seed = atoi(arguments[1]), end = seed + atoi(arguments[2]); seed < end; seed++) {
        // Each sequence has ports of its own, since connections outlive it.
        state = seed, kind = seed % COUNT(KINDS), first_port = 2000 + seed % 15000 * 2, opened = 0;
        say("sequence %d %s", seed, KINDS[kind]);
        for (step = 0; step < CALLS; step++) {
            if (kind == STREAMS || kind == TOKIO_STREAMS) step_of_streams();
            else if (kind == LISTENERS) step_of_listeners();
            else step_of_datagrams();
        }
        while (opened--) if (sockets[opened].role != CLOSED) discard(&sockets[opened]);
    }
}
