//! The results of `regress` as JUnit XML, which CI systems display.

use std::ffi::OsString;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::{Checked, Verdict, count};
use crate::support::outputs::{Reason, named_file, place_of_named};
use crate::support::seal::Seal;
use crate::support::whole::is_stream;
use sim_engine::base::escaping::escaped;
use sim_engine::base::private_paths::hide;

/// The file for `--junit`, whose folder this creates.
pub(super) fn choose_file(named: &Path) -> Result<PathBuf, String> {
    named
        .parent()
        .map_or(Ok(()), fs::create_dir_all)
        .map_err(|error| format!("--junit: {}: {error}", named.display()))?;
    let file = named_file("--junit", named, &[], Seal::Markup, &check)?;
    withdraw(&file, "regress has not finished");
    Ok(file)
}

fn check(xml: &str) -> Option<Reason> {
    Reason::OtherContent.unless(xml.contains("<testsuite name=\"regress\" "))
}

/// Called when any command has ended with a `problem`, which may be that its `arguments` cannot be parsed.
pub(in crate::command_line) fn note_problem(arguments: &[OsString], problem: &str) {
    let named = arguments.windows(2).find_map(|pair| match pair[0] == "--junit" {
        true => Some(Path::new(&pair[1])),
        false => pair[1].to_str()?.strip_prefix("--junit=").map(Path::new),
    });
    if let Some(named) = named.filter(|_| arguments[1] == "regress") {
        withdraw(&place_of_named(named, &[], Seal::Markup, &check).path, problem);
    }
}

/// Replaces the results of an earlier call with an error. A CI system would show them as those of this one.
fn withdraw(file: &Path, problem: &str) {
    if file.is_file() && !is_stream(file) {
        let error = format!("<error message=\"{}\"/>", escaped(problem));
        // On a full disk, they can only be removed. The command reports that, or already has a problem to report.
        let case = format!("<testcase classname=\"regress\" name=\"regress\">{error}</testcase>\n");
        let _ = write_suite(file, [1, 0, 1], &case).or_else(|_| fs::remove_file(file));
    }
}

fn write_suite(file: &Path, [tests, failures, errors]: [usize; 3], cases: &str) -> io::Result<()> {
    let xml = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n\
         <testsuite name=\"regress\" tests=\"{tests}\" failures=\"{failures}\" errors=\"{errors}\">\n\
         {cases}</testsuite>\n</testsuites>\n"
    );
    Seal::Markup.write(file, &hide(&xml))
}

/// An inconclusive tape is an `error`. CI systems would show a `skipped` one as green.
pub(super) fn write(file: &Path, all: &[Checked]) -> io::Result<()> {
    let mut xml = String::new();
    for Checked { path, verdict, conclusion, summary, details, wall_ms, .. } in all {
        let (path, summary, details) = (escaped(path), escaped(summary), escaped(details));
        let mut result = match verdict {
            Verdict::Passed => format!("<system-out>{summary}{details}</system-out>"),
            Verdict::Failed => format!("<failure message=\"{summary}\">{details}</failure>"),
            Verdict::Inconclusive => format!("<error message=\"{summary}\">{details}</error>"),
        };
        if !conclusion.warnings.is_empty() {
            let _ = write!(result, "<system-err>{}</system-err>", escaped(&conclusion.warnings.join("\n")));
        }
        let time = format!("{}.{:03}", wall_ms / 1_000, wall_ms % 1_000);
        let _ = writeln!(xml, "<testcase classname=\"regress\" name=\"{path}\" time=\"{time}\">{result}</testcase>");
    }
    write_suite(file, [all.len(), count(all, Verdict::Failed), count(all, Verdict::Inconclusive)], &xml)
}
