//! Combines today's cluster file with what the seed of a tape has chosen.

use serde_json::Value;

use super::{Cluster, Description, FirstStarts, Operation, Start, Workload};

impl Cluster {
    /// These settings of a file, as the run of `tape` would have them.
    pub(crate) fn as_in(&self, tape: &Description) -> Self {
        self.changed(|today| {
            for (name, all) in &self.0.choices {
                let Some(earlier) = tape.choices.get(name) else { continue };
                let taken = tape.chosen.get(name).unwrap_or(&earlier[0]);
                // An alternative that was edited has kept its place.
                let edited =
                    || all.get(earlier.iter().position(|value| value == taken)?).filter(|it| !earlier.contains(it));
                let value = all.iter().find(|value| *value == taken).or_else(edited);
                today.chosen.extend(value.filter(|value| **value != all[0]).map(|value| (name.clone(), value.clone())));
            }
            today.operation.retain(|one| !one.optional || tape.operation.iter().any(|it| it.title() == one.title()));
            today.start = match (tape.start, today.first_starts) {
                _ if !today.waits_until_ready() => Start::Timed,
                (_, Some(FirstStarts::All)) | (Start::First, None | Some(FirstStarts::Some)) => Start::First,
                _ => Start::Saved,
            };
            // A dense run may choose one processor.
            today.cpus = today.cpus.or(tape.cpus.filter(|cpus| *cpus == 1));
            (today.timer_slack, today.read_time, today.begins_after) =
                (tape.timer_slack, tape.read_time, tape.begins_after);
            today.workload.keep_choices_of(&tape.workload);
        })
    }
}

impl Workload {
    /// Takes over what a dense run chooses, as far as the file leaves that open.
    fn keep_choices_of(&mut self, tape: &Self) {
        self.clients = self.clients.or(tape.clients);
        if self.calls().is_some() {
            self.keys = self.keys.min(tape.keys);
        } else {
            self.hot_keys = self.hot_keys.or(tape.hot_keys.map(|hot| hot.min(self.keys)));
            self.read_percent = self.read_percent.or(tape.read_percent);
        }
        if let Some(most) = self.most_value_bytes {
            self.value_bytes = tape.value_bytes.clamp(self.value_bytes, most);
        }
        for operation in [Operation::Cas, Operation::Delete] {
            if self.operations().contains(&operation) && !tape.operations().contains(&operation) {
                self.switch_off(operation);
            }
        }
    }
}

impl Description {
    /// True if both have the same values for the keys of a cluster file, and for what a seed chooses.
    pub(crate) fn has_settings_of(&self, other: &Self) -> bool {
        let settings = |cluster: &Self| {
            let mut all = serde_json::to_value(cluster).expect("settings are plain data");
            ["dir", "origin", "programs", "path"].into_iter().for_each(|key| all[key] = Value::Null);
            all
        };
        settings(self) == settings(other)
    }

    /// True if both draw their faults alike.
    pub(crate) fn has_plans_of(&self, other: &Self) -> bool {
        let keys = |it: &Self| serde_json::json!([it.nodes, it.machines(), it.timeout, it.faults, it.without]);
        keys(self) == keys(other)
    }
}
