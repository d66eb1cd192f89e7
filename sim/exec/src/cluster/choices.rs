//! What a file leaves to the seed: the values of `[choices]`, and which optional operations run.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sim::Choice;

use super::checks::within;
use super::{Cluster, Description, Machine, Operation, fill};

const MAX_CHOICES: u64 = 64;
const MAX_ALTERNATIVES: u64 = 64;

/// By the name of their placeholder. The first alternative is the usual one.
pub(super) type Alternatives = BTreeMap<String, Vec<Alternative>>;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(untagged, expecting = "choices: expected a text, a whole number, true or false")]
pub(super) enum Alternative {
    Text(String),
    Number(i64),
    Switch(bool),
}

impl fmt::Display for Alternative {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => text.fmt(f),
            Self::Number(number) => number.fmt(f),
            Self::Switch(is_on) => is_on.fmt(f),
        }
    }
}

/// True if `text` has the placeholder `name`.
fn mentions(text: &str, name: &str) -> bool {
    fill(text, &mut |used| (used == name).then(String::new)) != text
}

impl Description {
    /// True if an alternative names a loopback address. Servers may then listen only there, though not in a trial.
    pub(crate) fn may_choose_loopback(&self) -> bool {
        let mut alternatives = self.choices.values().flatten().map(Alternative::to_string);
        alternatives.any(|text| ["127.0.0.1", "localhost", "::1"].iter().any(|address| text.contains(address)))
    }

    /// `template` with the chosen values. They may have other placeholders, and any number of words.
    pub(super) fn with_choices(&self, template: &str) -> String {
        fill(template, &mut |name| Some(self.chosen.get(name).or(self.choices.get(name)?.first())?.to_string()))
    }

    /// A few forms of `template`, which together have each alternative.
    pub(super) fn forms_of(&self, template: &str) -> Vec<String> {
        let form = |place: usize| {
            fill(template, &mut |name| {
                let all = self.choices.get(name)?;
                Some(all.get(place).or(all.last())?.to_string())
            })
        };
        let mut forms: Vec<String> = (0..self.choices.values().map(Vec::len).fold(1, usize::max)).map(form).collect();
        forms.dedup();
        forms
    }

    /// True if a command, a variable or a file has the placeholder `name`.
    pub(super) fn uses_choice(&self, name: &str) -> bool {
        let (roles, commands) = (self.roles(), self.command_templates());
        let of_roles = roles.iter().flat_map(|role| {
            role.extra.values().chain(&role.bootstrap).chain(role.env.values()).chain(role.files.values())
        });
        let others = commands.iter().map(|(_, command)| *command).chain(self.files.values());
        let requests = self.own_requests();
        let of_requests =
            requests.iter().flat_map(|(_, own)| own.headers.values().chain(&own.expect).chain([&own.request]));
        of_roles.chain(others).chain(of_requests).any(|text| mentions(text, name))
    }

    pub(super) fn check_choices(&self) -> Result<(), String> {
        within("choices", self.choices.len() as u64, 0..=MAX_CHOICES)?;
        for (name, all) in &self.choices {
            if !mentions(&format!("{{{name}}}"), name) {
                return Err(format!("choices: the name {name:?} may have only letters and _"));
            }
            if Machine::NAMES.contains(&name.as_str()) || name == "server" {
                return Err(format!("choices: the placeholder {{{name}}} is taken"));
            }
            if all.is_empty() || all.len() as u64 > MAX_ALTERNATIVES {
                return Err(format!("choices.{name}: it needs 1 to {MAX_ALTERNATIVES} alternatives"));
            }
            let is_inside = |other: &&String| all.iter().any(|value| mentions(&value.to_string(), other));
            if let Some(other) = self.choices.keys().find(is_inside) {
                return Err(format!("choices.{name}: an alternative cannot contain the choice {{{other}}}"));
            }
        }
        Ok(())
    }

    /// What distinguishes this run from others of its file.
    pub(super) fn choices_in_words(&self) -> Vec<String> {
        self.in_words(&mut self.chosen.iter())
    }

    /// All that a seed can choose with this workload.
    pub(super) fn alternatives_in_words(&self) -> Vec<String> {
        let all = self.choices.iter().flat_map(|(name, all)| all.iter().map(move |value| (name, value)));
        self.in_words(&mut all.filter(|(name, value)| **value != self.choices[*name][0]))
    }

    fn in_words(&self, values: &mut dyn Iterator<Item = (&String, &Alternative)>) -> Vec<String> {
        let workload = self.workload.name.iter().map(|name| format!("the workload {name}"));
        let values = values.map(|(name, value)| format!("{name} = {}", serde_json::json!(value)));
        let optional = self.operation.iter().filter(|operation| operation.optional);
        let operations = optional.map(|operation| format!("the operation {}", operation.title()));
        workload.chain(values).chain(operations).collect()
    }
}

impl Cluster {
    pub(crate) fn changed(&self, change: impl FnOnce(&mut Description)) -> Self {
        let mut description = Description::clone(&self.0);
        change(&mut description);
        Self(Arc::new(description))
    }

    /// The settings of one seed. Nothing is drawn for a file without choices.
    pub(super) fn draw_choices(&self, choice: &mut Choice) -> Self {
        self.changed(|cluster| {
            cluster.operation.retain(|operation| !operation.optional || choice.below(2) == 0);
            for (name, all) in &self.0.choices {
                let value = choice.pick(all);
                if *value != all[0] && cluster.uses_choice(name) {
                    cluster.chosen.insert(name.clone(), value.clone());
                }
            }
        })
    }

    /// For shrinking: the same settings, each time with one choice taken back.
    pub(crate) fn simpler(&self) -> Vec<Self> {
        let Description { chosen, operation, workload, .. } = &*self.0;
        let mut all = Vec::new();
        for place in (0..operation.len()).filter(|place| operation[*place].optional) {
            all.push(self.changed(|cluster| drop(cluster.operation.remove(place))));
        }
        all.extend(chosen.keys().map(|name| self.changed(|cluster| drop(cluster.chosen.remove(name)))));
        if workload.operations().contains(&Operation::Delete) {
            all.push(self.changed(|cluster| cluster.workload.switch_off(Operation::Delete)));
        }
        all
    }
}
