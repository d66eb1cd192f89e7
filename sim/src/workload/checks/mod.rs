//! The checker of each workload. All but that of linearizable registers take about as long as sorting the history.

mod cycles;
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
#[cfg(test)]
mod tests;
mod unwritten;
mod writes;

use super::report::Report;
use super::{Action, Guarantee, History, Kind, Op, Rules};

impl History {
    pub(crate) fn check(&self, rules: Rules) -> Report {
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
        let lacks_end = self.ops.iter().any(|op| op.is_final) && self.last_final_read().is_none();
        report.doubt_if(lacks_end, "no final read has succeeded, so losses were not checked");
        if let Some(key) = self.key_without_final_read() {
            report.doubt_if(
                true,
                &format!("no final read of {} has succeeded, so its losses were not checked", self.key(key)),
            );
        }
        report
    }

    /// A key whose final reads have all failed, or have an unknown outcome.
    fn key_without_final_read(&self) -> Option<u64> {
        let mut reads: Vec<index::Row> = Vec::new();
        for (index, op) in self.iter().filter(|(_, op)| op.is_final) {
            let mut add = |key| reads.push((key, op.reply().is_none().into(), index));
            match &op.action {
                Action::Get { key } => add(*key),
                Action::Transaction(steps) => steps.iter().for_each(|step| add(step.key())),
                _ => {}
            }
        }
        index::sort(&mut reads);
        index::groups(&reads).map(|group| group[0]).find(|first| first.1 == 1).map(|first| first.0)
    }
}
