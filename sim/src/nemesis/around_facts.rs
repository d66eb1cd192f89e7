//! Aims faults at the promises of a Raft that logs [facts](crate::Options::with_raft_facts).
//!
//! A server that forgets a vote does harm only if it crashes before its next write. Random times seldom hit that
//! moment, and votes are much rarer than entries. So each fault waits for a fact, and all kinds are equally likely.

use super::allows;
use sim_engine::base::{Choice, HostSet, Role};
use sim_engine::model::plan::{Aim, Effect, FactKind, Fault, FaultClass, Moment, Plan, Step, Trigger, WriteError};

const KINDS: [FactKind; 11] = [
    FactKind::Started,
    FactKind::Role(Role::Follower),
    FactKind::Role(Role::Candidate),
    FactKind::Role(Role::Leader),
    FactKind::Voted,
    FactKind::Appended,
    FactKind::Acknowledged,
    FactKind::Committed,
    FactKind::Applied,
    FactKind::Snapshot,
    FactKind::Members,
];
/// How many of a million plans get such faults.
const RUN_PPM: u32 = 500_000;
/// They come in the first so many election timeouts, and at most one in every `APART` on average.
const MAX_TIMEOUTS: u64 = 200;
const APART: u64 = 2;

/// May add crashes right after facts, and syncs that fail between two facts. `classes` are the faults that the scenario
/// allows. `timeout_ns` is the longest election timeout.
pub fn add_faults_around_facts<Settings>(
    plan: &mut Plan<Settings>,
    classes: &[FaultClass],
    timeout_ns: u64,
    choice: &mut Choice,
) {
    let fixed = choice.fixed;
    let is_on = |class| allows(classes, fixed, class);
    let crashes = [(FaultClass::Crash, Effect::Crash), (FaultClass::ProcessCrash, Effect::Kill)];
    let Some((_, crash)) = crashes.into_iter().find(|(class, _)| is_on(*class)) else { return };
    if !is_on(FaultClass::Ambush) || !choice.chance_ppm(RUN_PPM) {
        return;
    }
    plan.disk.loses |= is_on(FaultClass::LostWrite);
    let (host, timeouts) = (HostSet::all(1), (plan.duration_ns / timeout_ns).clamp(1, MAX_TIMEOUTS));
    let round_trip_ns = 2 * plan.network.latency_ns.1;
    let fails_syncs = is_on(FaultClass::IoError) && choice.below(3) == 0;
    for _ in 0..choice.within((1, timeouts.div_ceil(APART))) {
        // The first election may be the only one, so some faults wait from the start.
        let at_ns = if choice.below(4) == 0 { 0 } else { choice.below(timeouts * timeout_ns) };
        let moment = Moment::States { fact: *choice.pick(&KINDS) };
        let trigger = Trigger { nth: 1 + choice.below(3) as u32, ..Trigger::new(moment, Aim::There) };
        // A server that is back at once meets the messages of the same term.
        let down_ns = *choice.pick(&[0, 0, round_trip_ns, timeout_ns]);
        let after_ns = if fails_syncs {
            // The sync before the next fact fails. Its loss shows only when the power fails too.
            let for_ns = round_trip_ns + 4 * plan.disk.write_ns.1 + 1;
            let fails = Fault::new(host, Effect::FailWrites { error: WriteError::Io, down_ns: 0 }, for_ns);
            plan.steps.push(Step::new(at_ns, Some(trigger), fails));
            for_ns + 1
        } else {
            // The reply has not left yet, or it is on its way.
            *choice.pick(&[0, 0, round_trip_ns / 4, round_trip_ns])
        };
        plan.steps.push(Step::new(at_ns, Some(Trigger { after_ns, ..trigger }), Fault::new(host, crash, down_ns)));
    }
}
