//! Finds the user's lines in the backtraces of one poll.

use std::backtrace::Backtrace;
use std::path::Path;

use sim_engine::base::Scope;

/// A report names so many lines for one task.
const MAX_LINES: usize = 4;
/// Parts of the paths of the standard library and of dependencies.
const FOREIGN: [&str; 5] = ["/rustc/", "/rust/deps/", "/rustlib/", "/registry/src/", "/git/checkouts/"];
/// The sources of the simulator's crates in a clone, from the folder above this crate.
const SIMULATOR: [&str; 5] = ["src", "engine/src", "freeze/src", "programs/src", "system/src"];

/// The backtrace from before a poll, and one for each future that the poll has found pending.
pub(super) struct Frames {
    outside: Backtrace,
    pending: Vec<Backtrace>,
}

impl Frames {
    pub(super) fn new() -> Self {
        Self { outside: Backtrace::force_capture(), pending: Vec::new() }
    }

    pub(super) fn capture(&mut self) {
        self.pending.push(Backtrace::force_capture());
    }

    /// The line at which the task waits, and its callers. `None` in a build without line tables.
    ///
    /// The task may have got past the earlier futures, so the last one counts. If that is the timer of a `timeout`, an
    /// earlier one lies below the same line, and says more.
    pub(super) fn describe(&self) -> Option<String> {
        // This reads the executable, and may take seconds.
        let _outside = Scope::outside();
        let outside = own_lines(&self.outside).len();
        let mut all = self.pending.iter().rev().map(|backtrace| {
            let mut lines = own_lines(backtrace);
            lines.truncate(lines.len().saturating_sub(outside));
            lines.dedup();
            lines
        });
        let last = all.next()?;
        let mut lines = all.fold(last, |best, other| if other.ends_with(&best) { other } else { best });
        lines.truncate(MAX_LINES);
        (!lines.is_empty()).then(|| lines.join(", called at "))
    }
}

/// Each `file:line` of the user's code, the innermost first. Stable Rust has the frames only as text.
fn own_lines(backtrace: &Backtrace) -> Vec<String> {
    let (here, package) = (std::env::current_dir().unwrap_or_default(), Path::new(env!("CARGO_MANIFEST_DIR")));
    let simulator = SIMULATOR.map(|sources| package.with_file_name(sources));
    let own = |line: &str| {
        let (file, numbers) = line.trim_start().strip_prefix("at ")?.rsplit_once(".rs:")?;
        let path = Path::new(file);
        let is_foreign = FOREIGN.iter().any(|part| file.replace('\\', "/").contains(part))
            || simulator.iter().any(|sources| path.starts_with(sources));
        let (shown, number) = (path.strip_prefix(&here).unwrap_or(path).display(), numbers.split(':').next()?);
        (!is_foreign && number != "0").then(|| format!("{shown}.rs:{number}"))
    };
    format!("{backtrace:#}").lines().filter_map(own).collect()
}
