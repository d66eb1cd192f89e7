//! Contradictions that a form of lines which we do not know would explain.
//!
//! Two lines may have words around their facts that tell servers, groups or tests apart, and a line between them may
//! begin another test. We do not guess what such words mean. The check is then incomplete, and names the pattern that
//! decides it.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use regex_lite::{Regex, escape};

use super::groups::{self, Shared, Telling, is_usual_group};
use super::prefixes::process_of_syslog;
use super::signs::Sign;
use super::words::{Word, is_end_of_time, is_level, is_location, is_of_thread, is_time, letters, names_a_test, words};
use super::{Cluster, Statement};
use crate::raft_facts::reader::stated_parts;
use crate::raft_facts::{Contradiction, Fact, Kind, Patterns, Reader};
use sim_engine::base::{Role, visible};
use sim_engine::simulator::trace::quotes::{Place, Quote};

/// These rules hold whichever servers have printed the lines.
const OF_ANY_SERVERS: [&str; 3] = ["log_matching", "leader_completeness", "state_machine_safety"];
/// Numbered things of which one server has many.
const WITHIN_SERVERS: [&str; 12] =
    ["worker", "pool", "task", "pid", "req", "conn", "client", "peer", "from", "candidate", "term", "index"];

const OR_ONE_TEXT: &str = "If not, give such a pattern that finds the same text in all lines";
/// The patterns that put all lines into one group: those that other patterns match, and those with stated facts.
const ONE_GROUP: &str = r"group=(?<group>\x20).";
const ONE_CLUSTER: &str = "cluster=(?<cluster>raft-fact):";
/// The patterns that make a server of each process in syslog, and a cluster of each test or subtest of Go.
const EACH_PROCESS: &str = r"server=(?<server>\S+ \S+\[\d+\]): ";
const EACH_TEST: &str = r#"cluster=(?:=== [A-Z]+ +|"Test":")(?<cluster>[^\s"]+)"#;

const OR_NAME_IT: &str = "If not, name the server with server=ID in a fact, or with such a pattern";
const OTHERWISE: &str = "If there is only one cluster, give such a pattern that matches no line";
const UNKNOWN_SERVERS: &str = "servers. Give each server a file of its own, or find the server of each line with \
    --pattern 'server=REGEX'";

/// The signs of tests in one file.
#[derive(Default)]
struct Signs {
    /// The first line that says that there are several tests.
    several: Option<u64>,
    /// The pattern of each, by its line.
    boundaries: BTreeMap<u64, Arc<str>>,
}

/// What the input as a whole has to say about them.
pub struct Ambiguities {
    patterns: Patterns,
    words_of_patterns: BTreeSet<String>,
    /// By the name of the file.
    signs: BTreeMap<Arc<str>, Signs>,
}

/// Finds what is ambiguous in one cluster. Its methods also say what decides that, without a final full stop.
pub struct InCluster<'a> {
    all: &'a Ambiguities,
    cluster: Cluster<'a>,
    /// The first win in each term of the sources that name no server, by source and group.
    wins: BTreeMap<(usize, Option<String>, u64), Arc<Quote>>,
    /// The first words of lines that several servers print with several kinds of facts, as they would a test's name.
    shared_words: OnceCell<BTreeSet<String>>,
    shared_labels: OnceCell<Shared>,
    processes: OnceCell<Processes>,
}

/// From the first statement of each process in syslog to its last, by its source and its id.
type Processes = BTreeMap<(usize, u32), Range<usize>>;

/// A line with a fact, and the words in it that are no part of that fact.
pub(super) struct Labelled<'a> {
    pub(super) quote: &'a Quote,
    pub(super) fact: Fact,
    /// The offset of the fact.
    pub(super) start: usize,
    pub(super) words: Vec<Word<'a>>,
    /// The same without times, levels, places in source code, and the name of the source.
    labels: Vec<Word<'a>>,
}

/// Says whether the two words may tell two things apart.
type Differ<'a> = &'a dyn Fn(Word<'_>, Word<'_>) -> bool;

