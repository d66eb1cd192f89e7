// A key-value server on libraft, the Raft of dqlite, which ../libraft-suite.toml tests.
//
// It keeps its files in the working directory. Your own application needs only facts.c, and the calls of it here and
// in store.c.
#include <errno.h>
#include <limits.h>
#include <raft.h>
#include <raft/uv.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "facts.h"
#include "http.h"
#include "store.h"

#define RAFT_PORT 7000
#define ADDRESS_SIZE sizeof "255.255.255.255:65535"

static const char USAGE[] =
    "usage: libraft-kv ID SNAPSHOT_AFTER HOSTS\n"
    "  ID              the position of this server in HOSTS, from 1\n"
    "  SNAPSHOT_AFTER  the entries between two snapshots; 0 keeps the library's settings\n"
    "  HOSTS           the IPv4 addresses of all servers, with commas\n";

static struct raft raft;

static void check(int error, const char *call, const char *details) {
    if (error != 0) {
        fprintf(stderr, "error: %s: %s (%s)\n", call, raft_strerror(error), details);
        exit(1);
    }
}

static _Noreturn void refuse(const char *argument) {
    fprintf(stderr, "error: the argument `%s` is not valid\n%s", argument, USAGE);
    exit(2);
}

static unsigned parse_number(const char *text) {
    char *end;
    errno = 0;
    long number = strtol(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0' || number < 0 || number > INT_MAX) {
        refuse(text);
    }
    return (unsigned)number;
}

// All servers are voters. Their ids count from 1.
static void parse_members(char *hosts, struct raft_configuration *members) {
    raft_configuration_init(members);
    for (char *host = strtok(hosts, ","); host != NULL; host = strtok(NULL, ",")) {
        struct in_addr parsed;
        if (uv_inet_pton(AF_INET, host, &parsed) != 0) {
            refuse(host);
        }
        char address[ADDRESS_SIZE];
        snprintf(address, sizeof address, "%s:%d", host, RAFT_PORT);
        check(raft_configuration_add(members, members->n + 1, address, RAFT_VOTER), "raft_configuration_add", host);
    }
}

// If libraft cannot close a segment of its log, it tells only its tracer: see docs/findings/libraft.md. Any of its
// threads may call this.
static void log_failed_close(struct raft_tracer *tracer, const char *file, int line, const char *message) {
    (void)tracer, (void)file, (void)line;
    if (strncmp(message, "truncate segment open-", strlen("truncate segment open-")) == 0) {
        fprintf(stderr, "error: libraft cannot close a segment: %s\n", message);
    }
}

static void init_raft(uv_loop_t *loop, const struct raft_server *self) {
    static struct raft_uv_transport transport;
    static struct raft_io io;
    static struct raft_fsm fsm;
    static struct raft_tracer tracer = {.enabled = true, .emit = log_failed_close};
    check(raft_uv_tcp_init(&transport, loop), "raft_uv_tcp_init", transport.errmsg);
    check(raft_uv_init(&io, loop, ".", &transport), "raft_uv_init", io.errmsg);
    raft_uv_set_tracer(&io, &tracer);
    facts_watch_votes(&io);
    store_init(&fsm, &raft);
    check(raft_init(&raft, &io, &fsm, self->id, self->address), "raft_init", raft.errmsg);
}

static void start_raft(const struct raft_configuration *members, unsigned snapshot_after) {
    if (snapshot_after > 0) {
        raft_set_snapshot_threshold(&raft, snapshot_after);
        raft_set_snapshot_trailing(&raft, (snapshot_after + 1) / 2);
    }
    int error = raft_bootstrap(&raft, members);
    if (error != RAFT_CANTBOOTSTRAP) {  // which only means that this is not the first start
        check(error, "raft_bootstrap", raft.errmsg);
    }
    check(raft_start(&raft), "raft_start", raft.errmsg);
}

// libraft 0.15 has no callback for a change of role, so libuv calls this each time before it waits for events.
static void before_waiting(uv_prepare_t *handle) {
    (void)handle;
    if (raft_state(&raft) == RAFT_UNAVAILABLE) {
        // The library has given up after an error. Only a restart brings it back.
        fprintf(stderr, "error: libraft has stopped (%s)\n", raft_errmsg(&raft));
        exit(1);
    }
    facts_state_role(&raft);
}

int main(int argc, char **argv) {
    if (argc != 4) {
        fputs(USAGE, stderr);
        return 2;
    }
    unsigned id = parse_number(argv[1]);
    unsigned snapshot_after = parse_number(argv[2]);
    struct raft_configuration members;
    parse_members(argv[3], &members);
    if (id < 1 || id > members.n) {
        refuse(argv[1]);
    }

    signal(SIGPIPE, SIG_IGN);  // a write to a closed connection then returns an error
    uv_loop_t *loop = uv_default_loop();
    if (loop == NULL) {
        fputs("error: libuv cannot create its event loop\n", stderr);
        return 1;
    }
    init_raft(loop, &members.servers[id - 1]);
    start_raft(&members, snapshot_after);
    raft_configuration_close(&members);

    int error = http_listen(loop, &raft);
    if (error != 0) {
        fprintf(stderr, "error: cannot listen for clients: %s\n", uv_strerror(error));
        return 1;
    }
    uv_prepare_t prepare;  // these two calls cannot fail
    uv_prepare_init(loop, &prepare);
    uv_prepare_start(&prepare, before_waiting);
    return uv_run(loop, UV_RUN_DEFAULT);
}
