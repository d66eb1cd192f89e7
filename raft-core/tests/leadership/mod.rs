//! Which server leads, and for how long: what the dissertation adds to the elections of the paper, and what this core
//! adds to both. One fact a test.

mod abstaining;
mod changing_timeouts;
mod check_quorum;
mod elections;
mod mixed_settings;
mod pre_vote;
mod priority;
mod skipped_terms;
mod slow_disk;
mod slow_followers;
mod transfer;
