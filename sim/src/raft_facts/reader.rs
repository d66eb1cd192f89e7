//! Finds the facts in the lines of one server.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use super::fact::{BEGIN, END, Fact, Form, Kind};
use crate::base::{Role, one_line};

/// Where a fact begins in its line, and the fact or why it cannot be read.
pub(super) type Found = (usize, Result<Fact, String>);

/// Searches a line. The flag is true if the line may be cut.
pub(super) type Search = dyn Fn(&str, bool) -> Option<Found> + Send + Sync + RefUnwindSafe;

/// What turns other lines into facts. Of each kind, the first pattern that matches a line counts.
#[derive(Clone, Default)]
pub(crate) struct Patterns {
    pub(super) all: Vec<(&'static Form, Arc<Search>)>,
    /// The names of the kinds for which the user has given a pattern. With one for groups, each matched line needs one.
    pub(super) own_kinds: Vec<&'static str>,
}

impl fmt::Debug for Patterns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} patterns", self.all.len())
    }
}

/// What patterns have found in the lines of a group, since its last change of role.
#[derive(Clone, Copy, Debug, Default)]
struct Earlier {
    term: Option<u64>,
    /// The index and the term of its last entry, once it has asked for votes.
    asked_with: Option<(Option<u64>, Option<u64>)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Reader {
    patterns: Patterns,
    /// True if it gets all lines of the server, in order. Only then may a fact take a number from an earlier line.
    has_all_lines: bool,
    earlier: BTreeMap<Option<String>, Earlier>,
    has_groups: bool,
    /// The highest term that a pattern has found for the server itself, outside groups.
    highest_term: u64,
}

impl Reader {
    pub(crate) fn new(patterns: &Patterns, has_all_lines: bool) -> Self {
        Self {
            patterns: patterns.clone(),
            has_all_lines,
            earlier: BTreeMap::new(),
            has_groups: patterns.own_kinds.contains(&"group"),
            highest_term: 0,
        }
    }

    /// Called when the server's process ends.
    pub(crate) fn forget(&mut self) {
        self.earlier.clear();
    }

    /// Each fact of `line`, or why it cannot be read, with the part of the line that reports quote. A line `is_cut`
    /// unless its line break was seen.
    pub(crate) fn read(&mut self, line: &str, is_cut: bool) -> Vec<(Result<Fact, String>, String)> {
        let line = without_colours(line);
        let mut found = stated_in(&line);
        if found.is_empty() {
            found = self.matched_in(&line, is_cut);
        }
        found.into_iter().map(|(start, fact)| (fact, excerpt(&line, start))).collect()
    }

    fn matched_in(&mut self, line: &str, is_cut: bool) -> Vec<Found> {
        let mut matches: Vec<(&Form, Found)> = Vec::new();
        for (form, search) in &self.patterns.all {
            if form.kind != Kind::Group && matches.iter().all(|(known, _)| known.kind != form.kind) {
                matches.extend(search(line, is_cut).map(|found| (*form, found)));
            }
        }
        let mut groups = self.patterns.all.iter().filter(|(form, _)| form.kind == Kind::Group && !matches.is_empty());
        let group = groups.find_map(|(_, search)| search(line, is_cut)).map_or(Ok(None), |(_, it)| Ok(it?.group));
        let mut all = Vec::new();
        for (form, (start, fact)) in matches {
            let fact = group.clone().and_then(|group| self.complete(form, fact?, group));
            if fact.is_err() {
                self.forget();
            }
            if fact.is_err() || !matches!(form.kind, Kind::Term | Kind::Asks) {
                all.push((start, fact));
            }
        }
        all
    }

