/* Durable registers over HTTP, for the tests of causes. Arguments: the id of the machine, and an ailment. */
#include <assert.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *ailment;
static int is(const char *name) { return !strcmp(ailment, name); }

static void report_signal(int signal) { _exit(128 + signal); }

static void meet_disk_error(void) {
    int next_index = 9, last_index = 7;
    if (is("assert")) assert(next_index <= last_index);
    if (is("handled")) signal(SIGABRT, report_signal), assert(next_index <= last_index);
    if (is("silent")) close(2), assert(next_index <= last_index);
    if (is("segv")) *(volatile int *)0 = 1;
    if (is("python")) puts("Traceback (most recent call last):\nAssertionError: no log\nin term 7"), exit(1);
    if (is("long")) printf("the disk has failed%300s\n", "for good"), exit(1);
    if (is("panic")) puts("panic: no log\n\ngoroutine 1 [running]:\nmain.f()\n\t/f.go:1 +0x1"), exit(2);
    if (!is("stall")) puts("the disk has failed"), exit(1);
    printf("2027-01-15T08:00:01Z|7|ERROR|not accepting writes %0200d until %0200d a restart\n", 0, 0);
    for (int second = 0;; second++) sleep(1), printf("INFO up for %d s, with no error\n", second);
}

int main(int count, char **words) {
    ailment = words[2];
    setvbuf(stdout, 0, _IOLBF, 0);
    int is_restart = !access("values", F_OK), id = atoi(words[1]), on = 1;
    int file = open("values", O_RDWR | O_CREAT, 0600), listener = socket(AF_INET, SOCK_STREAM, 0);
    fsync(file), fsync(open(".", O_RDONLY));
    if (is("forget") && id == 2 && !is_restart) puts("raft-fact: committed index=1 term=1 in_term=1 :end");
    if (is("forget") && id == 1) sleep(3), puts("raft-fact: leader term=2 last_index=0 last_term=0 :end");
    struct sockaddr_in own = {AF_INET, htons(8000)};
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (void *)&own, sizeof own) || listen(listener, 64)) return 1;
    for (long requests = 1;; requests++) {
        char text[1024] = "";
        long length = 0, more = 1, key = 0, value = 0;
        int client = accept(listener, 0, 0);
        while (!strstr(text, "\r\n\r\n") && (more = read(client, text + length, 1023 - length)) > 0) length += more;
        int is_put = more > 0 && sscanf(text, "%*s /k%ld/%ld", &key, &value) == 2;
        if (is_put && (pwrite(file, &value, 8, key * 8) != 8 || fsync(file))) meet_disk_error();
        pread(file, &value, 8, key * 8);
        length = sprintf(text, "HTTP/1.0 %d X\r\n\r\n", is("forget") ? 503 : value ? 200 : 404);
        if (!is("empty") || requests % 5) length += sprintf(text + length, "%ld", value);
        send(client, text, length, MSG_NOSIGNAL), close(client);
    }
}
