//! Traces with causes, their slices, the formats that they are written in, and explanations.
//!
//! The planted failure: a node that was down writes to its neighbour, who takes offence and stops.

use std::collections::BTreeMap;

use sim::explain::{Part, explain};
use sim::faults::{Effect, Fault, Step};
use sim::run::{Failure, World};
use sim::subject::HostSet;
use sim::tape::Decisions;
use sim::trace::{Difference, Length, MAX_ON_A_PAGE, Record, SHIVIZ_PARSER, Slice, What, mermaid, shiviz, timeline};
use sim::{Choice, Disk, Input, NodeId, NodeSet, Outputs, Plan, Scenario, Setup, Subject, run_plan, run_seed};

use crate::harness::toy::{Habit, Toy};
use crate::harness::{MS, plan};

/// Remembers that it ran before, and bears its neighbour a grudge for it.
#[derive(Clone, Debug)]
struct Grudge {
    node: NodeId,
    was_down: bool,
    has_written: bool,
    deadline_ns: u64,
}

#[derive(Clone, Debug, Default)]
struct Memory(bool);

impl Disk for Memory {
    type Write = ();

    fn write(&mut self, (): &()) {
        self.0 = true;
    }
}

impl Subject for Grudge {
    type Settings = u8;
    type Message = &'static str;
    type Command = u64;
    type Answer = ();
    type Disk = Memory;

    const NAME: &'static str = "grudge";
    const MESSAGE_KINDS: &'static [&'static str] = &["letter"];

    fn start(setup: Setup<'_, u8>, disk: &Memory) -> Result<Self, String> {
        let deadline_ns = setup.now_ns + 10 * MS;
        Ok(Self { node: setup.node, was_down: disk.0, has_written: false, deadline_ns })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::DeadlineReached => {
                self.deadline_ns = now_ns + 10 * MS;
                if !self.has_written {
                    self.has_written = true;
                    out.write(());
                }
                let says = if self.was_down { "you let me lie there" } else { "hello" };
                out.send(NodeId((self.node.0 + 1) % 3), says);
            }
            Input::Receive { message: "you let me lie there", .. } => out.stop("offended".to_owned()),
            _ => {}
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.deadline_ns)
    }

    fn message_kind(_: &Self::Message) -> u8 {
        0
    }

    fn draw_command(_: &u8, _: u16, number: u32, _: &mut Choice) -> u64 {
        number.into()
    }

    fn command_digest(command: &u64) -> u64 {
        command + 1
    }
}

const CRASH: Fault = Fault { hosts: HostSet::all(1), role: None, effect: Effect::Crash, for_ns: 20 * MS };

/// Several faults, of which only one matters.
fn troubled() -> Plan<u8> {
    let split = Fault::new(NodeSet(0b100), Effect::Partition { peers: None }, 10 * MS);
    let pause = Fault::new(NodeSet(0b010), Effect::Pause, 5 * MS);
    let mut plan = plan(Habit::Chats);
    plan.clock_drift_ppm = vec![100, 0, -100];
    plan.steps =
        vec![Step::at(30 * MS, split), Step::at(60 * MS, pause), Step::at(100 * MS, CRASH), Step::at(200 * MS, split)];
    plan
}

fn failing() -> (World<Grudge>, Failure) {
    let mut world = World::<Grudge>::recording(troubled(), 1).expect("a plan");
    sim::run::finish(&mut world);
    let failure = world.failure().expect("it takes offence").clone();
    (world, failure)
}

#[test]
fn every_event_has_a_record_and_its_cause_comes_before_it() {
    let (world, _) = failing();
    assert_eq!(world.records().len() as u64, world.events() + 1);
    for (event, record) in (0..).zip(world.records()) {
        assert_eq!(record.event, event);
        assert!(record.cause.is_none_or(|cause| cause < event), "{record}");
        if let What::Delivery(message) = &record.what {
            let cause = &world.records()[record.cause.expect("it was sent") as usize];
            let sent = |sent: &sim::trace::Sent| sent.to == message.to && sent.says == message.says;
            assert!(cause.concerns(message.from) && cause.sent.iter().any(sent), "{record} of {cause}");
        }
    }
}

#[test]
fn the_slice_of_a_planted_failure_is_its_chain_of_causes_and_little_else() {
    let (world, failure) = failing();
    let slice = Slice::of(world.records(), &failure);
    let events: Vec<&Record> = slice.events().map(|event| &world.records()[event as usize]).collect();
    let has = |is: &dyn Fn(&What) -> bool| events.iter().any(|record| is(&record.what));
    assert!(has(&|what| matches!(what, What::Fault { says, .. } if says.contains("crash"))));
    assert!(has(&|what| matches!(what, What::FaultEnds { says, .. } if says.contains("crash"))));
    assert!(has(&|what| *what == What::Timer));
    assert_eq!(slice.events().last(), Some(failure.event));
    assert!(slice.len() <= 6 && world.events() > 30, "{} of {}", slice.len(), world.events());
}

