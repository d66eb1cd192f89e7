//! Keeps the folders of the user's machine out of failures, and out of the files that people share.
//!
//! Such a path names the user, and differs from checkout to checkout. It becomes relative to the working folder, so a
//! command that has it still works there. The home folder becomes `~`, unless the working folder is inside it.

use std::cmp::Reverse;
use std::env;
use std::path::{MAIN_SEPARATOR, Path, PathBuf};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use super::escaping::escaped;
use super::{Scope, sort_by_key};

/// In the settings of a tape of real servers, these stand for the folder of the project and for the home folder.
pub const PROJECT: &str = "{project folder}";
pub const HOME: &str = "{home folder}";

/// A path in a text begins after one of these, or at the start.
const BEFORE_PATH: [&str; 14] = [" ", "\t", "\"", "'", "`", "=", ",", "@", "(", "[", "<", "{", "file://", "file:"];
const AFTER_PATH: [char; 11] = [' ', '\t', '"', '\'', '`', ':', ',', ')', ']', '>', '}'];

struct Folder {
    /// The absolute path, in one of the ways in which files spell it.
    path: String,
    /// If it ends with a slash, it also replaces the one after the folder.
    short: String,
    /// True for a folder such as `/app` or `/var/lib`. A URL or a simulated file may begin in the same way.
    is_common: bool,
}

/// The longest comes first.
struct Folders(Vec<Folder>);

fn folders() -> MutexGuard<'static, Folders> {
    static ALL: LazyLock<Mutex<Folders>> = LazyLock::new(|| {
        let here = env::current_dir().unwrap_or_default();
        let mut all = Folders::around(&here, &project(), home().as_deref());
        // The shell may have reached the folder through a link. Cargo runs a test below that folder.
        let typed = env::var_os("PWD").map(PathBuf::from).unwrap_or_default();
        let real = typed.canonicalize().ok();
        if let Some(above) = here.ancestors().position(|folder| Some(folder) == real.as_deref()) {
            all.add(&typed, &way_up(above), false);
        }
        Mutex::new(all)
    });
    ALL.lock().unwrap_or_else(PoisonError::into_inner)
}

fn way_up(levels: usize) -> String {
    if levels == 0 { "./".to_owned() } else { "../".repeat(levels) }
}

/// True for the root, and for a folder directly in it.
pub fn is_at_top(folder: &Path) -> bool {
    folder.ancestors().nth(2).is_none()
}

impl Folders {
    fn around(here: &Path, project: &Path, home: Option<&Path>) -> Self {
        let mut all = Self(Vec::new());
        let real_home = home.and_then(|home| home.canonicalize().ok());
        for (above, folder) in here.ancestors().enumerate() {
            let is_own = folder.starts_with(project) || [home, real_home.as_deref()].contains(&Some(folder));
            if is_own || !is_at_top(folder) {
                all.add(folder, &way_up(above), !is_own);
            }
        }
        home.into_iter().chain(real_home.as_deref()).for_each(|home| all.add(home, "~/", false));
        all
    }

    fn add(&mut self, folder: &Path, short: &str, is_common: bool) {
        let Some(plain) = folder.to_str().filter(|_| folder.is_absolute() && folder.parent().is_some()) else { return };
        let plain = plain.trim_end_matches('/');
        let in_json = plain.replace('\\', "\\\\").replace('"', "\\\"");
        let in_shell = plain.replace('\'', "'\\''");
        for path in [plain.to_owned(), escaped(plain), in_json, in_shell.replace('\\', "\\\\"), in_shell] {
            if self.0.iter().all(|known| known.path != path) {
                self.0.push(Folder { path, short: short.to_owned(), is_common: is_common || is_at_top(folder) });
            }
        }
        sort_by_key(&mut self.0, |folder| Reverse(folder.path.len()));
    }

    /// `text` with `mark`, or else with the short form, in the place of each folder.
    fn replace(&self, text: &str, mark: Option<&str>) -> String {
        let mut text = text.to_owned();
        for folder in &self.0 {
            if text.contains(&folder.path) {
                text = folder.replace(&text, mark.unwrap_or(&folder.short));
            }
        }
        text
    }
}

impl Folder {
    fn replace(&self, text: &str, short: &str) -> String {
        let (mut done, mut rest) = (String::with_capacity(text.len()), text);
        while let Some((before, after)) = rest.split_once(&self.path) {
            done += before;
            let is_meant = self.is_between(&done, after);
            done += if is_meant { short } else { &self.path };
            rest = after.strip_prefix('/').filter(|_| is_meant && short.ends_with('/')).unwrap_or(after);
        }
        done + rest
    }

    /// False if its path is only a part of another between these texts.
    fn is_between(&self, before: &str, after: &str) -> bool {
        let is_of_name = |one: char| one.is_alphanumeric() || "._-~".contains(one);
        let name_in = |text: &str| text.split(|one| !is_of_name(one)).next().unwrap_or_default().to_owned();
        // An option such as `-I`, or the `\n` of JSON, may stand directly before a path.
        let word = before.rsplit(|one| !is_of_name(one) && one != '/').next().unwrap_or_default();
        let is_inside = word.ends_with(['.', '~']) || word.contains('/') && !word.ends_with('/');
        // A full stop may end the sentence.
        let is_whole = !is_inside && name_in(after).trim_end_matches('.').is_empty();
        let exists = |below| Path::new(&self.path).join(name_in(below)).exists();
        is_whole && (!self.is_common || after.strip_prefix('/').is_none_or(exists))
    }
}

/// The root of the checkout that has `path`, if it is under version control.
pub fn checkout_of(path: &Path) -> Option<&Path> {
    path.ancestors().find(|folder| [".git", ".hg", ".jj"].iter().any(|name| folder.join(name).exists()))
}

