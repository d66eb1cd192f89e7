//! Converts the settings of old tapes when they are read. No other code depends on the version of a tape's machines.

use std::sync::Arc;

use serde::{Deserialize, Deserializer};
use sim::__private::private_paths::{HOME, home};

use super::{Cluster, Date, Description, FileSystemKind, Span};

/// The version of the machine model. It grows when machines behave differently, or a default of cluster files changes.
pub(super) const MODEL: u32 = 8;
/// The first model with today's machines. Later ones have changed only defaults, which [`convert`] restores.
const FIRST_WITH_CURRENT_MACHINES: u32 = 6;

/// The model of a tape that names none.
pub(super) fn first_model() -> u32 {
    1
}

impl<'de> Deserialize<'de> for Cluster {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut cluster = Description::deserialize(deserializer)?;
        cluster.fill_in(HOME, &home().unwrap_or_default());
        convert(&mut cluster);
        Ok(Self(Arc::new(cluster)))
    }
}

/// Turns the defaults of an old model into explicit settings of today's model.
fn convert(cluster: &mut Description) {
    if cluster.model < 2 {
        cluster.kill_after.get_or_insert(Span(10 * cluster.timeout.0));
    }
    if cluster.model < 7 {
        cluster.file_system.get_or_insert(FileSystemKind::Journalling);
        cluster.excuse_aborts.get_or_insert(true);
    }
    if cluster.model < 8 {
        restore_defaults_of_model_7(cluster);
    }
    cluster.has_whole_path = cluster.model < 8;
    cluster.has_outdated_machines = cluster.model < FIRST_WITH_CURRENT_MACHINES;
    cluster.model = cluster.model.max(MODEL);
}

fn restore_defaults_of_model_7(cluster: &mut Description) {
    cluster.date.get_or_insert(Date::USUAL);
    cluster.workload.machines.get_or_insert(0);
}

impl Cluster {
    /// These settings of a file, with which a seed gives the plan that it gave in model 7. A shard stores only seeds.
    pub(crate) fn for_early_shards(&self) -> Self {
        self.changed(|cluster| {
            restore_defaults_of_model_7(cluster);
            cluster.draws_early_plans = true;
        })
    }
}
