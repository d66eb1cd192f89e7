//! What follows from the order of one server's lines. Only the lines that patterns find need it.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::fact::{Fact, Kind};
use super::reader::Patterns;
use super::starts::Process;
use sim_engine::base::Role;
use sim_engine::simulator::trace::quotes::Quote;

/// How the lines of all servers are read.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Reading {
    /// True if no line is missing. Only then may a fact take its term from an earlier line.
    pub(super) has_all_lines: bool,
    /// True if patterns find the current term, and requests for votes.
    has_terms: bool,
    has_requests: bool,
    /// True if patterns find the line by which a winner [names itself](Kind::Leads).
    pub(super) has_claims: bool,
}

impl Reading {
    pub(super) fn new(patterns: &Patterns, has_all_lines: bool) -> Self {
        Self {
            has_all_lines,
            has_terms: patterns.has(Kind::Term),
            has_requests: patterns.has(Kind::Asks),
            has_claims: patterns.has(Kind::Leads),
        }
    }
}

/// A request for votes.
#[derive(Clone, Debug)]
struct Request {
    term: Option<u64>,
    /// The index and the term of the candidate's last entry.
    last: (Option<u64>, Option<u64>),
    quote: Arc<Quote>,
}

/// What earlier lines say about a win.
pub(super) enum Win {
    Certain,
    /// The request in this line has the last entry of the winner.
    After(Arc<Quote>),
    /// It has asked nobody. It may be a sole voter whose term is only in memory.
    Unproven,
}

/// Why a matched line is no fact.
pub(super) enum Unreadable {
    Cut(&'static str),
    Malformed(String),
    /// It could be read if no line were missing.
    NeedsAllLines(&'static str),
}

/// The lines of one server in one group and source.
#[derive(Clone, Debug, Default)]
pub(super) struct Sequence {
    /// How often its source had been [interrupted](super::Checker::interrupt) at its last line.
    interruptions: u64,
    /// These two are from the lines since its last change of role.
    term: Option<u64>,
    request: Option<Request>,
    highest_term: u64,
    pub(super) process: Process,
    /// The term and the sender of the last [reply that has raised its term](Kind::HearsReply).
    reply: (Option<u64>, Option<String>),
    /// Its [unproven](Win::Unproven) wins by term. They count at the end.
    pub(super) unproven: BTreeMap<u64, Arc<Quote>>,
    /// Those after which it has come back in an earlier term.
    pub(super) forgotten: Vec<(u64, Arc<Quote>)>,
    /// Those after which it has started with an empty disk. No crash explains that, so they count too.
    pub(super) wiped: Vec<(u64, Arc<Quote>)>,
}

impl Sequence {
    /// Adds to a matched `fact` what its line leaves out.
    pub(super) fn complete(
        &mut self,
        fact: &mut Fact,
        quote: &Arc<Quote>,
        reading: Reading,
        interruptions: u64,
    ) -> Result<Win, Unreadable> {
        if std::mem::replace(&mut self.interruptions, interruptions) != interruptions || quote.speaker.server.is_none()
        {
            (self.term, self.request) = (None, None);
        }
        // A much lower term at a start is a finding of its own.
        if !reading.has_all_lines && fact.kind != Kind::Started {
            self.check_whole_term(fact)?;
        }
        if matches!(fact.kind, Kind::Role(Role::Leader) | Kind::Voted) && fact.term.is_none() {
            if self.term.is_some() && !reading.has_all_lines {
                return Err(Unreadable::NeedsAllLines("it has no term, and the line with its term may be missing"));
            }
            let why = "it has no term, and neither has the fact before it";
            // The patterns of libraries also match the beginnings of their lines.
            let problem = if fact.own_patterns == 0 { Unreadable::Cut(why) } else { Unreadable::Malformed(why.into()) };
            fact.term = Some(self.term.ok_or(problem)?);
        }
        match fact.kind {
            Kind::Term => self.term = fact.term,
            Kind::Asks => {
                let (term, last) =
                    (fact.term.or(self.term.filter(|_| reading.has_all_lines)), (fact.last_index, fact.last_term));
                self.request = Some(Request { term, last, quote: Arc::clone(quote) });
            }
            Kind::Leads => fact.term = self.term,
            Kind::HearsReply => self.reply = (fact.term, fact.leader.clone()),
            Kind::NamesLeader if (fact.term, &fact.leader) == (self.reply.0, &self.reply.1) => fact.leader = None,
            Kind::Role(role) => return Ok(self.change_role(role, fact, reading)),
            // Without a term, it means the one that the server leads.
            Kind::Handover => {}
            _ => fact.check_needed().map_err(Unreadable::Malformed)?,
        }
        Ok(Win::Certain)
    }

    /// A logger may have put a line break after a cut.
    fn check_whole_term(&mut self, fact: &Fact) -> Result<(), Unreadable> {
        let Some(term) = fact.term.filter(|_| fact.group.is_none() && fact.index.is_none()) else { return Ok(()) };
        if fact.ends_with_term && (1..=self.highest_term.saturating_add(1) / 10).contains(&term) {
            let why = "its `term` may be cut, since an earlier line has a much higher one";
            let is_win = fact.kind == Kind::Role(Role::Leader);
            return Err(if is_win { Unreadable::NeedsAllLines(why) } else { Unreadable::Cut(why) });
        }
        self.highest_term = self.highest_term.max(term);
        Ok(())
    }

    /// A server that starts states a role, so a restart ends a request too.
    fn change_role(&mut self, role: Role, fact: &mut Fact, reading: Reading) -> Win {
        self.term = fact.term.or(self.term.filter(|_| reading.has_terms));
        fact.term = self.term.filter(|_| reading.has_all_lines).or(fact.term);
        match self.request.take() {
            _ if role != Role::Leader => Win::Certain,
            // The log of a candidate does not change.
            Some(Request { term, last: last @ (Some(_), _), quote }) if term == fact.term => {
                (fact.last_index, fact.last_term) = last;
                Win::After(quote)
            }
            None if reading.has_requests => Win::Unproven,
            _ => Win::Certain,
        }
    }

    /// Called for each role that the server states.
    pub(super) fn note_term(&mut self, term: u64) {
        for (won, quote) in self.unproven.split_off(&term.saturating_add(1)) {
            let list = if term == 0 && won > 1 { &mut self.wiped } else { &mut self.forgotten };
            list.push((won, quote));
        }
    }
}
