//! A folder that processes see at another path than its real one.
//!
//! The paths of a checkout change a run: programs look at each of their folders, and have them on their stacks. So the
//! processes of a tape see their checkout where it was when the tape was made.

use std::path::Path;

use super::is_below;

/// Both paths are absolute, and do not end with a slash. By default, nothing has moved.
#[derive(Clone, Debug, Default)]
pub(crate) struct Moved {
    pub(crate) seen: String,
    pub(crate) real: String,
}

impl Moved {
    /// What follows the folder in a `path` that processes see. `None` for a path outside it.
    fn rest<'a>(&self, path: &'a str) -> Option<&'a str> {
        // One checkout may be inside the other, and its programs may know their real paths.
        let is_real = is_below(&self.real, &self.seen) && is_below(path, &self.real);
        (is_below(path, &self.seen) && !is_real).then(|| &path[self.seen.len()..])
    }

    /// Where the file is that processes see at `path`.
    pub(crate) fn real(&self, path: &str) -> String {
        match self.rest(path) {
            Some(rest) => self.real.clone() + rest,
            // The folders on the way must exist.
            None if is_below(&self.seen, path) && !Path::new(path).exists() => "/".to_owned(),
            None => path.to_owned(),
        }
    }

    /// Where processes see the file at the real `path`.
    pub(crate) fn seen(&self, path: &str) -> String {
        if is_below(path, &self.real) { self.seen.clone() + &path[self.real.len()..] } else { path.to_owned() }
    }

    /// What the real `execve` gets for `path`. It has the same length, and may be relative to the real folder.
    pub(super) fn to_execute(&self, path: &str) -> String {
        self.rest(path).map_or(path.to_owned(), |rest| format!("{:/<1$}{rest}", ".", self.seen.len()))
    }
}
