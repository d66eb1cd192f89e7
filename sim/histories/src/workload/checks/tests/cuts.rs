//! A run that stops early checks its history so far. That must not blame a correct system. Nor may it call a value
//! lost, unless every read must show the latest state.

use proptest::prelude::*;

use super::{Random, draw, lines, lists, locks, logs, queues, registers, rules, sets};
use crate::property::property;
use crate::workload::report::LOST;
use crate::workload::{History, Op};
use sim_engine::histories::workload::Guarantee::*;
use sim_engine::histories::workload::{Guarantee, Kind};

/// What a run has recorded up to the moment `now`, without the marks of final reads.
fn cut(history: &History, now: u64) -> History {
    let so_far = |op: &Op| Op { is_final: false, end: op.end.clone().filter(|(at, _)| at.order <= now), ..op.clone() };
    let ops = history.ops.iter().filter(|op| op.called.order <= now).map(so_far).collect();
    History { ops, marks_final_reads: true, ..history.clone() }
}

fn check_cuts(seed: u64, kind: Kind, fills: &[fn(&mut Random)], levels: &[&[Guarantee]]) -> Result<(), TestCaseError> {
    for history in fills.iter().map(|fill| draw(seed, *fill)) {
        let ends = history.ops.iter().filter_map(|op| Some(op.end.as_ref()?.0.order));
        let moments = ends.chain(history.ops.iter().map(|op| op.called.order));
        let cuts: Vec<History> = moments.map(|now| cut(&history, now)).collect();
        for rules in levels.iter().map(|level| rules(kind, level)) {
            let is_wrong = !history.check(rules).findings.is_empty();
            if is_wrong && rules.has(Linearizable) {
                continue;
            }
            for cut in &cuts {
                let report = cut.check(rules);
                let is_justified = if is_wrong { report.count(LOST) == 0 } else { report.findings.is_empty() };
                prop_assert!(is_justified, "{rules}\n{}{}", report.text(9), lines(cut));
            }
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(property(200))]

    #[test]
    fn a_cut_adds_no_anomaly_to_registers(seed: u64) {
        let sessions = [ReadYourWrites, MonotonicReads, MonotonicWrites, WritesFollowReads];
        let fills = [registers::fill, registers::fill_and_read_all];
        check_cuts(seed, Kind::Register, &fills, &[&[Linearizable], &[Eventual], &sessions])?;
    }

    #[test]
    fn a_cut_adds_no_anomaly_to_a_set(seed: u64) {
        check_cuts(seed, Kind::Set, &[sets::fill, sets::fill_and_read_all], &[&[Linearizable], &[Eventual]])?;
    }

    #[test]
    fn a_cut_adds_no_anomaly_to_a_log(seed: u64) {
        let levels = [&[ExactlyOnce][..], &[AtLeastOnce], &[Truncation], &[AtLeastOnce, Truncation]];
        check_cuts(seed, Kind::Log, &[logs::fill, logs::fill_and_read_all], &levels)?;
    }

    #[test]
    fn a_cut_adds_no_anomaly_to_a_queue(seed: u64) {
        let fills = [queues::fill_and_dequeue_all, queues::fill_and_drain];
        check_cuts(seed, Kind::Queue, &fills, &[&[ExactlyOnce], &[AtLeastOnce], &[AtMostOnce]])?;
    }

    #[test]
    fn a_cut_adds_no_anomaly_to_a_lock(seed: u64) {
        check_cuts(seed, Kind::Lock, &[locks::fill], &[&[MutualExclusion], &[Fencing], &[MutualExclusion, Fencing]])?;
    }

    #[test]
    fn a_cut_adds_no_anomaly_to_transactions(seed: u64) {
        let levels = [
            &[StrictSerializable][..], &[StrongSessionSerializable], &[Serializable], &[StrongSnapshotIsolation],
            &[StrongSessionSnapshotIsolation], &[SnapshotIsolation], &[ReadCommitted],
        ];
        check_cuts(seed, Kind::ListAppend, &[lists::fill_and_read_all], &levels)?;
    }
}
