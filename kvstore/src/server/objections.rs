//! What follows when two servers do not accept each other: which of them stops, and what its operator is told.

use std::path::Path;

use raft_core::NodeId;
use tokio::sync::mpsc;

use super::book::Book;
use super::greeting::Greeting;
use super::node::Event;
use crate::registry::{Identity, Objection};

/// Tells the replica's thread what follows from the `objection` of `peer`.
pub(super) fn hear_objection(
    book: &Book,
    events: &mpsc::Sender<Event>,
    peer: NodeId,
    greeting: &Greeting,
    objection: Objection,
) {
    let event = match book.is_outdated_by(greeting) {
        true => Some(Event::OutOfDate { peer }),
        false => reason_to_stop(book, peer, &greeting.identity, objection).map(Event::Refused),
    };
    // If the queue is closed, the server stops already. If it is full, the peer objects again.
    event.into_iter().for_each(|event| drop(events.try_send(event)));
}

/// What the operator of a directory that is out of date is told. `witness` has shown that.
pub(super) fn out_of_date(own: NodeId, directory: &Path, witness: &str) -> String {
    let directory = directory.display();
    format!(
        "{directory} is a copy or an old backup: the cluster has seen a later state of server {own}, as {witness} has \
         shown. No server runs on it again. Start server {own} on its current directory. If that is lost, run \
         'kvstore admin replace {own}', and start the server with --join on a new directory. Keep this one until you \
         have checked your data: 'kvstore restore' can still make a cluster from it"
    )
}

/// Why this server must stop, after `peer`, which says of itself that it is `identity`, has refused it with `objection`.
///
/// `None` means that this server goes on: it has worked with its cluster since it started, so the peer is the one to blame. Two
/// servers that refuse each other and have not worked with anybody yet both go on too, until one of them has.
fn reason_to_stop(book: &Book, peer: NodeId, identity: &Identity, objection: Objection) -> Option<String> {
    if book.is_restored() && identity.has_data && matches!(objection, Objection::OtherCluster { .. }) {
        return Some(explain_restored(book, peer, identity));
    }
    let is_undecided = !identity.has_had_leader && book.judge(peer, identity).is_err();
    // The peer has never met a server of this id with data: its operator has mistyped an address.
    let is_stranger = book.has_founded_alone() && !identity.lineages.contains_key(&book.own().0);
    if book.has_had_leader() || is_undecided || is_stranger {
        return None;
    }
    Some(explain(book, peer, identity, objection))
}

/// A restored server has met a server of another cluster at an address of its peers file. Clients that use this file would reach
/// both clusters.
fn explain_restored(book: &Book, peer: NodeId, identity: &Identity) -> String {
    let (directory, own) = (book.directory().display(), book.own());
    let theirs = identity.cluster.map_or("another cluster".to_owned(), |cluster| format!("cluster {cluster}"));
    format!(
        "{directory} is a new cluster that 'kvstore restore' has made, and server {peer} at an address of the peers file belongs to \
         {theirs}. Restore on one server only, and add the others on empty directories with --join and 'kvstore admin add'. If \
         {theirs} is in use, server {own} can come back to it: empty the directory, and run 'kvstore admin replace {own}'. If \
         server {peer} is left over from a lost cluster, stop it first"
    )
}

fn explain(book: &Book, peer: NodeId, identity: &Identity, objection: Objection) -> String {
    let (directory, own) = (book.directory().display(), book.own());
    let replace = format!(
        "if its data is lost for good, remove server {own} and let it join under a new id, or keep its id with \
         'kvstore admin replace {own}'; if a majority has lost its data, use 'kvstore restore'"
    );
    let is_empty = if book.has_founded_alone() { "was empty when this server started" } else { "is empty" };
    let lost_data = format!(
        "{directory} {is_empty}, but server {peer} knows that server {own} has data; start it on its own directory, or, {replace}; if \
         server {peer} is left over from an old cluster, stop it first, and empty {directory} again"
    );
    match objection {
        Objection::OtherCluster { .. } if book.has_founded_alone() => lost_data,
        Objection::OtherCluster { expected, .. } if !book.has_data() => format!(
            "server {peer} belongs to cluster {expected}, of which server {own} is no member; to add it, start it with --join, and run \
             'kvstore admin add {own} HOST:PORT'"
        ),
        Objection::Copy if !book.has_data() => {
            format!("another server runs with the id {own}, as server {peer} knows: check --id")
        }
        Objection::OtherCluster { expected, .. } if book.cluster().is_none() => format!(
            "server {peer} belongs to cluster {expected}, and {directory} to none. If the peers files differed when these servers were \
             started first, and server {own} is to be added, empty the directory, start the server with --join, and run 'kvstore admin add \
             {own} HOST:PORT'. If {directory} has data of an older cluster, start server {own} on its own directory, or make a new cluster \
             from the data with 'kvstore restore'"
        ),
        Objection::OtherCluster { .. } => {
            let theirs = identity.cluster.map_or("another cluster".to_owned(), |cluster| format!("cluster {cluster}"));
            let own_cluster = book.cluster().map(|cluster| format!(", {cluster}")).unwrap_or_default();
            format!(
                "{directory} belongs to another cluster{own_cluster}, and server {peer} to {theirs}; start server {own} on its own directory. If this is its own one, \
                 and the others have lost their data, 'kvstore restore' makes a new cluster from it"
            )
        }
        Objection::EmptyDirectory => lost_data,
        Objection::OtherDirectory => {
            format!(
                "{directory} is not the directory that server {peer} knows of server {own}; start it on its own directory, or, {replace}"
            )
        }
        Objection::Copy => format!(
            "{directory} is a copy or an old backup of the directory of server {own}, which has run since, as server {peer} knows; start \
             it on the original, or make a cluster of its own from the copy with 'kvstore restore'; {replace}"
        ),
        Objection::Removed => removed(own, &directory.to_string()),
        Objection::Split { server } => format!(
            "this server and server {peer} have worked with different copies of server {server}. If {directory} is a copy that was used \
             apart from its cluster, start server {own} on the original, or make a cluster of its own from the copy with 'kvstore \
             restore'. If server {server} was put back on an older copy, {directory} may have writes that the cluster has lost: keep \
             it, and read them with 'kvstore restore'. Then, {replace}"
        ),
    }
}

/// What the operator of a removed server is told.
pub(super) fn removed(own: NodeId, directory: &str) -> String {
    format!(
        "server {own} was removed from its cluster; {directory} is no longer needed. To add the server again, empty the directory, \
         start it with --join, and run 'kvstore admin add {own} HOST:PORT'"
    )
}

/// What is logged about a peer that this server refuses, or that refuses this server.
pub(super) fn describe(objection: Objection) -> String {
    match objection {
        Objection::OtherCluster { expected, found: Some(found) } => {
            format!("it belongs to another cluster, {found}, not to {expected}")
        }
        Objection::OtherCluster { expected, found: None } => {
            format!("it is no server of cluster {expected}, as far as its data and the members tell")
        }
        Objection::EmptyDirectory => "it had data before, and its directory is empty now".to_owned(),
        Objection::OtherDirectory => "it runs on another data directory than before".to_owned(),
        Objection::Copy => "it runs on a copy or an old backup of its data directory".to_owned(),
        Objection::Removed => "it was removed from the cluster".to_owned(),
        Objection::Split { server } => format!(
            "the two servers have worked with different copies of server {server}: it was put back on an older copy, or one of the two is \
             on a copy that was used apart from the cluster"
        ),
    }
}
