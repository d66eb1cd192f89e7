//! Reads log files for `check`, and finds the server and the cluster of each fact.
//!
//! ```text
//! paths ─▶ files, rotation ─▶ records ─▶ sieve ─▶ scanner ─▶ lines ─▶ spool
//! spool ─▶ speakers, clusters ─▶ statements ─▶ a Checker for each cluster
//! ```
//!
//! Who has printed a line may show only later in the input. So the facts wait in a temporary file until all is read,
//! in the form of `encoding.rs`. Only the rules keep any in memory. `order.rs` notices terms that fall.
//!
//! | Forms of lines | Files |
//! |---|---|
//! | known ones, which decide the server and the test | `prefixes.rs`, `marks.rs`, `headings.rs` |
//! | unknown ones, which leave a contradiction undecided | `ambiguities.rs`, `groups.rs`, `signs.rs`, `words.rs` |

mod ambiguities;
mod clusters;
mod encoding;
mod files;
mod groups;
mod headings;
mod lines;
mod marks;
mod order;
mod prefixes;
mod records;
mod rotation;
mod scanner;
mod sieve;
mod signs;
mod speakers;
mod spool;
mod statements;
mod words;

use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;

pub use self::ambiguities::{Ambiguities, InCluster};
use self::clusters::{Ids, Span};
pub use self::order::{Fall, Order, first_fall};
use self::speakers::Sources;
use self::spool::Spool;
pub use self::statements::{Cluster, Servers, Statement};
use super::{Checker, Patterns};
use sim_engine::simulator::trace::fact_counts::Lines;

pub struct Logs {
    spool: Spool,
    sources: Sources,
    spans: Vec<Span>,
    ids: Ids,
    /// Each cluster begins with a copy of it.
    checker: Checker,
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
    /// `-` is the standard input. All its bytes also go to `copy`. `known` says what is known of the lines.
    ///
    /// # Errors
    /// One line that names the file.
    pub fn read(paths: &[PathBuf], patterns: &Patterns, known: Lines, copy: &mut dyn Write) -> Result<Self, String> {
        let (logs, links) = files::list(paths)?;
        let lines::Lines { spool, kept, survey, signs, silent, skipped, .. } = lines::read(&logs, patterns, copy)?;
        let sources = Sources::of(&logs, &spool.streams, survey);
        let (spans, ids) = clusters::split(&spool, &kept, &sources);
        let mut ambiguities = Ambiguities::new(patterns);
        for (line, sign) in signs.into_iter().filter(|(line, _)| sources.may_be_of_runner(line.stream)) {
            ambiguities.add_sign(Arc::clone(&spool.files[line.file]), line.number, sign);
        }
        let alike = sources.logs_by_prefix().find_map(|numbers| {
            let [unnamed, named] = numbers.map(|numbers| Vec::from_iter(numbers.iter().map(|log| logs[*log].name())));
            Some(rotation::perhaps_one_log(&unnamed, &named)?.map(str::to_owned))
        });
        Ok(Self {
            checker: Checker::new(patterns, known),
            files: spool.files.len() - skipped.len(),
            silent,
            skipped: [skipped, links].concat(),
            shared_prefix: sources.shared_prefix(),
            alike,
            ambiguities,
            spool,
            sources,
            spans,
            ids,
        })
    }

    pub fn clusters(&self) -> impl Iterator<Item = Cluster<'_>> {
        self.spans.iter().map(|span| Cluster { logs: self, span })
    }

    pub fn has_several_sources(&self) -> bool {
        self.sources.count() > 1
    }

    /// Called after the last use of the clusters.
    ///
    /// # Errors
    /// If their statements have ended early, because the temporary file could not be read.
    pub fn outcome(&self) -> Result<(), String> {
        self.spool.outcome()
    }
}