#[test]
fn a_run_that_does_not_fail_has_no_slice_and_a_timeline_all_the_same() {
    let mut world = World::<Grudge>::recording(plan(Habit::Chats), 1).expect("a plan");
    sim::run::finish(&mut world);
    let text = timeline(3, world.records(), &Slice::default(), Length::Full);
    assert!(text.lines().count() > 100 && !text.contains('*'));
}

#[test]
fn the_columns_of_a_timeline_are_fixed_and_the_slice_is_marked() {
    let (world, failure) = failing();
    let slice = Slice::of(world.records(), &failure);
    let full = timeline(3, world.records(), &slice, Length::Full);
    let marked = full.lines().filter(|line| line.starts_with('*')).count();
    assert_eq!(marked, slice.len());
    let start = full.lines().next().and_then(|head| head.find("what happened")).expect("a head");
    for line in full.lines().skip(1).filter(|line| line.contains("──▶")) {
        let words: String = line.chars().skip(start).take(1).collect();
        assert!(words == "n" || words == "c", "{line}");
    }
    let only = timeline(3, world.records(), &slice, Length::Slice);
    assert_eq!(
        only.lines().count(),
        slice.len() + 1 + only.lines().filter(|line| line.starts_with("     ")).count() - 1
    );
    // A node that is down is shown as such until it starts again.
    assert!(full.contains("[down]") && full.lines().last().is_some_and(|line| !line.contains("down")));
}

#[test]
fn a_page_has_every_event_of_a_short_run_and_the_slice_of_a_long_one() {
    let (world, failure) = failing();
    let slice = Slice::of(world.records(), &failure);
    let shows = |records: &[Record], length| timeline(3, records, &slice, length);
    let short = &world.records()[..MAX_ON_A_PAGE.min(world.records().len())];
    assert_eq!(shows(short, Length::Page), shows(short, Length::Full));
    let mut long = world.records().to_vec();
    let idle =
        long.iter().find(|record| !slice.contains(record.event) && record.event > 0).expect("there is one").clone();
    long.resize(10 * MAX_ON_A_PAGE, idle);
    let page = shows(&long, Length::Page);
    assert_eq!(page.lines().filter(|line| line.starts_with('*')).count(), slice.len());
    assert!(page.lines().count() < 4 * slice.len() && page.contains("... "), "{page}");
}

#[test]
fn a_write_on_a_stalled_disk_waits_and_its_node_does_not() {
    let mut plan = plan(Habit::Chats);
    plan.disk.write_ns = (5 * MS, 5 * MS);
    plan.steps = vec![Step::at(11 * MS, Fault::new(NodeSet::all(3), Effect::StallDisk, 50 * MS))];
    let mut world = World::<Grudge>::recording(plan, 1).expect("a plan");
    sim::run::finish(&mut world);
    let waits: Vec<String> = world
        .records()
        .iter()
        .filter(|record| matches!(record.what, What::Waits { .. }))
        .map(Record::happening)
        .collect();
    assert_eq!(waits, ["n1", "n2", "n3"].map(|node| format!("{node} disk is stalled, a write waits")));
}

/// As ShiViz reads it: pairs of lines, each host counting its own events from 1.
fn parse_shiviz(text: &str) -> Vec<(String, String, BTreeMap<String, u64>)> {
    let mut lines = text.lines();
    assert_eq!((lines.next(), lines.next()), (Some(SHIVIZ_PARSER), Some("")));
    let mut events = Vec::new();
    while let Some(event) = lines.next() {
        let (host, clock) = lines.next().expect("two lines an event").split_once(' ').expect("host and clock");
        let inner = clock.strip_prefix('{').and_then(|clock| clock.strip_suffix('}')).expect("braces");
        let counts = inner.split(", ").map(|part| {
            let (name, count) = part.split_once(':').expect("a count");
            (name.trim_matches('"').to_owned(), count.parse().expect("a number"))
        });
        events.push((event.to_owned(), host.to_owned(), counts.collect()));
    }
    events
}

#[test]
fn shiviz_gets_clocks_that_count_and_that_know_what_they_were_told() {
    let (world, failure) = failing();
    let slice = Slice::of(world.records(), &failure);
    for only in [None, Some(&slice)] {
        let events = parse_shiviz(&shiviz(world.records(), only));
        let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
        for (event, host, clock) in &events {
            let count = counts.entry(host).or_default();
            *count += 1;
            assert_eq!(clock.get(host), Some(&*count), "{event}");
            for (other, known) in clock {
                assert!(other == host || *known <= counts.get(other.as_str()).copied().unwrap_or(0), "{event}");
            }
        }
        // The node that takes offence knows of the letter, and so of what its sender did before.
        let (_, host, clock) = events.last().expect("events");
        let sender = if host == "n2" { "n1" } else { panic!("{host}") };
        assert!(clock.get(sender).is_some_and(|known| *known >= 1), "{clock:?}");
    }
}

