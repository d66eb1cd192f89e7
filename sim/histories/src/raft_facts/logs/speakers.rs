//! Finds the source of each line, and the server that has printed it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::files::Log;
use super::spool::Stream;
use crate::raft_facts::Fact;
use sim_engine::base::{sorting, visible};
use sim_engine::simulator::trace::quotes::Speaker;

/// The names that lines give to servers, by group. Each has true if the user has chosen it.
type Names = BTreeMap<Option<String>, BTreeMap<String, bool>>;

/// What the facts say about their servers. It gets them while the input is read.
#[derive(Default)]
pub(super) struct Survey {
    /// By the number of the stream. Only streams with facts are here, each with the rank of its first one.
    streams: BTreeMap<usize, (usize, Names)>,
    /// The names that the user has chosen. Each stands for one server, in whatever source.
    stated: BTreeSet<String>,
}

impl Survey {
    /// `fact` is `None` if it is malformed.
    pub(super) fn add(&mut self, stream: usize, fact: Option<&Fact>) {
        let rank = self.streams.len();
        let (_, names) = self.streams.entry(stream).or_insert_with(|| (rank, Names::new()));
        let Some(Fact { server: Some(name), group, has_library_id, .. }) = fact else { return };
        if names.get(group).and_then(|names| names.get(name)).is_none_or(|is_stated| !is_stated && !has_library_id) {
            names.entry(group.clone()).or_default().insert(name.clone(), !has_library_id);
            self.stated.extend((!has_library_id).then(|| name.clone()));
        }
    }

    /// A prefix tells servers apart only if the facts have several. A log with only one has it in all its lines.
    fn telling(&self, streams: &[Stream]) -> Vec<Stream> {
        let mut in_logs: BTreeMap<usize, Vec<&Arc<str>>> = BTreeMap::new();
        for Stream { log, prefix } in self.streams.keys().map(|number| &streams[*number]) {
            in_logs.entry(*log).or_default().extend(prefix);
        }
        let first = in_logs.values().flatten().next();
        let are_several = in_logs.values().flatten().any(|prefix| Some(prefix) != first);
        let telling = |Stream { log, prefix }: &Stream| match in_logs.get(log).map_or(&[][..], Vec::as_slice) {
            [only] if are_several => Some(Arc::clone(only)),
            [] | [_] => None,
            _ => prefix.clone(),
        };
        streams.iter().map(|stream| Stream { log: stream.log, prefix: telling(stream) }).collect()
    }
}

/// The lines of a log, or those with one prefix in it.
struct Source {
    has_several_servers: bool,
    named: BTreeMap<String, Arc<Speaker>>,
    /// Those of the lines without a name: in the groups that have names, and in all others.
    in_groups: BTreeMap<Option<String>, Arc<Speaker>>,
    elsewhere: Arc<Speaker>,
}

pub(super) struct Sources {
    /// By their numbers in the spool, without the prefixes that tell no servers apart, and with their sources.
    streams: Vec<(Stream, Option<usize>)>,
    /// For each of them, the number of the first equal one.
    identities: Vec<usize>,
    /// By log, the first of its streams without a prefix.
    unprefixed: BTreeMap<usize, usize>,
    /// Only sources with facts have a number.
    numbers: BTreeMap<Stream, usize>,
    all: Vec<Source>,
    /// How many of them each log has.
    in_logs: Vec<usize>,
}

/// Makes the speakers of all sources.
struct Speakers {
    sources: Arc<[String]>,
    stated: BTreeSet<String>,
    /// The number of each server, by its source and its name. A stated name has no source.
    servers: BTreeMap<(Option<usize>, Option<String>), usize>,
}

impl Speakers {
    /// `names` are those of the servers that it may be. It has none if the source stands for its one server.
    fn of(&mut self, source: usize, names: Vec<String>) -> Arc<Speaker> {
        let is_stated = names.len() == 1 && self.stated.contains(&names[0]);
        let (identity, next) = (((!is_stated).then_some(source), names.first().cloned()), self.servers.len());
        let server = (names.len() < 2).then(|| *self.servers.entry(identity).or_insert(next));
        Arc::new(Speaker { source, sources: Some(Arc::clone(&self.sources)), server, names, is_stated })
    }

    /// For the lines without a prefix in a merged stream, `others` has the names of all else in that stream.
    fn source(&mut self, source: usize, names: &Names, others: BTreeSet<&String>) -> Source {
        let mut named = BTreeMap::new();
        for name in names.values().flat_map(BTreeMap::keys) {
            named.entry(name.clone()).or_insert_with(|| self.of(source, vec![name.clone()]));
        }
        let (mut in_groups, mut anyone) = (BTreeMap::new(), others);
        if anyone.is_empty() {
            for (group, names) in names {
                let only = names.keys().next().filter(|_| names.len() == 1).map(|name| Arc::clone(&named[name]));
                in_groups
                    .insert(group.clone(), only.unwrap_or_else(|| self.of(source, names.keys().cloned().collect())));
            }
        } else {
            // All groups share one speaker, or each would have a list of all prefixes.
            anyone.extend(names.values().flat_map(BTreeMap::keys));
        }
        let elsewhere = self.of(source, anyone.into_iter().cloned().collect());
        Source { has_several_servers: names.values().any(|names| names.len() > 1), named, in_groups, elsewhere }
    }
}

