//! The folder in the user's crate that has the remembered failures of its tests.

use std::cell::{Cell, RefCell};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::{env, fs, thread};

use crate::interfaces::cargo_test::{self, workers};
use sim_engine::base::environment::REMEMBER;
use sim_engine::base::{file_name, sort_by_key, wrapped};

/// Beside `Cargo.toml`.
const FOLDER: &str = "raft-sim-failures";
/// Stands for the name of the test on a thread that has none.
const UNNAMED: &str = "unnamed";

thread_local! {
    static IS_OFF: Cell<bool> = const { Cell::new(false) };
    static UNUSED: RefCell<Unused> = RefCell::default();
}

/// From now on, this thread neither stores its failures nor tries the stored ones.
///
/// Call it at the start of a test that fails on purpose, as under `#[should_panic]`. `RAFT_SIM_REMEMBER=0` does the
/// same for all tests. [`check`](crate::check) says what is stored.
///
/// ```
/// sim::do_not_remember();
/// ```
pub fn do_not_remember() {
    IS_OFF.set(true);
}

/// The folder of the current test. `None` if it remembers nothing, or is no test of cargo.
pub(crate) fn folder() -> Option<PathBuf> {
    if IS_OFF.get() || workers::is_worker() || env::var_os(REMEMBER).is_some_and(|value| value == "0") {
        return None;
    }
    let (package, program) = (PathBuf::from(env::var_os("CARGO_MANIFEST_DIR")?), env::current_exe().ok()?);
    // `cargo run` and doctests set that variable too. A test without a harness differs from them by its folder.
    if thread::current().name() == Some("main") && cargo_test::profile_folder_of_test(&program).is_none() {
        return None;
    }
    // Two test programs of a package may have tests of the same name. Cargo ends their names with a hash.
    let program = program.file_stem()?.to_string_lossy();
    let program = program.rsplit_once('-').map_or(&*program, |(name, _)| name);
    let test = cargo_test::name().map_or_else(|| UNNAMED.to_owned(), |name| name.replace("::", "-"));
    Some(package.join(FOLDER).join(file_name(program)).join(file_name(&test)))
}

/// The files with this `extension` of all tests in the crate. Those in `own`, the [`folder`] of one test, come first.
pub(crate) fn of_crate(own: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let programs = own.ancestors().nth(2).into_iter().flat_map(entries);
    let mut files: Vec<PathBuf> =
        programs.flat_map(|program| entries(&program)).flat_map(|test| entries(&test)).collect();
    // macOS keeps the attributes of `a.json` in `._a.json` on some disks, and editors have such files too.
    let is_hidden = |file: &Path| file.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
    files.retain(|file| file.extension().is_some_and(|it| it.eq_ignore_ascii_case(extension)) && !is_hidden(file));
    sort_by_key(&mut files, |file| (!file.starts_with(own), file.clone()));
    files
}

/// Says whether a check of this test can use `file`: an error is the reason why not.
///
/// A test may make several checks. So a file gets its warning only when the test has ended, and none could use it.
pub(super) fn note_use(file: &Path, result: Result<(), &String>) {
    let warning = result.err().map(|reason| {
        let (test, file) = (cargo_test::name().unwrap_or_default(), cargo_test::shown(file));
        let text = format!("Warning: {test}: a remembered failure is not tried, since {reason}. {HOW_TO_RENEW}");
        format!("{}\n  {file}", wrapped(&text, 0))
    });
    UNUSED.with_borrow_mut(|unused| match unused.files.iter_mut().find(|(known, _)| known == file) {
        Some((_, earlier)) => *earlier = earlier.take().filter(|_| warning.is_some()),
        None => unused.files.push((file.to_owned(), warning)),
    });
}

pub(super) const HOW_TO_RENEW: &str =
    "To drop it, delete its file. To renew it, also bring its bug back and let the test find it again.";

/// Called when a check fails. The test may end before the checks that could use the other files.
pub(super) fn note_failure() {
    UNUSED.with_borrow_mut(|unused| unused.has_failed = true);
}

/// Prints its warnings when the thread of the test ends.
#[derive(Default)]
struct Unused {
    /// Without a warning once some check has used the file.
    files: Vec<(PathBuf, Option<String>)>,
    has_failed: bool,
}

impl Drop for Unused {
    fn drop(&mut self) {
        for warning in self.files.iter().filter_map(|(_, warning)| warning.as_ref()).filter(|_| !self.has_failed) {
            let _ = writeln!(io::stderr(), "\n{warning}");
        }
    }
}
