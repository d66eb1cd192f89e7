//! Where the live tasks of a tokio runtime were spawned.

use std::iter::repeat_n;
use std::panic::Location;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::runtime::Builder;

use crate::base::panics::tokio_tasks::note_end_of_task;
use crate::program::origin::Origin;

/// The number of live tasks for each call that spawns some. A program has few such calls.
type Counts = Vec<(&'static Location<'static>, usize)>;

#[derive(Clone, Default)]
pub(super) struct LiveTasks(Arc<Mutex<Counts>>);

impl LiveTasks {
    /// Counts the tasks of the runtime that `builder` builds.
    pub(super) fn of(builder: &mut Builder) -> Self {
        let tasks = Self::default();
        let (spawned, ended) = (tasks.clone(), tasks.clone());
        builder.on_task_spawn(move |task| spawned.count(task.spawned_at(), 1));
        builder.on_task_terminate(move |task| {
            note_end_of_task();
            ended.count(task.spawned_at(), -1);
        });
        tasks
    }

    /// One entry for each task.
    pub(super) fn origins(&self) -> Vec<Origin> {
        self.counts().iter().flat_map(|(at, count)| repeat_n(Some(*at), *count)).collect()
    }

    fn count(&self, at: &'static Location<'static>, change: isize) {
        let mut counts = self.counts();
        let place = counts.iter().position(|(known, _)| std::ptr::eq(*known, at)).unwrap_or_else(|| {
            counts.push((at, 0));
            counts.len() - 1
        });
        // tokio reports the end of a blocking task, but not its start.
        counts[place].1 = counts[place].1.saturating_add_signed(change);
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
