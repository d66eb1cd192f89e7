//! How a follower that is behind catches up (§5.3, §7; dissertation, chapter 5), what that may cost, and what happens
//! to a follower that has lost what it had acknowledged: one fact a test.

mod backpressure;
mod compaction;
mod damaged_snapshots;
mod hints;
mod huge_commands;
mod kept_for_followers;
mod lost_log;
mod open_loads;
mod receiving;
mod replaced_snapshots;
mod sending;
mod slow_links;
mod slow_transfers;
mod stored;
mod together;
mod transfers;
mod windows;
