// Calls that move bytes from one descriptor to another, and further ways to change a file.
#include "calls.h"
#include <sys/uio.h>

static void from_files(void) {
    int from = create("from", "0123456789"), to = create("to", ""), ends[2];
    long at = 2, to_at = 6;
    CALL(sendfile, to, from, &at, 3);
    SHOW(at);
    CALL(sendfile, to, from, NULL, 3);
    CALL(lseek, from, 8, SEEK_SET);
    CALL(sendfile, to, from, NULL, 9);
    CALL(copy_file_range, from, &at, to, &to_at, 2, 0);
    SHOW(at * 10 + to_at);
    CALL(lseek, to, 0, SEEK_CUR);
    CALL(pread64, to, EMPTY, 99, 0);
    TEXT(buffer);
    TEXT(buffer + 6);
    CALL(sendfile, BAD, from, NULL, 1);
    CALL(sendfile, QUIET(open, "to", O_RDONLY), from, &at, 1);
    CALL(sendfile, QUIET(open, "to", O_WRONLY | O_APPEND), from, &at, 1);

    QUIET(socketpair, AF_UNIX, SOCK_STREAM, 0, ends);
    CALL(sendfile, ends[0], from, &(long){0}, 99);
    CALL(read, ends[1], EMPTY, 99);
    TEXT(buffer);
    CALL(copy_file_range, from, &(long){0}, ends[0], NULL, 1, 0);
}

// As Go copies between two connections.
static void through_a_pipe(void) {
    int listener = QUIET(socket, AF_INET, SOCK_STREAM, 0), client = QUIET(socket, AF_INET, SOCK_STREAM, 0), ends[2];
    struct sockaddr_in address = bind_anywhere(listener);
    QUIET(listen, listener, 1);
    QUIET(connect, client, &address, sizeof address);
    int server = QUIET(accept, listener), file = create("spliced", "");
    QUIET(pipe, ends);
    CALL(splice, ends[0], NULL, server, NULL, 9, SPLICE_F_NONBLOCK);
    long child = LATER(QUIET(write, client, "abcdef", 6));
    CALL(splice, server, NULL, ends[1], NULL, 99, 0);
    join(child);
    CALL(splice, ends[0], NULL, server, NULL, 2, 0);
    CALL(read, client, EMPTY, 9);
    TEXT(buffer);
    CALL(splice, ends[0], NULL, file, &(long){0}, 9, 0);
    CALL(read, file, EMPTY, 9);
    TEXT(buffer);
    CALL(splice, server, NULL, file, NULL, 9, 0);
    CALL(splice, ends[0], &(long){0}, file, NULL, 9, 0);
    QUIET(close, client);
    CALL(splice, server, NULL, ends[1], NULL, 99, 0);
}

static void holes_and_flags(void) {
    int file = create("holes", "0123456789");
    CALL(fallocate, file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 2, 3);
    CALL(fallocate, file, FALLOC_FL_PUNCH_HOLE, 2, 3);
    CALL(pwritev2, file, (&(struct iovec){"a", 1}), 1, 0, 0, RWF_DSYNC);
    CALL(pwritev2, file, (&(struct iovec){"z", 1}), 1, 0, 0, RWF_APPEND);
    CALL(pread64, file, EMPTY, 99, 0);
    TEXT(buffer);
    TEXT(buffer + 5);

    volatile char *mapped = mmap(NULL, 8192, PROT_READ, MAP_SHARED, file, 0);
    SHOW(WTERMSIG(join(CHILD(_exit(mapped[4095])))));
    SHOW(WTERMSIG(join(CHILD(QUIET(setrlimit, RLIMIT_CORE, (&(struct rlimit){0, 0})); _exit(mapped[4096])))));
    QUIET(ftruncate, file, 4097);
    SHOW(mapped[4096]);
}

int main(void) {
    from_files();
    through_a_pipe();
    holes_and_flags();
}