#[test]
fn mermaid_gets_well_formed_lines_and_not_too_many() {
    let (world, failure) = failing();
    for slice in [Slice::of(world.records(), &failure), Slice::default()] {
        let text = mermaid(3, world.records(), &slice);
        let mut lines = text.lines();
        assert_eq!(lines.next(), Some("sequenceDiagram"));
        let is_step = |line: &str| {
            let Some((head, words)) = line.split_once(": ") else { return line.starts_with("participant ") };
            let is_arrow = ["-->>", "->>", "-x"].iter().any(|arrow| {
                head.split_once(arrow).is_some_and(|(from, to)| [from, to].iter().all(|name| name.len() == 2))
            });
            !words.contains([';', '#']) && (is_arrow || head.starts_with("Note over "))
        };
        assert!(lines.clone().all(|line| is_step(line.trim())), "{text}");
        assert!(lines.count() <= 70);
    }
}

#[test]
fn an_explanation_names_the_one_fault_that_it_takes() {
    let (_, failure) = failing();
    let explanation = explain::<Grudge>(&troubled(), 1, &Decisions::default(), &failure).expect("a plan");
    let parts: Vec<&Part> = explanation.necessary.iter().map(|necessity| &necessity.part).collect();
    assert_eq!(parts, [&Part::Step(Step::at(100 * MS, CRASH))]);
    assert_eq!(explanation.necessary[0].without.failing, 0);
    assert_eq!(explanation.needless, 5);
    // A crash on time, and a letter that is sent again until it arrives: nothing of it is chance.
    assert_eq!((explanation.with_all.failing, explanation.turns.likely.event), (explanation.with_all.of, 0));
}

#[test]
fn a_failure_that_takes_nothing_is_explained_by_nothing_and_the_same_each_time() {
    let plan = plan(Habit::Usurps);
    let failure = run_plan::<Toy>(&plan, 1).expect("a plan").failure.expect("a failure");
    let explanation = explain::<Toy>(&plan, 1, &Decisions::default(), &failure).expect("a plan");
    assert!(explanation.necessary.is_empty() && explanation.needless == 1, "{explanation:?}");
    assert_eq!(explain::<Toy>(&plan, 1, &Decisions::default(), &failure), Ok(explanation));
}

#[test]
fn a_divergence_has_both_sides() {
    let scenario = Scenario::<Toy>::new("toy", "a protocol with a habit", &[], |_| plan(Habit::Meanders));
    let report = run_seed(&scenario, 0).expect("a plan");
    let divergence = report.divergence.expect("it meanders");
    assert_eq!(divergence.difference, Difference::Event);
    assert_ne!(divergence.first, divergence.second);
    let failure = report.failure.expect("a failure");
    assert_eq!(failure.signature, "replay/diverges: another event");
    assert_eq!(failure.event, divergence.event);
}

/// The messages reach everyone at the same times: nothing else differs.
#[test]
fn an_order_of_sends_that_no_seed_decides_is_noticed_and_its_likely_cause_named() {
    let scenario = Scenario::<Toy>::new("toy", "a protocol with a habit", &[], |_| plan(Habit::Shuffles));
    let report = run_seed(&scenario, 0).expect("a plan");
    let divergence = report.divergence.expect("it shuffles");
    assert_eq!(divergence.difference, Difference::OrderOfSends, "{divergence:?}");
    let failure = report.failure.expect("a failure");
    assert!(failure.detail.contains("\"hello\" to n2, \"hello\" to n3\""), "{}", failure.detail);
    assert!(failure.detail.contains("HashMap"), "{}", failure.detail);
}

#[test]
fn exports_keep_any_text_on_its_line() {
    let mut records = failing().0.records().to_vec();
    for record in &mut records {
        if let What::Delivery(message) = &mut record.what {
            message.says = "%%{init: {}}%%\rn1 {\"n1\":9}\r\n\u{2028}<br>".to_owned();
        }
    }
    let (diagram, log) = (mermaid(3, &records, &Slice::default()), shiviz(&records, None));
    assert!(!diagram.contains("%%") && !diagram.contains("<br") && diagram.contains("{init: {}}"), "{diagram}");
    assert!(![&diagram, &log].iter().any(|text| text.contains(['\r', '\u{2028}'])));
    assert_eq!(parse_shiviz(&log).len(), parse_shiviz(&shiviz(failing().0.records(), None)).len());
}
