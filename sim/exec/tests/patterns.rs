//! With the default faults, enough dense plans must have each pattern.

use sim::faults::{Action, CallTrigger, Calls, Direction, Effect, Fault, Shape, Step, WriteError};
use sim::subject::HostSet;

use crate::dense_runs::deployed;
use crate::servers::edited;

const SERVERS: HostSet = HostSet::all(3);

/// A fault or a wait for a call.
#[derive(Clone, Copy)]
enum Part {
    Fault(Fault),
    Wait(CallTrigger),
}

/// A part, and the time of its step.
type Timed = (u64, Part);

/// The wait and the faults of `step`, without fast-forwards.
fn parts_of(step: &Step) -> Vec<Timed> {
    let wait = if let Action::OnCall(trigger, _) = step.action { Some(Part::Wait(trigger)) } else { None };
    let faults = step.faults().iter().filter(|fault| !matches!(fault.effect, Effect::FastForward { .. }));
    wait.into_iter().chain(faults.copied().map(Part::Fault)).map(|part| (step.at_ns, part)).collect()
}

/// Checks that at least one plan in 100 has two parts, in this order, that `fit`.
#[track_caller]
fn assert_planned(fit: fn(Timed, Timed) -> bool) {
    if !sim_exec::is_available() {
        return;
    }
    let scenario = deployed("plain", 3, "", "runs = 'dense'");
    let has_pair = |seed: &u64| {
        let all: Vec<Timed> = scenario.plan(*seed).steps.iter().flat_map(parts_of).collect();
        all.windows(3).any(|near| fit(near[0], near[1]) || fit(near[0], near[2]))
    };
    assert_eq!((0..3_000).filter(has_pair).take(30).count(), 30);
}

fn is_during((from_ns, first): Timed, (at_ns, _): Timed) -> bool {
    let lasts_ns = match first {
        Part::Fault(fault) => fault.lasts_ns(),
        Part::Wait(trigger) => trigger.for_ns,
    };
    (from_ns + 1..from_ns + lasts_ns).contains(&at_ns)
}

#[test]
fn the_others_restart_while_one_server_is_cut_off() {
    assert_planned(|first, second| {
        let (Part::Fault(cut), Part::Fault(kill)) = (first.1, second.1) else { return false };
        let Effect::Cut { shape: Shape::Isolated, links } = cut.effect else { return false };
        let hits_others =
            kill.hosts.len() == 2 && Vec::<Direction>::from(links).iter().any(|link| link.to == kill.hosts);
        kill.effect == Effect::Kill && hits_others && is_during(first, second)
    });
}

#[test]
fn a_fault_aims_at_the_election_that_an_outage_has_caused() {
    assert_planned(|first, second| {
        matches!(second.1, Part::Wait(CallTrigger { calls: Calls::Sends, nth: ..8, .. })) && is_during(first, second)
    });
}

#[test]
fn all_servers_lose_their_power_after_all_have_had_a_failed_sync() {
    assert_planned(|first, second| {
        let (Part::Fault(first), Part::Fault(second)) = (first.1, second.1) else { return false };
        matches!((first.effect, second.effect), (Effect::FailWrites { error: WriteError::Io, .. }, Effect::Crash))
            && [first.hosts, second.hosts] == [SERVERS; 2]
    });
}

#[test]
fn a_kill_aims_at_a_line_of_a_background_task() {
    assert_planned(|first, second| {
        matches!(first.1, Part::Wait(CallTrigger { calls: Calls::Lines, .. }))
            && matches!(second.1, Part::Fault(Fault { effect: Effect::Kill, .. }))
    });
}

#[test]
fn facts_replace_the_guesses_about_the_leader_and_add_their_patterns() {
    if !sim_exec::is_available() {
        return;
    }
    let kinds: [fn(&Timed) -> bool; 5] = [
        |(_, part)| matches!(part, Part::Wait(CallTrigger { calls: Calls::Sends, .. })),
        |(_, part)| matches!(part, Part::Wait(CallTrigger { calls: Calls::Wins, .. })),
        |(_, part)| matches!(part, Part::Wait(CallTrigger { calls: Calls::OfFollower, .. })),
        |(_, part)| matches!(part, Part::Fault(Fault { effect: Effect::HoldCaller, .. })),
        |(_, part)| matches!(part, Part::Fault(Fault { effect: Effect::Lull, .. })),
    ];
    let planned = |keys: &str| {
        let scenario =
            edited("tests/servers/aimed.toml", &[("leader = \"test {id} = 2\"", keys), ("classes = []", "")]);
        let parts: Vec<Timed> =
            (0..100).flat_map(|seed| scenario.plan(seed).steps).flat_map(|step| parts_of(&step)).collect();
        kinds.map(|is_meant| parts.iter().any(is_meant))
    };
    assert_eq!(planned(""), [true, false, false, false, false]);
    assert_eq!(planned("raft = 'facts'"), [false, true, true, true, true]);
}
