/* Registers over HTTP, for the tests of campaigns. Arguments: the id of the machine, and a habit. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *habit;
static long values[64], requests;
static int has(const char *name) { return strstr(habit, name) != 0; }

static void save(const char *name) {
    int file = open(name, O_WRONLY | O_CREAT, 0600);
    write(file, values, sizeof values);
    close(file);
}

static struct sockaddr_in second;
static void ask(int peer, long length) {
    static char text[2000] = "again?", answer[8];
    sendto(peer, text, length, 0, (void *)&second, sizeof second);
    recv(peer, answer, sizeof answer, MSG_DONTWAIT);
}

static int is_busy, is_forgetful;

/* The first machine sends large messages for some rounds, which are no storm. It may say so, and refuse requests. */
static void toil(int peer, long rounds) {
    is_busy = has("refuse");
    for (long round = 0; round < rounds; round++) {
        ask(peer, 2000), usleep(150);
        if (has("repeat")) dprintf(2, "0.%06ld sends snapshot 7\nentry 8 is rejected\n", round);
        if (has("fact")) dprintf(2, "raft-fact: snapshot index=7 :end\n");
        if (has("-beat") && round % 64 == 0) dprintf(2, "beats\n");
        if (has("count")) dprintf(2, "replays entry %ld\n", round);
    }
    is_busy = 0;
}

/* A start that would take a few ms, if the simulator did not take it for a busy wait. */
static void work_between_polls(void) {
    is_busy = 1;
    for (long step = 0; step < 30000 || has("endless"); step++) poll(0, 0, 0);
    is_busy = 0;
}

/* The first machine asks, and the second answers. */
static void *chat(void *is_first) {
    int peer = socket(AF_INET, SOCK_DGRAM, 0);
    if (is_first) {
        usleep(has("late") ? 200000 : 20000);
        if (has("forget")) is_forgetful = 1;
        while (has("storm")) ask(peer, 6), usleep(20), is_busy = has("refuse");
        for (int i = 0; has("transfer") && i < 1000; i++) ask(peer, 2000), usleep(20);
        for (int i = 0; has("heartbeat") && i < 1000; i++) ask(peer, 6), usleep(300);
        if (has("toil")) toil(peer, has("endless") ? 1L << 60 : 9000);
        if (has("poll")) work_between_polls();
        for (int i = 0; has("wait") && i < 500; i++) is_busy = i < 499, ask(peer, 6), dprintf(2, "beats\n"), usleep(9000);
        return 0;
    }
    bind(peer, (void *)&second, sizeof second);
    for (;;) {
        char text[8];
        struct sockaddr_in from;
        socklen_t length = sizeof from;
        if (recvfrom(peer, text, sizeof text, 0, (void *)&from, &length) > 0)
            sendto(peer, "no", 2, 0, (void *)&from, length);
    }
}

static void quit(int signal) { _exit(atoi(strchr(habit, '-') + 1)); }

int main(int count, char **words) {
    habit = words[2];
    second = (struct sockaddr_in){AF_INET, htons(7000), {inet_addr("10.0.0.2")}};
    signal(SIGPIPE, SIG_IGN);
    if (has("quit-")) signal(SIGTERM, quit);
    save("probe"), unlink("probe");
    if (access("values", F_OK)) dprintf(1, "the disk is empty\n");
    if (has("apply")) dprintf(2, "raft-fact: applied index=0 :end\nraft-fact: leader term=%s :end\n", words[1]);
    pthread_t thread;
    pthread_create(&thread, 0, chat, atoi(words[1]) == 1 ? &thread : 0);
    read(open("values", O_RDONLY | O_CREAT, 0600), values, sizeof values);
    int listener = socket(AF_INET, SOCK_STREAM, 0), peer = socket(AF_INET, SOCK_DGRAM, 0), on = 1;
    struct sockaddr_in own = {AF_INET, htons(8000)};
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (void *)&own, sizeof own) || listen(listener, 64)) return 1;
    for (;;) {
        char text[1024] = "";
        int client = accept(listener, 0, 0);
        long length = 0, more = 1, key = 0, value = 0;
        while (!strstr(text, "\r\n\r\n") && (more = read(client, text + length, 1023 - length)) > 0) length += more;
        if (has("exit") || (has("tire") && ++requests > 2)) return 3;
        if (!strncmp(text, "TYPO", 4) || is_busy) {
            dprintf(client, "HTTP/1.1 501 X\r\nConnection: close\r\n\r\n"), close(client);
            continue;
        }
        if (more > 0 && sscanf(text, "%*s /k%ld/%ld", &key, &value) == 2) {
            values[key] = value;
            if (has("apply")) dprintf(2, "raft-fact: applied index=%ld :end\n", ++requests);
            if (has("compact")) save("new"), rename("new", "values"), dprintf(2, "has compacted\n");
            else save("values");
        }
        for (int i = 0; has("replicate") && i < 12; i++) ask(peer, 6);
        if (has("lie")) values[key] = 990000099;
        if (is_forgetful) memset(values, 0, sizeof values);
        if (has("raise")) dprintf(2, "Traceback (most recent call last):\n  File \"a.py\", line 9\nKeyError: %ld\n", key);
        static int has_mumbled;
        if (has("mumble") && !has_mumbled++) dprintf(2, "KeyError: %ld", key);
        while (has("babble")) dprintf(2, "KeyError: %ld\n", key);
        dprintf(client, "HTTP/1.1 %d X\r\nConnection: close\r\n\r\n%ld", values[key] ? 200 : 404, values[key]);
        close(client);
        /* Each step of the run now takes long. */
        if (has("crawl") && ++requests == 12)
            for (;; usleep(200))
                for (volatile long i = 0; i < 30000000; i++);
    }
}
