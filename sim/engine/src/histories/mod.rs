//! Checkers of recorded histories: of clients' calls, and of Raft's log lines. They know nothing of runs, so the
//! command `check` uses them on files too.

pub mod linearizability;

pub mod workload;
