//! Faults that wait for a call, reorder input or damage files, in plans that are written by hand.

use sim::NodeId;
use sim::faults::{CallTrigger, Calls, Effect, Fault, Step};
use sim::plan::{Clients, Plan};
use sim::run::{World, finish, run_seed};
use sim::subject::NodeSet;
use sim::trace::{Length, Slice, timeline};
use sim_exec::{Cluster, Server};

use crate::servers::edited;

const MS: u64 = 1_000_000;
const N1: NodeSet = NodeSet(1);

/// The timeline of three seconds of `aimed.py`, with `faults` after half a second. Nothing may fail.
fn run(habit: &str, faults: &[Fault]) -> String {
    timeline_of(plan_of(habit), faults.iter().map(|fault| Step::at(500 * MS, *fault)).collect())
}

/// The same with faults that wait for a call.
fn run_aimed(habit: &str, aim: CallTrigger, faults: &[Fault]) -> String {
    timeline_of(plan_of(habit), vec![Step::at_call(500 * MS, aim, faults.to_vec())])
}

fn plan_of(habit: &str) -> Plan<Cluster> {
    edited("tests/servers/aimed.toml", &[("py works", &format!("py {habit}"))]).plan(1)
}

fn timeline_of(plan: Plan<Cluster>, steps: Vec<Step>) -> String {
    let clients = Clients::Closed { count: 0, think_ns: (1, 1), timeout_ns: 1 };
    let mut plan = Plan { bursts: Vec::new(), steps, clients, duration_ns: 3_000 * MS, recovery: None, ..plan };
    (plan.network.latency_ns, plan.disk.write_ns) = ((MS, MS), (1_000, 1_000));
    let mut world = World::<Server>::recording(plan, 1).expect("the plan is valid");
    finish(&mut world);
    assert_eq!(world.failure(), None);
    timeline(world.plan().nodes, world.records(), &Slice::default(), Length::Full)
}

/// What follows `start` in each line that has it.
fn after<'a>(text: &'a str, start: &str) -> Vec<&'a str> {
    text.lines().filter_map(|line| Some(line.split_once(start)?.1)).collect()
}

/// The call after which a crash of n1 strikes, if any, and the node that it strikes.
fn aimed(calls: Calls, nth: u32) -> (Option<String>, String) {
    let text = run_aimed(
        "works",
        CallTrigger { calls, nth, for_ns: 2_000 * MS },
        &[Fault::new(N1, Effect::Crash, 5_000 * MS)],
    );
    let [crash] = after(&text, "FAULT power failure of {")[..] else { panic!("{text}") };
    (after(&text, "CALL: ").pop().map(str::to_owned), crash[..2].to_owned())
}

#[test]
fn a_fault_strikes_the_node_that_makes_the_awaited_call() {
    if !sim_exec::is_available() {
        return;
    }
    let found = |call: &str| (Some(call.to_owned()), call[..2].to_owned());
    assert_eq!(aimed(Calls::Rare(1), 2), found("n2 renames log"));
    assert_eq!(aimed(Calls::Cuts, 1), found("n3 resizes /data/log"));
    assert_eq!(aimed(Calls::Sends, 20), found("n3 writes to a socket"));
    assert_eq!(aimed(Calls::Syncs, 20), found("n2 begins to sync /data/log"));
    assert_eq!(aimed(Calls::OfLeader, 1).1, "n2");
}

#[test]
fn a_drawn_isolation_cuts_off_the_caller_and_no_client() {
    if !sim_exec::is_available() {
        return;
    }
    let edits = [("classes = []", "classes = ['isolation']\nduration = '2s'"), ("port = 1", "port = 1\nmachines = 1")];
    let scenario = edited("tests/servers/aimed.toml", &edits);
    let aim = CallTrigger { calls: Calls::Sends, nth: 20, for_ns: 2_000 * MS };
    for plan in (0..4).map(|seed| scenario.plan(seed)) {
        let cut = *plan.faults().next().expect("a round");
        let text = timeline_of(plan, vec![Step::at_call(500 * MS, aim, vec![cut])]);
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains("n1 unheard by {n3}, n2 unheard by {n3}, n3 unheard by {n1 n2}"), "{cut:?}");
    }
}

#[test]
fn a_fault_can_wait_for_a_line() {
    if !sim_exec::is_available() {
        return;
    }
    let aim = CallTrigger { calls: Calls::Lines, nth: 2, for_ns: 2_000 * MS };
    let text = run_aimed("listens", aim, &[Fault::new(N1, Effect::Crash, 5_000 * MS)]);
    assert_eq!(after(&text, "CALL: "), ["n1 prints \"hears 2\""]);
}

