// Named pipes.
#include "calls.h"

int main(void) {
    struct stat status;
    CALL(mknod, "pipe", S_IFIFO | 0600, 0);
    CALL(mknodat, AT_FDCWD, "pipe", S_IFIFO | 0600, 0);
    SHOW((stat("pipe", &status), S_ISFIFO(status.st_mode)));
    CALL(open, "pipe", O_WRONLY | O_NONBLOCK);
    interrupt_every(5, 0);
    CALL(open, "pipe", O_RDONLY);
    interrupt_every(0, 0);

    int reader = CALL(open, "pipe", O_RDONLY | O_NONBLOCK);
    SHOW(events(reader, 0));
    CALL(read, reader, buffer, 9);
    int writer = CALL(open, "pipe", O_WRONLY);
    CALL(read, reader, buffer, 9);
    CALL(write, writer, "one", 3);
    CALL(lseek, writer, 0, SEEK_SET);
    close(writer);
    SHOW(events(reader, 0));
    writer = QUIET(open, "pipe", O_WRONLY);
    CALL(read, reader, EMPTY, 9);
    CALL(write, writer, "lost", 4);
    close(reader);
    signal(SIGPIPE, SIG_IGN);
    CALL(write, writer, "x", 1);
    close(writer);

    for (int access = O_RDONLY; access <= O_WRONLY; access++) {
        long child = LATER(int end = QUIET(open, "pipe", O_WRONLY - access); access ? read(end, buffer, 3) : write(end, "two", 3));
        int end = CALL(open, "pipe", access);
        SHOW(access ? write(end, "two", 3) : read(end, buffer, 9));
        close(end), join(child);
    }
    int both = CALL(open, "pipe", O_RDWR);
    CALL(unlink, "pipe");
    CALL(write, both, "own", 3);
    CALL(read, both, EMPTY, 9);
    TEXT(buffer);
}
