//! Keeps apart the facts of successive tests and of restored clusters.
//!
//! The user's own marks always count. Those of test runners and libraries could hide a violation, so they count only
//! where they leave no doubt: if every source has the mark, or if a test is in a source with several servers.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::lines::Line;
use super::marks::TestMark;
use super::scanner::Content;
use super::speakers::Sources;
use super::{Cluster, Statement};
use crate::raft_facts::{Fact, Kind};
use sim_engine::base::visible;
use sim_engine::simulator::trace::quotes::Quote;

/// Where a cluster may begin. Sources with equal marks have lines of the same cluster after them.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Mark {
    kind: MarkKind,
    name: String,
    /// How often its source has had this kind and name, from 1.
    occurrence: usize,
    /// The log, if all the servers of the cluster are in it.
    log: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum MarkKind {
    /// A program that runs tests.
    Program,
    Test,
    /// The fact `new-cluster`.
    Stated,
    /// A library prints another id of its cluster than before.
    Id,
}

/// The lines of a log with one prefix, or without any.
#[derive(Default)]
struct Stream {
    occurrences: BTreeMap<(MarkKind, String), usize>,
    /// The last mark of each kind that counts, with the number of its line.
    marks: [Option<(usize, Mark)>; 4],
    /// The last name that the user has given to its cluster, with the number of its line.
    name: Option<(usize, String)>,
    /// The last id that a library has printed.
    id: Option<Arc<str>>,
}

#[derive(Default)]
struct Streams(BTreeMap<(usize, Option<Arc<str>>), Stream>);

impl Streams {
    fn of(&mut self, line: &Line) -> &mut Stream {
        self.0.entry((line.log, line.prefix.clone())).or_default()
    }

    /// The mark that `line` is, with true if its stream has not had it.
    fn mark_in(&mut self, line: &Line, sources: &Sources) -> Option<(Mark, bool)> {
        let (kind, name, begins) = match &line.content {
            Content::Test(TestMark::Begins(name)) => (MarkKind::Test, name.as_str(), true),
            Content::Test(TestMark::GoesOn(name)) => (MarkKind::Test, name.as_str(), false),
            Content::Test(TestMark::NextProgram) | Content::Job => (MarkKind::Program, "", true),
            Content::Fact(fact, _) => match fact.as_deref().ok()? {
                Fact { kind: Kind::NewCluster, .. } => (MarkKind::Stated, "", true),
                Fact { kind: Kind::Cluster, cluster: Some(id), has_library_id: true, .. } => {
                    self.of(line).id.replace(id.as_str().into()).filter(|earlier| **earlier != **id)?;
                    (MarkKind::Id, id.as_str(), true)
                }
                _ => return None,
            },
        };
        let count = self.of(line).occurrences.entry((kind, name.to_owned())).or_default();
        let is_new = begins || *count == 0;
        *count += usize::from(is_new);
        let log =
            (kind != MarkKind::Id && sources.are_several_servers_marked_by(line.log, &line.prefix)).then_some(line.log);
        Some((Mark { kind, name: name.to_owned(), occurrence: *count, log }, is_new))
    }

    /// A mark without a prefix is for all lines of its log.
    fn key_of(&self, line: &Line) -> Key {
        let streams = [line.prefix.clone(), None].map(|prefix| self.0.get(&(line.log, prefix)));
        let last = |kind: MarkKind| streams.iter().flatten().filter_map(|it| it.marks[kind as usize].as_ref()).max();
        let (program, stated) = (last(MarkKind::Program), last(MarkKind::Stated).max(last(MarkKind::Id)));
        let test = last(MarkKind::Test).filter(|test| Some(*test) > program);
        let is_current = |name: &&(usize, String)| test.max(program).is_none_or(|(number, _)| *number < name.0);
        let name = streams[0].and_then(|stream| stream.name.as_ref()).filter(is_current).map(|(_, name)| name.clone());
        let [program, test, restart] = [program, test, stated].map(|mark| mark.map(|(_, mark)| mark.clone()));
        // A name holds across the headings of tests, but each repetition of the tests may use it again.
        let test = test.map(|test| if name.is_some() { Mark { name: String::new(), ..test } } else { test });
        Key { program, test, restart, name }
    }
}

/// The marks of a cluster, and the name that the user gives to it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    program: Option<Mark>,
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
    let (mut streams, mut spread) = (Streams::default(), BTreeMap::new());
    for line in &lines {
        if let Some((mark, true)) = streams.mark_in(line, &sources) {
            *spread.entry(mark).or_insert(0) += sources.marked_by(line.log, &line.prefix);
        }
    }
    let all = sources.count();
    let counts = |mark: &Mark| match mark.kind {
        MarkKind::Stated => true,
        MarkKind::Program | MarkKind::Test => mark.log.is_some() || spread.get(mark) == Some(&all),
        // The lines of one source may have the ids of two clusters that run at once.
        MarkKind::Id => all > 1 && spread.get(mark) == Some(&all),
    };
    let (mut streams, mut numbers, mut clusters) = (Streams::default(), BTreeMap::new(), Vec::new());
    for (number, line) in lines.into_iter().enumerate() {
        if let Some((mark, _)) = streams.mark_in(&line, &sources).filter(|(mark, _)| counts(mark)) {
            let kind = mark.kind as usize;
            streams.of(&line).marks[kind] = Some((number, mark));
        }
        if let Content::Fact(Ok(fact), _) = &line.content {
            fact.stated_cluster().inspect(|name| streams.of(&line).name = Some((number, (*name).clone())));
            if matches!(fact.kind, Kind::Cluster | Kind::NewCluster) {
                continue;
            }
        }
        let (key, cluster_id) = (streams.key_of(&line), streams.of(&line).id.clone());
        let (Some(source), Content::Fact(fact, text)) = (sources.of_line(&line), line.content) else { continue };
        let place = *numbers.entry(key).or_insert_with_key(|key| {
            clusters.push(Cluster { title: key.title(), statements: Vec::new() });
            clusters.len() - 1
        });
        let quote = Arc::new(Quote { speaker: sources.speaker(source, fact.as_deref().ok()), place: line.place, text });
        clusters[place].statements.push(Statement { fact, quote, cluster_id });
    }
    clusters
}
