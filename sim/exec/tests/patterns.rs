//! With the default faults, enough dense plans must have each pattern.

use sim::faults::{Calls, Fault, Shape, TimedFault, WriteError};
use sim::subject::NodeSet;

use crate::dense_runs::deployed;
use crate::servers::edited;

const SERVERS: NodeSet = NodeSet(0b111);

/// Checks that at least one plan in 100 has two entries, in this order, that `fit`.
#[track_caller]
fn assert_planned(fit: fn(&TimedFault, &TimedFault) -> bool) {
    if !sim_exec::is_available() {
        return;
    }
    let scenario = deployed("plain", 3, "", "runs = 'dense'");
    let has_pair = |seed: &u64| {
        let mut all = scenario.plan(*seed).faults;
        all.retain(|timed| !matches!(timed.fault, Fault::Burst { .. } | Fault::Step(_)));
        all.windows(3).any(|near| fit(&near[0], &near[1]) || fit(&near[0], &near[2]))
    };
    assert_eq!((0..3_000).filter(has_pair).take(30).count(), 30);
}

fn is_during(first: &TimedFault, second: &TimedFault) -> bool {
    (first.at_ns + 1..first.at_ns + first.fault.lasts_ns()).contains(&second.at_ns)
}

#[test]
fn the_others_restart_while_one_server_is_cut_off() {
    assert_planned(|first, second| match (first.fault, second.fault) {
        (Fault::Cut { shape: Shape::Isolated, deaf, .. }, Fault::ProcessCrash { nodes, .. }) => {
            nodes.len() == 2 && deaf.contains(&nodes) && is_during(first, second)
        }
        _ => false,
    });
}

#[test]
fn a_fault_aims_at_the_election_that_an_outage_has_caused() {
    assert_planned(|first, second| {
        matches!(second.fault, Fault::AtCall { calls: Calls::Sends, nth: ..8, .. }) && is_during(first, second)
    });
}

#[test]
fn all_servers_lose_their_power_after_all_have_had_a_failed_sync() {
    assert_planned(|first, second| {
        matches!(first.fault, Fault::FailWrites { nodes: SERVERS, error: WriteError::Io, .. })
            && matches!(second.fault, Fault::Crash { nodes: SERVERS, .. })
    });
}

#[test]
fn a_kill_aims_at_a_line_of_a_background_task() {
    assert_planned(|first, second| {
        matches!((first.fault, second.fault), (Fault::AtCall { calls: Calls::Lines, .. }, Fault::ProcessCrash { .. }))
    });
}

#[test]
fn facts_replace_the_guesses_about_the_leader_and_add_their_patterns() {
    if !sim_exec::is_available() {
        return;
    }
    let kinds: [fn(&Fault) -> bool; 5] = [
        |fault| matches!(fault, Fault::AtCall { calls: Calls::Sends, .. }),
        |fault| matches!(fault, Fault::AtCall { calls: Calls::Wins, .. }),
        |fault| matches!(fault, Fault::AtCall { calls: Calls::OfFollower, .. }),
        |fault| matches!(fault, Fault::HoldCaller { .. }),
        |fault| matches!(fault, Fault::Lull { .. }),
    ];
    let planned = |keys: &str| {
        let scenario =
            edited("tests/servers/aimed.toml", &[("leader = \"test {id} = 2\"", keys), ("classes = []", "")]);
        let faults: Vec<Fault> =
            (0..100).flat_map(|seed| scenario.plan(seed).faults).map(|timed| timed.fault).collect();
        kinds.map(|is_meant| faults.iter().any(is_meant))
    };
    assert_eq!(planned(""), [true, false, false, false, false]);
    assert_eq!(planned("raft = 'facts'"), [false, true, true, true, true]);
}
