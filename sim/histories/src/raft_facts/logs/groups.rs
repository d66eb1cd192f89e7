//! Finds the words by which two lines may be of different Raft groups.
//!
//! A system may call its groups anything: shards, queues, tables or tenants. So each word that differs at the same
//! place of two lines may name one, unless it is known to stand for something else.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use super::ambiguities::Labelled;
use super::words::{Word, is_end_of_time, is_level, is_location, is_of_thread, is_time, letters, words};
use super::{Cluster, Statement, prefixes};
use crate::raft_facts::Patterns;
use sim_engine::base::sorting;

/// What many systems call their groups. If two lines agree in such a field, only other fields tell them apart.
const GROUPS: [&str; 8] = ["group", "shard", "partition", "range", "regionid", "channel", "tablet", "gid"];
/// What stands for a server, or for the place where it runs.
const OF_SERVERS: &str = "n s raftid me self local node server host member localmember replica peer store pod \
    container instance machine vm addr address ip port url endpoint zone dc datacenter rack";
/// The fields of Raft's messages, and those that loggers add.
const OF_OTHERS: &str = "term index commit committed applied tally vote votes voters peers leader follower candidate \
    state role type reason from to worker pid tid req request conn client session trace span caller file line level \
    severity time ts timestamp date elapsed duration took latency seq count size bytes version";
/// A number after one of these is an amount.
const PREPOSITIONS: &str = "after at by got in of with";
/// A word after one of these has no name.
const OF_MESSAGES: &str = "msg message log";
const OF_DATES: &str = "jan feb mar apr may jun jul aug sep oct nov dec mon tue wed thu fri sat sun am pm";
const STREAMS: &str = "stdout stderr";

fn is_in(list: &str, word: &str) -> bool {
    list.split_ascii_whitespace().any(|known| known.eq_ignore_ascii_case(word))
}

/// Also true with `id` or `name` after it.
fn is_named_in(list: &str, word: &str) -> bool {
    let name = letters(word);
    ["", "id", "name"].iter().filter_map(|end| name.strip_suffix(end)).any(|name| is_in(list, name))
}

pub(super) fn is_usual_group(word: &str) -> bool {
    let name = letters(word);
    let name = name.strip_prefix("raft").unwrap_or(&name);
    GROUPS.iter().any(|group| name.strip_prefix(group).is_some_and(|rest| matches!(rest, "" | "id" | "name")))
}

/// The words that `patterns` spell out. They belong to messages, and differ with the kind of fact.
pub(super) fn words_of(patterns: &Patterns) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for pattern in &patterns.all {
        let mut parts = pattern.text.split('\\');
        let mut plain = parts.next().unwrap_or_default().to_owned();
        // A letter after a backslash stands for a class of characters.
        parts.for_each(|part| {
            plain += &part.strip_prefix(char::is_alphabetic).map_or(part.into(), |it| format!(" {it}"));
        });
        all.extend(words(&plain).map(|word| word.text.to_owned()).filter(|word| word.chars().all(|c| !c.is_numeric())));
    }
    all
}

/// The words that several servers print at the same place of their lines, as they would the name of a group.
pub(super) struct Shared(BTreeSet<(usize, String)>);

impl Shared {
    pub(super) fn of(cluster: Cluster<'_>) -> Self {
        let (mut firsts, mut shared) = (BTreeMap::new(), BTreeSet::new());
        for Statement { quote, .. } in cluster.statements() {
            for word in words(&quote.text).filter(|word| !is_time(word.text)) {
                let key = || (word.place, word.text.to_owned());
                if *firsts.entry(key()).or_insert(quote.speaker.server) != quote.speaker.server {
                    shared.insert(key());
                }
            }
        }
        Self(shared)
    }

    fn has(&self, word: Word<'_>) -> bool {
        self.0.contains(&(word.place, word.text.to_owned()))
    }
}

/// A word in its line.
#[derive(Clone, Copy)]
struct Label<'a> {
    word: Word<'a>,
    line: &'a Labelled<'a>,
}

