// IPv6 on loopback, and sockets that take both families.
#include "calls.h"

static struct sockaddr_in6 address_of(const char *ip, int port) {
    struct sockaddr_in6 address = {AF_INET6, port};
    inet_pton(AF_INET6, ip, &address.sin6_addr);
    return address;
}

static int show_name(long call, int socket) {
    struct sockaddr_in6 address;
    syscall(call, socket, &address, &(int){sizeof address});
    TEXT(inet_ntop(AF_INET6, &address.sin6_addr, buffer, 99));
    return address.sin6_port;
}

static int listen_at(const char *ip, int is_only_ipv6, int *port) {
    int listener = QUIET(socket, AF_INET6, SOCK_STREAM, 0);
    struct sockaddr_in6 address = address_of(ip, 0);
    CALL(setsockopt, listener, IPPROTO_IPV6, IPV6_V6ONLY, &is_only_ipv6, 4);
    CALL(bind, listener, &address, sizeof address);
    CALL(listen, listener, 8);
    *port = show_name(SYS_getsockname, listener);
    return listener;
}

static void streams(const char *ip, int is_only_ipv6) {
    int port, listener = listen_at(ip, is_only_ipv6, &port), listens = 0;
    CALL(getsockopt, listener, SOL_SOCKET, SO_ACCEPTCONN, &listens, &(int){4});
    SHOW(listens);
    struct sockaddr_in old = {AF_INET, port, {htonl(INADDR_LOOPBACK)}};
    if (CALL(connect, QUIET(socket, AF_INET, SOCK_STREAM, 0), &old, sizeof old) == 0) {
        show_name(SYS_getpeername, QUIET(accept, listener));
    }
    struct sockaddr_in6 new = address_of("::1", port);
    if (CALL(connect, QUIET(socket, AF_INET6, SOCK_STREAM, 0), &new, sizeof new) == 0) {
        show_name(SYS_getpeername, QUIET(accept, listener));
    }
}

// `getaddrinfo` sorts its results like this, and aborts if an IPv4 destination has no mapped source.
static void sources(void) {
    int socket = QUIET(socket, AF_INET6, SOCK_DGRAM, 0);
    struct sockaddr_in6 any = address_of("::", 9);
    CALL(connect, socket, &any, sizeof any);
    show_name(SYS_getsockname, socket);
    CALL(connect, socket, &(struct sockaddr){AF_UNSPEC}, 16);
    CALL(connect, socket, (&(struct sockaddr_in){AF_INET, 9}), 16);
    show_name(SYS_getsockname, socket);
}

static void destinations(void) {
    int socket = QUIET(socket, AF_INET6, SOCK_DGRAM, 0);
    struct sockaddr_in6 address = address_of("::", 0);
    CALL(setsockopt, socket, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, 4);
    CALL(setsockopt, socket, IPPROTO_IPV6, IPV6_RECVPKTINFO, &(int){1}, 4);
    CALL(bind, socket, &address, sizeof address);
    CALL(setsockopt, socket, IPPROTO_IPV6, IPV6_V6ONLY, &(int){1}, 4);
    int port = show_name(SYS_getsockname, socket);
    for (int is_mapped = 0; is_mapped < 2; is_mapped++) {
        address = address_of(is_mapped ? "::ffff:127.0.0.1" : "::1", port);
        QUIET(sendto, socket, "a", 1, 0, &address, sizeof address);
        struct msghdr message = {.msg_control = large, .msg_controllen = 99};
        CALL(recvmsg, socket, &message, 0);
        struct in6_pktinfo *info = (void *)CMSG_DATA((struct cmsghdr *)large);
        inet_ntop(AF_INET6, &info->ipi6_addr, buffer, 99);
        say("%zu bytes, interface %d, %s", message.msg_controllen, info->ipi6_ifindex, buffer);
    }
}

int main(void) {
    streams("::", 0);
    streams("::", 1);
    streams("::1", 0);
    streams("::ffff:127.0.0.1", 0);
    sources();
    destinations();
    struct sockaddr_in6 foreign = address_of("2001:db8::1", 0);
    CALL(bind, QUIET(socket, AF_INET6, SOCK_STREAM, 0), &foreign, sizeof foreign);
}
