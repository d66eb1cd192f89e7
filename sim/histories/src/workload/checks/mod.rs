//! The checker of each workload. All but that of linearizable registers take about as long as sorting the history.

mod cycles;
mod failed_reads;
mod graph;
mod index;
mod lists;
mod lock;
mod log;
mod log_ends;
mod queue;
mod register;
mod seen_writes;
mod sessions;
mod set;
mod stale_replicas;
#[cfg(test)]
mod tests;
mod unwritten;
mod writes;

use super::report::{LOST, Report};
use super::{History, Op};
use sim_engine::histories::workload::{Guarantee, Kind, Rules};

impl History {
    pub(crate) fn check(&self, rules: Rules) -> Report {
        let report = self.check_as_marked(rules);
        let retried = (report.count(LOST) > 0).then(|| failed_reads::without_retried(self, rules));
        let Some((history, retry)) = retried.flatten() else { return report };
        let doubt = format!("a final read lacks a value, but its retry by {} has not succeeded", self.name(retry));
        Report { doubt: Some(doubt), ..history.check_as_marked(rules) }
    }

    fn check_as_marked(&self, rules: Rules) -> Report {
        let mut report = match rules.kind {
            Kind::Register if rules.has(Guarantee::Linearizable) => Ok(register::check(self)),
            Kind::Register => sessions::check(self, rules),
            Kind::Set => set::check(self, rules),
            Kind::Log => log::check(self, rules),
            Kind::Queue => queue::check(self, rules),
            Kind::ListAppend => lists::check(self, rules),
            Kind::Lock => Ok(lock::check(self, rules)),
        }
        .unwrap_or_else(|doubt| {
            let mut report = Report::undecided(doubt);
            unwritten::check(self, &mut report);
            report
        });
        if !self.ops.iter().any(Op::is_acknowledged_write) {
            let what =
                if rules.kind == Kind::Lock { "the lock was never granted" } else { "no write was acknowledged" };
            report.doubt = Some(format!("{what}, so nothing was checked"));
        }
        failed_reads::note_doubts(self, rules, &mut report);
        report
    }
}
