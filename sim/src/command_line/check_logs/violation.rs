//! The first contradiction of a kind, with all that helps to debug it.

use std::sync::Arc;

use serde::Serialize;

use super::table::{Focus, Table};
use super::{causes, fitted, listed};
use crate::command_line::numbers::grouped;
use sim_engine::base::Names;
use sim_engine::model::findings::Code;
use sim_engine::simulator::trace::quotes::Quote;
use sim_histories::raft_facts::logs::{Cluster, Statement};
use sim_histories::raft_facts::{Contradiction, Doubt};

#[derive(Serialize)]
pub(super) struct Violation {
    #[serde(skip)]
    pub(super) code: Code,
    pub(super) checker: &'static str,
    detail: String,
    /// Both are the same if one line contradicts itself.
    lines: [String; 2],
    /// The test or the cluster of the lines.
    cluster: Option<String>,
    causes: Vec<String>,
    /// The terms or indexes with a contradiction of this kind, in all clusters.
    pub(super) count: u64,
    /// The further tests or clusters that have one.
    other_clusters: Vec<String>,
    #[serde(skip)]
    table: Option<String>,
}

impl Violation {
    /// `None` if the lines of the cluster can no longer be read.
    pub(super) fn new(contradiction: &Contradiction, count: u64, cluster: Cluster<'_>) -> Option<Self> {
        let Contradiction { finding, quotes, doubt } = contradiction;
        let statement = |quote: &Arc<Quote>| {
            let found = cluster.completed().find(|statement| statement.is_quoted_by(quote))?;
            Some(Statement { quote: Arc::clone(quote), ..found })
        };
        let statements = [&statement(&quotes[0])?, &statement(&quotes[1])?];
        let [one, other] = quotes.each_ref().map(|quote| &quote.speaker);
        let is_ambiguous = one.shown() == other.shown() && one.server != other.server;
        let name = |quote: &Arc<Quote>| match is_ambiguous {
            true => format!("{} of {}", quote.speaker.shown(), quote.shown_place()),
            false => quote.speaker.shown(),
        };
        let _names = Names::new(quotes.iter().map(name).collect()).enter();
        Some(Self {
            code: finding.code(),
            checker: finding.checker(),
            detail: finding.text().replace('\n', ": "),
            lines: quotes.each_ref().map(|quote| quote.shown()),
            cluster: cluster.title().map(str::to_owned),
            causes: causes::of(*doubt, statements, cluster),
            count,
            other_clusters: Vec::new(),
            // The facts of other servers say nothing about what one has lost.
            table: (*doubt != Some(Doubt::Wipe)).then(|| Table::new(Focus::of(finding), statements, cluster).text()),
        })
    }

    /// Counts the contradictions of this kind in a further `cluster`.
    pub(super) fn add(&mut self, count: u64, cluster: Cluster<'_>) {
        self.count += count;
        self.other_clusters.extend(cluster.title().map(str::to_owned));
    }

    pub(super) fn text(&self) -> String {
        let Self { checker, detail, lines: [one, other], table, .. } = self;
        let mut lines: Vec<String> = self.cluster.iter().map(|title| format!("In {title}:")).collect();
        lines.push(fitted(&format!("{checker}: {detail}")));
        lines.extend([one].into_iter().chain((one != other).then_some(other)).map(|line| format!("| {line}")));
        lines.extend(table.clone());
        lines.extend(self.causes.iter().map(|cause| fitted(&format!("Possible cause: {cause}."))));
        if self.count > 1 {
            let places = match self.other_clusters[..] {
                [] => String::new(),
                _ => format!(", also in {}", listed(&self.other_clusters)),
            };
            lines.push(fitted(&format!("{} more of this kind{places}.", grouped(self.count - 1))));
        }
        lines.join("\n") + "\n\n"
    }
}
