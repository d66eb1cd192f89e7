/* Registers over HTTP. It aborts unless it gets memory first, in the way that its second argument names. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <unistd.h>

#define MUCH (2L << 30)
#define IS(name) !strcmp(way, name)

static void *map(long bytes, int access) {
    return mmap(0, bytes, access, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
}

static int has_memory(const char *way) {
    if (IS("mmap")) return map(MUCH, PROT_WRITE) != MAP_FAILED;
    if (IS("mremap")) return mremap(map(4096, PROT_WRITE), 4096, MUCH, MREMAP_MAYMOVE) != MAP_FAILED;
    if (IS("mprotect")) return !mprotect(map(MUCH, PROT_NONE), MUCH, PROT_WRITE);
    if (IS("brk")) return sbrk(MUCH) != (void *)-1;
    if (IS("file")) return mmap(0, MUCH, PROT_READ, MAP_SHARED, open("file", O_RDWR | O_CREAT, 0600), 0) != MAP_FAILED;
    if (IS("shmat")) return shmat(shmget(IPC_PRIVATE, MUCH, 0600 | SHM_NORESERVE), 0, 0) != (void *)-1;
    if (IS("stack")) return !*(volatile char *)memset(alloca(6 << 20), 0, 6 << 20);
    /* These fail under any limit. */
    if (IS("absurd")) return map(1L << 60, PROT_WRITE) != MAP_FAILED;
    if (IS("unmapped")) return !mprotect((void *)(1L << 40), 4096, PROT_WRITE);
    if (IS("overflow")) return !*(volatile char *)memset(alloca(9 << 20), 0, 9 << 20);
    while (IS("endless")) munmap(map(4096, PROT_WRITE), 4096);
    return realloc(malloc(1 << 20), 8 << 20) != 0;
}

int main(int count, char **words) {
    static long values[64];
    if (!has_memory(words[2])) abort();
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in own = {AF_INET, htons(8000)};
    if (bind(listener, (void *)&own, sizeof own) || listen(listener, 64)) return 1;
    for (;;) {
        char text[1024] = "";
        long key = 0, value = 0, length = 0, more;
        int client = accept(listener, 0, 0);
        while (!strstr(text, "\r\n\r\n") && (more = read(client, text + length, 1023 - length)) > 0) length += more;
        if (sscanf(text, "%*s /k%ld/%ld", &key, &value) == 2) values[key] = value;
        if (length)
            dprintf(client, "HTTP/1.1 %d X\r\nConnection: close\r\n\r\n%ld", values[key] ? 200 : 404, values[key]);
        close(client);
    }
}
