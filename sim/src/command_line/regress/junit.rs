//! The results of `regress` as JUnit XML, which CI systems display.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::{Checked, Verdict, count};
use crate::base::escaping::escaped;
use crate::base::outputs::{Reason, named_file};

/// The file for `--junit`, whose folder this creates.
pub(super) fn choose_file(named: &Path) -> Result<PathBuf, String> {
    named
        .parent()
        .map_or(Ok(()), fs::create_dir_all)
        .map_err(|error| format!("--junit: {}: {error}", named.display()))?;
    let is_own = |xml: &str| xml.contains("<testsuite name=\"regress\" ") && xml.matches("<testsuite ").count() == 1;
    named_file("--junit", named, &[], &|xml| Reason::OtherContent.unless(is_own(xml)))
}

/// An inconclusive tape is an `error`. CI systems would show a `skipped` one as green.
pub(super) fn write(file: &Path, all: &[Checked]) -> io::Result<()> {
    let mut xml = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n\
         <testsuite name=\"regress\" tests=\"{}\" failures=\"{}\" errors=\"{}\">\n",
        all.len(),
        count(all, Verdict::Failed),
        count(all, Verdict::Inconclusive)
    );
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
    fs::write(file, xml + "</testsuite>\n</testsuites>\n")
}
