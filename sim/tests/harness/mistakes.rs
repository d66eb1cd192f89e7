//! Mistakes in an adapter or a scenario are named as what they are, and never pass for a clean result.

use std::panic::catch_unwind;

use sim::choices::Choices;
use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::shrink::{Shrinking, shrink_seed};
use sim::tape::Tape;
use sim::{
    Choice, Clients, Disk, FaultClass, Input, Nemesis, Outputs, Plan, Response, Scenario, Setup, Subject, run_plan,
};

const MS: u64 = 1_000_000;

/// What is wrong with the adapter.
const NOTHING: u8 = 0;
const DIGEST: u8 = 1;
const KIND: u8 = 2;
const OUTCOME: u8 = 3;
/// It panics on the third request of a client.
const PANIC: u8 = 4;

/// A server that stores one value. Each node has its own.
#[derive(Clone)]
struct Clumsy {
    mistake: u8,
    requests: u32,
}

#[derive(Clone, Default, Debug)]
struct NoDisk;

impl Disk for NoDisk {
    type Write = ();

    fn write(&mut self, (): &()) {}
}

impl Subject for Clumsy {
    type Settings = u8;
    type Message = u8;
    type Command = (u8, u64);
    type Answer = Outcome;
    type Disk = NoDisk;

    const NAME: &'static str = "clumsy";
    const MESSAGE_KINDS: &'static [&'static str] = &["note"];

    fn start(setup: Setup<'_, u8>, _: &NoDisk) -> Result<Self, String> {
        Ok(Self { mistake: *setup.settings, requests: 0 })
    }

    fn step(&mut self, _: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let Input::Request { id, .. } = input else { return };
        self.requests += 1;
        assert!(self.mistake != PANIC || self.requests < 3, "three are too many");
        out.send(sim::NodeId(0), u8::from(self.mistake == KIND));
        let answer = if self.mistake == OUTCOME { Outcome::Found(None) } else { Outcome::Done };
        out.respond(id, Response::Done { answer, index: None });
    }

    fn deadline_ns(&self) -> Option<u64> {
        None
    }

    fn message_kind(message: &u8) -> u8 {
        *message
    }

    fn draw_command(mistake: &u8, client: u16, number: u32, _: &mut Choice) -> (u8, u64) {
        (*mistake, u64::from(client) << 32 | u64::from(number + 1))
    }

    fn command_digest((mistake, number): &(u8, u64)) -> u64 {
        if *mistake == DIGEST { 0 } else { *number }
    }

    fn access((_, number): &(u8, u64)) -> Option<Access> {
        Some(Access { key: *number, verb: Verb::Put(Value::of(b"x")) })
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }

    fn status(&self) -> Option<String> {
        Some(format!("has answered {}", self.requests))
    }

    /// Never asked, since its options lack `with_invariant`.
    fn invariant(_: &[Option<&Self>], _: &[NoDisk]) -> Result<(), String> {
        Err("it does not hold".to_owned())
    }
}

impl sim::engine::Explorable for Clumsy {
    fn fingerprint(&self, into: &mut sim::engine::Fingerprint) {
        into.words(&self.requests);
    }
}

fn plan(mistake: u8, nodes: u8) -> Plan<u8> {
    let clients = Clients::Closed { count: 2, think_ns: (10 * MS, 20 * MS), timeout_ns: 50 * MS };
    let plan = Nemesis::plain(&[]).draw(&mut Choices::new(1).plan(), nodes, mistake, (150 * MS, 300 * MS));
    Plan { clients, duration_ns: 500 * MS, ..plan }
}

fn detail(mistake: u8) -> String {
    run_plan::<Clumsy>(&plan(mistake, 3), 1).expect("a plan").failure.expect("a failure").detail
}

#[test]
fn each_mistake_of_an_adapter_names_the_function() {
    assert_eq!(run_plan::<Clumsy>(&plan(NOTHING, 3), 1).expect("a plan").failure, None);
    assert!(detail(DIGEST).contains("Subject::command_digest returns 0"), "{}", detail(DIGEST));
    assert!(
        detail(KIND).contains("Subject::message_kind returns 1 for 1, but MESSAGE_KINDS has 1"),
        "{}",
        detail(KIND)
    );
    assert!(detail(OUTCOME).contains("a put cannot be answered with Found"), "{}", detail(OUTCOME));
}

/// The text of the panic with which `check` fails.
fn refusal<S: Subject + 'static>(scenario: fn() -> Scenario<S>, seeds: u64) -> String {
    let panic = catch_unwind(|| sim::check(&scenario(), seeds)).expect_err("it fails");
    panic.downcast_ref::<String>().expect("a text").clone()
}

#[test]
fn an_invariant_that_is_never_asked_is_an_error() {
    let text = refusal::<Clumsy>(|| Scenario::new("notes", "", &[], |_| plan(NOTHING, 3)), 5);
    assert!(text.contains("clumsy has an invariant that is never checked: add with_invariant()"), "{text}");
}

