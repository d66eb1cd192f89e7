//! The form in which a plan, and so a tape of format 2, has any fault of a schedule.

use serde::{Deserialize, Serialize};

use super::Fault;
use super::groups::has_none;
use crate::base::HostSet;
use crate::schedule::{Effect, Injection, Milestone, MomentTrigger};

/// A fault with hosts, a role, an effect and a length. [`Fault::on_role`] and shrinking make one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct StepFault {
    /// `None` if the tape lacks the key. A step that is written has it, even if it hits nobody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) hosts: Option<HostSet>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    role: Option<u8>,
    effect: Effect,
    #[serde(default)]
    for_ns: u64,
    // The next four are the fields of `MomentTrigger` that `Trigger` lacks.
    #[serde(default, skip_serializing_if = "has_none")]
    pub(super) spared: HostSet,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) needs_compound_write: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) aims_at_receivers: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) longest_wait_ns: Option<u64>,
    /// True if it does not wait for the call of a [`Fault::AtCall`] before it, although it has the same time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) at_once: bool,
}

impl StepFault {
    pub(super) fn new(Injection { hosts, role, effect, for_ns }: Injection, trigger: Option<&MomentTrigger>) -> Self {
        let (spared, needs_compound_write, aims_at_receivers) =
            trigger.map_or_else(Default::default, |it| (it.spared, it.needs_compound_write, it.aims_at_receivers));
        let (hosts, longest_wait_ns) = (effect.has_hosts().then_some(hosts), trigger.and_then(|it| it.longest_wait_ns));
        Self {
            hosts,
            role,
            effect,
            for_ns,
            spared,
            needs_compound_write,
            aims_at_receivers,
            longest_wait_ns,
            at_once: false,
        }
    }

    pub(super) fn injection(&self) -> Injection {
        Injection { hosts: self.hosts.unwrap_or_default(), role: self.role, effect: self.effect, for_ns: self.for_ns }
    }

    pub(super) fn with_at_once(self, at_once: bool) -> Self {
        Self { at_once, ..self }
    }

    /// The same fault, which never hits `hosts`.
    pub(super) fn sparing(self, hosts: HostSet) -> Self {
        Self { hosts: self.hosts.map(|own| own.difference(hosts)), spared: self.spared.union(hosts), ..self }
    }
}

impl Fault {
    /// True for a fault of a short plan.
    pub(crate) fn needs_format_4(&self) -> bool {
        matches!(self, Self::Step(StepFault { longest_wait_ns: Some(_), .. }))
    }

    /// Nothing breaks. If real servers reach the milestone `at` within `for_ns`, the plan skips the rest of that time:
    /// later faults and bursts, and the ends of those in force, come earlier. It replaces any earlier fast-forward.
    #[must_use]
    pub fn fast_forward(at: Milestone, for_ns: u64) -> Self {
        Self::Step(StepFault::new(Injection::new(HostSet::NONE, Effect::FastForward { at }, for_ns), None))
    }

    /// The same kill or pause of real servers, for one process of each machine, or with `None` for all of them. `role`
    /// is an index into the [roles](crate::subject::Deployment::roles) of the cluster. Other faults stay as they are.
    ///
    /// In a cluster with roles, use it for each kill and pause. Otherwise the nanoseconds of its length choose a role,
    /// as in tapes of format 1.
    #[must_use]
    pub fn on_role(self, role: Option<u8>) -> Self {
        let Some(fault) = self.injection().filter(|fault| fault.effect.may_have_role()) else { return self };
        Self::Step(StepFault::new(Injection { role, ..fault }, None).sparing(self.spared()))
    }
}
