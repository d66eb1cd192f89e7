//! What nodes log appears once in a timeline, and nowhere in a campaign.
//!
//! A process has one logger and one global subscriber, so most tests run in a process of their own.

use std::fmt;
use std::future::pending;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use sim::program::Process;
use sim::trace::{Length, Slice, timeline};
use sim::{Nemesis, Scenario};
use tracing::Instrument;

use crate::case::{Case, Plain, Tokio, case, case_under, in_child, verdict};

const MS: Duration = Duration::from_millis(1);

fn calm() -> Nemesis {
    Nemesis { nodes: vec![(1, 1)], duration: (5, 5), clients: (1, 1), ..Nemesis::plain(&[]) }
}

fn logs_and_fails(name: &'static str) -> Scenario<Process<Case<true>>> {
    case_under(calm(), name, |_: Tokio| async {
        tracing::debug!("AT THE START");
        let task = async {
            tokio::time::sleep(300 * MS).await;
            tracing::warn!(term = 7, "TRACED <b>");
            log::trace!("LOGGED {}", 1 + 1);
        };
        tokio::spawn(task.instrument(tracing::info_span!("vote", peer = "n2"))).await.unwrap();
        panic!("the end")
    })
}

#[track_caller]
fn has_once(text: &str, word: &str, with: &[&str]) {
    let lines: Vec<&str> = text.lines().filter(|line| line.contains(word)).collect();
    assert!(lines.len() == 1 && with.iter().all(|part| lines[0].contains(part)), "{word}: {lines:?} in\n{text}");
}

