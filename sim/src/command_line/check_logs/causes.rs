//! The possible causes of a contradiction other than a bug in the Raft, and what the user can do about each.

use std::sync::Arc;

use sim_engine::base::{Names, visible};
use sim_engine::simulator::trace::quotes::Place;
use sim_histories::raft_facts::logs::{Cluster, Statement, first_fall};
use sim_histories::raft_facts::{Contradiction, Doubt, Unread};

/// No input can rule these out.
pub(super) const ALWAYS: &str = "If such lines are of different tests, Raft groups or servers, or of a cluster that \
    was restored from a backup, tell them apart with the fields or patterns `cluster`, `group` and `server`.";

/// Without final full stops.
pub(super) fn of(doubt: Option<Doubt>, lines: [&Statement; 2], cluster: Cluster<'_>) -> Vec<String> {
    let other_clusters =
        other_ids(lines).or_else(|| other_runs(lines, cluster)).or_else(|| falling_term(lines, cluster));
    doubt.map(|doubt| explained(doubt).to_owned()).into_iter().chain(other_clusters).collect()
}

fn explained(doubt: Doubt) -> &'static str {
    match doubt {
        Doubt::LostRestart => {
            "lost lines. The leader's last entry is the one in its request for votes, unless it restarted before it won"
        }
        Doubt::SoleVoter => {
            "lost lines. A sole voter may lead a term that is not durable yet, and then restart in an earlier one"
        }
        Doubt::LostLeader => {
            "lost lines. No line names the leader of this term, and a second vote for a server that has already won is \
             harmless"
        }
        Doubt::LateWin => {
            "a late line. A second vote for a server that has already won is harmless, but here the vote comes before \
             the win. If the file joins the logs of several servers, check them as separate files"
        }
        Doubt::GuessedId => {
            "a wrong id. A second vote for the leader is harmless, and the leader's id was taken from the name of its \
             file or prefix. Add server=ID to its lines"
        }
        Doubt::LoggedTwice => {
            "one win is logged in two forms; then leave out one of them. Otherwise two servers have the same id"
        }
        Doubt::Wipe => {
            "a disk that was emptied or restored on purpose. Then put the line `raft-fact: wiped :end` before that \
             start, or find a line that tells of it with --pattern wiped=REGEX"
        }
        Doubt::OrderOfLines => "lines that are not in their order. If each server's are, add --all-lines",
        Doubt::OrderOfFiles => "files that are not in their order. Join them, the older one first, and add --all-lines",
    }
}

/// What decides a `contradiction` that holds only in one order of its lines. `None` if it holds in any.
pub(super) fn unknown_order(Contradiction { finding, quotes, doubt }: &Contradiction) -> Option<String> {
    let doubt = doubt.filter(|doubt| matches!(doubt, Doubt::OrderOfLines | Doubt::OrderOfFiles))?;
    let _names = Names::new(quotes.iter().map(|quote| quote.speaker.shown()).collect()).enter();
    let [one, other] = quotes.each_ref().map(|quote| quote.shown_place());
    let (text, checker) = (finding.text(), finding.checker());
    Some(match checker {
        "one_vote" => format!(
            "{one} and {other} are two votes of one server in a term. That breaks one_vote, unless the vote for the \
             leader is the later one. Join the files, the older one first"
        ),
        _ => format!(
            "{text} ({one} and {other}). That breaks {checker}, unless the cause is {}. Another possible cause is {}",
            explained(doubt),
            explained(Doubt::Wipe)
        ),
    })
}

/// What makes a line readable.
pub(super) fn unread(Unread { quote, why, is_win, needs_all_lines }: &Unread) -> String {
    let remedy = match needs_all_lines {
        true => "If no line is missing, and each server's are in order, add --all-lines",
        false => "Restore the whole line, write a pattern that finds its term, or remove it to check the others",
    };
    format!("the {} at {} was not checked: {why}. {remedy}", if *is_win { "win" } else { "vote" }, quote.shown_place())
}

fn other_ids([one, other]: [&Statement; 2]) -> Option<String> {
    let (one, other) = one.cluster_id.as_ref().zip(other.cluster_id.as_ref()).filter(|(one, other)| one != other)?;
    let [one, other] = [one, other].map(|id| visible(&format!("{id:.80}")));
    Some(format!(
        "the servers are in two clusters, {one} and {other}. If they should have formed one, this is a split brain. If \
         one was restored from a backup, check its lines alone, or find its id with --pattern \
         'cluster=cluster\\W(id\\W+)?(?<cluster>{one}|{other})'"
    ))
}

/// Each of two files names several servers.
fn other_runs(lines: [&Statement; 2], cluster: Cluster<'_>) -> Option<String> {
    let has_several = |line: &Statement| {
        let own = &line.quote.speaker;
        let speakers = cluster.statements().map(|statement| Arc::clone(&statement.quote.speaker));
        speakers.filter(|speaker| speaker.source == own.source).any(|speaker| speaker.server != own.server)
    };
    let [Place::Line(one, _), Place::Line(other, _)] = lines.map(|line| &line.quote.place) else { return None };
    (one != other && lines.into_iter().all(has_several))
        .then(|| format!("{one} and {other} each have several servers. If they are of two runs, check each file alone"))
}

fn falling_term(lines: [&Statement; 2], cluster: Cluster<'_>) -> Option<String> {
    let (quote, before, after) = lines.into_iter().find_map(|line| first_fall(cluster, line))?;
    Some(format!(
        "the term of {} falls from {before} to {after} at {}. If another test or a restored cluster begins there, \
         print `raft-fact: new-cluster :end` before it, or find such a line with --pattern new-cluster=REGEX",
        quote.speaker.shown(),
        quote.shown_place()
    ))
}
