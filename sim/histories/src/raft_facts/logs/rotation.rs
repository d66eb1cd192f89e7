//! Finds the files that are parts of one log, because a program has rotated them or has been restarted.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::path::Path;
use std::sync::LazyLock;

use regex_lite::Regex;

use super::files::{File, Log};
use super::prefixes::is_of_container;
use super::words::letters;
use sim_engine::base::sorting;

/// A date, perhaps with a time, or a Unix time. `exact` has the seconds.
static STAMP: LazyLock<Regex> = LazyLock::new(|| {
    const DATE: &str = r"20\d\d-?[01]\d-?[0-3]\d(?:[-T_]?\d\d(?:[-:.]?\d\d(?<exact>[-:.]?\d\d(?:\.\d+)?)?)?)?";
    const UNIX: &str = r"(?<unix>(?:1[5-9]|2\d)\d{8}(?:\d{3}){0,3})\b";
    Regex::new(&format!(r"(?:[-._]|\b)(?:{UNIX}|{DATE})")).expect("the pattern is valid")
});

/// The folder of a file with its separator, and the name without `.gz`.
fn split(path: &str) -> (&str, &str) {
    let path = path.strip_suffix(".gz").unwrap_or(path);
    path.split_at(path.rfind(['/', '\\']).map_or(0, |place| place + 1))
}

/// The name of a file with a time in it.
struct Stamped {
    /// The path without the time.
    plain: String,
    /// The path without the time and a number after it, as logback and log4j add it, and that number.
    counted: Option<(String, u64)>,
    stamp: String,
    /// True if the time has seconds. Then it may be the start of one of several servers.
    is_exact: bool,
}

impl Stamped {
    fn of(path: &str) -> Option<Self> {
        let (folder, name) = split(path);
        let found = STAMP.captures(name)?;
        let stamp = found.get(0)?;
        let (start, end) = ([folder, &name[..stamp.start()]].concat(), &name[stamp.end()..]);
        let counted = end.strip_prefix(['.', '-']).and_then(|end| {
            let (number, end) = end.split_at(end.find('.').unwrap_or(end.len()));
            Some(([&start, end].concat(), number.parse().ok()?))
        });
        let is_exact = found.name("exact").or(found.name("unix")).is_some();
        Some(Self { plain: start + end, counted, stamp: stamp.as_str().to_owned(), is_exact })
    }
}

/// The folder of the container and the number of its restarts, if `path` is one of the kubelet's files. Those are
/// `NAMESPACE_POD_UID/CONTAINER/0.log` and so on. A copy elsewhere still has the lines of the container runtime.
fn of_kubelet(path: &Path) -> Option<(String, u64)> {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let restarts = path.file_name()?.to_str()?.strip_suffix(".log")?.parse().ok()?;
    let container = path.parent()?;
    let is_pod =
        |name: &str| name.split('_').count() == 3 && name.rsplit('_').next().is_some_and(|uid| uid.len() >= 32);
    let has_lines_of_runtime = || {
        let mut start = Vec::new();
        // Reading from a pipe would take its lines away.
        let is_read =
            path.is_file() && std::fs::File::open(&path).and_then(|it| it.take(64).read_to_end(&mut start)).is_ok();
        is_read && is_of_container(&String::from_utf8_lossy(&start))
    };
    let pod = container.parent().and_then(Path::file_name).and_then(|name| name.to_str());
    (pod.is_some_and(is_pod) || has_lines_of_runtime()).then(|| (container.to_string_lossy().into_owned(), restarts))
}

/// The place of a file among those with the same newest part.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Age {
    /// The time in its name, and the number after that.
    Stamped(String, u64),
    /// Numbers fall towards the newest part, so this is their complement.
    Numbered(u32),
    Newest,
}

/// The paths of all files.
#[derive(Default)]
struct Paths {
    all: BTreeSet<String>,
    /// The paths without their times, by the letters of their files' names.
    alike: BTreeMap<String, BTreeSet<String>>,
}

impl Paths {
    fn add(&mut self, path: &str) {
        let (folder, name) = split(path);
        let plain = Stamped::of(path).map_or_else(|| [folder, name].concat(), |stamped| stamped.plain);
        self.all.insert([folder, name].concat());
        self.alike.entry(letters(split(&plain).1)).or_default().insert(plain);
    }

    /// The path of the newest part of the log that `path` is in. That file need not exist.
    fn newest_part(&self, path: &str) -> (String, Age) {
        let whole = <[&str; 2]>::from(split(path)).concat();
        if let Some(Stamped { plain, counted, stamp, is_exact }) = Stamped::of(path) {
            if let Some((newest, number)) = counted.filter(|(newest, _)| self.all.contains(newest)) {
                return (newest, Age::Stamped(stamp, number));
            }
            // If other servers have files with such names, it is not the time that tells servers apart.
            let has_peers = self.alike.get(&letters(split(&plain).1)).is_some_and(|alike| alike.len() > 1);
            if !is_exact || has_peers || self.all.contains(&plain) {
                return (plain, Age::Stamped(stamp, 0));
            }
        }
        let numbered = whole.rsplit_once('.').filter(|(newest, _)| self.all.contains(*newest));
        let numbered =
            numbered.and_then(|(newest, end)| Some((newest.to_owned(), Age::Numbered(!end.parse::<u32>().ok()?))));
        numbered.unwrap_or((whole, Age::Newest))
    }
}

