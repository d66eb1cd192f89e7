//! The steps of a plan, and the numbered entries that a run makes of them.

use serde::{Deserialize, Serialize};

use super::json::WrittenStep;
use super::{CallTrigger, Effect, Fault, Trigger};

/// One or more faults, and when they are injected.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(into = "WrittenStep", try_from = "WrittenStep")]
#[non_exhaustive]
pub struct Step {
    /// The virtual time at which the faults are injected, or begin to wait for their trigger.
    pub at_ns: u64,
    /// The faults, and what they wait for.
    pub action: Action,
}

/// The faults of a [`Step`], and what they wait for.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub enum Action {
    /// The fault is injected at the time of its step.
    Now(Fault),
    /// The fault waits for a moment of the run, such as an election.
    OnMoment(Trigger, Fault),
    /// The faults wait for a system call of a real server. For other subjects, they do not wait.
    OnCall(CallTrigger, Vec<Fault>),
}

impl Step {
    #[doc(hidden)]
    pub fn of_action(at_ns: u64, action: Action) -> Self {
        Self { at_ns, action }
    }

    /// A fault that is injected at a fixed time.
    #[must_use]
    pub fn at(at_ns: u64, fault: Fault) -> Self {
        Self { at_ns, action: Action::Now(fault) }
    }

    /// A fault that waits for its `trigger` from `at_ns` on. Without a trigger, the fault is injected at `at_ns`.
    ///
    /// If the fault closes one direction of some links, the trigger aims at the side with fewer hosts.
    #[must_use]
    pub fn new(at_ns: u64, trigger: Option<Trigger>, fault: Fault) -> Self {
        let Some(mut trigger) = trigger else { return Self::at(at_ns, fault) };
        if let Effect::OneWayPartition { to } | Effect::Clog { to, .. } = fault.effect {
            trigger.aims_at_receivers = fault.hosts.len() > to.len();
        }
        Self { at_ns, action: Action::OnMoment(trigger, fault) }
    }

    /// Faults that wait for a system call from `at_ns` on.
    #[must_use]
    pub fn at_call(at_ns: u64, trigger: CallTrigger, faults: Vec<Fault>) -> Self {
        Self { at_ns, action: Action::OnCall(trigger, faults) }
    }

    /// Its faults. Only a step that waits for a system call can have none, or several.
    #[must_use]
    pub fn faults(&self) -> &[Fault] {
        match &self.action {
            Action::Now(fault) | Action::OnMoment(_, fault) => std::slice::from_ref(fault),
            Action::OnCall(_, faults) => faults,
        }
    }

    /// Mutable access to the faults of the step.
    pub fn faults_mut(&mut self) -> &mut [Fault] {
        match &mut self.action {
            Action::Now(fault) | Action::OnMoment(_, fault) => std::slice::from_mut(fault),
            Action::OnCall(_, faults) => faults,
        }
    }

    /// True if `is_meant` returns true for the effect of one of the step's faults.
    #[must_use]
    pub fn has(&self, is_meant: fn(&Effect) -> bool) -> bool {
        self.faults().iter().any(|fault| is_meant(&fault.effect))
    }

    /// The trigger of the step. `None` unless the step waits for a moment.
    #[must_use]
    pub fn trigger(&self) -> Option<Trigger> {
        if let Action::OnMoment(trigger, _) = self.action { Some(trigger) } else { None }
    }

    /// Mutable access to the trigger. `None` unless the step waits for a moment.
    pub fn trigger_mut(&mut self) -> Option<&mut Trigger> {
        if let Action::OnMoment(trigger, _) = &mut self.action { Some(trigger) } else { None }
    }

    /// If the step waits for a moment, removes the trigger, so that the fault is injected at the time of the step.
    pub fn remove_trigger(&mut self) {
        if let Action::OnMoment(_, fault) = self.action {
            self.action = Action::Now(fault);
        }
    }

    /// True if the step begins to wait only once the previous such fault is injected, as the steps of a short plan do.
    #[must_use]
    pub fn takes_turns(&self) -> bool {
        self.trigger().is_some_and(|trigger| trigger.longest_wait_ns.is_some())
    }

    /// Removes the faults for which `keep` returns false. Returns false if the caller must remove the whole step. A
    /// wait for a call stays, even without faults.
    #[doc(hidden)]
    pub fn retain_faults(&mut self, keep: &mut dyn FnMut(&mut Fault) -> bool) -> bool {
        match &mut self.action {
            Action::Now(fault) | Action::OnMoment(_, fault) => keep(fault),
            Action::OnCall(_, faults) => {
                faults.retain_mut(keep);
                true
            }
        }
    }

    #[doc(hidden)]
    pub fn waits_for_call(&self) -> bool {
        matches!(self.action, Action::OnCall(..))
    }
}

/// A time in which [closed](super::Clients::Closed) clients pause less between their requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Burst {
    /// When it begins.
    pub at_ns: u64,
    /// How long it lasts.
    pub for_ns: u64,
    /// The longest pause of a client between an answer and its next request.
    pub think_ns: u64,
    /// The position of the burst among the plan's steps: the number of steps before it. This orders events that have
    /// the same time.
    #[serde(default)]
    pub(crate) after_steps: usize,
}

impl Burst {
    /// A burst that comes before all steps of its plan.
    #[doc(hidden)]
    pub fn new(at_ns: u64, for_ns: u64, think_ns: u64) -> Self {
        Self { at_ns, for_ns, think_ns, after_steps: 0 }
    }
}

/// A numbered item of a plan: a fault, a wait for a call, or a burst. Each entry begins with an event of its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Entry {
    Now(Fault),
    OnMoment(Trigger, Fault),
    /// A wait for a call, and the number of its faults. Their entries follow.
    Wait(CallTrigger, usize),
    OnCall(Fault),
    Burst(Burst),
}

impl Entry {
    pub(crate) fn fault(&self) -> Option<&Fault> {
        if let Self::Now(fault) | Self::OnMoment(_, fault) | Self::OnCall(fault) = self { Some(fault) } else { None }
    }

    pub(crate) fn fault_mut(&mut self) -> Option<&mut Fault> {
        if let Self::Now(fault) | Self::OnMoment(_, fault) | Self::OnCall(fault) = self { Some(fault) } else { None }
    }
}

/// Calls `each` with all entries and their times, in the order of their numbers.
pub(super) fn for_entries(steps: &[Step], bursts: &[Burst], each: &mut dyn FnMut(u64, Entry)) {
    let mut bursts = bursts.iter().peekable();
    for (place, Step { at_ns, action }) in steps.iter().enumerate() {
        while let Some(burst) = bursts.next_if(|burst| burst.after_steps <= place) {
            each(burst.at_ns, Entry::Burst(*burst));
        }
        match action {
            Action::Now(fault) => each(*at_ns, Entry::Now(*fault)),
            Action::OnMoment(trigger, fault) => each(*at_ns, Entry::OnMoment(*trigger, *fault)),
            Action::OnCall(trigger, faults) => {
                each(*at_ns, Entry::Wait(*trigger, faults.len()));
                faults.iter().for_each(|fault| each(*at_ns, Entry::OnCall(*fault)));
            }
        }
    }
    bursts.for_each(|burst| each(burst.at_ns, Entry::Burst(*burst)));
}
