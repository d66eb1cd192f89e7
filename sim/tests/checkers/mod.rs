//! Every checker can fail. Each is given histories that it must reject, and lawful ones that are as close to them as
//! possible, which it must accept.
//!
//! The figures and sections are those of the extended Raft paper (Ongaro and Ousterhout, "In Search of an
//! Understandable Consensus Algorithm").

mod acknowledged;
pub(crate) mod advice;
mod applied;
mod applied_members;
mod cast_votes;
mod check_quorum;
mod commit_rule;
mod configurations;
mod decided;
mod disks;
mod durability;
mod duties;
mod election_quorum;
mod election_restriction;
mod election_safety;
mod election_timeout;
mod entries;
mod first_snapshots;
mod freedoms;
mod handovers;
mod hung_disks;
mod independence;
mod leader_append_only;
mod leader_completeness;
mod leader_hints;
mod leases;
mod linearizable_reads;
mod log_matching;
mod marks;
mod membership;
mod monotonic;
mod one_vote;
mod own_term_pre_votes;
mod positions;
mod pre_vote;
mod progress_order;
mod promises;
mod puppets;
mod read_confirmation;
mod relayed_reads;
mod relied_on;
mod restarted_leaders;
mod same_state;
mod scripted_raft;
mod silence;
mod snapshots;
mod state_machine_safety;
mod steady_leader;
mod ticks;
mod twins;
mod twins_of_changes;
mod unfinished_steps;
mod verdicts;
mod whole_runs;
mod whole_runs_of_changes;
