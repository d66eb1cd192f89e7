// Makes the mistake that its argument names, which only a sanitizer notices. Then it stays up.
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int served;

static void *serve(void *unused) {
    for (;; usleep(100000)) served++;
}

static void compact(void) {
    char *volatile old = malloc(8);
    free(old);
    *old = 1;
}

int main(int count, char **arguments) {
    pthread_t thread;
    if (!strcmp(arguments[1], "use-after-free")) compact();
    if (!strcmp(arguments[1], "race")) pthread_create(&thread, NULL, serve, NULL);
    serve(NULL);
}
