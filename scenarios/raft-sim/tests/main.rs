//! The tests that need the installed program as a process of its own: those of the tools that debug real servers.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

mod debugger;
mod doctor;
mod project;
mod replay_files;
mod stacks;