#[track_caller]
fn has_the_lines(text: &str) {
    has_once(text, "AT THE START", &[" 0.000 ", "n1 DEBUG"]);
    has_once(text, "TRACED", &[" 300.", r#"n1 WARN vote{peer="n2"}: programs::log_lines: TRACED <b> term=7"#]);
    has_once(text, "LOGGED", &[" 300.", r#"n1 TRACE vote{peer="n2"}: programs::log_lines: LOGGED 2"#]);
    assert!(!text.contains("runtime"), "tokio's own events are shown");
}

fn timeline_of<const TOKIO: bool>(scenario: &Scenario<Process<Case<TOKIO>>>, length: Length) -> String {
    let (world, _) = sim::run::record_seed(scenario, 1).unwrap();
    timeline(world.plan().nodes, world.records(), &Slice::default(), length)
}

/// Counts how often it is formatted.
struct Counted(&'static AtomicU32);

impl fmt::Display for Counted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0.fetch_add(1, Relaxed))
    }
}

/// A logger that knows nothing of `tracing`.
struct Prints;

impl log::Log for Prints {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        println!("PRINTS {}", record.args());
    }

    fn flush(&self) {}
}

#[test]
fn a_failing_test_and_its_files_show_each_line_once() {
    let text = verdict(&logs_and_fails("logs"), 1).expect("a failure");
    has_the_lines(&text);
    let folder = text.lines().find_map(|line| line.strip_prefix("files:")).expect("a folder").trim();
    // The path is relative to the folder in which cargo was called.
    let folder = std::path::Path::new(&std::env::var_os("PWD").unwrap_or_default()).join(folder);
    let read = |file| std::fs::read_to_string(folder.join(file)).unwrap();
    has_the_lines(&read("timeline.txt"));
    assert!(read("run.html").contains("LOGGED 2") && !read("run.html").contains("TRACED <b>"));
}

#[test]
fn the_subscriber_of_the_user_does_not_repeat_the_lines() {
    let (code, text) = in_child(60, || {
        tracing_subscriber::fmt().init();
        sim::check(&logs_and_fails("logs-with-subscriber"), 1);
    });
    assert_eq!(code, Some(101));
    has_the_lines(&text.lines().filter(|line| !line.contains("RUST_BACKTRACE")).collect::<Vec<_>>().join("\n"));
}

#[test]
fn a_campaign_formats_no_debug_line_and_leaves_logging_as_it_was() {
    static FORMATTED: AtomicU32 = AtomicU32::new(0);
    struct LogsAtTheEnd;
    impl Drop for LogsAtTheEnd {
        fn drop(&mut self) {
            tracing::debug!("at the end: {}", Counted(&FORMATTED));
        }
    }
    let scenario = case("quiet", |_: Plain| async {
        let _end = LogsAtTheEnd;
        tracing::debug!(field = %Counted(&FORMATTED), "raft-{}", "term");
        log::debug!("logged: {}", Counted(&FORMATTED));
        pending().await
    });
    let (code, text) = in_child(60, || {
        log::set_logger(&Prints).unwrap();
        log::set_max_level(log::LevelFilter::Debug);
        sim::check(&scenario, 2);
        tracing::subscriber::set_global_default(tracing_subscriber::fmt().finish()).unwrap();
        sim::check(&scenario, 2);
        sim::Campaign { seeds: 0..4, jobs: 2, fail_fast: false }.run(&scenario, |_| true).unwrap();
        assert_eq!((FORMATTED.load(Relaxed), log::max_level()), (0, log::LevelFilter::Debug));
        tracing::info!("AFTERWARDS");
    });
    assert!(code == Some(77) && text.contains("AFTERWARDS"));
}

#[test]
fn a_single_run_logs_to_the_logger_of_the_user() {
    let (_, text) = in_child(60, || {
        log::set_logger(&Prints).unwrap();
        log::set_max_level(log::LevelFilter::Trace);
        let plan = logs_and_fails("logs-alone").plan(1);
        sim::run_plan::<Process<Case<true>>>(&plan, 1).unwrap();
    });
    has_once(&text, "LOGGED", &["PRINTS"]);
}

#[test]
fn long_lines_are_cut_and_control_characters_are_escaped() {
    let scenario = case_under(calm(), "flood", |_: Plain| async {
        (0..5_000).for_each(|number| tracing::info!(number));
        pending().await
    });
    let text = timeline_of(&scenario, Length::Full);
    has_once(&text, "were not kept", &["4000"]);
    has_once(&text, "number=4999", &[]);
    let scenario = case_under(calm(), "odd-texts", |_: Plain| async {
        tracing::info!("first\nsecond\r\x1b[2J");
        tracing::info!("{}", "é".repeat(1 << 20));
        pending().await
    });
    let text = timeline_of(&scenario, Length::Full);
    has_once(&text, "second", &[r"|   second\r\u{1b}[2J"]);
    has_once(&text, "ééé", &["more bytes)"]);
    assert!(text.len() < 50_000);
}

#[test]
fn a_short_timeline_has_the_most_severe_lines() {
    let scenario = case_under(calm(), "many-lines", |node: Plain| async move {
        tracing::error!("SEVERE");
        for round in 0..300 {
            node.sleep(MS).await;
            tracing::debug!(round);
        }
        pending().await
    });
    let text = timeline_of(&scenario, Length::Short);
    has_once(&text, "SEVERE", &[]);
    has_once(&text, "round=299", &[]);
    has_once(&text, "log lines left out", &["201"]);
}

#[test]
fn lines_that_differ_do_not_make_runs_differ() {
    static FORMATTED: AtomicU32 = AtomicU32::new(0);
    let scenario = case_under(calm(), "other-lines", |_: Plain| async {
        tracing::info!("{}", Counted(&FORMATTED));
        pending().await
    });
    let record = || sim::run::record_seed(&scenario, 1).unwrap();
    let ((first, report), (second, _)) = (record(), record());
    // With the feature `hermetic`, `record_seed` makes its run twice.
    let runs = if cfg!(feature = "hermetic") { 4 } else { 2 };
    assert_eq!((first.records(), FORMATTED.load(Relaxed)), (second.records(), runs));
    assert_eq!(report, sim::run_seed(&scenario, 1).unwrap());
}

#[test]
fn lines_that_would_change_the_run_are_left_out() {
    let scenario = case_under(calm(), "side-effects", |_: Plain| async {
        let mut numbers = 0..;
        tracing::trace!("DRAWN {:?}", numbers.next());
        Err(format!("the next is {:?}", numbers.next()))
    });
    let text = verdict(&scenario, 1).expect("a failure");
    assert!(text.contains("log lines are left out") && !text.contains("DRAWN"), "{text}");
}

#[test]
fn a_failing_test_shows_lines_of_steps_that_shrinking_removes() {
    let scenario = case_under(Nemesis { nodes: vec![(2, 1)], ..calm() }, "shrunk-away", |node: Plain| async move {
        node.sleep(100 * MS).await;
        if node.id().0 == 0 {
            tracing::info!("BYSTANDER");
            return pending().await;
        }
        tracing::info!("CULPRIT");
        Err("the end".to_owned())
    });
    let text = verdict(&scenario, 1).expect("a failure");
    has_once(&text, "BYSTANDER", &[" 100.000 ", "n1 INFO"]);
    has_once(&text, "CULPRIT", &["n2 INFO"]);
}

#[test]
fn lines_of_a_start_that_fails_are_shown_and_those_of_destructors_at_a_crash_are_not() {
    struct Goodbye;
    impl Drop for Goodbye {
        fn drop(&mut self) {
            tracing::info!("GOODBYE");
        }
    }
    let scenario = case("logs-at-restart", |node: Plain| async move {
        if !node.disk().is_empty() {
            tracing::error!("CANNOT RECOVER");
            panic!("the end");
        }
        let _goodbye = Goodbye;
        node.write(1).await;
        pending().await
    });
    let text = verdict(&scenario, 20).expect("a failure");
    assert!(text.contains("ERROR programs::log_lines: CANNOT RECOVER") && !text.contains("GOODBYE"), "{text}");
}

#[test]
fn a_status_of_several_lines_stays_in_its_column() {
    let scenario = case_under(calm(), "status-of-lines", |node: Plain| async move {
        node.show_status("first\nsecond\rthird");
        pending().await
    });
    has_once(&timeline_of(&scenario, Length::Full), "second", &["n1: first second third"]);
}
