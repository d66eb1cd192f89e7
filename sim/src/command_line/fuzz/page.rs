//! The page of a campaign: its failures, what ran and what it met, with links to the pages of the failing runs.

use std::fmt::Write;
use std::path::Path;

use serde_json::Value;

use super::counters::{counts, states};
use super::properties;
use super::report::Reporter;
use super::tally::Tally;
use super::triage::{DistinctFailure, State, Triage};
use crate::analysis::report::active_checkers::ActiveCheckers;
use crate::analysis::report::conclusion::Conclusion;
use crate::analysis::report::page::change_of_folder;
use crate::analysis::shrink::folder::{PAGE, REPORT};
use crate::command_line::numbers::{counted, grouped, readable};
use crate::support::outputs::head_of;
use sim_engine::base::escaping::escaped;
use sim_engine::model::findings::checker_in;

const STYLE: &str = "\
:root{color-scheme:light dark;--faint:#57606a;--line:#d8dee4;--bad:#b3261e;--panel:#f6f8fa}
@media(prefers-color-scheme:dark){:root{--faint:#9aa4ae;--line:#2b323a;--bad:#ff8a80;--panel:#1d232a}}
body{max-width:1000px;margin:0 auto;padding:16px;font:14px/1.5 system-ui,sans-serif}
h1{font-size:20px;margin:0}h2{font-size:16px;margin:24px 0 6px}p{margin:4px 0}.faint{color:var(--faint)}
article{margin:10px 0;padding:8px 12px;border-left:4px solid var(--bad);background:var(--panel);overflow-wrap:anywhere}
article.fixed{border-color:var(--line)}pre{overflow-wrap:anywhere}
table{border-collapse:collapse;width:100%}td:last-child{overflow-wrap:anywhere}
th,td{padding:3px 12px 3px 0;border-bottom:1px solid var(--line);text-align:left;vertical-align:top}
.counts{display:grid;grid-template-columns:repeat(auto-fill,minmax(290px,1fr));gap:0 24px}
.counts div{display:flex;justify-content:space-between;border-bottom:1px solid var(--line)}
.never{color:var(--bad);font-weight:600}code,pre{font:12px ui-monospace,monospace;white-space:pre-wrap}";

/// The page as HTML.
pub(super) fn campaign_page(
    reporter: &Reporter<'_>,
    tally: &Tally,
    checkers: &ActiveCheckers,
    conclusion: &Conclusion,
    triage: &Triage,
) -> String {
    let (Reporter { session, scenario, .. }, report) = (reporter, &tally.report);
    let title = escaped(&scenario.plan(0).settings.title(&scenario.label()));
    let commits =
        if checkers.is_raft { format!(", {}", counted(report.totals.commits, "commit")) } else { String::new() };
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width\">\n<title>{title}</title>\n<style>{STYLE}</style>\n</head>\n\
         <body>\n<h1>{title}</h1>\n<p class=\"faint\">{}</p>\n",
        escaped(&session.title),
    );
    for gap in &conclusion.gaps {
        let _ = writeln!(page, "<pre class=\"never\">INCOMPLETE: {}.</pre>", escaped(&gap.text));
    }
    add_table(&mut page, triage);
    page.extend(conclusion.warnings.iter().map(|warning| format!("<p>Warning: {}.</p>\n", escaped(warning))));
    let _ = writeln!(
        page,
        "<h2>The runs</h2>\n<p>{} in {}: {} simulated, {}{commits}.</p>",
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
    if let Some(remark) = &reporter.narrowed {
        let _ = writeln!(page, "<p>Narrowed by {}.</p>", escaped(remark));
    }
    let _ = writeln!(page, "<p>States: {}.</p>", states(tally, reporter.is_guided));
    #[cfg(feature = "os")]
    if !tally.costs.is_empty() {
        let mut rows = super::summary::unfinished(tally);
        super::servers::rows(&mut rows, tally, true);
        let _ = writeln!(page, "<pre>{}</pre>", escaped(&rows));
    }
    let properties = escaped(&properties::whole_text(scenario.subject(), tally, checkers));
    let properties = properties.replace("VIOLATED", "<span class=\"never\">VIOLATED</span>");
    let _ = writeln!(page, "<pre id=\"properties\">{properties}</pre>");
    let folder = triage.file.as_deref().and_then(Path::parent).unwrap_or(Path::new("."));
    if !triage.ways.is_empty() {
        page += "<h2>The failures in detail</h2>\n";
    }
    for (number, way) in (1..).zip(in_order(triage)) {
        add_failure(&mut page, (number, way), folder, triage.compares);
    }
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
        let _ = writeln!(page, "<h2>How often: {title}</h2>\n<div class=\"counts\">");
        for (name, count) in counts {
            let count = if count == 0 { "<span class=\"never\">never</span>".to_owned() } else { grouped(count) };
            let _ = writeln!(page, "<div><span>{}</span><span>{count}</span></div>", escaped(name));
        }
        page += "</div>\n";
    }
    let active = escaped(&reporter.checkers_in_words(checkers, true));
    let _ = writeln!(page, "<h2>Checkers</h2>\n<pre>{active}</pre>\n</body>\n</html>");
    page
}

const STATES: [State; 5] = [State::New, State::Regressed, State::Ongoing, State::Fixed, State::Inconclusive];

/// The distinct failures, new ones first.
fn in_order(triage: &Triage) -> impl Iterator<Item = &DistinctFailure> {
    STATES.into_iter().flat_map(|state| triage.ways.iter().filter(move |way| way.state == state))
}

/// The table of the distinct failures. Each row links to its details.
fn add_table(page: &mut String, triage: &Triage) {
    let _ = match triage.ways.iter().filter(|way| !way.is_fixed()).count() {
        0 if triage.known.is_empty() => writeln!(page, "<h2>No failure</h2>"),
        0 => writeln!(page, "<h2>No failure except known ones</h2>"),
        open => writeln!(page, "<h2>{}</h2>", counted(open as u64, "distinct failure")),
    };
    if triage.compares {
        let count = |state| triage.ways.iter().filter(|way| way.state == state).count();
        let counts = STATES.map(|state| format!("{} {}", count(state), state.name()));
        let _ = writeln!(page, "<p>Since the earlier campaign: {}.</p>", counts.join(", "));
    }
    if triage.ways.is_empty() {
        return;
    }
    let state = |cell: String| if triage.compares { cell } else { String::new() };
    let heading = state("<th>State</th>".to_owned());
    let _ = writeln!(page, "<table><tr>{heading}<th>Checker</th><th>Runs</th><th>Seed</th><th>Example</th></tr>");
    for (number, way) in (1..).zip(in_order(triage)) {
        let _ = writeln!(
            page,
            "<tr>{}<td><a href=\"#failure-{number}\">{}</a></td><td>{}</td><td>{:#x}</td><td>{}</td></tr>",
            state(format!("<td>{}</td>", way.state.name())),
            escaped(&way.checker),
            grouped(way.runs),
            way.seed,
            escaped(way.detail.lines().next().unwrap_or_default())
        );
    }
    *page += "</table>\n";
}

/// A failure, with links to its run. `compares`: with how it compares with the earlier campaign.
fn add_failure(page: &mut String, (number, way): (u32, &DistinctFailure), folder: &Path, compares: bool) {
    let DistinctFailure { signature, detail, runs, seed, replay, shrunk, state, .. } = way;
    let state = if compares { format!("{}: ", state.name()) } else { String::new() };
    let _ = writeln!(
        page,
        "<article class=\"{}\" id=\"failure-{number}\"><p><b>{state}{}</b>, {}</p>\
         <p class=\"faint\">Signature: {}</p><p>Seed {seed:#x}: {}</p>",
        way.state.name(),
        escaped(checker_in(signature)),
        counted(*runs, "run"),
        escaped(signature),
        escaped(detail).replace('\n', "<br>"),
    );
    let _ = writeln!(page, "<p><code>{}</code></p>", escaped(&(change_of_folder() + replay)));
    // Runs of an earlier campaign may be in another folder.
    let run = way.folder.as_deref().and_then(|run| Some(link(&folder.canonicalize().ok()?, &run.canonicalize().ok()?)));
    if let Some(run) = run {
        let _ = writeln!(
            page,
            "<p><a href=\"{run}/{PAGE}\">The shrunk run</a> (<a href=\"{run}/report.txt\">as text</a>){}</p>\
             <p class=\"faint\">{}</p>",
            escaped(&way.folder.as_deref().and_then(shrunk_run_in).unwrap_or_default()),
            escaped(shrunk.as_deref().unwrap_or_default()),
        );
    } else if !way.is_fixed() {
        *page += "<p>To look at the run, add <code>--html run.html</code> to this command.</p>\n";
    }
    *page += "</article>\n";
}

/// What the report in `folder` says of its shrunk run, which may have other nodes than the original run.
fn shrunk_run_in(folder: &Path) -> Option<String> {
    let report: Value = head_of(&folder.join(REPORT))?.parse().ok()?;
    let detail = report["failure"]["detail"].as_str()?.lines().next()?;
    Some(format!(" has {}: {detail}", counted(report["nodes"].as_u64()?, "node")))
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
