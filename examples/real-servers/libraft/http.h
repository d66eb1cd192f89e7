// Serves `GET /kv/KEY` and `PUT /kv/KEY/VALUE`, with one request for each connection. Followers redirect to the leader.
#pragma once

#include <raft.h>
#include <uv.h>

// Listens on port 8000 of this server's Raft address. Returns 0, or an error of libuv.
int http_listen(uv_loop_t *loop, struct raft *raft);
