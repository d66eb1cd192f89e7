//! The tests of the command line, and the limits on allocations, in one executable.

// Its allocator counts for each thread apart, so the other tests do not change its numbers.
mod allocations;
mod bench;
mod cargo_sim;
mod check;
mod check_files;
mod check_logs;
mod command_line;
mod compatibility;
mod known_failures;
#[cfg(target_os = "linux")]
mod limits;
mod log_forms;
mod long_campaigns;
mod lost_logs;
mod narrowing;
mod outputs;
mod pages;
mod printed_runs;
mod readme;
mod regress;
mod results;
mod shell;
#[cfg(target_os = "linux")]
mod signals;
mod stored;
mod summary;
mod tapes;
