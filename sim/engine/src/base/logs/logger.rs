//! Lines of the crate `log`. It has one logger and one level for the whole process, and the logger cannot be replaced.
//!
//! | The logger of the process | For a timeline | In a campaign |
//! |---|---|---|
//! | none | ours is installed | the level is off anyway |
//! | one that passes lines on to `tracing` | our subscriber gets them | our subscriber refuses them |
//! | any other | it gets the lines | the level is switched off |
//!
//! Our logger is installed only for a timeline or for a run that may have Raft facts, because the user cannot install
//! another one afterwards.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use log::{Level, LevelFilter, Log, Metadata, Record};

use super::{collecting, subscriber};

/// The maximum level of `log` that a run needs.
#[derive(Clone, Copy)]
pub(super) enum Need {
    Silence,
    /// The level that the user has set.
    Usual,
    Collecting,
    /// The levels that may have facts of Raft.
    Hearing,
}

/// What all runs of the process need.
struct Needs {
    /// The number of runs, by [`Need`].
    runs: [usize; 4],
    /// The level that the user has set.
    usual: LevelFilter,
    /// The level that was set here last.
    set: LevelFilter,
}

static NEEDS: Mutex<Needs> = Mutex::new(Needs { runs: [0; 4], usual: LevelFilter::Off, set: LevelFilter::Off });
/// True while the level is not the usual one.
static IS_CHANGED: AtomicBool = AtomicBool::new(false);
static IS_OURS: AtomicBool = AtomicBool::new(false);

/// Counts one run in [`NEEDS`] until it is dropped.
pub(super) struct Needed(Need);

impl Needed {
    /// Registers the need of a run. Call it after the run's subscriber is set. `None` if the level does not matter to
    /// the run.
    pub(super) fn begin(need: Need) -> Option<Self> {
        let is_off = log::max_level() == LevelFilter::Off && !IS_CHANGED.load(Ordering::SeqCst);
        let need = match need {
            Need::Collecting if collecting::levels() == 0 => Need::Usual,
            Need::Collecting | Need::Hearing if install() || leads_to_subscriber() => need,
            // The logger is the user's. [`Route::open`](super::Route::open) has already set the level for it.
            Need::Hearing => return None,
            _ if is_off || IS_OURS.load(Ordering::SeqCst) => return None,
            Need::Silence if leads_to_subscriber() => return None,
            Need::Silence => Need::Silence,
            Need::Usual | Need::Collecting => Need::Usual,
        };
        count(need, 1);
        Some(Self(need))
    }
}

impl Drop for Needed {
    fn drop(&mut self) {
        count(self.0, -1);
    }
}

/// Changes the number of runs with `need`, and sets the level that all runs need together.
fn count(need: Need, change: isize) {
    let mut needs = NEEDS.lock().unwrap_or_else(PoisonError::into_inner);
    needs.runs[need as usize] = needs.runs[need as usize].saturating_add_signed(change);
    if log::max_level() != needs.set {
        needs.usual = log::max_level();
    }
    needs.set = match needs.runs {
        [(1..), 0, 0, 0] => LevelFilter::Off,
        [_, _, collect, hear] => {
            let levels = (collect.min(1) * collecting::levels()).max(hear.min(1) * collecting::HEARD_LEVELS);
            needs.usual.max(LevelFilter::iter().nth(levels).unwrap_or(LevelFilter::Trace))
        }
    };
    IS_CHANGED.store(true, Ordering::SeqCst);
    log::set_max_level(needs.set);
    IS_CHANGED.store(needs.set != needs.usual, Ordering::SeqCst);
}

/// Installs our logger unless there is one. Returns whether the logger is ours.
fn install() -> bool {
    let _one_at_a_time = NEEDS.lock();
    if log::set_logger(&Logger).is_ok() {
        IS_OURS.store(true, Ordering::SeqCst);
    }
    IS_OURS.load(Ordering::SeqCst)
}

/// True if the logger asks our subscriber which lines it wants, as that of `tracing-log` does.
fn leads_to_subscriber() -> bool {
    subscriber::is_asked_by(&|| _ = log::logger().enabled(&Metadata::builder().level(Level::Error).build()))
}

struct Logger;

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let level = metadata.level() as usize - 1;
        collecting::collects(level, None).is_some() || collecting::hears(level)
    }

    fn log(&self, record: &Record<'_>) {
        let (level, is_fact) = (record.level() as usize - 1, || collecting::begins_with_fact(*record.args()));
        collecting::take_line(level, record.module_path(), &is_fact, &subscriber::current_spans, &|| {
            let mut text = collecting::Text::default();
            text.push(format_args!("{}: {}", record.target(), record.args()));
            text
        });
    }

    fn flush(&self) {}
}
