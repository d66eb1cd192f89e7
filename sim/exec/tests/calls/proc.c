// What `ps`, `ss` and the runtimes of languages read in /proc.
#include "calls.h"
#include <dirent.h>

static char *text_of(const char *format, long number) {
    char path[99];
    snprintf(path, sizeof path, format, number);
    int file = QUIET(open, path, O_RDONLY), length = 0;
    for (int count; (count = QUIET(read, file, large + length, sizeof large - 1 - length)) > 0;) length += count;
    QUIET(close, file);
    large[length] = 0;
    return large;
}

static int lists(const char *path, long number) {
    DIR *directory = opendir(path);
    int found = 0;
    for (struct dirent *entry; (entry = readdir(directory));) found += atol(entry->d_name) == number;
    closedir(directory);
    return found;
}

static void processes(void) {
    long child = CHILD(pause()), id, parent;
    char name[99];
    SHOW(lists("/proc", child));
    SHOW(lists("/proc/self/task", getpid()));
    SHOW(sscanf(text_of("/proc/%ld/stat", child), "%ld %98s %*c %ld", &id, name, &parent));
    SHOW(id == child && parent == getpid());
    TEXT(name);
    int fields = 1;
    for (char *at = large; *at; at++) fields += *at == ' ';
    SHOW(fields);
    SHOW(strstr(text_of("/proc/%ld/status", child), "\nThreads:\t1\n") != NULL);
    TEXT(strrchr(text_of("/proc/%ld/cmdline", child), '/'));
    kill(child, SIGKILL);
    join(child);
    SHOW(lists("/proc", child));
}

static void descriptors(void) {
    int file = create("file", "abc");
    CALL(dup2, file, 20);
    SHOW(lists("/proc/self/fd", 20));
    QUIET(readlink, "/proc/self/fd/20", EMPTY, sizeof buffer - 1);
    TEXT(strrchr(buffer, '/'));
    // A file that is opened again has its own position.
    CALL(read, QUIET(open, "/proc/self/fd/20", O_RDONLY), buffer, 9);
    CALL(lseek, file, 0, SEEK_CUR);
}

static void sockets(void) {
    int listener = QUIET(socket, AF_INET, SOCK_STREAM, 0);
    char row[99];
    snprintf(row, sizeof row, " 0100007F:%04X 00000000:0000 0A ", ntohs(bind_anywhere(listener).sin_port));
    SHOW(strstr(text_of("/proc/net/tcp", 0), row) != NULL);
    QUIET(listen, listener, 1);
    SHOW(strstr(text_of("/proc/net/tcp", 0), row) != NULL);
}

int main(void) {
    processes();
    descriptors();
    sockets();
    SHOW(strstr(text_of("/proc/mounts", 0), " /proc proc ") != NULL);
    SHOW(strstr(text_of("/proc/stat", 0), "\nbtime ") != NULL);
}
