//! Growth, a subject's own checkers, and crashes in compound writes.

use serde::{Deserialize, Serialize};
use sim::checkers::{About, STRANDED_REQUESTS};
use sim::faults::Effect;
use sim::run::{record_seed, run_seed};
use sim::shrink::{Shrinking, shrink_seed};
use sim::subject::{Observation, RequestId};
use sim::{Choice, Disk, FaultClass, Input, Nemesis, Outputs, Response, Scenario, Setup, Subject, replay_tape};

const MS: u64 = 1_000_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
enum Flaw {
    /// It keeps up to 40 requests, and then forgets all of them.
    None,
    /// It keeps the first 2,500 requests. That takes most of a long run.
    FillsCache,
    KeepsRequests,
    /// It keeps them too, and says that it does.
    IsUnbounded,
    /// Each start leaves a file.
    LeavesFiles,
    BreaksOwnRule,
    NamesUnknownChecker,
    /// It shows that it is a follower, and neither answers nor sets a timer.
    ForgetsRequests,
    /// It cannot start after a crash in the middle of its rare compound write.
    NeedsWholeCompaction,
}

#[derive(Clone, Debug, Default)]
struct Files {
    count: u64,
    is_half_compacted: bool,
}

#[derive(Clone, Debug)]
enum Write {
    Append,
    Create,
    Compact { is_whole: bool },
}

impl Disk for Files {
    type Write = Write;

    const HAS_COMPOUND_WRITES: bool = true;

    fn write(&mut self, write: &Write) {
        match write {
            Write::Append => {}
            Write::Create => self.count += 1,
            Write::Compact { is_whole } => self.is_half_compacted = !is_whole,
        }
    }

    fn is_compound(write: &Write) -> bool {
        matches!(write, Write::Compact { .. })
    }

    fn torn(write: &Write, _: &mut Choice) -> Option<Write> {
        Self::is_compound(write).then_some(Write::Compact { is_whole: false })
    }

    fn sizes(&self) -> Vec<(&'static str, u64)> {
        vec![("files", self.count)]
    }
}

struct Hoarder {
    flaw: Flaw,
    requests: Vec<RequestId>,
}

impl Subject for Hoarder {
    type Settings = Flaw;
    type Message = ();
    type Command = (u16, u32);
    type Answer = ();
    type Disk = Files;

    const NAME: &'static str = "hoarder";
    const CHECKERS: &'static [About] =
        &[STRANDED_REQUESTS, About { name: "modest", property: "it keeps few requests" }];

    fn start(setup: Setup<'_, Flaw>, disk: &Files) -> Result<Self, String> {
        if disk.is_half_compacted && *setup.settings == Flaw::NeedsWholeCompaction {
            return Err("half of a compaction".to_owned());
        }
        Ok(Self { flaw: *setup.settings, requests: Vec::new() })
    }

    fn after_start(&mut self, _: u64, out: &mut impl Outputs<Self>) {
        if self.flaw == Flaw::LeavesFiles {
            out.write(Write::Create);
        }
    }

    fn step(&mut self, _: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let Input::Request { id, .. } = input else { return };
        self.requests.push(id);
        out.write(if self.requests.len() % 10 == 5 { Write::Compact { is_whole: true } } else { Write::Append });
        match self.flaw {
            Flaw::ForgetsRequests => return,
            Flaw::KeepsRequests | Flaw::IsUnbounded => {}
            Flaw::FillsCache => self.requests.truncate(2_500),
            Flaw::BreaksOwnRule if self.requests.len() == 3 => out.violate("modest", "it keeps 3 requests".to_owned()),
            Flaw::NamesUnknownChecker => out.violate("humble", "it keeps a request".to_owned()),
            _ if self.requests.len() == 40 => self.requests = Vec::new(),
            _ => {}
        }
        out.respond(id, Response::Done { answer: (), index: None });
    }

    fn deadline_ns(&self) -> Option<u64> {
        None
    }

    fn draw_command(_: &Flaw, client: u16, number: u32, _: &mut Choice) -> (u16, u32) {
        (client, number)
    }

    fn observe(&mut self) -> Option<Observation> {
        (self.flaw == Flaw::ForgetsRequests).then(Observation::default)
    }

    fn is_bounded(flaw: &Flaw) -> bool {
        *flaw != Flaw::IsUnbounded
    }
}

fn scenario(flaw: Flaw, faults: &[FaultClass]) -> Scenario<Hoarder> {
    let nemesis = Nemesis { nodes: vec![(1, 1)], clients: (2, 2), quiet_ppm: 0, ..Nemesis::plain(faults) };
    Scenario::from_nemesis("hoarding", nemesis, flaw, (50 * MS, 100 * MS))
}

/// The signatures of the failures among the first seeds, each with its seed.
fn failures(scenario: &Scenario<Hoarder>, seeds: u64) -> Vec<(u64, String)> {
    let failure = |seed| Some((seed, run_seed(scenario, seed).expect("a plan").failure?.signature));
    (0..seeds).filter_map(failure).collect()
}

