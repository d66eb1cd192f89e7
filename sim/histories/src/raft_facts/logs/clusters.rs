//! Keeps apart the facts of successive tests and of restored clusters.
//!
//! The user's own marks always count. Those of test runners and libraries could hide a violation, so they count only
//! where they leave no doubt: if every source has the mark, or if a test is in a source with several servers.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use super::encoding::Content;
use super::marks::{self, TestMark};
use super::speakers::Sources;
use super::spool::{Line, Spool};
use crate::raft_facts::{Fact, Kind};
use sim_engine::base::visible;

/// Where the lines of a cluster are.
pub(super) struct Span {
    pub(super) title: Option<String>,
    /// Offsets in the spool. They may also cover marks.
    pub(super) ranges: Vec<Range<u64>>,
    /// The line at which its first subtest begins. That may use the cluster of its parent, or one of its own.
    pub(super) first_subtest: Option<u64>,
}

/// The ids of clusters that libraries have printed, by source and by the offset of their line.
#[derive(Default)]
pub(super) struct Ids(BTreeMap<(usize, u64), Arc<str>>);

impl Ids {
    pub(super) fn before(&self, source: usize, offset: u64) -> Option<Arc<str>> {
        self.0.range((source, 0)..(source, offset)).next_back().map(|(_, id)| Arc::clone(id))
    }
}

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

/// What a stream has said so far.
#[derive(Default)]
struct State {
    occurrences: BTreeMap<(MarkKind, String), usize>,
    /// The last mark of each kind that counts, with the offset of its line.
    marks: [Option<(u64, Mark)>; 4],
    /// The last name that the user has given to its cluster, with the offset of its line.
    name: Option<(u64, String)>,
    /// The last id that a library has printed.
    id: Option<Arc<str>>,
    /// The number of the cluster of its last fact, with the offset of that line.
    cluster: Option<(u64, usize)>,
}

struct Streams<'a> {
    sources: &'a Sources,
    /// By [`Sources::identity`].
    states: Vec<State>,
}

impl<'a> Streams<'a> {
    fn new(sources: &'a Sources) -> Self {
        Self { sources, states: std::iter::repeat_with(State::default).take(sources.stream_count()).collect() }
    }

    fn of(&mut self, line: &Line) -> &mut State {
        &mut self.states[self.sources.identity(line.stream)]
    }

