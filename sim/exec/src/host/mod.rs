//! The real machine: processes under ptrace, in namespaces of their own. All unsafe code of the crate is here.
//!
//! # How a server is controlled
//!
//! ptrace is the interface that debuggers use. A *tracer* can stop another thread, its *tracee*, read and change its registers and
//! memory, and let it go on. The thread that makes a run is the tracer of all threads of all servers. Exactly one thread runs at any
//! time: the tracer, or one of its tracees.
//!
//! A seccomp filter is a small program that Linux runs before each system call. Ours lets a few harmless calls pass. For all others it
//! stops the tracee and wakes the tracer, which is called a *trap* here. One call then goes like this:
//!
//! 1. The tracee executes the instruction `syscall`, and traps. The tracer's `waitpid` returns.
//! 2. The tracer reads the registers. `orig_rax` has the number of the call, and six others have its arguments.
//! 3. The simulated kernel carries the call out, and writes any results into the tracee's memory.
//! 4. The tracer sets `orig_rax` to -1, so that Linux skips the call, and `rax` to the result. Later it lets the tracee go on.
//!
//! A call that must wait simply stays in step 3, while other threads run. Some calls need the real kernel, as `mmap` and `clone` do. For
//! those, the tracer puts a call of its own into the registers: see [`Caller`].
//!
//! | What could differ between runs | What controls it |
//! |---|---|
//! | Ids of processes, and addresses | `sandbox.rs`: namespaces, and no randomised layout |
//! | Clocks, which programs read without a call | `shared.rs` replaces the code that does so |
//! | The instructions `rdtsc` and `cpuid` | they are made to fault, and `instructions.rs` emulates them |
//! | A seccomp filter around the tracer | `filters.rs` |
//! | Limits on memory, which tracees inherit | `memory_limits.rs` |
//! | How long a thread spins without a call | `spin.rs`, and `breakpoints.rs` for loops that count |

mod breakpoints;
#[cfg(feature = "tools")]
pub(crate) mod debugging;
mod filters;
mod instructions;
mod lending;
mod memory;
mod memory_limits;
#[cfg(feature = "tools")]
pub(crate) mod probes;
mod regions;
mod sandbox;
mod shared;
mod spin;
mod tracee;
mod tracer;
mod trapping;

pub(crate) use self::breakpoints::Breakpoints;
pub(crate) use self::instructions::emulate_instruction;
pub(crate) use self::memory::Memory;
pub(crate) use self::memory_limits::is_allocation;
pub(crate) use self::regions::Region;
pub(crate) use self::sandbox::{MAX_STACK_BYTES, STACK_BYTES, Sandbox};
use self::shared::SHARED_FD;
pub(crate) use self::shared::SharedPages;
pub(crate) use self::spin::{Sighting, run};
pub(crate) use self::tracee::{Caller, Registers, Stop, Tracee, arguments};

/// Something that the simulator cannot do. It ends the run, and is no fault of the server.
#[derive(Clone, Debug)]
pub(crate) struct Limit(pub(crate) String);

impl Limit {
    /// Returns a function that says what has failed on the real machine.
    pub(crate) fn of<E: std::fmt::Display>(what: &'static str) -> impl Fn(E) -> Self {
        move |error| Self(format!("cannot {what}: {error}"))
    }
}