#[test]
fn sizes_that_go_up_and_down_level_off() {
    assert_eq!(failures(&scenario(Flaw::None, &[FaultClass::Crash]).with_long_runs(1), 12), []);
}

#[test]
fn a_cache_that_fills_late_levels_off() {
    assert_eq!(failures(&scenario(Flaw::FillsCache, &[]).with_long_runs(1), 4), []);
}

#[test]
fn memory_that_grows_is_found_only_in_long_runs_of_bounded_settings() {
    let long = scenario(Flaw::KeepsRequests, &[]).with_long_runs(1);
    let report = run_seed(&long, 0).expect("a plan");
    let failure = report.failure.as_ref().expect("it keeps each request");
    assert_eq!(failure.signature, "growth/grows: memory");
    assert!(failure.detail.contains("bytes of the largest block in the memory of n1: "), "{}", failure.detail);

    assert_eq!(record_seed(&long, 0).expect("a plan").1, report, "a run that keeps its nodes has the same result");
    let unchecked = run_seed(&long.without(&["growth"]), 0).expect("a plan");
    assert_eq!((unchecked.failure, unchecked.trace_hash), (None, report.trace_hash));
    assert_eq!(failures(&scenario(Flaw::KeepsRequests, &[]), 4), []);
    assert_eq!(failures(&scenario(Flaw::IsUnbounded, &[]).with_long_runs(1), 4), []);
}

#[test]
fn files_that_crashes_leave_are_named_and_their_tape_replays() {
    let long = scenario(Flaw::LeavesFiles, &[FaultClass::Crash]).with_long_runs(1);
    let (seed, signature) = failures(&long, 6).into_iter().next().expect("half of the runs have crashes");
    assert_eq!(signature, "growth/grows: disk");
    let shrunk = shrink_seed(&long, seed, &Shrinking::usual()).expect("a plan").expect("it fails");
    assert!(shrunk.failure.detail.contains("files in the disk of n1: "), "{}", shrunk.failure.detail);
    assert_eq!(replay_tape::<Hoarder>(&shrunk.tape.write::<Hoarder>()).expect("a tape").failure, Some(shrunk.failure));
}

#[test]
fn growth_that_needs_no_crash_is_shrunk_to_a_run_without_any() {
    let long = scenario(Flaw::KeepsRequests, &[]).with_long_runs(1);
    let shrunk = shrink_seed(&long, 0, &Shrinking::usual()).expect("a plan").expect("it fails");
    assert_eq!(Vec::from_iter(shrunk.tape.plan.faults().map(|fault| fault.effect)), [Effect::MeasureGrowth]);
}

#[test]
fn a_scenario_whose_faults_no_long_run_has_needs_short_runs_too() {
    let slow = |one_in| scenario(Flaw::None, &[FaultClass::SlowDisk]).with_long_runs(one_in);
    let panic = std::panic::catch_unwind(|| sim::check(&slow(1), 2)).expect_err("no long run has a slow disk");
    let text = panic.downcast_ref::<String>().expect("a text");
    assert!(
        text.contains("slow_disk") && text.contains("All its runs are long: give `with_long_runs` 2 or more"),
        "{text}"
    );
    assert_eq!(sim::check(&slow(2), 2).runs, 2);
}

#[test]
fn a_subjects_own_checker_has_a_name_and_can_be_switched_off() {
    let broken = || scenario(Flaw::BreaksOwnRule, &[]);
    assert_eq!(failures(&broken(), 1), [(0, "modest/own_rule: it keeps # requests".to_owned())]);
    assert_eq!(failures(&broken().without(&["modest"]), 4), []);
    let (_, unknown) = &failures(&scenario(Flaw::NamesUnknownChecker, &[]), 1)[0];
    assert!(unknown.starts_with("crash/unknown_checker: humble"), "{unknown}");
}

#[test]
fn a_follower_that_takes_a_request_needs_a_timer() {
    let (_, signature) = &failures(&scenario(Flaw::ForgetsRequests, &[]), 1)[0];
    assert!(signature.starts_with("stranded_requests/stranded_command"), "{signature}");
}

#[test]
fn crashes_are_aimed_at_compound_writes() {
    use FaultClass::{Crash, LostWrite, SlowDisk, TornWrite};
    let aimed = scenario(Flaw::NeedsWholeCompaction, &[Crash, LostWrite, TornWrite, SlowDisk]);
    let is_aimed = |timed: &sim::faults::Step| timed.trigger().is_some_and(|trigger| trigger.needs_compound_write);
    let (mut with, mut without) = (0, 0);
    for seed in 0..100 {
        let mut plan = aimed.plan(seed);
        let fails = |plan: &_| u32::from(sim::run_plan::<Hoarder>(plan, seed).expect("a plan").failure.is_some());
        with += fails(&plan);
        plan.steps.retain(|timed| !is_aimed(timed));
        without += fails(&plan);
    }
    assert!(with >= 10 && with >= 3 * without, "{with} with aimed crashes, {without} without");
}
