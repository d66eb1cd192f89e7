//! Finds the files that are parts of one log, because a program has rotated them or has been restarted.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex_lite::Regex;

use super::files::{File, Log};
use super::prefixes::is_of_container;
use super::words::letters;
use crate::workload::TextStream;
use sim_engine::base::sorting;

/// A date, perhaps with a time, or a Unix time, perhaps after a date. `exact` has the seconds.
static STAMP: LazyLock<Regex> = LazyLock::new(|| {
    const DATE: &str = r"20\d\d-?[01]\d-?[0-3]\d";
    const TIME: &str = r"[-T_]?\d\d(?:[-:.]?\d\d(?<exact>[-:.]?\d\d(?:\.\d+)?Z?)?)?";
    const UNIX: &str = r"(?<unix>(?:1[5-9]|2\d)\d{8}(?:\d{3}){0,3})\b";
    Regex::new(&format!(r"(?:[-._]|\b)(?:(?:{DATE}[-._])?{UNIX}|{DATE}(?:{TIME})?)")).expect("the pattern is valid")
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

/// The number of a container's restarts, if the kubelet gives such a `name` to its files: `0.log`, `1.log` and so on.
fn restarts_in(name: &str) -> Option<u64> {
    name.strip_suffix(".log")?.parse().ok()
}

/// The same for all the ways to spell the folder of `path`. The file need not exist.
fn real_folder(path: &str) -> PathBuf {
    let folder = Path::new(".").join(split(path).0);
    folder.canonicalize().unwrap_or(folder)
}

/// True for the kubelet's folder `NAMESPACE_POD_UID/CONTAINER`.
fn is_in_pod(folder: &Path) -> bool {
    let pod = folder.parent().and_then(Path::file_name).and_then(|name| name.to_str());
    pod.is_some_and(|name| name.split('_').count() == 3 && name.rsplit('_').next().is_some_and(|uid| uid.len() >= 32))
}

/// A copy of the kubelet's file in another folder still has the lines of the container runtime.
fn has_lines_of_runtime(path: &Path) -> bool {
    let read_start = || TextStream::of(Box::new(std::fs::File::open(path)?)).map(|text| text.start);
    // Reading from a pipe would take its lines away.
    path.is_file() && read_start().is_ok_and(|start| is_of_container(&String::from_utf8_lossy(&start)))
}

/// The time in TAI64N, if svlogd, multilog or s6-log gives such a `name` to an older part of the file `current`.
fn stamp_of_svlogd(name: &str) -> Option<&str> {
    let (stamp, _state) = name.strip_prefix('@')?.split_once('.')?;
    (stamp.len() == 24 && stamp.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(stamp)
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
        let (folder, name) = split(path);
        let whole = [folder, name].concat();
        if let Some(stamp) = stamp_of_svlogd(name) {
            return ([folder, "current"].concat(), Age::Stamped(stamp.to_owned(), 0));
        }
        if let Some(Stamped { plain, counted, stamp, is_exact }) = Stamped::of(path) {
            if let Some((newest, number)) = counted.filter(|(newest, _)| self.all.contains(newest)) {
                return (newest, Age::Stamped(stamp, number));
            }
            // If other servers have files with such names, it is not the time that tells servers apart.
            let has_peers = self.alike.get(&letters(split(&plain).1)).is_some_and(|alike| alike.len() > 1);
            let is_like_kubelet = restarts_in(split(&plain).1).is_some() && whole.starts_with(&plain);
            if !is_exact || has_peers || is_like_kubelet || self.all.contains(&plain) {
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
    let (mut parts, mut containers) = (Vec::new(), BTreeSet::new());
    for file in files {
        let (newest, age) = paths.newest_part(&path_of(&file));
        let numbered = restarts_in(split(&newest).1).map(|restarts| (real_folder(&newest), restarts));
        // One file decides for its folder, since another may be empty.
        if let Some((folder, _)) = &numbered
            && (is_in_pod(folder) || has_lines_of_runtime(&file.path))
        {
            containers.insert(folder.clone());
        }
        parts.push((file, newest, age, numbered));
    }
    let (mut places, mut logs) = (BTreeMap::new(), Vec::new());
    for (file, newest, age, numbered) in parts {
        let of_kubelet = numbered.filter(|(folder, _)| containers.contains(folder));
        let (log, restarts) = of_kubelet.unwrap_or_else(|| (newest.into(), 0));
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

/// Two logs that may be parts of one, in a form that [`joined`] does not know. `unnamed` has the paths of the logs
/// whose lines name no server, and `named` those of the others.
pub(super) fn perhaps_one_log<'a>(unnamed: &[&'a str], named: &[&'a str]) -> Option<[&'a str; 2]> {
    among_unnamed(unnamed)
        .or_else(|| with_suffix(unnamed, &[unnamed, named].concat()))
        .or_else(|| with_suffix(named, unnamed))
}

/// One of `paths` that is one of `others` with more words, as `raft.log.crashed`, `raft-crashed.log` and
/// `crashed-raft.log` are. A name without an ending may well begin that of another server, as `db` begins `db-2`.
fn with_suffix<'a>(paths: &[&'a str], others: &[&'a str]) -> Option<[&'a str; 2]> {
    let others = BTreeSet::from_iter(others.iter().copied().filter(|other| split(other).1.contains('.')));
    paths.iter().find_map(|&path| {
        let (folder, name) = split(path);
        let ending = name.rfind('.').map_or("", |dot| &name[dot..]);
        let marks = name.match_indices(|c: char| !c.is_alphanumeric());
        let mut shorter = marks.flat_map(|(place, mark)| {
            let (start, end) = (&name[..place], &name[place + mark.len()..]);
            [[folder, start].concat(), [folder, start, ending].concat(), [folder, end].concat()]
        });
        shorter.find_map(|it| Some([path, *others.get(it.as_str()).filter(|other| **other != path)?]))
    })
}

fn among_unnamed<'a>(paths: &[&'a str]) -> Option<[&'a str; 2]> {
    with_like_names(paths).or_else(|| in_folder_of_server(paths)).or_else(|| with_same_lasting_words(paths))
}

/// If two folders have a file of the same name, folders tell servers apart. Then any two files of such a folder may be
/// of one server.
fn in_folder_of_server<'a>(paths: &[&'a str]) -> Option<[&'a str; 2]> {
    let mut folders: BTreeMap<&str, usize> = BTreeMap::new();
    paths.iter().for_each(|path| *folders.entry(split(path).1).or_default() += 1);
    let is_in_other_folders = |path: &str| folders[split(path).1] > 1;
    let mut previous = BTreeMap::new();
    paths.iter().find_map(|&path| {
        let other = previous.insert(split(path).0, path)?;
        (is_in_other_folders(path) || is_in_other_folders(other)).then_some([other, path])
    })
}

fn with_same_lasting_words<'a>(paths: &[&'a str]) -> Option<[&'a str; 2]> {
    let mut previous = BTreeMap::new();
    paths.iter().find_map(|&path| Some([previous.insert(lasting_words(path), path)?, path]))
}

