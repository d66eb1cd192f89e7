/* A key-value server over HTTP, with the bug that docs/debugging.md finds. */
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct { long next, recent_keys[8], *values; } store;

static void put(long key, long value) {
    store.values[key] = value;
    if (store.next > 8) store.next = 0;
    store.recent_keys[store.next++] = key;
}

static void reply(int client, long key) {
    long value = store.values[key];
    dprintf(client, "HTTP/1.1 %s\r\nConnection: close\r\n\r\n%ld", value ? "200 OK" : "404 Not Found", value);
}

static void serve(int client) {
    char request[1024] = "";
    for (long length = 0, more; !strstr(request, "\r\n\r\n"); length += more)
        if ((more = read(client, request + length, sizeof request - 1 - length)) <= 0) return;
    long key = 0, value = 0;
    if (sscanf(request, "%*s /k%ld/%ld", &key, &value) == 2) put(key % 64, value);
    reply(client, key % 64);
}

int main(void) {
    store.values = calloc(64, sizeof(long));
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {AF_INET, htons(8000)};
    if (bind(listener, (void *)&address, sizeof address) || listen(listener, 64)) return 1;
    for (int client; (client = accept(listener, 0, 0)) >= 0; close(client)) serve(client);
}
