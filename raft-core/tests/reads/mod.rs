//! Reads that write nothing to the log (dissertation §6.4): one fact a test.

mod as_follower;
mod by_lease;
mod by_round;
mod changing_leases;
mod outcomes;
