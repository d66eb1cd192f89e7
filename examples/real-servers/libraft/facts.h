// Prints the lines from which raft-sim checks Raft's rules: see docs/raft-facts.md.
#pragma once

#include <raft.h>

// Makes `io` state each vote once it is on the disk. Call it after raft_uv_init, and before raft_init.
void facts_watch_votes(struct raft_io *io);

// States the role and the term, if one of them has changed. Call it in each turn of the event loop.
void facts_state_role(struct raft *raft);

// Call it when the state machine applies `entry`, which is at `index` in the log.
void facts_state_applied(raft_index index, const struct raft_buffer *entry);

// Call it when the state machine is replaced by a snapshot, whose last entry is at `index`.
void facts_state_snapshot(raft_index index);
