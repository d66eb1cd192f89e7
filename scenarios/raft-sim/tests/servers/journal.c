/* Registers over HTTP, in a journal that begins with its length. Arguments: the id of the machine, and its mistakes. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static long values[64], length;
static off_t place(long index) { return 4096 + 16 * index; }

int main(int count, char **words) {
    int file = open("journal", O_RDWR | O_CREAT | O_SYNC, 0600), is_hasty = !!strstr(words[2], "hasty"), on = 1;
    long entry[2];
    signal(SIGPIPE, SIG_IGN);
    pread(file, &length, sizeof length, 0);
    for (long index = 0; index < length; index++) {
        if (pread(file, entry, sizeof entry, place(index)) != sizeof entry) return puts("an entry is missing"), 1;
        values[entry[0]] = entry[1];
    }
    if (strstr(words[2], "fussy") && length % 8 == 3) return puts("the length is unlucky"), 1;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in own = {AF_INET, htons(8000)};
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (void *)&own, sizeof own) || listen(listener, 64)) return 1;
    for (;;) {
        char text[1024] = "";
        int client = accept(listener, 0, 0);
        long size = 0, more = 1;
        while (!strstr(text, "\r\n\r\n") && (more = read(client, text + size, 1023 - size)) > 0) size += more;
        int fields = more > 0 ? sscanf(text, "%*s /k%ld/%ld", entry, entry + 1) : 0;
        if (fields == 2) {
            values[entry[0]] = entry[1], length++;
            if (is_hasty) pwrite(file, &length, sizeof length, 0);
            pwrite(file, entry, sizeof entry, place(length - 1));
            if (!is_hasty) pwrite(file, &length, sizeof length, 0);
        }
        long value = fields > 0 ? values[entry[0]] : 0;
        dprintf(client, "HTTP/1.1 %d X\r\nConnection: close\r\n\r\n%ld", value ? 200 : 404, value);
        close(client);
    }
}
