//! `check`: checks a history from a file. `check_logs/` implements `check --raft`, which reads log files.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Parser;
use clap::error::ErrorKind;
use serde::Serialize;

use super::output::{print, print_json, usage_error};
use super::{check_logs, exit};
use crate::analysis::report::conclusion::{Cause, Conclusion, Verdict};
use sim_engine::histories::workload::{Kind, Rules};
use sim_engine::model::findings::Class;
use sim_histories::workload::{Options, Pairs, check_file, read_text};

/// Check a history from raft-sim, Jepsen (EDN) or elle-cli (JSON), or Raft's rules in log files
///
/// The exit code is 0 if the input is valid, 1 if it is not, 6 if that is unknown, and 2 for bad input. A history may
/// have 1 GiB once it is unpacked, and values may be nested 127 deep. Logs may have any size, with up to 100 million
/// facts and 32 MiB in a line. docs/workloads.md has the guarantees and the format of histories, and
/// docs/raft-facts.md that of log lines.
#[derive(Parser, Debug)]
#[command(after_long_help = include_str!("histories.txt"))]
struct Args {
    /// The history, or log files and folders. A file is plain or compressed with gzip, and - is the standard input.
    /// `replay --history FILE` writes the history of a run
    #[arg(required_unless_present = "tee")]
    file: Vec<PathBuf>,
    /// What the clients did: register, set, log, queue, list-append or lock
    #[arg(long, value_name = "NAME")]
    workload: Option<String>,
    /// Check log files, with the lines of this library: etcd, raft-rs, hashicorp, or facts for only `raft-fact:` lines
    #[arg(long, value_name = "LIBRARY", conflicts_with_all = OF_HISTORIES)]
    raft: Option<String>,
    /// Check log files, and take each line that matches for a fact, as in 'leader=leads term (?<term>\d+)'
    #[arg(long, value_name = "KIND=REGEX", conflicts_with_all = OF_HISTORIES)]
    #[allow(rustdoc::invalid_html_tags, reason = "this is a text for --help")]
    pattern: Vec<String>,
    /// Check the standard input for `raft-fact:` lines, or as --raft says, and copy it to the standard output
    #[arg(long, conflicts_with_all = OF_HISTORIES, conflicts_with = "json")]
    tee: bool,
    /// Say that no fact of Raft is missing, and that those of each server are in order; more rules then apply
    #[arg(long, conflicts_with_all = OF_HISTORIES)]
    all_lines: bool,
    /// Switch off this rule of Raft, such as one_vote; can be repeated, or comma-separated
    #[arg(long, value_name = "CHECKER", value_delimiter = ',', conflicts_with_all = OF_HISTORIES)]
    without: Vec<String>,
    /// The guarantees to check, comma-separated, such as snapshot-isolation [default: the first in docs/workloads.md]
    #[arg(long, value_name = "GUARANTEES", value_delimiter = ',')]
    promises: Vec<String>,
    /// The value of each register before its first write, in JSON or EDN [default: no value]
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    initial: Option<String>,
    /// What a value of two elements is, if the file leaves that open
    #[arg(long, value_name = "MEANING", ignore_case = true)]
    pairs: Option<Pairs>,
    /// Print one JSON document instead of text
    ///
    /// For a history, its main keys are `workload`, `promises`, `verdict` (`valid`, `invalid` or `unknown`),
    /// `anomalies` (a count for each kind), `report` (the text).
    ///
    /// For log files, they are `verdict`, `gaps`, `warnings`, `without` and `raft_facts` as for `fuzz`; the numbers of
    /// `files`, `servers` and `clusters`; and `violations`. That list has the first violation of each kind, with
    /// `checker`, `detail`, its two `lines`, its test or `cluster`, and possible `causes` other than a bug. A
    /// violation's `count` is the number of terms or indexes with a violation of that kind, and `other_clusters` lists
    /// the further tests that have one.
    #[arg(long)]
    json: bool,
}

const OF_HISTORIES: [&str; 4] = ["workload", "promises", "initial", "pairs"];

#[derive(Serialize)]
struct Document<'a> {
    workload: &'a str,
    promises: String,
    verdict: &'a str,
    /// The number of cases of each.
    anomalies: BTreeMap<&'a str, usize>,
    report: &'a str,
}

/// The command `check`, for [`Program::command`](super::Program::command).
///
/// # Errors
/// A one-line message, if an argument or a file is invalid.
pub fn check_history(arguments: Vec<OsString>) -> Result<ExitCode, String> {
    let args = match Args::try_parse_from(arguments) {
        Ok(args) => args,
        Err(help) if help.kind() == ErrorKind::DisplayHelp => {
            return help.print().map(|()| ExitCode::SUCCESS).map_err(|error| error.to_string());
        }
        Err(error) => return Err(usage_error(&error)),
    };
    if args.raft.is_some() || !args.pattern.is_empty() || args.tee || args.all_lines {
        let standard_input = [PathBuf::from("-")];
        if args.tee && !args.file.is_empty() && !args.file.contains(&standard_input[0]) {
            return Err("--tee copies the standard input, so name no file, or also the file -".to_owned());
        }
        return check_logs::run(&check_logs::Request {
            paths: if args.file.is_empty() { &standard_input } else { &args.file },
            library: args.raft.as_deref().unwrap_or("facts"),
            patterns: &args.pattern,
            without: &args.without,
            has_all_lines: args.all_lines,
            copies_input: args.tee,
            as_json: args.json,
        });
    }
    let workload = args.workload.ok_or("a history needs --workload <NAME>, and log files need --raft <LIBRARY>")?;
    let [file] = &args.file[..] else { return Err(format!("--workload takes one history, not {}", args.file.len())) };
    let rules = Rules::named(&workload, &args.promises)?;
    if args.initial.is_some() && rules.kind != Kind::Register {
        return Err(format!("--initial is for the workload register, and not for {}", rules.name()));
    }
    let options = Options { pairs: args.pairs, initial: args.initial.as_deref() };
    let name = if file == Path::new("-") { "standard input".into() } else { file.to_string_lossy() };
    let text = read_text(file).map_err(|error| error.to_string());
    let report =
        text.and_then(|text| check_file(&text, rules, options)).map_err(|problem| format!("{name}: {problem}"))?;
    let (workload, text) = (rules.name(), report.text(usize::MAX));
    let gravest = (!report.findings.is_empty()).then_some(Class::Safety);
    let mut conclusion = Conclusion { gravest, ..Conclusion::default() };
    report.doubt.iter().for_each(|doubt| conclusion.add_gap(Cause::NoVerdict, doubt.clone()));
    let (verdict, last_line) = match conclusion.verdict() {
        Verdict::Failed => ("invalid", "FAILED: the history is not"),
        Verdict::Inconclusive => ("unknown", "UNKNOWN: the history is not known to be"),
        Verdict::Passed => ("valid", "Nothing was violated: the history is"),
    };
    let printed = match args.json {
        true => {
            let anomalies = report.anomalies().collect();
            print_json(&Document { workload, promises: rules.to_string(), verdict, anomalies, report: &text })
        }
        false => print(&format!("{text}\n{last_line} valid for {workload} ({rules}).")),
    };
    exit::conclude(exit::of(&conclusion), printed.err().as_slice())
}
