//! Where the live tasks of a tokio runtime were spawned.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::runtime::Builder;

use super::panics::note_end_of_task;
use crate::program::origin::{Census, TASKS};

#[derive(Clone, Default)]
pub(super) struct LiveTasks(Arc<Mutex<Census>>);

impl LiveTasks {
    /// Counts the tasks of the runtime that `builder` builds, which may be a `worker`.
    pub(super) fn watch(&self, builder: &mut Builder, worker: Option<usize>) {
        let (spawned, ended) = (self.clone(), self.clone());
        builder.on_task_spawn(move |task| {
            spawned.census().count(TASKS, task.spawned_at(), 1);
            worker.inspect(|worker| super::workers::end_spawn(*worker, Some(task.spawned_at())));
        });
        builder.on_task_terminate(move |task| {
            note_end_of_task();
            ended.census().count(TASKS, task.spawned_at(), -1);
        });
    }

    pub(super) fn census(&self) -> MutexGuard<'_, Census> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
