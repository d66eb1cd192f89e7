#include "facts.h"

#include <inttypes.h>
#include <stdio.h>

// Standard error has no buffer, so each fact is one write, and a crash loses none.
#define STATE(format, ...) fprintf(stderr, "raft-fact: " format " :end\n", __VA_ARGS__)

static int (*store_vote)(struct raft_io *io, raft_id candidate);

static int store_and_state_vote(struct raft_io *io, raft_id candidate) {
    const struct raft *raft = io->data;  // raft_init has set it
    int error = store_vote(io, candidate);
    if (error == 0) {
        // A candidate stores its next term and its own vote first, and only then raises `current_term`.
        raft_term term = raft->current_term + (candidate == raft->id);
        STATE("voted server=%llu term=%llu for=%llu", raft->id, term, candidate);
    }
    return error;
}

void facts_watch_votes(struct raft_io *io) {
    store_vote = io->set_vote;
    io->set_vote = store_and_state_vote;
}

void facts_state_role(struct raft *raft) {
    static int stated_role = RAFT_UNAVAILABLE;
    static raft_term stated_term;

    int role = raft_state(raft);
    raft_term term = raft->current_term;
    if (role == stated_role && term == stated_term) {
        return;
    }
    stated_role = role;
    stated_term = term;

    if (role == RAFT_LEADER) {
        STATE("leader server=%llu term=%llu", raft->id, term);
    } else if (role == RAFT_CANDIDATE) {
        STATE("candidate server=%llu term=%llu", raft->id, term);
    } else if (role == RAFT_FOLLOWER) {
        STATE("follower server=%llu term=%llu", raft->id, term);
    }
}

// FNV-1a. Any hash will do that is the same on all servers.
static uint32_t digest(const struct raft_buffer *entry) {
    const unsigned char *bytes = entry->base;
    uint32_t hash = 2166136261u;
    for (size_t i = 0; i < entry->len; i++) {
        hash = (hash ^ bytes[i]) * 16777619u;
    }
    return hash;
}

void facts_state_applied(raft_index index, const struct raft_buffer *entry) {
    STATE("applied index=%llu digest=%08" PRIx32, index, digest(entry));
}

void facts_state_snapshot(raft_index index) {
    STATE("snapshot index=%llu", index);
}
