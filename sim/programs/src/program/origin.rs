//! Where tasks, sockets and open files were made, for reports that name them.

use std::panic::Location;

use sim_engine::base::checker_names::{MAIN_TASK, RUN_OF_PROGRAM};
use sim_engine::base::panics::on_any_machine;
use sim_engine::base::sorting::sort_by_key;
use sim_engine::base::{Names, static_name};

/// The call that spawned a task. `None` for the first task of a node, which runs [`Program::run`](super::Program::run).
pub(super) type Origin = Option<&'static Location<'static>>;

/// The words for tasks in a [`Census`].
pub(super) const TASKS: &str = "tasks spawned";

/// Describes tasks by their origins: one entry for each line of source code, sorted by file and line. The calls of a
/// workload come last. They are spawned in this crate, so their line would tell a user nothing.
pub(super) fn describe(origins: &[Origin]) -> Vec<String> {
    let mut others = origins.to_vec();
    others.retain(|origin| origin.is_none_or(|at| at.file() != super::clients::FILE));
    let mut entries = describe_for_signature(&others);
    match origins.len() - others.len() {
        0 => {}
        1 => entries.push("a call of the workload".to_owned()),
        calls => entries.push(format!("{calls} calls of the workload")),
    }
    entries
}

/// Like [`describe`], with a line for every task, as the signatures in stored tapes have it.
pub(super) fn describe_for_signature(origins: &[Origin]) -> Vec<String> {
    let mut lines: Vec<_> =
        origins.iter().map(|origin| origin.map(|at| (on_any_machine(at.file()), at.line()))).collect();
    sort_by_key(&mut lines, Clone::clone);
    let describe_group = |tasks: &[Option<(String, u32)>]| match (&tasks[0], tasks.len()) {
        (None, _) => if Names::are_in_use() { MAIN_TASK } else { RUN_OF_PROGRAM }.to_owned(),
        (Some((file, line)), 1) => format!("the task spawned at {file}:{line}"),
        (Some((file, line)), count) => format!("{count} tasks spawned at {file}:{line}"),
    };
    lines.chunk_by(PartialEq::eq).map(describe_group).collect()
}

/// How many things of each kind exist, by the call that has made them. A program has few such calls.
#[derive(Clone, Default)]
pub(super) struct Census(Vec<(&'static str, &'static Location<'static>, usize)>);

impl Census {
    /// `things` are words such as `tasks spawned`.
    pub(super) fn count(&mut self, things: &'static str, at: &'static Location<'static>, change: isize) {
        let place = self.0.iter().position(|known| std::ptr::eq(known.1, at) && known.0 == things);
        let place = place.unwrap_or_else(|| {
            self.0.push((things, at, 0));
            self.0.len() - 1
        });
        // tokio reports the end of a blocking task, but not its start.
        self.0[place].2 = self.0[place].2.saturating_add_signed(change);
    }

    /// One entry for each thing.
    pub(super) fn origins(&self) -> Vec<Origin> {
        self.0.iter().flat_map(|(_, at, count)| std::iter::repeat_n(Some(*at), *count)).collect()
    }

    /// Adds the numbers to `sizes`, with one entry for each line of source code.
    pub(super) fn add_to(&self, sizes: &mut Vec<(&'static str, u64)>) {
        for (things, at, count) in &self.0 {
            let name = static_name(&format!("{things} at {}:{}", on_any_machine(at.file()), at.line()));
            match sizes.iter_mut().find(|(known, _)| *known == name) {
                Some((_, sum)) => *sum += *count as u64,
                None => sizes.push((name, *count as u64)),
            }
        }
    }
}
