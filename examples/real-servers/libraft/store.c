#include "store.h"

#include <string.h>

#include "facts.h"

#define MAX_KEYS 64

// A snapshot is a copy of these bytes, so all servers must have the same architecture.
static struct {
    raft_index last_index;  // of the last command; libraft does not tell `restore` the index of a snapshot
    size_t count;
    struct command writes[MAX_KEYS];  // the latest one for each key
} table;

static struct command *find(const char *key) {
    for (size_t i = 0; i < table.count; i++) {
        if (strcmp(table.writes[i].key, key) == 0) {
            return &table.writes[i];
        }
    }
    return NULL;
}

static char *execute(const struct command *command) {
    struct command *latest = find(command->key);
    if (command->value[0] != '\0') {
        if (latest == NULL && table.count < MAX_KEYS) {
            latest = &table.writes[table.count++];
        }
        if (latest != NULL) {
            *latest = *command;
        }
    }
    return latest != NULL ? latest->value : NULL;
}

static int apply(struct raft_fsm *fsm, const struct raft_buffer *entry, void **result) {
    if (entry->len != sizeof(struct command)) {
        return RAFT_MALFORMED;
    }
    table.last_index = raft_last_applied(fsm->data) + 1;  // libraft raises it after this call
    facts_state_applied(table.last_index, entry);
    *result = execute(entry->base);
    return 0;
}

// libraft frees the list and its buffer.
static int take_snapshot(struct raft_fsm *fsm, struct raft_buffer *buffers[], unsigned *count) {
    (void)fsm;
    struct raft_buffer *buffer = raft_malloc(sizeof *buffer);
    if (buffer == NULL) {
        return RAFT_NOMEM;
    }
    *buffer = (struct raft_buffer){.base = raft_malloc(sizeof table), .len = sizeof table};
    if (buffer->base == NULL) {
        raft_free(buffer);
        return RAFT_NOMEM;
    }
    memcpy(buffer->base, &table, sizeof table);
    *buffers = buffer;
    *count = 1;
    return 0;
}

// If this succeeds, it owns the buffer.
static int restore(struct raft_fsm *fsm, struct raft_buffer *snapshot) {
    (void)fsm;
    if (snapshot->len != sizeof table) {
        return RAFT_MALFORMED;
    }
    memcpy(&table, snapshot->base, sizeof table);
    raft_free(snapshot->base);
    facts_state_snapshot(table.last_index);
    return 0;
}

void store_init(struct raft_fsm *fsm, struct raft *raft) {
    *fsm = (struct raft_fsm){.version = 1, .data = raft, .apply = apply, .snapshot = take_snapshot, .restore = restore};
}
