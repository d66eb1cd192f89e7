//! How a run fails. This is the only place where the simulator turns a finding into the `Failure` that programs read.

use crate::base::Failure;
use crate::findings::{Class, Finding};
use crate::world::{Observer, Simulator};

/// The failure of a run.
#[derive(Clone, Debug)]
pub(crate) struct Failed {
    /// `None` if it is that of the set-up, which is another run.
    finding: Option<Finding>,
    failure: Failure,
}

impl Failed {
    pub(super) fn in_set_up(failure: Failure) -> Box<Self> {
        Box::new(Self { finding: None, failure: Failure { event: 0, virtual_ms: 0, ..failure } })
    }

    pub(super) fn is_violation(&self) -> bool {
        self.finding.as_ref().is_some_and(|finding| finding.class() == Class::Safety)
    }
}

impl<O: Observer> Simulator<O> {
    /// Ends the run with `finding`, unless it has failed already or the checker is switched off.
    #[cold]
    pub(crate) fn fail(&mut self, finding: Finding) {
        if self.failure.is_none() && !self.observer.ignores(finding.checker()) {
            self.fail_at(finding, self.trace.events, self.cluster.now_ns);
        }
    }

    /// Ends the run with `finding`, which shows in `event`. It replaces any earlier failure.
    #[cold]
    pub(super) fn fail_at(&mut self, finding: Finding, event: u64, at_ns: u64) {
        let deployment = self.cluster.schedule.settings.deployment.as_deref();
        let mut failure = Failure::of(&finding, deployment.map_or("", |deployment| deployment.remark), event, at_ns);
        if let Some(choices) =
            deployment.map(|deployment| deployment.choices.join("; ")).filter(|text| !text.is_empty())
        {
            failure.detail = format!("{}\nthe run has {choices}", failure.detail.trim_end());
        }
        self.trace.note_finding(&failure.signature, &finding);
        self.failure = Some(Box::new(Failed { finding: Some(finding), failure }));
    }

    /// Why the run has failed, if it has.
    pub(crate) fn failure(&self) -> Option<&Failure> {
        self.real_failure().map(|failed| &failed.failure)
    }

    /// The same with typed fields. `None` also if the set-up has failed.
    pub(crate) fn finding(&self) -> Option<&Finding> {
        self.real_failure()?.finding.as_ref()
    }

    fn real_failure(&self) -> Option<&Failed> {
        self.failure.as_deref().filter(|_| !self.machines.is_unreal)
    }
}
