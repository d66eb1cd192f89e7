//! Tells whether two processes draw the same plans, so that their runs belong to one campaign.

use serde_json::Value;

use crate::analysis::run::AnyScenario;
use sim_engine::base::Fingerprint;

/// Hashes of a few plans. They change with the code of the scenario, and with the files that it is drawn from.
#[derive(Clone, Copy)]
pub(super) struct PlanHashes {
    /// For real servers, it also changes with the folders of their files.
    pub(super) plans: u64,
    /// It does not. Only real servers have it, and early versions do not write it.
    pub(super) plans_anywhere: Option<u64>,
}

impl PlanHashes {
    pub(super) fn of(scenario: &AnyScenario) -> Self {
        let plans: Result<Vec<_>, _> = (0..16).map(|seed| scenario.plan(seed).with_json_settings("")).collect();
        // With sorted keys, and without spaces.
        let text = plans.and_then(|plans| serde_json::to_string_pretty(&plans)).unwrap_or_default();
        let mut plans = text.parse::<Value>().unwrap_or_default();
        if !scenario.subject().platform.has_kernel {
            return Self { plans: Fingerprint::of(plans.to_string()), plans_anywhere: None };
        }
        let mut hash_after = |change: fn(&mut Value)| {
            let all = plans.as_array_mut().into_iter().flatten();
            all.filter_map(|plan| plan.get_mut("settings")).for_each(change);
            Fingerprint::of(plans.to_string())
        };
        // See `Machine::with_tapes`.
        let plans = hash_after(|settings| remove(settings, "origin"));
        Self { plans, plans_anywhere: Some(hash_after(remove_places)) }
    }
}

/// Removes from the `settings` of real servers where their files are. The hashes of the programs stay.
fn remove_places(settings: &mut Value) {
    remove(settings, "dir");
    remove(settings, "path");
    if let Some(Value::Object(programs)) = settings.get_mut("programs") {
        programs.values_mut().for_each(|program| remove(program, "path"));
    }
}

fn remove(object: &mut Value, key: &str) {
    if let Value::Object(fields) = object {
        fields.retain(|other, _| other != key);
    }
}
