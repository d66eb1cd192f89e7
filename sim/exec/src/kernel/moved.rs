//! A folder that processes see at another path than its real one.
//!
//! Paths change a run: programs look at each of their folders, and have them on their stacks. So processes see the
//! folder of the cluster file at one fixed path.

use std::path::Path;

use sim::__private::private_paths::hide;

use super::is_below;

/// Each folder above it stands for the real one, so that programs find what is beside their own folder. The first name
/// is as long as the relative path that leads there: see [`Moved::to_execute`].
const FIXED: &str = "/simulated-folder/up/up/up/up/up/dir";

/// By default, nothing has moved.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Moved {
    /// Both paths are absolute, and do not end with a slash.
    pub(crate) seen: String,
    pub(crate) real: String,
    /// How many of the folders above belong to the project. Processes get their paths in that form too.
    own_above: usize,
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

impl Moved {
    /// The folder `real` at the fixed path.
    pub(crate) fn fixed(real: &str, own_above: usize) -> Self {
        Self { seen: FIXED.to_owned(), real: real.to_owned(), own_above }
    }

    /// The seen and the real path of each folder that has moved, the innermost first. The root is the empty path.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        let first = (self.seen.as_str(), self.real.trim_end_matches('/'));
        let all = std::iter::successors(Some(first), |(seen, real)| Some((parent(seen), parent(real))));
        all.take_while(|(seen, _)| !seen.is_empty())
    }

    /// For a `path` that processes see in a moved folder: how far above the innermost that folder is, its real path,
    /// and the rest of `path`.
    fn split<'a>(&'a self, path: &'a str) -> Option<(usize, &'a str, &'a str)> {
        let (above, (seen, real)) = self.pairs().enumerate().find(|(_, (seen, _))| is_below(path, seen))?;
        Some((above, real, &path[seen.len()..]))
    }

    /// Where the file is that processes see at `path`.
    pub(crate) fn real(&self, path: &str) -> String {
        match self.split(path) {
            Some((_, "", "")) => "/".to_owned(),
            Some((_, real, rest)) => [real, rest].concat(),
            // The folders on the way must exist.
            None if is_below(&self.seen, path) && !Path::new(path).exists() => "/".to_owned(),
            None => path.to_owned(),
        }
    }

    /// Where processes see the file at the real `path`.
    pub(crate) fn seen(&self, path: &str) -> String {
        let mut own = self.pairs().take(self.own_above + 1);
        let found = own.find(|(_, real)| !real.is_empty() && is_below(path, real));
        found.map_or_else(|| path.to_owned(), |(seen, real)| [seen, &path[real.len()..]].concat())
    }

    /// A text of a process for people, whose paths lead to the real files from the working folder.
    pub(crate) fn shown(&self, text: String) -> String {
        hide(&match self.pairs().last() {
            Some((top, _)) if text.contains(top) => {
                self.pairs().fold(text, |text, (seen, real)| text.replace(seen, real))
            }
            _ => text,
        })
    }

    /// What the real `execve` gets for `path`. It has the same length, and may be relative to the real folder.
    pub(super) fn to_execute(&self, path: &str) -> String {
        let Some((above, _, rest)) = self.split(path) else { return path.to_owned() };
        let relative = if above == 0 { ".".to_owned() } else { vec![".."; above].join("/") };
        format!("{relative:/<0$}{rest}", path.len() - rest.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_folder_above_the_fixed_one_leads_to_the_real_one() {
        let moved = Moved::fixed("/home/me/kv/deploy", 1);
        let server = moved.seen("/home/me/kv/bin/server");
        assert_eq!(server, parent(FIXED).to_owned() + "/bin/server");
        assert_eq!(moved.real(&server), "/home/me/kv/bin/server");
        assert_eq!(moved.shown(format!("in {server}:7")), "in /home/me/kv/bin/server:7");
        assert_eq!(moved.seen("/home/me/other"), "/home/me/other");
        for (seen, _) in moved.pairs() {
            assert_eq!(moved.to_execute(&format!("{seen}/a")).len(), seen.len() + 2);
        }
    }
}
