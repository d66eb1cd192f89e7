//! The facts of a cluster, each with its line and its server.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Logs;
use super::clusters::Span;
use super::encoding::Content;
use crate::raft_facts::{Checker, Fact, Kind};
use sim_engine::simulator::trace::quotes::{Place, Quote, Speaker};

/// A fact or why it is malformed, and its line.
pub struct Statement {
    pub fact: Result<Box<Fact>, String>,
    pub quote: Arc<Quote>,
    /// The id of the cluster that a library has last printed in this source.
    pub cluster_id: Option<Arc<str>>,
}

impl Statement {
    /// True if `quote` is its line. A rule may have found the server of a line that names none.
    pub fn is_quoted_by(&self, quote: &Quote) -> bool {
        let (own, speaker) = (&self.quote, &self.quote.speaker);
        let is_same_place =
            matches!((&own.place, &quote.place), (Place::Line(a, b), Place::Line(c, d)) if (b, a) == (d, c));
        is_same_place && own.text == quote.text && (speaker.server.is_none() || Arc::ptr_eq(speaker, &quote.speaker))
    }

    /// The checker adds to the fact what earlier lines say.
    pub fn give_to(&mut self, checker: &mut Checker) {
        match &mut self.fact {
            Ok(fact) => _ = checker.take(&self.quote, fact),
            Err(problem) => checker.take_unreadable(&self.quote, problem),
        }
    }
}

/// The facts that are compared with each other.
#[derive(Clone, Copy)]
pub struct Cluster<'a> {
    pub(super) logs: &'a Logs,
    pub(super) span: &'a Span,
}

impl<'a> Cluster<'a> {
    /// What tells it from the others, such as its test. `None` for the lines before any such mark.
    pub fn title(self) -> Option<&'a str> {
        self.span.title.as_deref()
    }

    pub fn checker(self) -> Checker {
        self.logs.checker.clone()
    }

    /// In the order of their sources. Each call reads them again.
    pub fn statements(self) -> impl Iterator<Item = Statement> + 'a {
        let Logs { spool, sources, ids, .. } = self.logs;
        let (mut cursor, mut last) = (spool.read(&self.span.ranges), None);
        std::iter::from_fn(move || {
            loop {
                let line = cursor.next()?;
                let ((Content::Fact(fact), text), Some(source)) = (cursor.content()?, sources.of_stream(line.stream))
                else {
                    continue;
                };
                if fact.as_ref().is_ok_and(|fact| matches!(fact.kind, Kind::Cluster | Kind::NewCluster)) {
                    continue;
                }
                let speaker = sources.speaker(source, fact.as_deref().ok());
                let place = Place::Line(Arc::clone(&spool.files[line.file]), line.number);
                let quote = quote(&mut last, speaker, place, text);
                return Some(Statement { fact, quote, cluster_id: ids.before(source, cursor.line.start) });
            }
        })
    }

    /// The same, with what a checker adds to each fact. Whole facts in our own format need nothing added.
    pub fn completed(self) -> impl Iterator<Item = Statement> + 'a {
        let mut checker = self.checker();
        self.statements().map(move |mut statement| {
            if !statement.fact.as_ref().is_ok_and(|fact| !fact.is_matched && fact.kind.cut().is_none()) {
                statement.give_to(&mut checker);
                checker.results.contradictions.clear();
            }
            statement
        })
    }
}

/// Rules keep few quotes, so a new one mostly takes the memory of the `last`.
fn quote(last: &mut Option<Arc<Quote>>, speaker: Arc<Speaker>, place: Place, text: &str) -> Arc<Quote> {
    if let Some(last) = last
        && let Some(unused) = Arc::get_mut(last).filter(|unused| unused.text.capacity() >= text.len())
    {
        (unused.speaker, unused.place) = (speaker, place);
        text.clone_into(&mut unused.text);
        return Arc::clone(last);
    }
    Arc::clone(last.insert(Arc::new(Quote { speaker, place, text: text.to_owned() })))
}

/// The servers of a cluster.
#[derive(Default)]
pub struct Servers {
    pub names: BTreeSet<String>,
    /// True if that is certain. One server may have an id in each group.
    pub are_several: bool,
    /// By source and number.
    seen: BTreeSet<(usize, usize)>,
    /// The source, the group and the name of the first one.
    first: Option<(usize, Option<String>, String)>,
}

impl Servers {
    pub fn add(&mut self, Statement { fact, quote, .. }: &Statement) {
        let speaker = &quote.speaker;
        let (Ok(fact), Some(server)) = (fact, speaker.server) else { return };
        if fact.kind.cut().is_some() {
            return;
        }
        let (source, group, name) =
            self.first.get_or_insert_with(|| (speaker.source, fact.group.clone(), speaker.shown()));
        if !self.are_several && (*source != speaker.source || *group == fact.group) {
            self.are_several = *name != speaker.shown();
        }
        if self.seen.insert((speaker.source, server)) {
            self.names.insert(speaker.shown());
        }
    }
}
