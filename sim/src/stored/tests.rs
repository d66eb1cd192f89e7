//! The tapes and plans that releases have stored still say what they said then.
//!
//! Most of their subjects no longer exist. So a stand-in reads each file, and `NAME.expected` beside it records the
//! plan and the decisions that a run would get.

#[path = "../../../tests/stored/files.rs"]
mod files;

use std::fmt::Write;
use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::stored::tape::{AnyTape, Evidence, Origin, RememberedTape};
use sim_engine::base::{Choice, static_name};
use sim_engine::model::plan::Plan;
use sim_engine::simulator::subject::{Input, Outputs, Setup, Subject, SubjectInfo};

/// A subject that accepts any settings.
struct StandIn;

impl Subject for StandIn {
    type Settings = Value;
    type Message = ();
    type Command = ();
    type Answer = ();
    type Disk = ();

    const NAME: &'static str = "stand-in";

    fn start(_: Setup<'_, Value>, (): &()) -> Result<Self, String> {
        Ok(Self)
    }

    fn step(&mut self, _: u64, _: Input<Self>, _: &mut impl Outputs<Self>) {}

    fn deadline_ns(&self) -> Option<u64> {
        None
    }

    fn draw_command(_: &Value, _: u16, _: u32, _: &mut Choice) {}
}

/// The stand-in with the name of the subject of `tape`, and with the kinds of messages that its decisions name.
fn subject_of(tape: &Value) -> SubjectInfo {
    let mut kinds = Vec::new();
    for decision in tape["decisions"].as_object().expect("decisions").keys() {
        let words: Vec<&str> = decision.split(' ').collect();
        if words[1].contains("->") {
            kinds.push(static_name(&words[2..words.len() - 1].join(" ")));
        }
    }
    kinds.sort_unstable();
    kinds.dedup();
    let mut subject = SubjectInfo::of::<StandIn>().clone();
    subject.name = static_name(tape["subject"].as_str().expect("a name"));
    subject.message_kinds = kinds.leak();
    subject
}

/// A line for each part of `plan`.
fn describe_plan<Settings>(text: &mut String, plan: &Plan<Settings>) {
    let mut line = |name: &str, value: &dyn std::fmt::Debug| _ = writeln!(text, "{name}: {value:?}");
    line("nodes", &plan.nodes);
    line("members", &plan.members);
    line("duration_ns", &plan.duration_ns);
    line("network", &plan.network);
    line("disk", &plan.disk);
    line("clock_drift_ppm", &plan.clock_drift_ppm);
    line("clients", &plan.clients);
    line("small_knobs", &plan.small_knobs);
    line("engine", &plan.engine);
    plan.links.iter().for_each(|link| line("link", link));
    plan.bursts.iter().for_each(|burst| line("burst", burst));
    plan.steps.iter().for_each(|step| line("step", step));
    plan.operations.iter().for_each(|operation| line("operation", operation));
    plan.recovery.iter().for_each(|recovery| line("recovery", recovery));
}

fn describe_tape(json: &str) -> String {
    let stored: Value = json.parse().expect("JSON");
    let subject = subject_of(&stored);
    let tape = AnyTape::from_json(&subject, json).expect("a tape");
    let settings = &stored["plan"]["settings"];
    assert_eq!(tape.plan.settings.get::<Value>(), settings);
    let mut text = format!("scenario: {}\nseed: {:#x}\nexpects: {}\n", tape.label(), tape.seed, tape.expects);
    describe_plan(&mut text, &tape.plan);
    let evidence = Evidence::read(json).expect("valid variations");
    let rewritten = tape.to_json_with(evidence.as_ref());
    assert_eq!(AnyTape::from_json(&subject, &rewritten).map(|it| it.typed::<StandIn>()), Ok(tape.typed::<StandIn>()));
    assert_eq!(Evidence::read(&rewritten).as_ref(), Ok(&evidence));
    let _ = writeln!(text, "otherwise: {:?}\njitter: {:?}", tape.decisions.otherwise, tape.decisions.jitter);
    for (decision, value) in &tape.decisions.values {
        let _ = writeln!(text, "decision {}: {decision:?} = {value}", decision.in_words(subject.message_kinds));
    }
    let Origin { seed, under_pct, settings, .. } = RememberedTape::read(json).expect("a tape").origin;
    if stored.get("origin").is_some() {
        let seed = seed.0;
        let _ = writeln!(text, "origin: Origin {{ seed: {seed}, under_pct: {under_pct}, settings: {settings:?} }}");
    }
    if let Some(Evidence { counts, test }) = evidence {
        let _ = writeln!(text, "variations: {counts:?}");
        if let Some(test) = test {
            let _ = writeln!(text, "repeats of the test: {}", test.repeats);
            test.plan.iter().for_each(|plan| describe_plan(&mut text, plan));
        }
    }
    text
}

/// The parts of a line between its commas and braces.
fn parts(line: &str) -> impl Iterator<Item = &str> {
    line.split([',', '{', '}']).map(str::trim).filter(|part| !part.is_empty())
}

/// True if `found` is `expected`, apart from further fields of its structs.
fn says_the_same(found: &str, expected: &str) -> bool {
    let is_new_field =
        |part: &str| part.split_once(": ").is_some_and(|(name, _)| !expected.contains(&format!(" {name}: ")));
    let (mut found, mut rest) = (parts(found), parts(expected));
    found.next() == rest.next() && found.filter(|part| !is_new_field(part)).eq(rest)
}

/// Compares `found` with the record of `file`, or writes that record if there is none. Returns what is wrong.
fn difference(file: &Path, found: &str) -> Option<String> {
    let record = file.with_extension("expected");
    let Ok(expected) = fs::read_to_string(&record) else {
        fs::write(&record, found).expect("the folder is writable");
        return Some(format!("{} is new: check it, and commit it", record.display()));
    };
    let (mut found, mut expected) = (found.lines(), expected.lines());
    loop {
        match (found.next(), expected.next()) {
            (None, None) => return None,
            (Some(now), Some(then)) if says_the_same(now, then) => {}
            (now, then) => return Some(format!("{}:\n  then {then:?}\n  now  {now:?}", file.display())),
        }
    }
}

fn assert_as_recorded(kind: &str, describe: fn(&str) -> String) {
    let check = |file: &Path| {
        println!("{}", file.display());
        difference(file, &describe(&fs::read_to_string(file).expect("a file")))
    };
    let differences: Vec<String> = files::of_kind(kind).iter().filter_map(|file| check(file)).collect();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn stored_tapes_have_their_plans_and_decisions() {
    assert_as_recorded("tapes", describe_tape);
}

#[test]
fn stored_remembered_tapes_have_their_plans_and_decisions() {
    assert_as_recorded("remembered", describe_tape);
}

#[test]
fn stored_plans_have_their_steps() {
    assert_as_recorded("plans", |json| {
        let (plan, mut text) = (serde_json::from_str::<Plan<Value>>(json).expect("a plan"), String::new());
        describe_plan(&mut text, &plan);
        text
    });
}

#[test]
fn a_record_allows_a_new_field_and_no_other_change() {
    let recorded = "step: Step { at_ns: 1, hosts: [1, 2] }";
    assert!(says_the_same("step: Step { at_ns: 1, is_new: true, hosts: [1, 2] }", recorded));
    for changed in ["at_ns: 10, hosts: [1, 2]", "at_ns: 1", "at_ns: 1, hosts: [1, 3, 2]"] {
        assert!(!says_the_same(&format!("step: Step {{ {changed} }}"), recorded), "{changed}");
    }
}
