//! Ends the process when the machine has no memory or no thread left for it. That is no failure of the subject.

use std::fmt::{self, Write};
use std::io;
use std::time::Duration;

use sim_system::{exit_at_once, write_to_stderr};

use super::caller::{Caller, Host};
use super::pulse::{Pulse, Scope};

/// A thread that cannot start is tried so often, with a pause of [`RETRY_AFTER`].
const TRIES: u32 = 200;
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// Formats without allocating.
struct Stderr;

impl Write for Stderr {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        write_to_stderr(text);
        Ok(())
    }
}

/// Called in the signal handler of a thread whose allocation has failed. `pulse` is that of its run, if it makes one.
pub(super) fn end_without_memory(pulse: Option<&Pulse>) -> ! {
    write_to_stderr("\nerror: the process has run out of memory");
    let run = pulse.and_then(Pulse::try_run);
    let run = run.as_deref().and_then(Option::as_ref);
    if let Some(run) = run {
        let _ = write!(Stderr, " in the run of seed {:#x}", run.seed);
    }
    write_to_stderr(", so there is no verdict. Allow it more memory, or use fewer jobs or shorter runs.\n");
    if let Some(node) = pulse.and_then(|pulse| pulse.doing().node()) {
        let _ = writeln!(Stderr, "Node {} was in a step. If the size above is absurd, look at that step.", node.0 + 1);
    }
    end(run.map(|run| &*run.caller))
}

/// Starts a thread that a run cannot do without. If `start` fails, this waits for the threads of other runs to end. If
/// that does not help, it ends the process, and prints the `advice`.
pub fn start_needed_thread<T>(advice: &str, start: &mut dyn FnMut() -> io::Result<T>) -> T {
    let mut tries = 0;
    loop {
        let error = match start() {
            Ok(thread) => return thread,
            Err(error) => error,
        };
        let _outside = Scope::outside();
        tries += 1;
        if tries == TRIES {
            let _ = writeln!(
                Stderr,
                "\nerror: a run needs a thread that cannot start, so there is no verdict: {error}. Allow more memory \
                 or processes, or use fewer jobs.{advice}"
            );
            end(Some(&Caller::current()));
        }
        #[allow(clippy::disallowed_methods, reason = "no virtual time passes meanwhile")]
        std::thread::sleep(RETRY_AFTER);
    }
}

/// Exits as a test that panics, or as a command that cannot do its work.
fn end(caller: Option<&Caller>) -> ! {
    if let Some(caller) = caller {
        caller.try_each_found(&mut |seed, failure| {
            let _ = writeln!(Stderr, "\nBefore that, seed {seed:#x} has failed:\n\n  {failure}");
        });
    }
    exit_at_once(if caller.is_some_and(|caller| caller.host == Host::Test) { 101 } else { 2 })
}