/// The words of `path` without those that may change while the server stays the same: generated ids, times, the numbers
/// of parts, and words for archives and streams.
fn lasting_words(path: &str) -> Vec<String> {
    const CHANGING: &str = "old bak backup archive archived rotated prev previous current log logs txt out err error \
        stdout stderr";
    // A UUID, the long or short id of a container, or the number of a part. Ids of 16 digits are usually of servers.
    const ID: &str = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{24,}|(?:_|\b)[0-9a-f]{12}\b|\.log\.\d+$";
    static REGEX: LazyLock<Regex> = LazyLock::new(|| Regex::new(ID).expect("the pattern is valid"));
    let (folder, name) = split(path);
    let is_of_kubelet = restarts_in(name).is_some() && is_in_pod(Path::new(folder));
    let path = if is_of_kubelet { folder.to_owned() } else { [folder, name].concat() };
    let without_ids = REGEX.replace_all(&path, " ");
    let without_times = STAMP.replace_all(&without_ids, " ");
    let is_lasting = |word: &&str| !word.is_empty() && !CHANGING.split(' ').any(|it| it.eq_ignore_ascii_case(word));
    without_times.split(|c: char| !c.is_alphanumeric()).filter(is_lasting).map(str::to_owned).collect()
}

/// Two files in one folder whose names differ only in numbers or in words such as `old`. Servers have such names too,
/// so one must also look rotated.
fn with_like_names<'a>(paths: &[&'a str]) -> Option<[&'a str; 2]> {
    const OF_PARTS: [&str; 8] = ["old", "bak", "prev", "previous", "current", "rcurrent", "r", "t"];
    let stem = |name: &str| -> String {
        let words = name.split(|c: char| !c.is_alphabetic()).map(letters).enumerate();
        words.filter(|(place, word)| *place == 0 || !OF_PARTS.contains(&word.as_str())).map(|(_, word)| word).collect()
    };
    let looks_rotated = |path: &str, other: &str| {
        let (name, other_name) = (split(path).1, split(other).1);
        let number = |name: &str| name.split(".log").next().unwrap_or(name).replace(|c: char| !c.is_ascii_digit(), "");
        let is_newest = number(name).is_empty() && (name.contains(".log") || other_name.starts_with(name));
        let differ_after_name = name.contains(".log") && number(name) == number(other_name);
        is_newest || differ_after_name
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
            (
                "a.log a.log-20270104-1799064009 a.log-20270104-1799064000.gz",
                "a.log-20270104-1799064000.gz a.log-20270104-1799064009 a.log",
            ),
            ("a.log a.log.20270104T120000Z", "a.log.20270104T120000Z a.log"),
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
        let is_doubtful = |names: &str| perhaps_one_log(&names.split(' ').collect::<Vec<_>>(), &[]).is_some();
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

    #[test]
    fn paths_may_be_of_one_server_unless_a_lasting_word_differs() {
        let is_doubtful = |names: &str| perhaps_one_log(&names.split(' ').collect::<Vec<_>>(), &[]).is_some();
        for [one, other] in [
            ["n#-3f2a1b4c5d6e.log", "n#-9e2a1b4c5d6f.log"],
            ["3f2a1b4c-1111-4222-8333-444455556666/n#", "9e2a1b4c-1111-4222-8333-444455557777/n#"],
            ["2027-01-04/n#.log", "2027-01-05/n#.log"],
            ["old/n#.log.2.gz", "n#.log"],
            ["n#.out", "n#.err"],
        ] {
            let names = |server| format!("{} {}", one.replace('#', "1"), other.replace('#', server));
            assert!(is_doubtful(&names("1")) && !is_doubtful(&names("2")), "{one}");
        }
        for names in ["8e9e05c52164694d.log 91bc3c398fb3c146.log", "2027-01-04/1.log 2027-01-04/2.log"] {
            assert!(!is_doubtful(names), "{names}");
        }
    }
}