impl Label<'_> {
    fn before(&self) -> &str {
        &self.line.quote.text[..self.word.start]
    }

    fn is_number(self) -> bool {
        self.word.text.bytes().all(|byte| byte.is_ascii_digit())
    }

    /// The word before it, if that may say what it is. A word with digits is a value itself.
    fn name(&self) -> Option<&str> {
        let key = self.word.key;
        let is_name = key.starts_with(char::is_alphabetic) && !key.contains(char::is_numeric);
        (is_name && !is_level(key) && !is_location(key) && !is_in(OF_MESSAGES, key)).then_some(key)
    }

    fn has_name(self) -> bool {
        self.name().is_some()
    }

    /// True if more than spaces bind it to its name, as in `queue=red` and `queue 'red'`.
    fn is_field(self) -> bool {
        self.has_name() && self.before().trim_end().ends_with(['=', ':', '"', '\''])
    }

    /// True if it is known to be no group.
    fn is_other_thing(self) -> bool {
        let is_of_raft = |name: &str| {
            is_named_in(OF_OTHERS, name) || ["term", "index"].iter().any(|end| letters(name).ends_with(end))
        };
        let is_amount = self.is_number() && is_in(PREPOSITIONS, self.word.key);
        let is_of_logger = self.is_time() || self.is_of_logger() || self.is_in_known_prefix();
        is_of_logger || is_amount || self.name().is_some_and(is_of_raft) || self.is_server()
    }

    fn is_time(self) -> bool {
        let word @ Word { text, key, .. } = self.word;
        // Some loggers put their name right before the date.
        let date = text.trim_start_matches(char::is_alphabetic);
        let bare = if date.len() == "2027/01/04".len() && date.matches('/').count() == 2 { date } else { text };
        // These are too short for a Unix time, or too long for an hour.
        let is_id = self.is_number() && text.len() < 10 && self.has_name()
            || text.split_once(':').is_some_and(|(first, _)| first.len() > 2 && first.parse::<u64>().is_ok());
        let is_of_date = is_in(OF_DATES, text) || self.is_number() && is_in(OF_DATES, key);
        is_time(bare) && !is_id || is_of_date || is_end_of_time(word, &self.line.quote.text)
    }

    fn is_of_logger(self) -> bool {
        let Word { text, key, start, .. } = self.word;
        // klog prints the id of the process before the place in the source code.
        let next = words(&self.line.quote.text[start..]).nth(1);
        let is_process = self.is_number() && next.is_some_and(|next| is_location(next.text));
        let is_thread = is_of_thread(text) || is_of_thread(key) && self.has_name();
        is_process || is_thread || is_location(text) || is_level(text) && !self.is_field() || is_in(STREAMS, text)
    }

    fn is_server(self) -> bool {
        let (text, Labelled { quote, fact, .. }) = (self.word.text, self.line);
        let is_address = text.parse::<IpAddr>().is_ok() || text.parse::<SocketAddr>().is_ok();
        // A group may have the number of a server, or the name of a file.
        let is_own_name = match self.has_name() {
            true => {
                quote.speaker.name() == Some(text) && !self.is_number()
                    || !fact.is_matched && self.is_number() && quote.speaker.is_called(text)
            }
            false => quote.speaker.is_called(text),
        };
        // A virtual host is a path.
        let is_host = self.name().is_some_and(|name| is_named_in(OF_SERVERS, name)) && !self.before().ends_with('/');
        // Anything may have an id.
        let is_own_id = self.word.key.eq_ignore_ascii_case("id") && quote.speaker.is_called(text);
        let is_numbered = text.contains(char::is_numeric) && is_named_in(OF_SERVERS, text) && !self.is_field();
        is_address || is_own_name || is_own_id || is_host || is_numbered
    }

    /// A known prefix names a server. But a host in syslog may run a program for each group.
    fn is_in_known_prefix(self) -> bool {
        let text = &self.line.quote.text;
        let parts = prefixes::split(text);
        let is_program = parts.prefix.is_some_and(|it| it.rsplit_once('/').is_some_and(|it| it.1 == self.word.text));
        self.word.start < text.len() - parts.rest.len() && (!is_program || self.word.text.contains(char::is_numeric))
    }
}

