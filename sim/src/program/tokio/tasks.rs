//! Where the live tasks of a tokio runtime were spawned.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::runtime::Builder;

use crate::base::panics::tokio_tasks::note_end_of_task;
use crate::program::origin::{Census, TASKS};

#[derive(Clone, Default)]
pub(super) struct LiveTasks(Arc<Mutex<Census>>);

impl LiveTasks {
    /// Counts the tasks of the runtime that `builder` builds.
    pub(super) fn of(builder: &mut Builder) -> Self {
        let tasks = Self::default();
        let (spawned, ended) = (tasks.clone(), tasks.clone());
        builder.on_task_spawn(move |task| spawned.census().count(TASKS, task.spawned_at(), 1));
        builder.on_task_terminate(move |task| {
            note_end_of_task();
            ended.census().count(TASKS, task.spawned_at(), -1);
        });
        tasks
    }

    pub(super) fn census(&self) -> MutexGuard<'_, Census> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
