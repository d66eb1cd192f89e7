//! The steps of a schedule, and the numbered entries that a run makes of them.

use super::{CallTrigger, Injection, MomentTrigger};

/// Faults, and when they are injected.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Step {
    /// When the faults are injected, or begin to wait for their trigger.
    pub(crate) at_ns: u64,
    pub(crate) action: Action,
}

/// The trigger of a step, and its faults.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Action {
    Now(Injection),
    OnMoment(MomentTrigger, Injection),
    /// For subjects without system calls, the faults do not wait.
    OnCall(CallTrigger, Vec<Injection>),
}

impl Step {
    pub(crate) fn at(at_ns: u64, fault: Injection) -> Self {
        Self { at_ns, action: Action::Now(fault) }
    }

    pub(crate) fn faults(&self) -> &[Injection] {
        match &self.action {
            Action::Now(fault) | Action::OnMoment(_, fault) => std::slice::from_ref(fault),
            Action::OnCall(_, faults) => faults,
        }
    }

    pub(crate) fn faults_mut(&mut self) -> &mut [Injection] {
        match &mut self.action {
            Action::Now(fault) | Action::OnMoment(_, fault) => std::slice::from_mut(fault),
            Action::OnCall(_, faults) => faults,
        }
    }

    /// Removes the faults for which `keep` returns false. Returns false if nothing is left of the step.
    pub(crate) fn retain_faults(&mut self, keep: &mut dyn FnMut(&mut Injection) -> bool) -> bool {
        match &mut self.action {
            Action::Now(fault) | Action::OnMoment(_, fault) => keep(fault),
            Action::OnCall(_, faults) => {
                faults.retain_mut(keep);
                true
            }
        }
    }

    pub(crate) fn waits_for_call(&self) -> bool {
        matches!(self.action, Action::OnCall(..))
    }
}

/// A time in which [closed](super::Clients::Closed) clients pause less between their requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Burst {
    pub(crate) at_ns: u64,
    pub(crate) for_ns: u64,
    /// The longest pause.
    pub(crate) think_ns: u64,
    /// The number of steps whose [entries](Entry) come before its own. It changes only the hash of the trace.
    pub(crate) after_steps: usize,
}

/// What has a number in a run: each fault, each wait for a call, and each burst. Each begins with an event of its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Entry {
    Now(Injection),
    OnMoment(MomentTrigger, Injection),
    /// A wait for a call, and the number of its faults. Their entries follow.
    Wait(CallTrigger, usize),
    OnCall(Injection),
    Burst(Burst),
}

impl Entry {
    pub(crate) fn fault(&self) -> Option<&Injection> {
        if let Self::Now(fault) | Self::OnMoment(_, fault) | Self::OnCall(fault) = self { Some(fault) } else { None }
    }

    pub(crate) fn fault_mut(&mut self) -> Option<&mut Injection> {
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