impl Ambiguities {
    pub(super) fn new(patterns: &Patterns) -> Self {
        Self { patterns: patterns.clone(), words_of_patterns: groups::words_of(patterns), signs: BTreeMap::new() }
    }

    pub(super) fn add_sign(&mut self, file: Arc<str>, line: u64, sign: Sign) {
        let signs = self.signs.entry(file).or_default();
        match sign {
            Sign::Several => _ = signs.several.get_or_insert(line),
            Sign::Boundary(pattern) => _ = signs.boundaries.insert(line, pattern),
        }
    }

    pub fn in_cluster<'a>(&'a self, cluster: Cluster<'a>) -> InCluster<'a> {
        InCluster {
            all: self,
            cluster,
            wins: BTreeMap::new(),
            shared_words: OnceCell::new(),
            shared_labels: OnceCell::new(),
            processes: OnceCell::new(),
        }
    }
}

impl InCluster<'_> {
    /// `None` if the contradiction is certain, as far as the forms of lines go.
    pub fn of(&self, contradiction: &Contradiction) -> Option<String> {
        let ([one, other], checker) = (&contradiction.quotes, contradiction.finding.checker());
        if contradiction.is_suspected_loss() {
            return Some(about_loss(one, other));
        }
        let lines = [&self.labelled(one)?, &self.labelled(other)?];
        let has_pattern = self.all.patterns.has_own(Kind::Cluster) || self.all.patterns.has_own(Kind::NewCluster);
        let of_tests = || match self.cluster.title() {
            Some(_) => self.subtest(one, other),
            None => other_tests(lines).or_else(|| self.boundary(one, other)).or_else(|| self.other_runs(lines)),
        };
        let of_servers = || self.other_processes(one, other).or_else(|| other_servers(lines, false));
        let why = (!OF_ANY_SERVERS.contains(&checker)).then(of_servers).flatten();
        let why = why.map(|servers| self.or_groups(servers, lines)).or_else(|| self.usual_groups(lines));
        let why = why.or_else(|| (!has_pattern).then(of_tests).flatten()).or_else(|| self.other_groups(lines))?;
        Some(format!("{} and {} break {checker}, unless they are of two {why}", one.shown_place(), other.shown_place()))
    }

    /// Called for each statement of a cluster. One server may repeat its win, so no rule notices if it is two servers.
    pub fn of_win(&mut self, Statement { fact, quote, .. }: &Statement) -> Option<String> {
        let fact = fact.as_ref().ok().filter(|fact| fact.kind == Kind::Role(Role::Leader) && is_unnamed(quote))?;
        let term = fact.term?;
        let first =
            self.wins.entry((quote.speaker.source, fact.group.clone(), term)).or_insert_with(|| Arc::clone(quote));
        let first = Some(Arc::clone(first)).filter(|first| first.text != quote.text)?;
        // A library logs each win once, so even another time is a sign.
        let lines = [&self.labelled(&first)?, &self.labelled(quote)?];
        let why = self.other_processes(&first, quote).or_else(|| other_servers(lines, true));
        let why = why.map(|servers| self.or_groups(servers, lines));
        let why = why.or_else(|| fact.is_of_library.then(|| UNKNOWN_SERVERS.to_owned()))?;
        let (first, second) = (first.shown_place(), quote.shown_place());
        Some(format!("{first} and {second} both win term {term}, and may be of two {why}"))
    }

    fn labelled<'a>(&self, quote: &'a Quote) -> Option<Labelled<'a>> {
        let (text, mut found) = (&quote.text, Vec::new());
        Reader::new(&self.all.patterns).find("", text, false, &mut found);
        let mut facts = found.into_iter().filter_map(|(start, fact)| Some((start, fact.ok()?)));
        let (start, fact) = facts.find(|(_, fact)| fact.kind.is_fact() || fact.kind == Kind::Loaded)?;
        let (stated, source) = (stated_parts(text), quote.speaker.source_name());
        let mut words = Vec::from_iter(words(text).filter(|word| !stated.iter().any(|it| it.contains(&word.start))));
        let numbers = [fact.index, fact.term, fact.previous_term, fact.in_term, fact.last_index, fact.last_term];
        let names = [&fact.server, &fact.candidate, &fact.leader].into_iter().flatten().cloned();
        for value in names.chain(numbers.iter().flatten().map(u64::to_string)).filter(|_| fact.is_matched) {
            let in_match = words.iter().position(|word| word.text == value && word.start >= start);
            in_match.or_else(|| words.iter().rposition(|word| word.text == value)).map(|place| words.remove(place));
        }
        let is_usual = |word: Word<'_>| {
            is_end_of_time(word, text) || is_time(word.text) || is_level(word.text) || is_location(word.text)
        };
        let labels = words.iter().copied().filter(|word| !is_usual(*word) && word.text != source).collect();
        Some(Labelled { quote, fact, start, words, labels })
    }

    fn usual_groups(&self, lines: [&Labelled<'_>; 2]) -> Option<String> {
        let differ = |own: Word<'_>, others: Word<'_>| {
            own.key == others.key && is_usual_group(own.key) || is_usual_group(own.text) && is_usual_group(others.text)
        };
        let is_one_cluster = self.all.patterns.own.iter().any(|own| ONE_CLUSTER.ends_with(&format!("={}", own.text)));
        let kind = kind_for_groups(lines[0], is_one_cluster)?;
        Some(about_groups(kind, &advice(kind, lines, &differ)?))
    }

    fn other_groups(&self, lines: [&Labelled<'_>; 2]) -> Option<String> {
        let kind = kind_for_groups(lines[0], self.all.patterns.has_own(Kind::Cluster))?;
        let shared = || self.shared_labels.get_or_init(|| Shared::of(self.cluster));
        let advice = match groups::telling_words(lines, &self.all.words_of_patterns, &shared)? {
            Telling::Pairs(pairs) => {
                let each = Vec::from_iter(pairs.iter().take(3).map(|words| advice_for(kind, lines, *words)));
                each.join(". If that word names no group, but a server, another may: ")
            }
            Telling::Lone(word) => {
                visible(&format!("only one has `{:.80}`. If so, check the lines of each group alone", word.text))
            }
        };
        Some(about_groups(kind, &advice))
    }

    /// A word that may name two `servers` may also name two groups of one server.
    fn or_groups(&self, servers: String, lines: [&Labelled<'_>; 2]) -> String {
        match self.usual_groups(lines).or_else(|| self.other_groups(lines)) {
            Some(groups) => format!("{servers}. They may also be of two {groups}"),
            None => servers,
        }
    }

    /// Runners that run tests at once put a name or a number before each line.
    fn other_runs(&self, lines: [&Labelled<'_>; 2]) -> Option<String> {
        let shared = || self.shared_words.get_or_init(|| shared_first_words(self.cluster));
        let is_shared =
            |word: Word<'_>| word.key.is_empty() && !is_within_server(word.text) && shared().contains(word.text);
        let advice = advice("cluster", lines, &|own, others| is_shared(own) && is_shared(others))?;
        Some(format!("tests: {advice}. {OR_ONE_TEXT}"))
    }

    /// Syslog names a host and a program. Two of its processes are one restarted server, unless they take turns.
    fn other_processes(&self, one: &Quote, other: &Quote) -> Option<String> {
        let ids = [process_of_syslog(&one.text)?, process_of_syslog(&other.text)?];
        if ids[0] == ids[1] || !is_unnamed(one) || one.speaker.server != other.speaker.server {
            return None;
        }
        let all = self.processes.get_or_init(|| processes(self.cluster));
        let [own, others] = ids.map(|id| all.get(&(one.speaker.source, id)));
        own.zip(others).filter(|(own, others)| own.start < others.end && others.start < own.end)?;
        Some(format!(
            "servers: the processes {} and {} print at the same time. If so, add --pattern '{EACH_PROCESS}'. \
             {OR_NAME_IT}",
            ids[0], ids[1]
        ))
    }

    fn subtest(&self, one: &Quote, other: &Quote) -> Option<String> {
        let (Place::Line(file, one), Place::Line(_, other)) = (&one.place, &other.place) else { return None };
        let line = self.cluster.span.first_subtest.filter(|line| line <= one.max(other))?;
        Some(format!(
            "clusters: {file}:{line} begins a subtest. If each has its own cluster, add --pattern '{EACH_TEST}'. \
             {OTHERWISE}"
        ))
    }

    fn boundary(&self, one: &Quote, other: &Quote) -> Option<String> {
        let (Place::Line(file, one), Place::Line(other_file, other)) = (&one.place, &other.place) else { return None };
        let signs = self.all.signs.get(file).filter(|_| file == other_file && one != other)?;
        Some(match signs.boundaries.range(one.min(other)..one.max(other)).next_back() {
            Some((line, pattern)) => format!(
                "tests: {file}:{line} may begin one. If so, add --pattern 'new-cluster={pattern}', or another pattern \
                 for such lines. {OTHERWISE}"
            ),
            None => format!(
                "tests: {file}:{} tells of several, and no line names the test of a fact. Let the runner print the \
                 names, as with -v, or find the first line of each test with --pattern 'new-cluster=REGEX'. \
                 {OTHERWISE}",
                signs.several?
            ),
        })
    }
}

fn about_loss(earlier: &Quote, line: &Quote) -> String {
    let (server, before, place) = (line.speaker.shown(), earlier.shown_place(), line.shown_place());
    let (sign, excuse) = match before == place {
        true => (format!("its library refuses its state at {place}"), "you know another cause"),
        false => (
            format!("it starts at {place} without what it had after {before}"),
            "the server crashed before it had stored that",
        ),
    };
    format!(
        "{server} may have lost its log: {sign}. If the disk was emptied or restored on purpose, or {excuse}, put the \
         line `raft-fact: wiped :end` right before {place}. Otherwise this breaks promises"
    )
}

fn shared_first_words(cluster: Cluster<'_>) -> BTreeSet<String> {
    let mut all = BTreeMap::new();
    for Statement { fact, quote, .. } in cluster.statements() {
        let (Ok(fact), Some(server), Some(word)) = (fact, quote.speaker.server, words(&quote.text).next()) else {
            continue;
        };
        if !is_time(word.text) {
            let (first, differ) = all.entry(word.text.to_owned()).or_insert(((server, fact.kind), (false, false)));
            *differ = (differ.0 || first.0 != server, differ.1 || first.1 != fact.kind);
        }
    }
    all.into_iter().filter(|(_, (_, differ))| *differ == (true, true)).map(|(word, _)| word).collect()
}

fn processes(cluster: Cluster<'_>) -> Processes {
    let mut all = Processes::new();
    for (number, Statement { quote, .. }) in cluster.statements().enumerate() {
        if let Some(id) = process_of_syslog(&quote.text) {
            all.entry((quote.speaker.source, id)).or_insert(number..number).end = number + 1;
        }
    }
    all
}

fn is_within_server(word: &str) -> bool {
    is_of_thread(word) || WITHIN_SERVERS.iter().any(|it| letters(word).contains(it))
}

/// True if only its source says which server has printed the line.
fn is_unnamed(quote: &Quote) -> bool {
    quote.speaker.server.is_some() && quote.speaker.names.is_empty()
}

/// `is_any_word` says that a word need not look like the id of a server.
fn other_servers(lines @ [one, other]: [&Labelled<'_>; 2], is_any_word: bool) -> Option<String> {
    let speaker = &one.quote.speaker;
    if !is_unnamed(one.quote) || speaker.server != other.quote.speaker.server {
        return None;
    }
    // The messages for two kinds of facts differ anyway.
    let are_alike = !one.fact.is_matched || one.fact.kind == other.fact.kind;
    let are_ids = |own: Word<'_>, others: Word<'_>| {
        let is_number = own.text.bytes().all(|byte| byte.is_ascii_digit());
        let are_numbered = letters(own.text) == letters(others.text) && (!is_number || is_name_of_server(own.key));
        let are_prefixes = are_alike && own.key.is_empty() && others.key.is_empty();
        let is_candidate = |line: &Labelled<'_>, word: Word<'_>| line.fact.candidate.as_deref() == Some(word.text);
        let are_candidates = is_candidate(one, own) && is_candidate(other, others);
        (are_numbered || are_prefixes || are_candidates)
            && ![own.text, others.text, own.key].into_iter().any(is_within_server)
    };
    // A cluster has several servers. If there is no other source, they are all in this one.
    let is_only_source = speaker.sources.as_ref().is_some_and(|all| all.len() == 1);
    let is_any_word = is_any_word || is_only_source && are_alike;
    let advice = advice("server", lines, &are_ids).or_else(|| advice("server", lines, &|_, _| is_any_word))?;
    Some(format!("servers: {advice}. {OR_NAME_IT}"))
}

fn is_name_of_server(key: &str) -> bool {
    ["node", "server", "host", "member", "replica"].contains(&letters(key).trim_end_matches("id")) || key == "id"
}

/// The kind of pattern that would name the group of `line`. `None` if one has done so. The kind `group` is only for
/// lines that other patterns match. `has_cluster` says that the kind `cluster` has decided it for the rest.
fn kind_for_groups(line: &Labelled<'_>, has_cluster: bool) -> Option<&'static str> {
    match line.fact.is_matched {
        _ if line.fact.group.is_some() => None,
        true => Some("group"),
        false => (!has_cluster).then_some("cluster"),
    }
}

fn about_groups(kind: &str, advice: &str) -> String {
    let one = if kind == "group" { ONE_GROUP } else { ONE_CLUSTER };
    format!("Raft groups: {advice}. If all lines are of one group, add --pattern '{one}'")
}

fn other_tests(lines: [&Labelled<'_>; 2]) -> Option<String> {
    let is_test = |word: Word<'_>| names_a_test(word.text) || letters(word.key) == "test";
    let advice = advice("cluster", lines, &|own, others| is_test(own) && is_test(others))?;
    Some(format!("tests: {advice}. {OR_ONE_TEXT}"))
}

/// Names the first two words that `differ` accepts and that only one of the lines has, and a pattern that finds them.
fn advice(kind: &str, [one, other]: [&Labelled<'_>; 2], differ: Differ<'_>) -> Option<String> {
    fn only_in<'a>(line: &Labelled<'a>, other: &Labelled<'_>) -> Vec<Word<'a>> {
        // A small number may stand in both lines, for different things.
        let is_same = |own: &Word<'_>, it: &Word<'_>| {
            it.text == own.text && (it.key == own.key || own.text.parse::<u64>().is_err())
        };
        line.labels.iter().filter(|own| !other.labels.iter().any(|it| is_same(own, it))).copied().collect()
    }
    let others = only_in(other, one);
    let partner = |own: Word<'_>| others.iter().copied().find(|it| it.text != own.text && differ(own, *it));
    let (own, others) = only_in(one, other).into_iter().find_map(|own| Some((own, partner(own)?)))?;
    Some(advice_for(kind, [one, other], [own, others]))
}

/// Names a word of each line, and a pattern that finds them.
fn advice_for(kind: &str, [one, other]: [&Labelled<'_>; 2], [own, others]: [Word<'_>; 2]) -> String {
    let of_halves = (kind == "group").then(|| pattern_of_halves([one, other], own)).flatten();
    let pattern = of_halves.unwrap_or_else(|| pattern(kind, [(&one.quote.text, own), (&other.quote.text, others)]));
    let text = format!(
        "one has `{:.80}` and the other `{:.80}`. If so, add --pattern '{kind}={pattern}'",
        own.text, others.text
    );
    visible(&text)
}

/// A pattern for a group whose name is in two fields. `word` is one of them in the first line.
fn pattern_of_halves<'a>(lines: [&Labelled<'a>; 2], word: Word<'a>) -> Option<String> {
    let half = groups::other_half(lines[0], word)?;
    let [first, second] = if half.start < word.start { [half, word] } else { [word, half] }.map(|it| escape(it.key));
    let pattern = format!(r"\b{first}\W+(?<group>[\w.:/@-]*\w\W+{second}\W+[\w.:/@-]*\w)");
    let regex = Regex::new(&pattern).ok()?;
    let [one, other] = lines.map(|line| regex.find(&line.quote.text).map(|found| found.as_str()));
    (one? != other?).then_some(pattern)
}

/// A pattern for the text `before` a word, if that text is whole columns of CSV or the like.
fn delimited(before: &str) -> Option<String> {
    let delimiter = before.trim_end_matches([' ', '"']).chars().next_back().filter(|last| ",;|".contains(*last))?;
    let (count, escaped) = (before.matches(delimiter).count(), escape(&delimiter.to_string()));
    // A fact may have any number of commas.
    stated_parts(before).is_empty().then(|| format!(r#"^(?:[^{delimiter}]*{escaped}){{{count}}}[\s"]*"#))
}

/// A pattern that finds each word in its line: by its delimited column, by the word before it, by the number of words
/// before it, or else by its text.
fn pattern(kind: &str, lines: [(&str, Word<'_>); 2]) -> String {
    let [(line, word), (_, other)] = lines;
    let column = line[..word.start].rsplit_once(' ').map_or(0, |(before, _)| before.split_whitespace().count());
    // The classes `\w` and `\b` know only the letters of ASCII.
    let is_ascii = [word.key, word.text, other.text].iter().all(|text| text.is_ascii());
    let (edge, gap) = if is_ascii { (r"\b", r"\W") } else { ("", "[[:punct:] ]") };
    let keyed = (word.key == other.key && word.key.starts_with(char::is_alphabetic) && !is_level(word.key))
        .then(|| format!("{edge}{}{gap}+", escape(word.key)));
    let placed = if column == 0 { format!("^{gap}*") } else { format!(r"^\s*(?:\S+\s+){{{column}}}{gap}*") };
    // A value at the end of a match counts as cut, unless a space or a usual mark follows it. A comma is not enough,
    // since a digit may come next.
    let delimited = delimited(&line[..word.start]);
    let is_needed = |next: &char| !" \"'\\,;:.!)]}".contains(*next) || *next == ',' && delimited.is_some();
    let next = line[word.start + word.text.len()..].chars().next().filter(is_needed);
    let end = next.map_or_else(String::new, |next| escape(&next.to_string()));
    // A quote has only the middle of a long line.
    let has_start = !line.starts_with("...");
    let starts = [delimited.filter(|_| has_start), keyed, has_start.then_some(placed)].into_iter().flatten();
    // The names of further groups and tests may have more kinds of characters than these two.
    let mut values = [r"\w+", r"[\w.-]+", r"[\w.:/@-]*\w"];
    if kind != "server" {
        values.reverse();
    }
    if !is_ascii {
        values[0] = "[^[:punct:] ]+(?:[-_.:/@]+[^[:punct:] ]+)*";
    }
    let all = starts.flat_map(|start| values.map(|value| format!("{start}(?<{kind}>{value}){end}")));
    let mut all = all.chain([format!(r"@(?<{kind}>group-\w+){end}")]);
    let finds_both =
        |regex: Regex| lines.iter().all(|(line, word)| regex.captures(line).is_some_and(|it| &it[kind] == word.text));
    let by_text = || format!("{edge}(?<{kind}>{}|{}){edge}", escape(word.text), escape(other.text));
    all.find(|pattern| Regex::new(pattern).is_ok_and(finds_both)).unwrap_or_else(by_text)
}