#[test]
fn a_search_refuses_an_invariant_that_is_never_asked() {
    let plan = sim::engine::search_plan(2, NOTHING, false);
    let text =
        sim::engine::explore::<Clumsy>(&plan, &sim::engine::Bounds::to_depth(2)).expect_err("a refusal").to_string();
    assert!(text.contains("clumsy has an invariant that is never checked: add with_invariant()"), "{text}");
}

#[test]
fn a_campaign_that_may_end_early_also_refuses_an_invariant_that_is_never_asked() {
    let scenario = Scenario::<Clumsy>::new("notes", "", &[], |_| plan(NOTHING, 3));
    // The campaign would not end.
    let code = super::samples::fuzz(scenario, "--count 1000000000000 --fail-fast");
    assert_eq!(code, std::process::ExitCode::from(2));
}

#[test]
fn a_scenario_that_names_faults_without_having_any_is_an_error() {
    let scenario = || Scenario::new("notes", "", &[FaultClass::Partition], |_| plan(NOTHING, 3));
    let text = refusal::<Clumsy>(scenario, 5);
    assert!(text.contains("names the faults partition, but none of its plans contains them"), "{text}");
}

#[test]
fn a_nemesis_that_makes_no_sense_is_an_error_that_names_the_field() {
    let refused = |nemesis: fn() -> Nemesis, timeouts_ns: (u64, u64)| {
        let scenario = Scenario::<Clumsy>::from_nemesis("notes", nemesis(), NOTHING, timeouts_ns);
        let campaign = sim::Campaign { seeds: 0..5, jobs: 1, fail_fast: false };
        campaign.run(&scenario, |_| true).expect_err("it is refused").to_string()
    };
    let usual = (150 * MS, 300 * MS);
    let crowd = refused(|| Nemesis { nodes: vec![(65, 1)], ..Nemesis::network() }, usual);
    assert!(crowd.contains("nemesis.nodes: a cluster of 65"), "{crowd}");
    assert!(refused(|| Nemesis { nodes: Vec::new(), ..Nemesis::network() }, usual).contains("nemesis.nodes"));
    assert!(refused(|| Nemesis { duration: (40, 20), ..Nemesis::network() }, usual).contains("nemesis.duration"));
    assert!(refused(Nemesis::network, (300 * MS, 150 * MS)).contains("election_timeout_ns"));
    assert!(refused(Nemesis::network, (150, 300)).contains("these are nanoseconds"), "they are milliseconds");
}

#[test]
fn a_test_without_seeds_is_an_error() {
    let text = refusal::<Clumsy>(|| Scenario::new("notes", "", &[], |_| plan(NOTHING, 3)), 0);
    assert!(text.contains("no seed is run"), "{text}");
}

#[test]
fn a_failure_is_shown_with_what_the_nodes_say_of_themselves() {
    sim::do_not_remember();
    let text = refusal::<Clumsy>(|| Scenario::new("notes", "", &[], |_| plan(PANIC, 3)), 5);
    assert!(text.contains("three are too many") && text.contains("has answered 2"), "{text}");
    assert!(text.lines().all(|line| line.chars().count() < 300), "{text}");
}

#[test]
fn shrinking_keeps_to_the_sizes_that_the_scenario_has() {
    let nodes_of = |sizes: fn(&mut Choice) -> u8| {
        let scenario = Scenario::<Clumsy>::new("notes", "", &[], move |choice| plan(PANIC, sizes(choice)));
        let seed = (0..20).find(|seed| scenario.plan(*seed).nodes == 5).expect("a large cluster");
        let shrunk = shrink_seed(&scenario, seed, &Shrinking::usual()).expect("a plan").expect("a failure");
        shrunk.tape.plan.nodes
    };
    assert_eq!(nodes_of(|choice| if choice.below(2) == 0 { 3 } else { 5 }), 3);
    assert_eq!(nodes_of(|_| 5), 5);
    assert_eq!(nodes_of(|choice| 1 + choice.below(5) as u8), 1);
}

#[test]
fn a_tape_of_which_nothing_happens_is_an_error() {
    let scenario = Scenario::<Clumsy>::new("notes", "", &[], |_| plan(PANIC, 3));
    let mut tape = shrink_seed(&scenario, 1, &Shrinking::usual()).expect("a plan").expect("a failure").tape;
    assert!(sim::run_tape::<Clumsy>(&tape).expect("a plan").failure.is_some());
    let elsewhere = tape.write::<Clumsy>().replace("c1 #", "c9 #").replace("c2 #", "c8 #");
    tape = Tape::read::<Clumsy>(&elsewhere).expect("a tape");
    let error = sim::run_tape::<Clumsy>(&tape).expect_err("there are two clients").to_string();
    assert!(error.contains("none of the tape's decisions occurs"), "{error}");
}
