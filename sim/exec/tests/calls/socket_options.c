// Socket options that have an effect.
#include "calls.h"
#include <netinet/tcp.h>

#define SET(socket, level, name, value) CALL(setsockopt, socket, level, name, &(int){value}, 4)

static int option(int socket, int level, int name) {
    int value = -1;
    QUIET(getsockopt, socket, level, name, &value, &(int){4});
    return value;
}

static void values(void) {
    int socket = QUIET(socket, AF_INET, SOCK_STREAM, 0);
    SHOW(option(socket, SOL_SOCKET, SO_RCVLOWAT));
    SHOW(option(socket, SOL_SOCKET, SO_SNDLOWAT));
    SHOW(option(socket, IPPROTO_TCP, TCP_MAXSEG));
    SHOW(option(socket, IPPROTO_TCP, TCP_QUICKACK));
    SET(socket, SOL_SOCKET, SO_SNDLOWAT, 2);
    SET(socket, SOL_SOCKET, SO_ERROR, 2);
    SET(socket, SOL_SOCKET, SO_RCVBUF, 10000);
    SHOW(option(socket, SOL_SOCKET, SO_RCVBUF));
    SET(socket, SOL_SOCKET, SO_RCVBUF, 1);
    SHOW(option(socket, SOL_SOCKET, SO_RCVBUF) / 1000);
    SET(socket, SOL_SOCKET, SO_SNDBUF, 1);
    SHOW(option(socket, SOL_SOCKET, SO_SNDBUF) / 1000);
    CALL(getsockopt, socket, SOL_SOCKET, 9999, buffer, &(int){4});
}

static void small_buffers(void) {
    int listener = QUIET(socket, AF_INET, SOCK_STREAM, 0), client = QUIET(socket, AF_INET, SOCK_STREAM, 0);
    SET(listener, SOL_SOCKET, SO_RCVBUF, 8000);
    SET(client, SOL_SOCKET, SO_SNDBUF, 8000);
    struct sockaddr_in address = bind_anywhere(listener);
    QUIET(listen, listener, 1);
    QUIET(connect, client, &address, sizeof address);
    long server = QUIET(accept, listener), total = 0, count;
    SHOW(option(server, SOL_SOCKET, SO_RCVBUF));
    while ((count = QUIET(sendto, client, large, 1000, MSG_DONTWAIT)) > 0) total += count;
    SHOW(total >= 4000 && total <= 64000);
    long child = CHILD(_exit(QUIET(write, client, large, 100000) != 100000));
    SHOW(QUIET(recvfrom, server, large, total + 100000, MSG_WAITALL) - total);
    SHOW(join(child));

    int receiver = QUIET(socket, AF_INET, SOCK_DGRAM, 0);
    SET(receiver, SOL_SOCKET, SO_RCVBUF, 8000);
    address = bind_anywhere(receiver);
    for (count = 0; count < 50; count++) QUIET(sendto, receiver, large, 1000, 0, &address, sizeof address);
    events(receiver, POLLIN);
    for (count = 0; QUIET(recvfrom, receiver, buffer, 1, MSG_DONTWAIT) > 0; count++) {}
    SHOW(count >= 1 && count < 50);
}

static void destinations(void) {
    int socket = QUIET(socket, AF_INET, SOCK_DGRAM, 0);
    struct sockaddr_in address = bind_anywhere(socket);
    SET(socket, IPPROTO_IP, IP_PKTINFO, 1);
    for (int room = 40; room >= 0; room -= 20) {
        QUIET(sendto, socket, "a", 1, 0, &address, sizeof address);
        struct msghdr message = {.msg_control = EMPTY, .msg_controllen = room};
        CALL(recvmsg, socket, &message, 0);
        struct cmsghdr *header = (void *)buffer;
        struct in_pktinfo *info = (void *)CMSG_DATA(header);
        say("flags %x, %zu bytes, %zu of type %d.%d", message.msg_flags, message.msg_controllen, header->cmsg_len,
            header->cmsg_level, header->cmsg_type);
        say("interface %d, %x, %x", info->ipi_ifindex, info->ipi_spec_dst.s_addr, info->ipi_addr.s_addr);
    }
}

// Each sender stays with one of the sockets, and each socket gets some senders.
static void a_shared_port(void) {
    int receivers[2], counts[2] = {0};
    struct sockaddr_in address;
    for (int place = 0; place < 2; place++) {
        receivers[place] = QUIET(socket, AF_INET, SOCK_DGRAM, 0);
        SET(receivers[place], SOL_SOCKET, SO_REUSEPORT, 1);
        if (place == 0) address = bind_anywhere(receivers[0]);
    }
    CALL(bind, receivers[1], &address, sizeof address);
    for (int round = 0; round < 40; round++) {
        int sender = QUIET(socket, AF_INET, SOCK_DGRAM, 0), chosen[2];
        for (int copy = 0; copy < 2; copy++) {
            QUIET(sendto, sender, "a", 1, 0, &address, sizeof address);
            struct pollfd entries[] = {{receivers[0], POLLIN}, {receivers[1], POLLIN}};
            QUIET(poll, entries, 2, -1);
            chosen[copy] = entries[1].revents != 0;
            QUIET(read, receivers[chosen[copy]], buffer, 1);
        }
        CHECK(chosen[0] == chosen[1]);
        counts[chosen[0]]++;
        QUIET(close, sender);
    }
    SHOW(counts[0] > 0 && counts[1] > 0);
}

int main(void) {
    values();
    small_buffers();
    destinations();
    a_shared_port();
}
