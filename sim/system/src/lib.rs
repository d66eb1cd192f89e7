//! The unsafe code of the crate `sim`. Only `sim` uses this crate, and its interface may change with each release.
//!
//! | File | What it does |
//! |---|---|
//! | `machine.rs` | the clocks and the entropy that a thread sees instead of the real ones |
//! | `paths.rs` | the real paths that such a thread has used |
//! | `hermetic/` | the functions of libc for all of these, and the keys of `HashMap`. Only the feature `hermetic` has these |
//! | `helper.rs` | threads that take turns |
//! | `local.rs` | values that these threads share |
//! | `waits.rs` | what they do instead of blocking |
//! | `allocator.rs` | counts the memory that a destructor frees |
//! | `memory.rs` | asks whether memory is left |
//! | `endings.rs` | notices that a thread ends the process |
//! | `muting.rs` | discards the output of a run that is repeated |
//! | `process.rs` | writes and exits without locks, and looks at threads and debuggers |
#![warn(clippy::undocumented_unsafe_blocks)]

mod allocator;
mod endings;
mod helper;
mod local;
mod machine;
mod memory;
mod muting;
mod paths;
mod process;
mod waits;

// This relies on the dynamic linker of glibc, and on how these two processors pass arguments.
#[cfg_attr(
    not(all(
        feature = "hermetic",
        target_os = "linux",
        target_env = "gnu",
        target_pointer_width = "64",
        any(target_arch = "x86_64", target_arch = "aarch64"),
        not(target_feature = "crt-static")
    )),
    path = "not_hermetic.rs"
)]
mod hermetic;

/// True if a [`Machine`] has an effect: the feature `hermetic` is on, and the platform supports it.
pub const IS_HERMETIC: bool = hermetic::IS_ON;

/// True if the feature `hermetic` has an effect on this platform, whether it is on or not.
pub const CAN_BE_HERMETIC: bool = cfg!(all(
    target_os = "linux",
    target_env = "gnu",
    target_pointer_width = "64",
    any(target_arch = "x86_64", target_arch = "aarch64"),
    not(target_feature = "crt-static")
));
const _: () = assert!(IS_HERMETIC == (CAN_BE_HERMETIC && cfg!(feature = "hermetic")), "the two lists above differ");

pub use allocator::{CountingAllocator, Freed, count_freed};
pub use endings::{Ending, watch_endings};
pub use helper::Helper;
pub use local::Local;
pub use machine::{Machine, Refused, has_tried_real_machine, take_refused, without_refusals};
pub use memory::{has_address_space, reserve};
pub use muting::Muted;
pub use paths::{peek_paths, take_paths};
pub use process::{Activity, ThreadId, exit_at_once, is_debugged, write_to_stderr};
pub use waits::{Scheduler, Wait};