impl Sources {
    pub(super) fn of(logs: &[Log], streams: &[Stream], survey: Survey) -> Self {
        let streams = survey.telling(streams);
        let (mut numbers, mut found, mut in_logs) = (BTreeMap::new(), Vec::new(), vec![0; logs.len()]);
        let mut surveyed = Vec::from_iter(survey.streams);
        sorting::sort_by_key(&mut surveyed, |(_, (rank, _))| *rank);
        for (stream, (_, names)) in surveyed {
            let stream = &streams[stream];
            let number = *numbers.entry(stream.clone()).or_insert(found.len());
            if number == found.len() {
                found.push((stream, Names::new()));
                in_logs[stream.log] += 1;
            }
            names.into_iter().for_each(|(group, names)| found[number].1.entry(group).or_default().extend(names));
        }
        let shown = |Stream { log, prefix }: &Stream| visible(prefix.as_deref().unwrap_or(logs[*log].name()));
        let sources: Arc<[String]> = found.iter().map(|(stream, _)| shown(stream)).collect();
        let mut speakers = Speakers { sources: Arc::clone(&sources), stated: survey.stated, servers: BTreeMap::new() };
        let all = found.iter().enumerate().map(|(number, (stream, names))| {
            let mut others = BTreeSet::new();
            for (_, other) in in_log(&numbers, stream.log).take_while(|_| stream.prefix.is_none()).skip(1) {
                others.extend(found[*other].1.values().flat_map(BTreeMap::keys).chain([&sources[*other]]));
            }
            speakers.source(number, names, others)
        });
        let all = all.collect();
        let mut firsts = BTreeMap::new();
        let identities = streams.iter().enumerate().map(|(number, it)| *firsts.entry(it).or_insert(number)).collect();
        let mut unprefixed = BTreeMap::new();
        unprefixed.extend(firsts.iter().filter(|(it, _)| it.prefix.is_none()).map(|(it, number)| (it.log, *number)));
        let streams = streams.iter().map(|stream| (stream.clone(), numbers.get(stream).copied())).collect();
        Self { streams, identities, unprefixed, numbers, all, in_logs }
    }

    pub(super) fn count(&self) -> usize {
        self.all.len()
    }

    pub(super) fn stream_count(&self) -> usize {
        self.streams.len()
    }

    /// One number for the streams of a log whose prefixes tell no servers apart.
    pub(super) fn identity(&self, stream: usize) -> usize {
        self.identities[stream]
    }

    /// The identity of the lines without a prefix in the log of `stream`, if there are any.
    pub(super) fn without_prefix(&self, stream: usize) -> Option<usize> {
        self.unprefixed.get(&self.log_of(stream)).copied()
    }

    pub(super) fn log_of(&self, stream: usize) -> usize {
        self.streams[stream].0.log
    }

    /// `None` if it has no facts.
    pub(super) fn of_stream(&self, stream: usize) -> Option<usize> {
        self.streams[stream].1
    }

    /// The number of sources that a mark in `stream` is for: all those of its log, unless it has a prefix.
    pub(super) fn marked_by(&self, stream: usize) -> usize {
        let (Stream { log, prefix }, source) = &self.streams[stream];
        if prefix.is_some() { source.iter().count() } else { self.in_logs[*log] }
    }

    /// True if the lines that follow a mark in `stream` are of several servers.
    pub(super) fn are_several_servers_marked_by(&self, stream: usize) -> bool {
        self.marked_by(stream) > 1 || self.of_stream(stream).is_some_and(|source| self.all[source].has_several_servers)
    }

    /// True if a line of `stream` could begin a test of all servers. One server prints banners too, and a runner in a
    /// container has a prefix without facts.
    pub(super) fn may_be_of_runner(&self, stream: usize) -> bool {
        self.count() == 1 || self.marked_by(stream) == 0 || self.are_several_servers_marked_by(stream)
    }

    /// For each prefix, the logs that have a source with it: those in which no line names its server, and the others.
    pub(super) fn logs_by_prefix(&self) -> impl Iterator<Item = [Vec<usize>; 2]> {
        let mut all: BTreeMap<_, [Vec<usize>; 2]> = BTreeMap::new();
        for (Stream { log, prefix }, source) in &self.numbers {
            if prefix.is_some() || self.in_logs[*log] == 1 {
                all.entry(prefix).or_default()[usize::from(!self.all[*source].named.is_empty())].push(*log);
            }
        }
        all.into_values()
    }

    /// A prefix that two logs have. It may be no prefix at all, but a column of their logger.
    pub(super) fn shared_prefix(&self) -> Option<String> {
        let mut seen = BTreeSet::new();
        self.numbers.keys().filter_map(|stream| stream.prefix.as_deref()).find(|it| !seen.insert(*it)).map(visible)
    }

    pub(super) fn speaker(&self, source: usize, fact: Option<&Fact>) -> Arc<Speaker> {
        let Source { named, in_groups, elsewhere, .. } = &self.all[source];
        let known = match fact {
            Some(Fact { server: Some(name), .. }) => named.get(name),
            Some(Fact { group, .. }) => in_groups.get(group),
            None => in_groups.get(&None),
        };
        Arc::clone(known.unwrap_or(elsewhere))
    }
}

/// The one without a prefix comes first.
fn in_log(numbers: &BTreeMap<Stream, usize>, log: usize) -> impl Iterator<Item = (&Stream, &usize)> {
    numbers.range(Stream { log, prefix: None }..Stream { log: log + 1, prefix: None })
}
