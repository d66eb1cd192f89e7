//! Reads log files for `check`, and finds the server and the cluster of each fact.
//!
//! ```text
//! paths ─▶ files, rotation ─▶ records ─▶ scanner ─▶ lines ─▶ speakers, clusters ─▶ a Checker for each cluster
//! ```
//!
//! Who has printed a line may show only later in the input. So the facts are kept until all is read, and nothing else
//! is. `order.rs` notices terms that fall.
//!
//! | Forms of lines | Files |
//! |---|---|
//! | known ones, which decide the server and the test | `prefixes.rs`, `marks.rs`, `headings.rs` |
//! | unknown ones, which leave a contradiction undecided | `ambiguities.rs`, with `signs.rs` and `words.rs` |

mod ambiguities;
mod clusters;
mod files;
mod headings;
mod lines;
mod marks;
mod order;
mod prefixes;
mod records;
mod rotation;
mod scanner;
mod signs;
mod speakers;
mod words;

use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;

pub use self::ambiguities::{Ambiguities, Wins};
pub use self::order::{Order, first_fall, first_fall_of_any};
use super::{Fact, Patterns};
use sim_engine::simulator::trace::quotes::{Place, Quote};

/// A fact or why it is malformed, and its line.
#[derive(Clone)]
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
}

/// The facts that are compared with each other, in the order of their sources.
pub struct Cluster {
    /// What tells it from the others, such as its test. `None` for the lines before any such mark.
    pub title: Option<String>,
    pub statements: Vec<Statement>,
}

impl Cluster {
    /// The names of its servers, and true if those are certainly several. One server may have an id in each group.
    pub fn servers(&self) -> (BTreeSet<String>, bool) {
        let (mut names, mut seen, mut first, mut are_several) = (BTreeSet::new(), BTreeSet::new(), None, false);
        for Statement { fact, quote, .. } in &self.statements {
            let (Ok(fact), speaker) = (fact, &quote.speaker) else { continue };
            let is_of_server = speaker.server.is_some() && fact.kind.cut().is_none();
            if is_of_server && seen.insert((speaker.source, speaker.server, &fact.group)) {
                let (source, group, name) = first.get_or_insert_with(|| (speaker.source, &fact.group, speaker.shown()));
                are_several |= *name != speaker.shown() && (*source != speaker.source || **group == fact.group);
                names.insert(speaker.shown());
            }
        }
        (names, are_several)
    }
}

pub struct Logs {
    pub clusters: Vec<Cluster>,
    pub files: usize,
    /// The names of the files in which no line has a fact, and neither in their rotated parts.
    pub silent: Vec<String>,
    /// The files and links in folders that may be logs but were not read, each with the reason.
    pub skipped: Vec<String>,
    /// A prefix that was taken for one server, although two logs have it.
    pub shared_prefix: Option<String>,
    /// Two files that were taken for two servers, although they may be parts of one log.
    pub alike: Option<[String; 2]>,
    pub ambiguities: Ambiguities,
}

impl Logs {
    /// `-` is the standard input. All its bytes also go to `copy`.
    ///
    /// # Errors
    /// One line that names the file.
    pub fn read(paths: &[PathBuf], patterns: &Patterns, copy: &mut dyn Write) -> Result<Self, String> {
        let (logs, links) = files::list(paths)?;
        let lines::Lines { mut all, silent, skipped, signs } = lines::read(&logs, patterns, copy, lines::MAX_FACTS)?;
        let sources = speakers::Sources::of(&logs, &mut all);
        let files = logs.iter().map(|log| log.parts.len()).sum::<usize>() - skipped.len();
        let mut ambiguities = Ambiguities::new(patterns);
        for line in signs.into_iter().filter(|line| sources.may_be_of_runner(line.log, &line.prefix)) {
            ambiguities.add_sign(line.file, line.number, line.sign);
        }
        let unnamed: Vec<_> = sources.unnamed_logs().map(|log| logs[log].name()).collect();
        Ok(Self {
            alike: rotation::perhaps_one_log(&unnamed).map(|names| names.map(str::to_owned)),
            ambiguities,
            shared_prefix: sources.shared_prefix(),
            clusters: clusters::split(all, sources),
            files,
            silent,
            skipped: [skipped, links].concat(),
        })
    }
}
