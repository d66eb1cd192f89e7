//! The page of a campaign: what ran, what it met, and how it failed, with links to the pages of the failing runs.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use super::report::Reporter;
use super::summary::{counts, missing_shards, states};
use super::tally::Tally;
use super::triage::{DistinctFailure, State, Triage};
use crate::base::escaping::escaped;
use crate::command_line::files::replace;
use crate::command_line::numbers::{counted, grouped, readable};
use crate::shrink::folder::PAGE;

const STYLE: &str = "\
:root{color-scheme:light dark;--faint:#57606a;--line:#d8dee4;--bad:#b3261e;--panel:#f6f8fa}
@media(prefers-color-scheme:dark){:root{--faint:#9aa4ae;--line:#2b323a;--bad:#ff8a80;--panel:#1d232a}}
body{max-width:1000px;margin:0 auto;padding:16px;font:14px/1.5 system-ui,sans-serif}
h1{font-size:20px;margin:0}h2{font-size:16px;margin:24px 0 6px}p{margin:4px 0}.faint{color:var(--faint)}
article{margin:10px 0;padding:8px 12px;border-left:4px solid var(--bad);background:var(--panel);overflow-wrap:anywhere}
article.fixed{border-color:var(--line)}pre{overflow-wrap:anywhere}
.counts{display:grid;grid-template-columns:repeat(auto-fill,minmax(290px,1fr));gap:0 24px}
.counts div{display:flex;justify-content:space-between;border-bottom:1px solid var(--line)}
.never{color:var(--bad);font-weight:600}code,pre{font:12px ui-monospace,monospace;white-space:pre-wrap}";

/// The page as HTML.
pub(super) fn campaign_page(reporter: &Reporter<'_>, tally: &Tally, triage: &Triage) -> String {
    let (Reporter { session, scenario, missing, .. }, report) = (reporter, &tally.report);
    let checkers = reporter.checkers(tally);
    let title = escaped(&scenario.plan(0).settings.title(&scenario.label()));
    let commits =
        if checkers.is_raft { format!(", {}", counted(report.totals.commits, "commit")) } else { String::new() };
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width\">\n<title>{title}</title>\n<style>{STYLE}</style>\n</head>\n\
         <body>\n<h1>{title}</h1>\n<p class=\"faint\">{}</p>\n<p>{} in {}: {} simulated, {}{commits}.</p>\n",
        escaped(&session.title),
        counted(report.runs, "run"),
        readable(tally.wall),
        readable(tally.virtual_time),
        counted(report.totals.events, "event"),
    );
    let nodes = match report.nodes {
        Some((least, most)) if least < most => format!(", clusters of {least} to {most} nodes"),
        Some((nodes, _)) => format!(", clusters of {}", counted(nodes.into(), "node")),
        None => String::new(),
    };
    let (first_seed, failed) = (tally.first_seed(), tally.failed(|_| true));
    let _ = writeln!(page, "<p>Seeds from {first_seed:#x} on{nodes}. {} failed.</p>", counted(failed, "run"));
    let _ = writeln!(page, "<p>States: {}.</p>", states(tally, reporter.is_guided));
    if !missing.is_empty() {
        let _ = writeln!(page, "<pre class=\"never\">{}</pre>", missing_shards(missing));
    }
    #[cfg(feature = "os")]
    if !tally.costs.is_empty() {
        let mut rows = super::summary::unfinished(tally);
        super::servers::rows(&mut rows, tally);
        let _ = writeln!(page, "<pre>{}</pre>", escaped(&rows));
    }
    add_failures(&mut page, triage, triage.compares);
    if !triage.known.is_empty() {
        page += "<h2>Known failures</h2>\n";
        for DistinctFailure { signature, runs, .. } in &triage.known {
            let _ = writeln!(page, "<p>{} ({})</p>", escaped(signature), counted(*runs, "run"));
        }
    }
    for (title, counts) in counts(scenario, &report.totals) {
        if counts.is_empty() {
            continue;
        }
        let title = if title == "marks" { "marks (rare states)" } else { title };
        let _ = writeln!(page, "<h2>How often: {title}</h2>\n<div class=\"counts\">");
        for (name, count) in counts {
            let count = if count == 0 { "<span class=\"never\">never</span>".to_owned() } else { grouped(count) };
            let _ = writeln!(page, "<div><span>{}</span><span>{count}</span></div>", escaped(&name.replace('_', " ")));
        }
        page += "</div>\n";
    }
    let _ = writeln!(page, "<h2>Checkers</h2>\n<pre>{}</pre>\n</body>\n</html>", escaped(&checkers.text()));
    page
}

/// The distinct failures, new ones first. `compares`: with how they compare with the earlier campaign.
fn add_failures(page: &mut String, triage: &Triage, compares: bool) {
    let _ = match triage.ways.iter().filter(|way| !way.is_fixed()).count() {
        0 if triage.known.is_empty() => writeln!(page, "<h2>No failure</h2>"),
        0 => writeln!(page, "<h2>No failure except known ones</h2>"),
        open => writeln!(page, "<h2>{}</h2>", counted(open as u64, "distinct failure")),
    };
    let states = [State::New, State::Regressed, State::Ongoing, State::Fixed, State::Inconclusive];
    let in_state = |state: State| triage.ways.iter().filter(move |way| way.state == state);
    if compares {
        let counts = states.map(|state| format!("{} {}", in_state(state).count(), state.name()));
        let _ = writeln!(page, "<p>Since the earlier campaign: {}.</p>", counts.join(", "));
    }
    let folder = triage.file.as_deref().and_then(Path::parent).unwrap_or(Path::new("."));
    states.into_iter().flat_map(in_state).for_each(|way| add_failure(page, way, folder, compares));
}

/// A failure, with links to its run. `compares`: with how it compares with the earlier campaign.
fn add_failure(page: &mut String, way: &DistinctFailure, folder: &Path, compares: bool) {
    let DistinctFailure { signature, detail, runs, replay, shrunk, state, .. } = way;
    let state = if compares { format!("{}: ", state.name()) } else { String::new() };
    let _ = writeln!(
        page,
        "<article class=\"{}\"><p><b>{state}{}</b>, {}</p><p>{}</p><p class=\"faint\">Signature: {}</p>",
        way.state.name(),
        escaped(signature.split(':').next().unwrap_or_default()),
        counted(*runs, "run"),
        escaped(detail).replace('\n', "<br>"),
        escaped(signature)
    );
    // Runs of an earlier campaign may be in another folder.
    let run = way.folder.as_deref().and_then(|run| Some(link(&folder.canonicalize().ok()?, &run.canonicalize().ok()?)));
    if let Some(run) = run {
        let shrunk = shrunk.as_deref().map_or(String::new(), |shrunk| format!(" ({})", escaped(shrunk)));
        let _ = writeln!(
            page,
            "<p><a href=\"{run}/{PAGE}\">Look at the run</a>{shrunk}, <a href=\"{run}/report.txt\">report</a></p>"
        );
    } else if !way.is_fixed() {
        *page += "<p>To look at the run, add <code>--html run.html</code> to this command:</p>\n";
    }
    let _ = writeln!(page, "<p><code>{}</code></p></article>", escaped(replay));
}

/// The relative URL of `target` for a page in `folder`. Both paths are canonical.
fn link(folder: &Path, target: &Path) -> String {
    let shared = folder.iter().zip(target).take_while(|(one, other)| one == other).count();
    let encoded = |byte: &u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' => char::from(*byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    let up = folder.iter().skip(shared).map(|_| "..".to_owned());
    let down = target.iter().skip(shared).map(|name| name.as_encoded_bytes().iter().map(encoded).collect());
    up.chain(down).collect::<Vec<String>>().join("/")
}

/// Writes the page beside the file of its campaign: `index.html` beside `campaign.json`, with the same addition to its name
/// if there is one.
///
/// # Errors
/// If the page cannot be written. The message is one line and names the file.
pub(super) fn write_page(campaign: &Path, page: &str) -> Result<(), String> {
    let name = campaign.file_stem().unwrap_or_default().to_string_lossy().replacen("campaign", "index", 1);
    let path: PathBuf = campaign.with_file_name(name + ".html");
    replace(&path, page).map_err(|problem| format!("--out: {problem}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_reach_runs_of_this_campaign_and_of_an_earlier_one() {
        assert_eq!(link(Path::new("/out/today"), Path::new("/out/today/run-0x1")), "run-0x1");
        assert_eq!(link(Path::new("/out/today"), Path::new("/out/night #1/run-0x1")), "../night%20%231/run-0x1");
    }

    #[test]
    fn text_stays_text() {
        assert_eq!(escaped("<a href=\"x\">&"), "&lt;a href=&quot;x&quot;&gt;&amp;");
    }
}
