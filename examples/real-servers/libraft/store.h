// The state machine: a small table of keys and values.
#pragma once

#include <raft.h>

// The room for a key or a value, with its final zero.
#define TEXT_SIZE 32

// An entry of the log. Reads go through the log too, which makes them linearizable.
struct command {
    char key[TEXT_SIZE];
    char value[TEXT_SIZE];  // empty for a read
};

_Static_assert(sizeof(struct command) % 8 == 0, "libraft stores only entries whose length is a multiple of 8");

// Fills in the callbacks of `fsm`. The result of a command is the value of its key afterwards, as a string that is
// valid until the next command. It is NULL for a read of a missing key, and for a new key if the table is full.
void store_init(struct raft_fsm *fsm, struct raft *raft);
