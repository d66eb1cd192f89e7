//! Writes the settings of a tape without the paths of the project and of the home folder, and puts those of another
//! machine back in.

use std::path::{Path, PathBuf};

use serde::{Serialize, Serializer, ser};
use serde_json::value::RawValue;
use sim::__private::private_paths::{HOME, PROJECT, checkout_of, home, is_at_top, replace_folder};

use super::{Cluster, Description};
use crate::kernel::WRITABLE;

impl Serialize for Cluster {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut folders = [(home(), HOME), (self.0.project.clone(), PROJECT)];
        // One may be inside the other.
        folders.sort_by_key(|(folder, _)| std::cmp::Reverse(folder.as_ref().map(|it| it.components().count())));
        let mut text = serde_json::to_string_pretty(&self.0).map_err(ser::Error::custom)?;
        for (folder, name) in folders {
            let spellings = folder.into_iter().flat_map(|folder| [folder.canonicalize().ok(), Some(folder)]).flatten();
            text = spellings.filter(|it| !is_simulated(it)).fold(text, |text, it| replace_folder(&text, &it, name));
        }
        RawValue::from_string(text).map_err(ser::Error::custom)?.serialize(serializer)
    }
}

/// In a command, such a path means a folder of the simulated disk.
fn is_simulated(folder: &Path) -> bool {
    WRITABLE.iter().any(|simulated| folder == Path::new(simulated))
}

impl Description {
    /// The folder that [`PROJECT`] stands for. It has the working folder, from which a tape is mostly replayed, and the
    /// `own` folder of the cluster file. If those have nothing in common, it is the checkout of that file, unless
    /// [`HOME`] leads there.
    pub(super) fn project_around(own: &Path) -> Option<PathBuf> {
        let here = std::env::current_dir().unwrap_or_default();
        let shared = own.ancestors().find(|folder| here.starts_with(folder) && folder.parent().is_some());
        let shared =
            shared.filter(|folder| !is_simulated(folder) && (!is_at_top(folder) || [own, &here].contains(folder)));
        let is_at_home = home().is_some_and(|home| home.parent().is_some() && own.starts_with(home));
        shared.or(checkout_of(own).filter(|_| !is_at_home)).map(Path::to_owned)
    }

    /// Puts `folder` in the place of `name`, which is [`PROJECT`] or [`HOME`].
    pub(super) fn fill_in(&mut self, name: &str, folder: &Path) {
        let text = serde_json::to_string(self).expect("settings are plain data");
        if text.contains(name) {
            let folder = serde_json::to_string(&folder.to_string_lossy()).expect("a text");
            let text = text.replace(name, folder[1..folder.len() - 1].trim_end_matches('/'));
            *self = serde_json::from_str(&text).expect("only texts have changed");
        }
    }
}
