//! The facts of one term or index, with a column for each server.

use std::collections::BTreeSet;

use crate::command_line::numbers::counted;
use sim_engine::base::visible;
use sim_engine::model::findings::{Concerns, Finding};
use sim_histories::raft_facts::logs::{Cluster, Statement};
use sim_histories::raft_facts::{Fact, Kind};

const MAX_ROWS: usize = 24;
const MAX_SERVERS: usize = 7;

/// What a contradiction is about.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Focus {
    Term(u64),
    Index(u64),
}

impl Focus {
    pub(super) fn of(finding: &Finding) -> Self {
        let mut concerns = Concerns::default();
        finding.add_concerns(&mut concerns, &|_, _| {});
        let term = Self::Term(concerns.terms.first().copied().unwrap_or(0));
        concerns.indexes.first().map_or(term, |index| Self::Index(*index))
    }

    fn has(self, fact: &Fact) -> bool {
        match self {
            Self::Term(term) => {
                fact.term == Some(term)
                    && fact.index.is_none()
                    && fact.kind != Kind::Term
                    && fact.kind != Kind::HearsReply
            }
            Self::Index(index) => fact.index == Some(index),
        }
    }

    /// `fact` without what the heading says.
    fn cell(self, fact: &Fact) -> String {
        let is_own = self.has(fact);
        let term = fact.term.filter(|_| !is_own || fact.index.is_some());
        let numbers = [
            ("index", fact.index.filter(|_| !is_own)),
            ("term", term),
            ("previous_term", fact.previous_term),
            ("in_term", fact.in_term),
        ];
        let mut words = vec![fact.kind_name().to_owned()];
        words.extend(numbers.iter().filter_map(|(name, value)| Some(format!("{name}={}", (*value)?))));
        let vote = if fact.kind == Kind::Started { "vote" } else { "for" };
        words.extend(fact.candidate.iter().map(|name| format!("{vote}={name:.20}")));
        words.extend((fact.kind == Kind::Members).then(|| format!("{:.40}", fact.shown_members())));
        words.extend(fact.leader.iter().map(|name| format!("leader={name:.20}")));
        words.extend(fact.last_index.map(|index| match fact.last_term {
            Some(term) => format!("last={index}/{term}"),
            None => format!("last={index}"),
        }));
        visible(&words.join(" "))
    }
}

struct Row {
    place: String,
    column: usize,
    cell: String,
    /// True for the lines of the contradiction.
    is_marked: bool,
}

pub(super) struct Table {
    focus: Focus,
    servers: Vec<String>,
    rows: Vec<Row>,
    left_out: u64,
}

impl Table {
    /// A fact that a server repeats has one row.
    pub(super) fn new(focus: Focus, lines: [&Statement; 2], cluster: Cluster<'_>) -> Self {
        let key = |line: &Statement| (line.quote.speaker.server, line.quote.speaker.shown());
        let mut servers: Vec<_> = lines.map(key).into();
        servers.dedup();
        let group = lines[0].fact.as_ref().map_or(&None, |fact| &fact.group);
        let (mut rows, mut seen, mut digests, mut left_out) = (Vec::new(), BTreeSet::new(), Vec::new(), 0);
        // Such a line has the fact `committed` too.
        for line in cluster.completed().filter(|line| !line.fact.as_ref().is_ok_and(|it| it.kind == Kind::Loaded)) {
            let marked = lines.into_iter().find(|it| line.is_quoted_by(&it.quote));
            let is_marked = marked.is_some();
            let Some(fact) = line.fact.as_ref().ok().filter(|it| is_marked || it.group == *group && focus.has(it))
            else {
                continue;
            };
            let (server, mut cell) = (key(marked.unwrap_or(&line)), focus.cell(fact));
            if !seen.insert((server.clone(), cell.clone(), fact.digest)) && !is_marked {
                continue;
            }
            let is_full = !servers.contains(&server) && servers.len() == MAX_SERVERS || rows.len() >= MAX_ROWS;
            if is_full && !is_marked {
                left_out += 1;
                continue;
            }
            // Only a hash of the digest is kept, so equal digests get one letter.
            if let Some(digest) = fact.digest {
                cell += &format!(" digest {}", char::from(b'A' + place_of(&mut digests, digest) as u8));
            }
            rows.push(Row { place: line.quote.shown_place(), column: place_of(&mut servers, server), cell, is_marked });
        }
        Self { focus, servers: servers.into_iter().map(|(_, name)| name).collect(), rows, left_out }
    }

    pub(super) fn text(&self) -> String {
        let width =
            |texts: &mut dyn Iterator<Item = &String>| texts.map(|text| text.chars().count()).max().unwrap_or(0);
        let cells = |column| self.rows.iter().filter(move |row| row.column == column).map(|row| &row.cell);
        let places = width(&mut self.rows.iter().map(|row| &row.place));
        let line = |mark: char, place: &str, cell: &dyn Fn(usize) -> String| {
            let mut line = format!("{mark} {place:places$}");
            for (column, name) in self.servers.iter().enumerate() {
                line += &format!("  {:1$}", cell(column), width(&mut cells(column).chain([name])));
            }
            line.trim_end().to_owned()
        };
        let mut lines = vec![match self.focus {
            Focus::Term(term) => format!("The facts of term {term}:"),
            Focus::Index(index) => format!("The facts of index {index}:"),
        }];
        lines.push(line(' ', "", &|column| self.servers[column].clone()));
        for Row { place, column: own, cell, is_marked } in &self.rows {
            let cell = |column| if column == *own { cell.clone() } else { String::new() };
            lines.push(line(if *is_marked { '*' } else { ' ' }, place, &cell));
        }
        lines.extend((self.left_out > 0).then(|| format!("  and {}", counted(self.left_out, "further fact"))));
        lines.join("\n")
    }
}

/// Adds `item` unless `all` has it.
fn place_of<T: PartialEq>(all: &mut Vec<T>, item: T) -> usize {
    all.iter().position(|known| *known == item).unwrap_or_else(|| {
        all.push(item);
        all.len() - 1
    })
}
