//! The folder in the user's crate that has the remembered failures of a test.

use std::cell::{Cell, RefCell};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::{env, fs};

use crate::interfaces::cargo_test;
use crate::stored::tape::AnyTape;
use sim_engine::base::environment::REMEMBER;
use sim_engine::base::{file_name, short_hash, wrapped};
use sim_engine::model::findings::checker_in;

/// Beside `Cargo.toml`.
const FOLDER: &str = "raft-sim-failures";

thread_local! {
    static IS_OFF: Cell<bool> = const { Cell::new(false) };
    static UNUSED: RefCell<Unused> = RefCell::default();
}

/// From now on, the test that calls this neither stores its failures nor tries the stored ones.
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
    if IS_OFF.get() || env::var_os(REMEMBER).is_some_and(|value| value == "0") {
        return None;
    }
    let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR")?);
    // Two test programs of a package may have tests of the same name. Cargo ends their names with a hash.
    let program = env::current_exe().ok()?.file_stem()?.to_string_lossy().into_owned();
    let program = program.rsplit_once('-').map_or(&*program, |(name, _)| name);
    Some(package.join(FOLDER).join(file_name(program)).join(file_name(&cargo_test::name()?.replace("::", "-"))))
}

/// The file for the failure that `tape` expects.
pub(super) fn file_of(folder: &Path, tape: &AnyTape) -> PathBuf {
    let hash = short_hash(&format!("{}\n{}\n{}", tape.subject().name, tape.scenario, tape.expects));
    folder.join(file_name(&format!("{}-{hash:08x}", checker_in(&tape.expects))) + ".json")
}

/// The tapes in `folder`, in the order of their names.
pub(super) fn tapes_in(folder: &Path) -> Vec<PathBuf> {
    let mut files: Vec<PathBuf> = fs::read_dir(folder).into_iter().flatten().flatten().map(|it| it.path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json")));
    sim_engine::base::sort_by_key(&mut files, Clone::clone);
    files
}

/// Says whether a check of this test can use `file`: an error is the reason why not.
///
/// A test may make several checks. So a file gets its warning only when the test has ended, and none could use it.
pub(super) fn note_use(file: &Path, result: Result<(), String>) {
    let warning = result.err().map(|reason| {
        let (test, file) = (cargo_test::name().unwrap_or_default(), cargo_test::shown(file));
        let text = format!(
            "Warning: {test}: a remembered failure is not tried, since {reason}. To drop it, delete its file. To renew \
             it, bring its bug back and let the test find it again."
        );
        format!("{}\n  {file}", wrapped(&text, 0))
    });
    UNUSED.with_borrow_mut(|unused| match unused.files.iter_mut().find(|(known, _)| known == file) {
        Some((_, earlier)) => *earlier = earlier.take().filter(|_| warning.is_some()),
        None => unused.files.push((file.to_owned(), warning)),
    });
}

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