/// The checkout around the working folder, or else that folder itself.
pub fn project() -> PathBuf {
    let here = env::current_dir().unwrap_or_default();
    checkout_of(&here).unwrap_or(&here).to_owned()
}

/// The user's home folder.
pub fn home() -> Option<PathBuf> {
    env::var_os(if cfg!(windows) { "USERPROFILE" } else { "HOME" }).map(PathBuf::from).filter(|it| it.is_absolute())
}

/// The absolute `path` as seen from the [`project`], if they share more than the root. Stored files have this form,
/// since a later command may run in another folder. If the way leads into the home folder, it begins with `~`.
pub fn from_project(path: &Path) -> PathBuf {
    let project = project();
    if let Some(below) = home().filter(|home| !project.starts_with(home)).and_then(|home| path.strip_prefix(home).ok())
    {
        return Path::new("~").join(below);
    }
    let mut shared = project.ancestors().enumerate().filter(|(_, folder)| folder.parent().is_some());
    let relative =
        shared.find_map(|(up, folder)| Some(Path::new(&"../".repeat(up)).join(path.strip_prefix(folder).ok()?)));
    relative.unwrap_or_else(|| path.to_owned())
}

/// Undoes [`from_project`].
pub fn in_project(stored: &str) -> PathBuf {
    let in_home = Path::new(stored).strip_prefix("~").ok().zip(home()).map(|(below, home)| home.join(below));
    in_home.unwrap_or_else(|| project().join(stored))
}

/// From now on, [`hide`] shows the paths in this folder relative to it, unless it knows another way to them.
pub fn add_project(folder: &Path) {
    let mut all = folders();
    if all.0.iter().all(|known| !folder.starts_with(&known.path)) {
        all.add(folder, "./", false);
    }
}

/// `text` without the absolute paths of the user's folders. It may be JSON or HTML.
pub fn hide(text: &str) -> String {
    // Real servers may print millions of lines.
    if !text.contains(MAIN_SEPARATOR) {
        return text.to_owned();
    }
    let _outside = Scope::outside();
    folders().replace(text, None)
}

/// `text` with `name` in the place of one `folder`. It may be JSON.
pub fn replace_folder(text: &str, folder: &Path, name: &str) -> String {
    let mut only = Folders(Vec::new());
    only.add(folder, name, false);
    only.replace(text, None)
}

/// `text` with `#` in the place of each path in the user's folders.
pub(crate) fn without_private_paths(text: &str) -> String {
    let _outside = Scope::outside();
    let marked = folders().replace(text, Some("\0"));
    let mut parts = marked.split('\0');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |plain, part| plain + "#" + part.trim_start_matches(|one| !AFTER_PATH.contains(&one)))
}

/// `text` with `#` in the place of each absolute path, and of each one that [`hide`] may have written.
pub fn without_paths(text: &str) -> String {
    let (mut plain, mut rest) = (String::new(), text);
    while let Some(first) = rest.chars().next() {
        let may_begin = plain.is_empty() || BEFORE_PATH.iter().any(|text| plain.ends_with(text));
        let is_absolute = rest.starts_with('/') && !rest.starts_with("//") && may_begin;
        // These may also follow a colon or an option, as in `-I./include`.
        if is_absolute || ["./", "../", "~/"].iter().any(|start| rest.starts_with(start)) && !plain.ends_with('.') {
            plain.push('#');
            rest = rest.trim_start_matches(|one| !AFTER_PATH.contains(&one));
        } else {
            plain.push(first);
            rest = &rest[first.len_utf8()..];
        }
    }
    plain
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    fn hidden(here: &str, project: &str, text: &str) -> String {
        Folders::around(here.as_ref(), project.as_ref(), Some("/home/o'neil".as_ref())).replace(text, None)
    }

    #[test]
    fn a_private_path_becomes_relative_to_the_working_folder() {
        for (text, expected) in [
            ("open /srv/my kv/deploy/a.conf: no", "open ./a.conf: no"),
            ("\\n/srv/my kv/src/log.c:7 in /srv/my kv.", "\\n../src/log.c:7 in ../."),
            ("-I/srv/my kv/include file:///home/o'neil/a", "-I../include file://~/a"),
            ("--out '/home/o'\\''neil/out'", "--out '~/out'"),
        ] {
            assert_eq!(hidden("/srv/my kv/deploy", "/srv/my kv", text), expected);
        }
        assert_eq!(hidden("/home/o'neil/kv", "/home/o'neil/kv", "/home/o'neil/.cargo/bin"), "../.cargo/bin");
    }

    #[test]
    fn what_only_looks_like_a_private_path_stays() {
        for text in ["/srv/kv2/a /srv/kv.old", "/mnt/srv/kv/a", "/srv/other"] {
            assert_eq!(hidden("/srv/kv", "/srv/kv", text), text);
        }
        assert_eq!(hidden("/usr", "/usr", "GET /usr/k1 by /usr/bin/curl"), "GET /usr/k1 by ./bin/curl");
        assert_eq!(hidden("/var/tmp/kv", "/var/tmp/kv", "/var/tmp/only-simulated"), "/var/tmp/only-simulated");
    }

    #[test]
    fn each_form_of_a_path_is_removed() {
        assert_eq!(without_paths("/a/b: read/write of \"../c\" (~/d) at ./e"), "#: read/write of \"#\" (#) at #");
        for folder in ["/srv/kv", ".", "..", "~"] {
            let text = format!("[{folder}/a.c:7] <{folder}/b> file://{folder}/c http://n1/k and so on.../");
            assert_eq!(without_paths(&text), "[#:7] <#> file://# http://n1/k and so on.../");
        }
    }
}