pub(super) fn joined(files: Vec<File>) -> Vec<Log> {
    let mut paths = Paths::default();
    let path_of = |file: &File| file.path.to_string_lossy().into_owned();
    files.iter().for_each(|file| paths.add(&path_of(file)));
    let (mut places, mut logs) = (BTreeMap::new(), Vec::new());
    for file in files {
        let (newest, age) = paths.newest_part(&path_of(&file));
        let (log, restarts) = of_kubelet(Path::new(&newest)).unwrap_or((newest, 0));
        let place = *places.entry(log).or_insert(logs.len());
        logs.resize_with(logs.len().max(place + 1), Vec::new);
        logs[place].push(((restarts, age, !file.name.ends_with(".gz")), file));
    }
    let sorted = |mut parts: Vec<((u64, Age, bool), File)>| {
        sorting::sort_by_key(&mut parts, |(rank, _)| rank.clone());
        Log { parts: parts.into_iter().map(|(_, file)| file).collect() }
    };
    logs.into_iter().map(sorted).collect()
}

/// Two of `paths` that may be parts of one log, in a form that [`joined`] does not know. They are in one folder, and
/// their names differ only in numbers or in words such as `old`. Servers have such names too, so that is not enough.
pub(super) fn perhaps_one_log<'a>(paths: &[&'a str]) -> Option<[&'a str; 2]> {
    const OF_PARTS: [&str; 8] = ["old", "bak", "prev", "previous", "current", "rcurrent", "r", "t"];
    let stem = |name: &str| -> String {
        let words = name.split(|c: char| !c.is_alphabetic()).map(letters).enumerate();
        words.filter(|(place, word)| *place == 0 || !OF_PARTS.contains(&word.as_str())).map(|(_, word)| word).collect()
    };
    let mut folders: BTreeMap<&str, usize> = BTreeMap::new();
    paths.iter().for_each(|path| *folders.entry(split(path).1).or_default() += 1);
    let plain = |path: &str| Stamped::of(path).map(|stamped| stamped.plain);
    let looks_rotated = |path: &str, other: &str| {
        let (name, other_name) = (split(path).1, split(other).1);
        let number = |name: &str| name.split(".log").next().unwrap_or(name).replace(|c: char| !c.is_ascii_digit(), "");
        let is_newest = number(name).is_empty() && (name.contains(".log") || other_name.starts_with(name));
        let differ_after_name = name.contains(".log") && number(name) == number(other_name);
        let differ_in_time = plain(path).is_some_and(|own| Some(own) == plain(other));
        let is_in_other_folders = folders[name] > 1;
        is_newest || differ_after_name || differ_in_time || is_in_other_folders
    };
    let mut previous = BTreeMap::new();
    paths.iter().find_map(|&path| {
        let (folder, name) = split(path);
        let other = previous.insert((folder, stem(name)), path)?;
        (looks_rotated(path, other) || looks_rotated(other, path)).then_some([other, path])
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotated_parts_are_one_log_from_the_oldest_on() {
        for (names, logs) in [
            ("a.log a.log.1 a.log.10.gz a.log.2.gz b.log", "a.log.10.gz a.log.2.gz a.log.1 a.log; b.log"),
            ("a.log a.log.gz a.log-20270104 a.log-20261231.gz", "a.log-20261231.gz a.log-20270104 a.log.gz a.log"),
            ("a.log a-2027-01-04T10-00-00.000.log", "a-2027-01-04T10-00-00.000.log a.log"),
            ("0.log 0.log.20270104-120000.gz", "0.log.20270104-120000.gz 0.log"),
            ("node.1 node.2 a-20270105.log a-20270104.log", "node.1; node.2; a-20270104.log a-20270105.log"),
            ("x-20270104/a.log x/a.log", "x-20270104/a.log; x/a.log"),
            ("a.log a.2027-01-04.10.log a.2027-01-04.9.log", "a.2027-01-04.9.log a.2027-01-04.10.log a.log"),
            ("a.log a-1799064000123456789.log", "a-1799064000123456789.log a.log"),
            ("a-1799064000.log a-1799064001.log", "a-1799064000.log; a-1799064001.log"),
            ("a1-1799064000 a1-1799064001 a2-1799064000", "a1-1799064000 a1-1799064001; a2-1799064000"),
        ] {
            let all = joined(names.split(' ').map(|name| File::new(name.into(), false)).collect());
            let shown = |log: &Log| log.parts.iter().map(|file| &*file.name).collect::<Vec<_>>().join(" ");
            assert_eq!(all.iter().map(shown).collect::<Vec<_>>().join("; "), logs);
        }
    }

    #[test]
    fn numbers_alone_make_no_files_parts_of_one_log() {
        let is_doubtful = |names: &str| perhaps_one_log(&names.split(' ').collect::<Vec<_>>()).is_some();
        for names in ["1.log 2.log", "node.1 node.2", "a/n1.log a/n2.log b/n3.log", "a/raft.log b/raft.log", "a b r t"]
        {
            assert!(!is_doubtful(names), "{names}");
        }
        for names in
            ["a.log a.1.log", "n1.log n1.log.old", "a.log.1 a.log.2", "a/0 a/1 b/1", "a-1799064000 a-1799064001"]
        {
            assert!(is_doubtful(names), "{names}");
        }
    }
}
