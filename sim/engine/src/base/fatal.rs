//! The report of a run that cannot end as a [`Failure`](super::Failure), because it hangs or ends the process.

use std::sync::Mutex;

use sim_system::{Refused, write_to_stderr};

use super::caller::Host;
use super::environment::WATCHDOG;
use super::hermetic::describe;
use super::pulse::{Doing, Pulse, Run};
use super::wrapping::wrapped;

/// Why the process ends.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cause {
    /// A step has taken more than `limit_s` seconds. `is_blocked` is `None` if the system does not say whether the
    /// thread is blocked.
    Hang {
        limit_s: u64,
        is_blocked: Option<bool>,
    },
    SleepsForEver,
    Exit,
    Abort,
    Fault,
}

/// Prints the report, unless the process has printed one already. Returns the exit code, or `None` if the thread of
/// `pulse` is making no run.
pub(super) fn report(pulse: &Pulse, cause: Cause) -> Option<u8> {
    // A second thread must not end the process while the first one prints.
    static IS_PRINTED: Mutex<bool> = Mutex::new(false);
    let run = pulse.run().clone()?;
    if let Ok(mut is_printed) = IS_PRINTED.lock()
        && !std::mem::replace(&mut *is_printed, true)
    {
        write_to_stderr(&text(&run, pulse.doing(), cause));
        // This calls the user's code, which may not return. So it comes last.
        if let Some(action) = run.caller.take_exit_action() {
            write_to_stderr(&format!("{}\n", action().trim_start()));
        }
    }
    Some(match (run.caller.host, cause) {
        // The exit code of a test that panics.
        (Host::Test, _) => 101,
        // The exit codes for failures of the kinds `Liveness` and `Crash`.
        (Host::CommandLine, Cause::Hang { .. }) => 3,
        (Host::CommandLine, _) => 4,
    })
}

fn text(Run { subject, seed, caller, panics, .. }: &Run, doing: Doing, cause: Cause) -> String {
    let mut lines = vec![format!("{} {}", culprit(doing), what_happens(cause))];
    if doing.is_drop() {
        let why = "The simulator runs destructors when it crashes a node, and at the end of a run.";
        lines.push(format!("{why} They must not block, and only one of those in a task or a node may panic."));
    }
    if matches!(cause, Cause::Abort) && !panics.is_empty() {
        lines.push("The last panics before that, the oldest first:".to_owned());
        lines.extend(panics.iter().flat_map(|panic| panic.lines()).map(str::to_owned));
    }
    let mut text = format!("\n{subject} fails with seed {seed:#x}, and the process ends\n\n");
    for line in lines {
        text += &format!("  {}\n", wrapped(&line, 2));
    }
    let found = caller.found();
    if found.iter().any(|(earlier, ..)| earlier == seed) {
        text += "\nThis may be a changed run of that seed, as shrinking tries them.\n";
    }
    for (earlier, _, failure) in found {
        let replay = (caller.replay)(earlier);
        text += &format!("\nBefore that, seed {earlier:#x} has failed:\n\n  {failure}\n");
        if earlier != *seed {
            text += &format!("  replay: {replay}\n");
        }
    }
    text + &format!("\nreplay: {}\n", (caller.replay)(*seed))
}

/// Names the code that was running, as the subject of the report's first sentence.
fn culprit(doing: Doing) -> String {
    match doing.node() {
        Some(node) if doing.is_drop() => format!("a destructor of {node}"),
        Some(node) => node.to_string(),
        None if doing == Doing::LAST_CHECK => "the check of the whole history".to_owned(),
        None => "code outside the steps of nodes, such as `draw_command` or a `Disk`,".to_owned(),
    }
}

fn what_happens(cause: Cause) -> String {
    match cause {
        Cause::Hang { limit_s, is_blocked } => {
            let why = match is_blocked {
                Some(true) => "Its thread is blocked: it waits for a lock, a channel, a sleep or real I/O",
                Some(false) => "Its thread is busy, probably in an endless loop",
                None => "It is in an endless loop, or its thread is blocked",
            };
            format!(
                "hangs: one step has not ended within {limit_s} s of real time. {why}. No other task or node runs \
                 until a step returns or awaits. To see where it is, replay it in a debugger. If the step is only \
                 slow, set {WATCHDOG} to more seconds, or to 0 for no limit."
            )
        }
        Cause::SleepsForEver => format!("{}. It does so in an endless loop.", describe(Refused::Sleep)),
        Cause::Exit => "calls `process::exit`, which would end all tests without a result. To stop a node, return an \
                        error from its main function, or call `stop`."
            .to_owned(),
        Cause::Abort => "aborts the process.".to_owned(),
        Cause::Fault => "overflows its stack, or makes an invalid access to memory.".to_owned(),
    }
}
