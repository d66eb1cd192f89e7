//! The tests that need the installed program as a process of its own: campaigns of real servers, and their tools.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

mod campaigns;
mod causes;
mod debugger;
mod doctor;
mod inputs;
mod limits;
mod privacy;
mod project;
mod regression;
mod replay_files;
mod stacks;