    /// Adds to a matched fact what its line leaves out.
    fn complete(&mut self, form: &Form, mut fact: Fact, group: Option<String>) -> Result<Fact, String> {
        (fact.group, fact.is_matched) = (fact.group.or(group), true);
        self.has_groups |= fact.group.is_some();
        if self.has_groups && fact.group.is_none() {
            return Err("it names no group".to_owned());
        }
        if let Some(term) = fact.term.filter(|_| !self.has_all_lines && !self.has_groups && fact.index.is_none()) {
            // A logger may have put a line break after a cut.
            if fact.ends_with_term && (1..=self.highest_term.saturating_add(1) / 10).contains(&term) {
                return Err(format!("its `term` may be cut, since an earlier line has the term {}", self.highest_term));
            }
            self.highest_term = self.highest_term.max(term);
        }
        let earlier = self.earlier.entry(fact.group.clone()).or_default();
        if matches!(fact.kind, Kind::Role(Role::Leader) | Kind::Voted) && fact.term.is_none() {
            if !self.has_all_lines {
                return Err("it has no term, and in a file the line with its term may be missing".to_owned());
            }
            fact.term = Some(earlier.term.ok_or("it has no term, and neither has the fact before it")?);
        }
        match fact.kind {
            Kind::Term => earlier.term = fact.term,
            Kind::Asks => earlier.asked_with = Some((fact.last_index, fact.last_term)),
            Kind::Role(role) => {
                let Earlier { term, asked_with } = std::mem::take(earlier);
                earlier.term = fact.term.or(term.filter(|_| self.patterns.has(Kind::Term)));
                // The log of a candidate does not change.
                if let Some(last) =
                    asked_with.filter(|_| self.has_all_lines && role == Role::Leader && term == fact.term)
                {
                    (fact.last_index, fact.last_term) = last;
                }
                fact.is_unproven = role == Role::Leader && asked_with.is_none() && self.patterns.has(Kind::Asks);
                fact.term = earlier.term.filter(|_| self.has_all_lines).or(fact.term);
            }
            // Without a term, it means the one that the server leads.
            Kind::Handover => {}
            _ => fact.check_needed(form)?,
        }
        Ok(fact)
    }
}

impl Patterns {
    fn has(&self, kind: Kind) -> bool {
        self.all.iter().any(|(form, _)| form.kind == kind)
    }
}

/// The facts in our own format. Lines may be joined, so there can be several. None is trusted after a damaged one,
/// since two threads may have mixed their words.
fn stated_in(line: &str) -> Vec<Found> {
    let (mut all, mut from) = (Vec::new(), 0);
    while let Some(start) = find_marker(line, from, BEGIN) {
        let end = find_marker(line, start, END);
        let fact = match end.map(|end| &line[start + BEGIN.len()..end]) {
            Some(text) if find_marker(text, 0, BEGIN).is_none() => Fact::parse(text),
            _ => Err(format!("it does not end with `{END}`")),
        };
        from = end.filter(|_| fact.is_ok()).unwrap_or(line.len());
        all.push((start, fact));
    }
    all
}

/// Where `marker` next begins, in any letter case. Both markers have a colon, which is quick to search for.
fn find_marker(text: &str, from: usize, marker: &str) -> Option<usize> {
    let colon = marker.find(':')?;
    let mut starts = text[from..].match_indices(':').filter_map(|(place, _)| Some(from + place.checked_sub(colon)?));
    starts.find(|start| text.get(*start..start + marker.len()).is_some_and(|it| it.eq_ignore_ascii_case(marker)))
}

/// Removes the escape sequences and control sequences of terminals (ECMA-48).
fn without_colours(line: &str) -> Cow<'_, str> {
    if !line.contains('\x1b') {
        return line.into();
    }
    let mut parts = line.split('\x1b');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (sequence, last) = part.strip_prefix('[').map_or((part, '0'..='~'), |rest| (rest, '@'..='~'));
        text += sequence.split_once(|c| last.contains(&c)).map_or("", |(_, rest)| rest);
    }
    text.into()
}

/// The part of `line` around the fact at `start`.
fn excerpt(line: &str, start: usize) -> String {
    const BYTES_AROUND: usize = 160;
    let from = line.floor_char_boundary(start.saturating_sub(BYTES_AROUND));
    let to = line.floor_char_boundary(start + BYTES_AROUND);
    let dots = |is_cut| if is_cut { "..." } else { "" };
    [dots(from > 0), one_line(&line[from..to]).trim(), dots(to < line.len())].concat()
}
