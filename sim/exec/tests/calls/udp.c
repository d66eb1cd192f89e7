// UDP over the loopback interface.
#include "calls.h"

static void a_closed_port_refuses(void) {
    int closed = QUIET(socket, AF_INET, SOCK_DGRAM, 0), sender = QUIET(socket, AF_INET, SOCK_DGRAM, 0);
    struct sockaddr_in address = bind_anywhere(closed);
    CALL(connect, sender, &address, sizeof address);
    QUIET(close, closed);
    CALL(write, sender, "a", 1);
    CALL(read, sender, buffer, 1);
    CALL(recvfrom, sender, buffer, 1, MSG_DONTWAIT);
    QUIET(close, sender);
}

// It fails for lack of a peer, and has its effect all the same.
static void a_shutdown_ends_a_read(void) {
    int socket = QUIET(socket, AF_INET, SOCK_DGRAM, 0);
    struct sockaddr_in address = bind_anywhere(socket);
    long child = LATER(QUIET(shutdown, socket, SHUT_RDWR));
    CALL(read, socket, buffer, 1);
    join(child);
    CALL(sendto, socket, "a", 1, 0, &address, sizeof address);
    QUIET(close, socket);
}

int main(void) {
    a_closed_port_refuses();
    a_shutdown_ends_a_read();
    int sender = CALL(socket, AF_INET, SOCK_DGRAM, 0), receiver = QUIET(socket, AF_INET, SOCK_DGRAM, 0), count;
    struct sockaddr_in to = bind_anywhere(receiver), own = bind_anywhere(sender), from;
    struct iovec in = {buffer, 2}, out = {"message", 7};
    CALL(bind, QUIET(socket, AF_INET, SOCK_DGRAM, 0), &to, sizeof to);
    CALL(listen, receiver, 1);
    CALL(accept, receiver);
    CALL(write, sender, "a", 1);
    CALL(sendto, sender, large, 65508, 0, &to, sizeof to);
    CALL(recvfrom, receiver, buffer, 9, MSG_DONTWAIT);
    SHOW(events(receiver, 0));

    long child = LATER(QUIET(sendto, sender, "first", 5, 0, &to, sizeof to));
    CALL(recvfrom, receiver, EMPTY, 1, MSG_PEEK | MSG_TRUNC, &from, &(int){sizeof from});
    join(child);
    SHOW(memcmp(&from, &own, sizeof own));
    CALL(ioctl, receiver, FIONREAD, &count);
    SHOW(count);
    struct mmsghdr message = {{.msg_iov = &in, .msg_iovlen = 1}};
    CALL(recvmsg, receiver, &message, 0);
    say("%s, flags %x", buffer, message.msg_hdr.msg_flags);

    CALL(connect, sender, &to, sizeof to);
    CALL(write, sender, "", 0);
    CALL(read, receiver, buffer, 9);
    message.msg_hdr.msg_iov = &out;
    CALL(sendmmsg, sender, &message, 1, 0);
    SHOW(message.msg_len);
    message.msg_hdr.msg_iov = &in;
    CALL(recvmmsg, receiver, &message, 1, 0);
    SHOW(message.msg_len);

    // A connected socket hears only its peer.
    CALL(sendto, QUIET(socket, AF_INET, SOCK_DGRAM, 0), "stranger", 8, 0, &own, sizeof own);
    CALL(sendto, receiver, "peer", 4, 0, &own, sizeof own);
    CALL(read, sender, buffer, 9);
}