/// Apache Ratis names a server and its group in one word, such as `s1@group-AB12-LeaderState`.
fn without_server(word: Word<'_>) -> Word<'_> {
    let Some(at) = word.text.find("@group-") else { return word };
    let text = &word.text[at + 1..];
    let end = text.match_indices('-').nth(1).map_or(text.len(), |(end, _)| end);
    Word { text: &text[..end], start: word.start + at + 1, ..word }
}

/// The field next to that of `word`, if the two may name a group together, as a topic and a partition do.
pub(super) fn other_half<'a>(line: &Labelled<'a>, word: Word<'a>) -> Option<Word<'a>> {
    let is_open = |word| Label { word, line }.is_field() && !Label { word, line }.is_other_thing();
    let is_half =
        |it: &Word<'_>| it.place.abs_diff(word.place) == 2 && is_usual_group(it.key) != is_usual_group(word.key);
    line.words.iter().copied().filter(is_half).find(|it| is_open(*it) && is_open(word))
}

/// What may tell the groups of two lines apart.
pub(super) enum Telling<'a> {
    /// A word of each line, the most likely pair first.
    Pairs(Vec<[Word<'a>; 2]>),
    /// A word that only one line has. The default group may have no name.
    Lone(Word<'a>),
}

/// The words that may name two groups. `messages` has the [words of the patterns](words_of).
pub(super) fn telling_words<'a>(
    lines: [&'a Labelled<'a>; 2],
    messages: &BTreeSet<String>,
    shared: &dyn Fn() -> &'a Shared,
) -> Option<Telling<'a>> {
    let [own, others] = lines.map(|line| {
        let is_value = |it: &Label<'_>| it.has_name() && it.before().ends_with(['=', '\'']);
        let labels = line.words.iter().map(|&word| Label { word: without_server(word), line });
        Vec::from_iter(labels.filter(|it| is_value(it) || !messages.contains(it.word.text)))
    });
    let has = |all: &[Label<'_>], it: Label<'_>| {
        all.iter().any(|own| (own.word.key, own.word.text) == (it.word.key, it.word.text))
    };
    let is_group = |it: &&Label<'_>| is_usual_group(it.word.key) && (it.is_field() || it.is_number());
    let agree = own.iter().filter(is_group).any(|it| has(&others, *it));
    let is_open = |label: &Label<'_>, others: &[Label<'_>]| {
        !has(others, *label) && !label.is_other_thing() && (!agree || label.is_field())
    };
    let pairs = own.iter().filter(|it| is_open(it, &others)).filter_map(|&one| {
        let candidates = || others.iter().copied().filter(|it| it.word.text != one.word.text && is_open(it, &own));
        let other = candidates().find(|it| it.word.key == one.word.key).or_else(|| {
            // After the beginnings of two different messages, places mean nothing.
            let are_alike = lines[0].fact.kind == lines[1].fact.kind;
            let is_early = |it: Label<'_>| are_alike || it.word.start < it.line.start;
            candidates().find(|it| it.word.place == one.word.place && is_early(one) && is_early(*it))
        })?;
        let is_shared = shared().has(one.word) || shared().has(other.word);
        (one.line.fact.is_matched || may_group_stated_facts([one, other], is_shared))
            .then_some((is_shared, [one, other]))
    });
    let mut pairs = Vec::from_iter(pairs);
    sorting::sort_by_key(&mut pairs, |(is_shared, [one, _])| (!is_shared, !one.is_field(), !one.has_name()));
    if !pairs.is_empty() {
        return Some(Telling::Pairs(pairs.into_iter().map(|(_, pair)| pair.map(|label| label.word)).collect()));
    }
    // Lines that differ in more than one word are of two loggers, or have two messages.
    let is_lone = |it: &&Label<'_>, others: &[Label<'_>]| {
        is_open(it, others) && others.iter().all(|other| other.word.text != it.word.text)
    };
    let lone = own.iter().filter(|it| is_lone(it, &others)).chain(others.iter().filter(|it| is_lone(it, &own)));
    let [lone] = Vec::from_iter(lone.copied())[..] else { return None };
    // A start lists what it has loaded, which may be more in one line.
    let fact = &lone.line.fact;
    let are_alike = fact.is_matched && fact.kind.is_fact() && lines[0].fact.kind == lines[1].fact.kind;
    (are_alike && own.len().abs_diff(others.len()) == 1).then_some(Telling::Lone(lone.word))
}

/// Facts in our own format have a field for the group, and any text may stand around them. So a word needs more signs.
fn may_group_stated_facts([one, other]: [Label<'_>; 2], is_shared: bool) -> bool {
    let (are_alike, is_same_key) = (one.line.fact.kind == other.line.fact.kind, one.word.key == other.word.key);
    let are_apart = one.line.quote.speaker.source != other.line.quote.speaker.source;
    is_same_key && one.is_field()
        || are_alike && (is_same_key && one.has_name() || is_shared || are_apart && !one.is_number())
}
