//! The JSON of steps. It is flatter than their types, since people edit it in tapes.
//!
//! ```text
//! { "at_ns": 5, "fault": { "hosts": [0], "effect": "crash", "for_ns": 9 } }
//! { "at_ns": 5, "trigger": { "moment": "leader_elected", "aim": "there" }, "fault": { "effect": "pause", "for_ns": 9 } }
//! { "at_ns": 5, "call": { "calls": "syncs", "nth": 2, "for_ns": 7 }, "faults": [ ... ] }
//! ```

use serde::{Deserialize, Serialize};

use super::{Action, CallTrigger, Effect, Fault, Step, Trigger};
use crate::base::HostSet;

pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WrittenStep {
    at_ns: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    trigger: Option<Trigger>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fault: Option<WrittenFault>,
    #[serde(skip_serializing_if = "Option::is_none")]
    call: Option<CallTrigger>,
    #[serde(skip_serializing_if = "Option::is_none")]
    faults: Option<Vec<WrittenFault>>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenFault {
    /// It may be missing if the effect has no hosts, or if a trigger chooses them.
    #[serde(skip_serializing_if = "Option::is_none")]
    hosts: Option<HostSet>,
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<u8>,
    effect: Effect,
    /// It may be missing if the effect has no length.
    #[serde(skip_serializing_if = "Option::is_none")]
    for_ns: Option<u64>,
}

impl From<Fault> for WrittenFault {
    fn from(Fault { hosts, role, effect, for_ns }: Fault) -> Self {
        let hosts = (effect.has_hosts() || !hosts.is_empty()).then_some(hosts);
        let for_ns = (effect.has_length() || for_ns != 0).then_some(for_ns);
        Self { hosts, role, effect, for_ns }
    }
}

impl From<Step> for WrittenStep {
    fn from(Step { at_ns, action }: Step) -> Self {
        let empty = Self { at_ns, trigger: None, fault: None, call: None, faults: None };
        match action {
            Action::Now(fault) => Self { fault: Some(fault.into()), ..empty },
            Action::OnMoment(trigger, fault) => Self { trigger: Some(trigger), fault: Some(fault.into()), ..empty },
            Action::OnCall(call, faults) => {
                Self { call: Some(call), faults: Some(faults.into_iter().map(Into::into).collect()), ..empty }
            }
        }
    }
}

impl WrittenFault {
    /// `is_aimed` is true if a trigger chooses its hosts.
    fn read(self, is_aimed: bool) -> Result<Fault, &'static str> {
        let Self { hosts, role, effect, for_ns } = self;
        if hosts.is_none() && effect.has_hosts() && !is_aimed {
            return Err("has no \"hosts\"");
        }
        if for_ns.is_none() && effect.has_length() {
            return Err("has no \"for_ns\"");
        }
        Ok(Fault { hosts: hosts.unwrap_or_default(), role, effect, for_ns: for_ns.unwrap_or(0) })
    }
}

impl TryFrom<WrittenStep> for Step {
    type Error = String;

    fn try_from(WrittenStep { at_ns, trigger, fault, call, faults }: WrittenStep) -> Result<Self, String> {
        let action = match (trigger, fault, call, faults) {
            (None, Some(fault), None, None) => fault.read(false).map(Action::Now),
            (Some(trigger), Some(fault), None, None) => {
                fault.read(trigger.aim != super::Aim::Named).map(|fault| Action::OnMoment(trigger, fault))
            }
            (None, None, Some(call), Some(faults)) => {
                let faults: Result<Vec<Fault>, _> = faults.into_iter().map(|fault| fault.read(false)).collect();
                faults.map(|faults| Action::OnCall(call, faults))
            }
            _ => Err("needs a \"fault\", a \"trigger\" and a \"fault\", or a \"call\" and \"faults\""),
        };
        action.map(|action| Self { at_ns, action }).map_err(|problem| format!("the step at {at_ns} ns {problem}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_that_lacks_a_part_is_refused() {
        let crash = r#"{"hosts": [0], "effect": "crash", "for_ns": 9}"#;
        let read = |rest: &str| serde_json::from_str::<Step>(&format!(r#"{{"at_ns": 5, {rest}}}"#));
        assert_eq!(
            read(&format!(r#""fault": {crash}"#)).unwrap(),
            Step::at(5, Fault::new(HostSet::all(1), Effect::Crash, 9))
        );
        for (rest, problem) in [
            (r#""fault": {"effect": "crash", "for_ns": 9}"#, "has no \"hosts\""),
            (r#""fault": {"hosts": [0], "effect": "crash"}"#, "has no \"for_ns\""),
            (r#""trigger": {"moment": "restarted", "aim": "named"}, "fault": {"effect": "crash"}"#, "has no \"hosts\""),
            (&format!(r#""faults": [{crash}]"#), "needs a \"fault\""),
        ] {
            let error = read(rest).unwrap_err().to_string();
            assert!(error.starts_with(&format!("the step at 5 ns {problem}")), "{error}");
        }
    }
}
