#include "http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store.h"

#define HTTP_PORT 8000

struct connection {
    uv_tcp_t tcp;
    struct raft *raft;
    char request[1024];  // always ends with a zero
    size_t length;
    struct command command;
    struct raft_apply proposal;
    char reply[512];
    uv_write_t write;
};

// The length of the host in a Raft address, which is HOST:PORT.
static int host_length(const char *address) {
    return (int)strcspn(address, ":");
}

static void on_closed(uv_handle_t *tcp) {
    free(tcp->data);
}

static void hang_up(struct connection *connection) {
    uv_close((uv_handle_t *)&connection->tcp, on_closed);
}

static void on_written(uv_write_t *write, int error) {
    (void)error;  // if the client is gone, there is nobody to tell
    hang_up(write->handle->data);
}

// Sends the reply, and then frees the connection. Each of `headers` ends with CRLF.
static void reply(struct connection *connection, const char *status, const char *headers, const char *body) {
    snprintf(connection->reply, sizeof connection->reply,
             "HTTP/1.1 %s\r\n%sContent-Length: %zu\r\nConnection: close\r\n\r\n%s",
             status, headers, strlen(body), body);
    uv_buf_t buffer = uv_buf_init(connection->reply, strlen(connection->reply));
    if (uv_write(&connection->write, (uv_stream_t *)&connection->tcp, &buffer, 1, on_written) != 0) {
        hang_up(connection);
    }
}

static bool is_write(const struct command *command) {
    return command->value[0] != '\0';
}

static void redirect_to_leader(struct connection *connection) {
    raft_id id;
    const char *address;
    raft_leader(connection->raft, &id, &address);
    if (address == NULL) {
        reply(connection, "503 Service Unavailable", "", "no leader is known");
        return;
    }
    const struct command *command = &connection->command;
    char location[160];
    snprintf(location, sizeof location, "Location: http://%.*s:%d/kv/%s%s%s\r\n", host_length(address), address,
             HTTP_PORT, command->key, is_write(command) ? "/" : "", command->value);
    reply(connection, "307 Temporary Redirect", location, "");
}

// libraft calls this once the command is applied, or with an error. After an error, it may still be applied.
static void on_applied(struct raft_apply *proposal, int error, void *value) {
    struct connection *connection = proposal->data;
    if (error != 0) {
        reply(connection, "503 Service Unavailable", "", raft_strerror(error));
    } else if (value != NULL) {
        reply(connection, "200 OK", "", value);
    } else if (is_write(&connection->command)) {
        reply(connection, "507 Insufficient Storage", "", "too many keys");
    } else {
        reply(connection, "404 Not Found", "", "");
    }
}

// If this succeeds, libraft owns the entry, and calls on_applied later.
static int propose(struct connection *connection) {
    struct raft_buffer entry = {.base = raft_malloc(sizeof(struct command)), .len = sizeof(struct command)};
    if (entry.base == NULL) {
        return RAFT_NOMEM;
    }
    memcpy(entry.base, &connection->command, entry.len);
    connection->proposal.data = connection;
    int error = raft_apply(connection->raft, &connection->proposal, &entry, 1, on_applied);
    if (error != 0) {
        raft_free(entry.base);
    }
    return error;
}

_Static_assert(TEXT_SIZE == 32, "parse reads up to 31 characters");

static bool parse(const char *request, struct command *command) {
    char next = '\0';  // it is no space if a text is too long
    bool matches = sscanf(request, "GET /kv/%31[^/ \r\n]%c", command->key, &next) == 2 ||
                   sscanf(request, "PUT /kv/%31[^/ \r\n]/%31[^/ \r\n]%c", command->key, command->value, &next) == 3;
    return matches && next == ' ';
}

static void serve(struct connection *connection) {
    if (!parse(connection->request, &connection->command)) {
        reply(connection, "400 Bad Request", "", "send GET /kv/KEY or PUT /kv/KEY/VALUE, with up to 31 bytes in each");
        return;
    }
    int error = propose(connection);
    if (error == RAFT_NOTLEADER) {
        redirect_to_leader(connection);
    } else if (error != 0) {
        reply(connection, "503 Service Unavailable", "", raft_strerror(error));
    }
}

// If the request has filled its buffer, this offers no room, and on_read gets an error.
static void offer_room(uv_handle_t *tcp, size_t suggested, uv_buf_t *room) {
    (void)suggested;
    struct connection *connection = tcp->data;
    *room = uv_buf_init(connection->request + connection->length, sizeof connection->request - 1 - connection->length);
}

static void on_read(uv_stream_t *tcp, ssize_t count, const uv_buf_t *room) {
    (void)room;
    struct connection *connection = tcp->data;
    if (count < 0) {
        hang_up(connection);
        return;
    }
    connection->length += (size_t)count;
    if (strstr(connection->request, "\r\n\r\n") != NULL) {
        // From here on only `reply` frees the connection, so it outlives the proposal even if the client hangs up.
        uv_read_stop(tcp);
        serve(connection);
    }
}

static void on_connection(uv_stream_t *listener, int error) {
    if (error != 0) {
        fprintf(stderr, "cannot accept a client: %s\n", uv_strerror(error));
        return;
    }
    struct connection *connection = calloc(1, sizeof *connection);
    if (connection == NULL || uv_tcp_init(listener->loop, &connection->tcp) != 0) {
        fputs("error: no memory for a connection\n", stderr);
        exit(1);
    }
    connection->raft = listener->data;
    connection->tcp.data = connection;
    uv_stream_t *tcp = (uv_stream_t *)&connection->tcp;
    if (uv_accept(listener, tcp) != 0 || uv_read_start(tcp, offer_room, on_read) != 0) {
        hang_up(connection);
    }
}

int http_listen(uv_loop_t *loop, struct raft *raft) {
    static uv_tcp_t listener;
    char host[INET_ADDRSTRLEN];
    snprintf(host, sizeof host, "%.*s", host_length(raft->address), raft->address);
    struct sockaddr_in address;
    int error = uv_ip4_addr(host, HTTP_PORT, &address);
    if (error == 0) {
        error = uv_tcp_init(loop, &listener);
    }
    if (error == 0) {
        error = uv_tcp_bind(&listener, (struct sockaddr *)&address, 0);
    }
    if (error == 0) {
        listener.data = raft;
        error = uv_listen((uv_stream_t *)&listener, SOMAXCONN, on_connection);
    }
    return error;
}
