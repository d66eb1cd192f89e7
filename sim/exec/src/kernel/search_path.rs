//! The folders of the user's `PATH`. A tape has only those in which a run has found a program.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Each folder, and whether it is used. Clones share that knowledge.
#[derive(Clone, Debug, Default)]
pub(crate) struct SearchPath(Vec<(String, Arc<AtomicBool>)>);

impl SearchPath {
    /// Appends the folders of the user's `PATH` that it lacks.
    pub(crate) fn add_users(&mut self) {
        for folder in std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()) {
            if let Some(name) = folder.to_str().filter(|_| folder.is_absolute() && folder.is_dir())
                && self.folders().all(|known| known != name)
            {
                self.0.push((name.to_owned(), Arc::default()));
            }
        }
    }

    pub(crate) fn folders(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(folder, _)| folder.as_str())
    }

    pub(crate) fn folders_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.0.iter_mut().map(|(folder, _)| folder)
    }

    /// No folder counts as used any more.
    pub(crate) fn forget_uses(&mut self) {
        self.0.iter_mut().for_each(|(_, is_used)| *is_used = Arc::default());
    }

    /// The first folder that has a file with this `name`. It counts as used from now on.
    pub(super) fn find(&self, name: &str) -> Option<&str> {
        let (folder, is_used) = self.0.iter().find(|(folder, _)| Path::new(folder).join(name).is_file())?;
        is_used.store(true, Ordering::Relaxed);
        Some(folder)
    }
}

impl Serialize for SearchPath {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let used = self.0.iter().filter(|(_, is_used)| is_used.load(Ordering::Relaxed));
        serializer.collect_seq(used.map(|(folder, _)| folder))
    }
}

impl<'de> Deserialize<'de> for SearchPath {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let folders = Vec::<String>::deserialize(deserializer)?;
        Ok(Self(folders.into_iter().map(|folder| (folder, Arc::new(true.into()))).collect()))
    }
}