    /// The mark that `line` is, with true if its stream has not had it.
    fn mark_in(&mut self, line: &Line, content: &Content) -> Option<(Mark, bool)> {
        let (kind, name, begins) = match content {
            Content::Test(TestMark::Begins(name)) => (MarkKind::Test, name.as_str(), true),
            Content::Test(TestMark::GoesOn(name)) => (MarkKind::Test, name.as_str(), false),
            Content::Test(TestMark::NextProgram) => (MarkKind::Program, "", true),
            Content::Fact(fact) => match fact.as_deref().ok()? {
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
        let occurrence = *count;
        let is_in_one_log = kind != MarkKind::Id && self.sources.are_several_servers_marked_by(line.stream);
        let log = is_in_one_log.then_some(self.sources.log_of(line.stream));
        Some((Mark { kind, name: name.to_owned(), occurrence, log }, is_new))
    }

    /// A mark without a prefix is for all lines of its log.
    fn key_of(&self, line: &Line) -> Key {
        let own = Some(self.sources.identity(line.stream));
        let streams = [own, self.sources.without_prefix(line.stream)].map(|stream| Some(&self.states[stream?]));
        let last = |kind: MarkKind| streams.iter().flatten().filter_map(|it| it.marks[kind as usize].as_ref()).max();
        let (program, stated) = (last(MarkKind::Program), last(MarkKind::Stated).max(last(MarkKind::Id)));
        let test = last(MarkKind::Test).filter(|test| Some(*test) > program);
        let is_current = |name: &&(u64, String)| test.max(program).is_none_or(|(number, _)| *number < name.0);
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

/// The number of sources that have each mark.
struct Spread(BTreeMap<Mark, usize>);

impl Spread {
    fn of(spool: &Spool, kept: &[Range<u64>], sources: &Sources) -> Self {
        let (mut streams, mut spread) = (Streams::new(sources), BTreeMap::new());
        let mut cursor = spool.read(kept);
        while let Some(line) = cursor.next() {
            if let Some((mark, true)) = cursor.content_for_clusters().and_then(|it| streams.mark_in(&line, &it)) {
                *spread.entry(mark).or_insert(0) += sources.marked_by(line.stream);
            }
        }
        Self(spread)
    }

    /// True if `mark` leaves no doubt, among `all` sources.
    fn counts(&self, mark: &Mark, all: usize) -> bool {
        match mark.kind {
            MarkKind::Stated => true,
            MarkKind::Program | MarkKind::Test => mark.log.is_some() || self.0.get(mark) == Some(&all),
            // The lines of one source may have the ids of two clusters that run at once.
            MarkKind::Id => all > 1 && self.0.get(mark) == Some(&all),
        }
    }
}

/// Gives each fact to a cluster.
struct Splitter<'a> {
    streams: Streams<'a>,
    spread: Spread,
    numbers: BTreeMap<Key, usize>,
    spans: Vec<Span>,
    /// The first cluster of each test that has facts.
    of_tests: BTreeMap<Mark, usize>,
    ids: Ids,
    /// The offset of the last mark that counts.
    last_mark: u64,
}

impl Splitter<'_> {
    /// Takes the `content` at `offset`. Returns true if it is also a fact for the rules.
    fn note(&mut self, line: &Line, content: &Content, offset: u64) -> bool {
        let sources = self.streams.sources;
        let mark = self.streams.mark_in(line, content).filter(|(mark, _)| self.spread.counts(mark, sources.count()));
        let mark = mark.map(|(mark, _)| self.parent_with_facts(line, &mark).unwrap_or(mark));
        let state = self.streams.of(line);
        if let Some(mark) = mark {
            let kind = mark.kind as usize;
            (state.marks[kind], self.last_mark) = (Some((offset, mark)), offset);
        }
        let Content::Fact(Ok(fact)) = content else { return false };
        if let Some(name) = fact.stated_cluster() {
            let before = state.name.replace((offset, name.clone()));
            state.cluster.take_if(|_| before.is_none_or(|(since, known)| since <= self.last_mark || known != *name));
        }
        if let (Kind::Cluster, Some(source), Some(id)) = (fact.kind, sources.of_stream(line.stream), &state.id) {
            self.ids.0.insert((source, offset), Arc::clone(id));
        }
        !matches!(fact.kind, Kind::Cluster | Kind::NewCluster)
    }

    /// If a test has facts before its subtest `mark`, they may share a cluster. So their facts are compared.
    fn parent_with_facts(&mut self, line: &Line, mark: &Mark) -> Option<Mark> {
        let occurrences = &self.streams.of(line).occurrences;
        let (parent, cluster) = marks::parents(&mark.name).find_map(|name| {
            let parent = Mark { occurrence: *occurrences.get(&(mark.kind, name.clone()))?, name, ..*mark };
            self.of_tests.get_key_value(&parent)
        })?;
        self.spans[*cluster].first_subtest.get_or_insert(line.number);
        Some(parent.clone())
    }

    /// The number of the cluster of the fact at `offset`.
    fn cluster_of(&mut self, line: &Line, offset: u64) -> usize {
        if let Some((_, cluster)) = self.streams.of(line).cluster.filter(|(since, _)| *since > self.last_mark) {
            return cluster;
        }
        let cluster = *self.numbers.entry(self.streams.key_of(line)).or_insert_with_key(|key| {
            key.test.iter().for_each(|test| _ = self.of_tests.entry(test.clone()).or_insert(self.spans.len()));
            self.spans.push(Span { title: key.title(), ranges: Vec::new(), first_subtest: None });
            self.spans.len() - 1
        });
        self.streams.of(line).cluster = Some((offset, cluster));
        cluster
    }
}

pub(super) fn split(spool: &Spool, kept: &[Range<u64>], sources: &Sources) -> (Vec<Span>, Ids) {
    if !spool.has_marks {
        return (vec![Span { title: None, ranges: kept.to_vec(), first_subtest: None }], Ids::default());
    }
    let spread = Spread::of(spool, kept, sources);
    let (numbers, spans, of_tests, ids, last_mark) = Default::default();
    let mut splitter = Splitter { streams: Streams::new(sources), spread, numbers, spans, of_tests, ids, last_mark };
    // `open` has the cluster of the last fact, and the end of the last line. Its range may grow across marks.
    let (mut cursor, mut open) = (spool.read(kept), None);
    while let Some(line) = cursor.next() {
        let Range { start, end } = cursor.line;
        let mut cluster = open.filter(|(_, until)| *until == start).map(|(cluster, _)| cluster);
        if cursor.content_for_clusters().is_none_or(|content| splitter.note(&line, &content, start)) {
            let own = splitter.cluster_of(&line, start);
            let ranges = &mut splitter.spans[own].ranges;
            match ranges.last_mut().filter(|_| cluster == Some(own)) {
                Some(range) => range.end = end,
                None => ranges.push(start..end),
            }
            cluster = Some(own);
        }
        open = cluster.map(|cluster| (cluster, end));
    }
    (splitter.spans, splitter.ids)
}
