//! Ctrl-C and SIGTERM.
//!
//! Process 1 of a container gets only the signals for which it has a handler. The feature `termination` of `ctrlc` is not
//! used: it also takes over SIGHUP, so a campaign under `nohup` would end with its terminal.

use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};

static COUNT: AtomicU8 = AtomicU8::new(0);
/// True once a command watches [`COUNT`].
static IS_WATCHED: AtomicBool = AtomicBool::new(false);

/// Returns a count of the user's Ctrl-C. The first ends the campaign, the second ends shrinking, and each leaves the
/// results so far. One more ends the process at once. SIGTERM counts as two, because a kill usually follows it soon.
pub(super) fn count_ctrl_c() -> Result<&'static AtomicU8, String> {
    // An earlier command of this process has set the handlers.
    if IS_WATCHED.load(Ordering::Relaxed) {
        return Ok(&COUNT);
    }
    on_ctrl_c(|| {
        if COUNT.fetch_add(1, Ordering::Relaxed) >= 2 {
            std::process::exit(130);
        }
    })?;
    IS_WATCHED.store(true, Ordering::Relaxed);
    handle_termination()?;
    Ok(&COUNT)
}

pub(super) fn on_ctrl_c(handler: fn()) -> Result<(), String> {
    ctrlc::set_handler(handler).map_err(|error| format!("cannot handle Ctrl-C: {error}"))
}

/// Lets Ctrl-C and SIGTERM end process 1, as they end every other process. Called before any command runs.
pub(super) fn end_on_signals_as_process_1() -> Result<(), String> {
    if std::process::id() == 1 { handle_termination() } else { Ok(()) }
}

#[cfg(unix)]
fn handle_termination() -> Result<(), String> {
    use std::thread;
    use std::time::Duration;

    use signal_hook::consts::{SIGINT, SIGTERM};
    use signal_hook::iterator::Signals;

    /// The time that a command has to store its results. Kubernetes and Slurm kill after 30 s.
    const GRACE: Duration = Duration::from_secs(20);
    static IS_HANDLED: AtomicBool = AtomicBool::new(false);

    if IS_HANDLED.swap(true, Ordering::Relaxed) {
        return Ok(());
    }
    // A command that handles Ctrl-C itself replaces this handler later.
    let numbers: &[i32] = if IS_WATCHED.load(Ordering::Relaxed) { &[SIGTERM] } else { &[SIGTERM, SIGINT] };
    let problem = |error| format!("cannot handle SIGTERM: {error}");
    let mut signals = Signals::new(numbers).map_err(problem)?;
    let wait = move || {
        let Some(signal) = signals.forever().next() else { return };
        if IS_WATCHED.load(Ordering::Relaxed) {
            COUNT.store(2, Ordering::Relaxed);
            thread::sleep(GRACE);
        }
        signal_hook::low_level::exit(128 + signal);
    };
    thread::Builder::new().name("signals".to_owned()).spawn(sim_engine::base::boxed(wait)).map(drop).map_err(problem)
}

#[cfg(not(unix))]
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Unix")]
fn handle_termination() -> Result<(), String> {
    Ok(())
}
