//! Keeps apart the facts of successive tests and of restored clusters.
//!
//! The user's own marks always count. Those of test runners and libraries could hide a violation, so they count only
//! where they leave no doubt: if every source has the mark, or if a test is in a source with several servers.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::lines::{Content, Line};
use super::marks::TestMark;
use super::speakers::Sources;
use super::{Cluster, Statement};
use crate::base::visible;
use crate::raft_facts::{Fact, Kind, Quote};

/// Where a cluster may begin. Sources with equal marks have lines of the same cluster after them.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Mark {
    kind: MarkKind,
    name: String,
    /// How often its source has had this kind and name, from 1.
    occurrence: usize,
    /// The log, if all the servers of the cluster are in one source.
    log: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum MarkKind {
    Test,
    /// The fact `new-cluster`.
    Stated,
    /// A library prints another id of its cluster than before.
    Id,
}

/// Where a source is.
#[derive(Clone, Default)]
struct Position {
    occurrences: BTreeMap<(MarkKind, String), usize>,
    /// The last id that a library has printed.
    id: Option<Arc<str>>,
}

struct Marks {
    positions: Vec<Position>,
}

impl Marks {
    fn new(sources: &Sources) -> Self {
        Self { positions: vec![Position::default(); sources.count()] }
    }

    /// The sources that get a mark from `line`, each with that mark, and with true if it is new there.
    fn after(&mut self, line: &Line, sources: &Sources) -> Vec<(usize, Mark, bool)> {
        let (kind, name, begins, marked) = match &line.content {
            Content::Test(TestMark { name, begins }) => {
                (MarkKind::Test, name.as_str(), *begins, sources.marked_by(line))
            }
            Content::Fact(Ok(fact), _) => match (&**fact, sources.of_line(line)) {
                (Fact { kind: Kind::NewCluster, .. }, _) => (MarkKind::Stated, "", true, sources.marked_by(line)),
                (Fact { cluster: Some(id), has_library_id: true, kind: Kind::Cluster, .. }, Some(source)) => {
                    let earlier = self.positions[source].id.replace(id.as_str().into());
                    let has_changed = earlier.is_some_and(|earlier| *earlier != **id);
                    (MarkKind::Id, id.as_str(), true, has_changed.then_some(source).into_iter().collect())
                }
                _ => return Vec::new(),
            },
            Content::Fact(Err(_), _) => return Vec::new(),
        };
        let is_whole = |source| kind != MarkKind::Id && (sources.has_several_servers(source) || marked.len() > 1);
        let mark = |&source: &usize| {
            let count = self.positions[source].occurrences.entry((kind, name.to_owned())).or_default();
            let is_new = begins || *count == 0;
            *count += usize::from(is_new);
            let log = is_whole(source).then_some(line.log);
            (source, Mark { kind, name: name.to_owned(), occurrence: *count, log }, is_new)
        };
        marked.iter().map(mark).collect()
    }
}

/// The marks of a cluster: the last one of each kind, and the name that the user gives to it.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    test: Option<Mark>,
    restart: Option<Mark>,
    name: Option<String>,
}

impl Key {
    fn title(&self) -> Option<String> {
        let test = self.test.as_ref().filter(|mark| !mark.name.is_empty()).map(|mark| match mark.occurrence {
            1 => format!("test {}", mark.name),
            count => format!("run {count} of test {}", mark.name),
        });
        let restart = self.restart.as_ref().map(|mark| match mark.kind {
            MarkKind::Id => format!("cluster {:.80}", mark.name),
            _ => format!("new cluster {}", mark.occurrence),
        });
        let name = self.name.as_ref().map(|name| format!("cluster {name:.80}"));
        let parts: Vec<String> = [test, restart, name].into_iter().flatten().collect();
        (!parts.is_empty()).then(|| visible(&parts.join(", ")))
    }
}

pub(super) fn split(lines: Vec<Line>, mut sources: Sources) -> Vec<Cluster> {
    let (mut marks, mut spread) = (Marks::new(&sources), BTreeMap::new());
    for (_, mark, is_new) in lines.iter().flat_map(|line| marks.after(line, &sources)) {
        *spread.entry(mark).or_insert(0) += usize::from(is_new);
    }
    let all = sources.count();
    // The lines of one source may have the ids of two clusters that run at once.
    let counts = |mark: &Mark| match mark.kind {
        MarkKind::Stated => true,
        MarkKind::Test => mark.log.is_some() || spread.get(mark) == Some(&all),
        MarkKind::Id => all > 1 && spread.get(mark) == Some(&all),
    };
    let (mut marks, mut keys) = (Marks::new(&sources), vec![Key::default(); all]);
    let (mut numbers, mut clusters) = (BTreeMap::new(), Vec::new());
    for line in lines {
        for (source, mark, _) in marks.after(&line, &sources).into_iter().filter(|(_, mark, _)| counts(mark)) {
            let Key { test, restart, .. } = &mut keys[source];
            let last = if mark.kind == MarkKind::Test { test } else { restart };
            *last = Some(mark);
        }
        let (Some(source), Content::Fact(fact, text)) = (sources.of_line(&line), line.content) else { continue };
        if let Ok(fact) = &fact {
            keys[source].name = fact.stated_cluster().cloned().or(keys[source].name.take());
            if matches!(fact.kind, Kind::Cluster | Kind::NewCluster) {
                continue;
            }
        }
        let number = numbers.get(&keys[source]).copied().unwrap_or_else(|| {
            numbers.insert(keys[source].clone(), clusters.len());
            clusters.push(Cluster { title: keys[source].title(), statements: Vec::new() });
            clusters.len() - 1
        });
        let quote = Arc::new(Quote { speaker: sources.speaker(source, fact.as_deref().ok()), place: line.place, text });
        clusters[number].statements.push(Statement { fact, quote, cluster_id: marks.positions[source].id.clone() });
    }
    clusters
}
