/* Registers over HTTP. The first machine has the values, and the others pass requests on to it.
   Arguments: the id of the machine, and a mistake, which "+wait" may follow. Tests find lines by their comments. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *mistake;
static long values[64], writes;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int is(const char *name) { return strcspn(mistake, "+") == strlen(name) && !strncmp(mistake, name, strlen(name)); }

static volatile long naps, rounds;

static void *idle(void *unused) {
    pthread_setname_np(pthread_self(), "idler");
    for (;; naps++) usleep(300000); /* idle */
}

static void give_up(int number) { abort(); /* give_up */ }

static void compact(void) {
    /* A round has so many different instructions that the simulator must preempt this wait. */
    for (long before = naps; strstr(mistake, "+wait") && naps == before;)
        __asm__ volatile(".rept 20000; incq %0; .endr" : "+m"(rounds));
    for (long before = naps; is("nested") && naps == before;)
        for (int inner = 0; inner < 1000000; inner++) rounds++;
    if (is("segfault") || is("handled")) *(volatile int *)8 = 1; /* segfault */
    if (is("deadlock")) pthread_mutex_lock(&lock), pthread_mutex_lock(&lock); /* deadlock */
    if (is("panic")) dprintf(2, "panic: no room\n\ngoroutine 1 [running]:\nmain.f()\n\t/f.go:1 +0x1\n");
    for (int i = 0; is("panic"); i++, sleep(1)) dprintf(2, "waiting\n");
    if (is("endless-loop")) for (volatile int i = 0;; i = !i); /* endless-loop */
    if (is("computation"))
        for (volatile long i = 0;; i++)
            values[i % 64] += i * values[i % 61];
}

static void store(int file, long key, long value) {
    values[key] = value;
    if (is("gives-up")) while (pwrite(file, values, sizeof values, 4096 * writes) < 0) pause();
    pwrite(file, values, sizeof values, 0);
    writes++; /* count */
    if (writes == 3) compact(); /* store */
}

static long read_request(int client, char *text, long room) {
    for (long length = 0, more; (more = read(client, text + length, room - length)) > 0; length += more)
        if (strstr(text, "\r\n\r\n")) return length + more;
    return 0;
}

int main(int count, char **words) {
    static char other_stack[65536];
    mistake = words[2];
    signal(SIGPIPE, SIG_IGN);
    if (is("deaf")) signal(SIGTERM, SIG_IGN);
    if (is("early")) pause(); /* early */
    if (is("handled")) {
        sigaltstack(&(stack_t){other_stack, 0, sizeof other_stack}, 0);
        sigaction(SIGSEGV, &(struct sigaction){.sa_handler = give_up, .sa_flags = SA_ONSTACK}, 0);
    }
    pthread_t thread;
    for (int i = 0; i < 2; i++) pthread_create(&thread, 0, idle, 0);
    int file = open("values", O_RDWR | O_CREAT, 0600), listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    read(file, values, sizeof values);
    struct sockaddr_in own = {AF_INET, htons(8000)}, first = {AF_INET, htons(8000), {inet_addr("10.0.0.1")}};
    if (is("loopback")) own.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (void *)&own, sizeof own) || listen(listener, 64)) return 1;
    for (;;) {
        char text[1024] = "";
        int client = accept(listener, 0, 0); /* accept */
        long length = read_request(client, text, sizeof text - 1), key = 0, value = 0;
        if (length > 0 && atoi(words[1]) > 1) {
            int peer = socket(AF_INET, SOCK_STREAM, 0);
            if (!connect(peer, (void *)&first, sizeof first) && write(peer, text, length) > 0)
                while ((length = read(peer, text, sizeof text)) > 0) write(client, text, length);
            close(peer);
        } else if (length > 0) {
            if (sscanf(text, "%*s /k%ld/%ld", &key, &value) == 2) store(file, key, value);
            dprintf(client, "HTTP/1.1 %d X\r\nConnection: close\r\n\r\n%ld", values[key] ? 200 : 404, values[key]);
        }
        close(client);
    }
}