#[test]
fn only_the_thread_that_has_printed_a_win_is_held() {
    if !sim_exec::is_available() {
        return;
    }
    let aim = CallTrigger { calls: Calls::Wins, nth: 1, for_ns: 2_000 * MS };
    let said = |text: &str| after(text, "said: ").join(" ");
    assert_eq!(said(&run_aimed("wins", aim, &[])), "tick tick leads tick tick");
    let text = run_aimed("wins", aim, &[Fault::new(N1, Effect::HoldCaller, 600 * MS)]);
    assert_eq!(after(&text, "CALL: "), ["n2 prints that it has won term 2"]);
    assert_eq!(said(&text), "tick tick tick leads tick");
}

#[test]
fn a_fault_can_wait_for_a_follower_of_the_stated_leader() {
    if !sim_exec::is_available() {
        return;
    }
    let plan = edited("tests/servers/aimed.toml", &[("py works", "py wins")]).plan(1);
    let aim = CallTrigger { calls: Calls::OfFollower, nth: 1, for_ns: 1_000 * MS };
    let text = timeline_of(plan, vec![Step::at_call(1_500 * MS, aim, vec![Fault::new(N1, Effect::Pause, MS)])]);
    assert_eq!(after(&text, "CALL: "), ["n3 reads from a connection with server 2"]);
}

#[test]
fn the_removal_of_a_file_that_is_not_empty_is_a_cut() {
    if !sim_exec::is_available() {
        return;
    }
    let aim = CallTrigger { calls: Calls::Cuts, nth: 1, for_ns: 2_000 * MS };
    let text = run_aimed("removes", aim, &[Fault::new(N1, Effect::Crash, 5_000 * MS)]);
    assert_eq!(after(&text, "CALL: "), ["n2 removes given"]);
}

#[test]
fn a_fault_whose_call_does_not_come_strikes_as_planned() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(aimed(Calls::Rare(1), 50), (None, "n1".to_owned()));
}

#[test]
fn after_a_reordering_pause_the_last_sender_is_heard_first() {
    if !sim_exec::is_available() {
        return;
    }
    let heard = |pause| after(&run("listens", &[pause]), "hears ").concat();
    assert_eq!(heard(Fault::new(N1, Effect::Pause, 2_000 * MS)), "123");
    assert!(heard(Fault::new(N1, Effect::ReorderingPause { apart_ns: MS }, 2_000 * MS)).ends_with("321"));
}

#[test]
fn a_server_that_sends_without_an_end_does_not_stall_a_campaign() {
    if !sim_exec::is_available() {
        return;
    }
    let scenario = edited("tests/servers/aimed.toml", &[("py works", "py floods")]);
    let failure = run_seed(&scenario, 1).expect("the plan is valid").failure.expect("the run ends early");
    assert!(failure.checker == "simulator_limit" && failure.detail.contains("sent more than 4 GiB"), "{failure:?}");
}

#[test]
fn only_a_thread_that_does_nothing_else_has_longer_naps() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(after(&run("naps", &[]), "n1 INFO stdout: naps are "), ["long", "short"]);
}

#[test]
fn a_server_may_refuse_a_damaged_file_and_given_files_stay_whole() {
    if !sim_exec::is_available() {
        return;
    }
    let text = run("checks", &[Fault::new(NodeId(1), Effect::BitRot, MS); 6]);
    assert!(after(&text, "n2 ERROR disk: ").iter().any(|line| line.contains("/data/values")), "{text}");
    assert!(text.contains("n2 INFO stderr: the values are damaged") && !text.contains("n1 INFO stderr"), "{text}");
    assert!(after(&text, "given: ").iter().all(|given| *given == "whole"), "{text}");
}

#[test]
fn in_a_first_start_a_fault_can_aim_at_the_very_first_call() {
    if !sim_exec::is_available() {
        return;
    }
    let edits =
        [("command = ", "ready = true\nfirst_starts = 'all'\ncommand = 'mkdir first'\n# "), ("nodes = 3", "nodes = 1")];
    let aim = CallTrigger { calls: Calls::All, nth: 1, for_ns: MS };
    let step = Step::at_call(0, aim, vec![Fault::new(N1, Effect::Crash, 5_000 * MS)]);
    let text = timeline_of(edited("tests/servers/aimed.toml", &edits).plan(1), vec![step]);
    assert_eq!(after(&text, "CALL: "), ["n1 creates first"]);
}
