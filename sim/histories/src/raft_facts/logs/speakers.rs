//! Finds the source of each line, and the server that has printed it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::files::Log;
use super::lines::Line;
use super::scanner::Content;
use crate::raft_facts::Fact;
use sim_engine::base::visible;
use sim_engine::simulator::trace::quotes::Speaker;

/// The lines of a log, or those with one prefix in it.
#[derive(Default)]
struct Source {
    /// The names that its lines give to servers, by group.
    names: BTreeMap<Option<String>, BTreeSet<String>>,
    has_several_servers: bool,
    /// For the lines without a prefix in a merged stream: the other sources of that stream.
    others: Vec<usize>,
    /// By group and name.
    speakers: BTreeMap<[Option<String>; 2], Arc<Speaker>>,
}

#[derive(Default)]
pub(super) struct Sources {
    /// By log and prefix. Only sources with facts have a number.
    numbers: BTreeMap<(usize, Option<Arc<str>>), usize>,
    all: Vec<Source>,
    /// How many of them each log has.
    in_logs: Vec<usize>,
    names: Arc<[String]>,
    /// The names that the user has chosen. Each stands for one server, in whatever source.
    stated: BTreeSet<String>,
    /// The number of each server, by its source and its name. A stated name has no source.
    servers: BTreeMap<(Option<usize>, Option<String>), usize>,
}

/// A prefix tells servers apart only if the facts have several. A log with only one has it in all its lines.
fn keep_telling_prefixes(lines: &mut [Line]) {
    let mut prefixes = BTreeSet::new();
    prefixes.extend(lines.iter().filter_map(prefix_of_fact));
    let are_several = prefixes.len() > 1;
    for lines in lines.chunk_by_mut(|one, other| one.log == other.log) {
        let first = lines.iter().find_map(prefix_of_fact).filter(|_| are_several);
        if first.is_none() || lines.iter().filter_map(prefix_of_fact).all(|prefix| Some(prefix) == first) {
            lines.iter_mut().for_each(|line| line.prefix.clone_from(&first));
        }
    }
}

fn prefix_of_fact(line: &Line) -> Option<Arc<str>> {
    line.prefix.clone().filter(|_| matches!(line.content, Content::Fact(..)))
}

impl Sources {
    pub(super) fn of(logs: &[Log], lines: &mut [Line]) -> Self {
        keep_telling_prefixes(lines);
        let (mut sources, mut names) = (Self { in_logs: vec![0; logs.len()], ..Self::default() }, Vec::new());
        for line in lines {
            let Content::Fact(fact, _) = &line.content else { continue };
            let number = *sources.numbers.entry((line.log, line.prefix.clone())).or_insert_with(|| {
                names.push(visible(line.prefix.as_deref().unwrap_or(logs[line.log].name())));
                sources.all.push(Source::default());
                sources.in_logs[line.log] += 1;
                names.len() - 1
            });
            if let Ok(Fact { server: Some(name), group, has_library_id, .. }) = fact.as_deref() {
                let source = &mut sources.all[number];
                let names = source.names.entry(group.clone()).or_default();
                names.insert(name.clone());
                source.has_several_servers |= names.len() > 1;
                sources.stated.extend((!has_library_id).then(|| name.clone()));
            }
        }
        for ((log, _), number) in sources.numbers.iter().filter(|((_, prefix), _)| prefix.is_some()) {
            sources.numbers.get(&(*log, None)).inspect(|whole| sources.all[**whole].others.push(*number));
        }
        Self { names: names.into(), ..sources }
    }

    pub(super) fn count(&self) -> usize {
        self.all.len()
    }

    pub(super) fn of_line(&self, line: &Line) -> Option<usize> {
        self.numbers.get(&(line.log, line.prefix.clone())).copied()
    }

    /// The number of sources that a mark with `prefix` is for: all those of its log, if it has no prefix.
    pub(super) fn marked_by(&self, log: usize, prefix: &Option<Arc<str>>) -> usize {
        if prefix.is_some() { self.numbers.contains_key(&(log, prefix.clone())).into() } else { self.in_logs[log] }
    }

    /// True if the lines that follow a mark with `prefix` are of several servers.
    pub(super) fn are_several_servers_marked_by(&self, log: usize, prefix: &Option<Arc<str>>) -> bool {
        let source = self.numbers.get(&(log, prefix.clone()));
        self.marked_by(log, prefix) > 1 || source.is_some_and(|source| self.all[*source].has_several_servers)
    }

    /// True if a line with `prefix` could begin a test of all servers. One server prints banners too.
    pub(super) fn may_be_of_runner(&self, log: usize, prefix: &Option<Arc<str>>) -> bool {
        let of_log = || self.numbers.range((log, None)..(log + 1, None)).map(|((_, prefix), _)| prefix);
        match self.in_logs[log] {
            1 => self.count() == 1 || of_log().any(|only| self.are_several_servers_marked_by(log, only)),
            // A runner in a container has a prefix, and no facts.
            _ => self.marked_by(log, prefix) == 0 || self.are_several_servers_marked_by(log, prefix),
        }
    }

    /// The logs that are taken for one server, although no line names it.
    pub(super) fn unnamed_logs(&self) -> impl Iterator<Item = usize> {
        let unnamed =
            self.numbers.iter().filter(|((_, prefix), source)| prefix.is_none() && self.all[**source].names.is_empty());
        unnamed.map(|((log, _), _)| *log).filter(|log| self.in_logs[*log] == 1)
    }

    /// A prefix that two logs have. It may be no prefix at all, but a column of their logger.
    pub(super) fn shared_prefix(&self) -> Option<String> {
        let mut seen = BTreeSet::new();
        self.numbers.keys().filter_map(|(_, prefix)| prefix.as_deref()).find(|it| !seen.insert(*it)).map(visible)
    }

    pub(super) fn speaker(&mut self, source: usize, fact: Option<&Fact>) -> Arc<Speaker> {
        let key = fact.map_or([None, None], |fact| [fact.group.clone(), fact.server.clone()]);
        if let Some(known) = self.all[source].speakers.get(&key) {
            return Arc::clone(known);
        }
        let names = key[1].clone().map_or_else(|| self.possible_names(source, &key[0]), |name| vec![name]);
        let is_stated = names.len() == 1 && self.stated.contains(&names[0]);
        let (identity, next) = (((!is_stated).then_some(source), names.first().cloned()), self.servers.len());
        let server = (names.len() < 2).then(|| *self.servers.entry(identity).or_insert(next));
        let speaker = Arc::new(Speaker { source, sources: Some(Arc::clone(&self.names)), server, names, is_stated });
        self.all[source].speakers.insert(key, Arc::clone(&speaker));
        speaker
    }

    /// The servers that may have printed a line without a name. None if the source stands for its one server.
    fn possible_names(&self, source: usize, group: &Option<String>) -> Vec<String> {
        let named = |source: usize| self.all[source].names.get(group).into_iter().flatten().cloned();
        let of_other = |other: &usize| named(*other).chain([self.names[*other].clone()]);
        named(source).chain(self.all[source].others.iter().flat_map(of_other)).collect()
    }
}
