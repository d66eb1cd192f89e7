//! What an operator is told if a server waits or stops. No text advises to delete a directory that has data.

use std::fmt::{self, Display};

use super::objection::Objection;
use crate::registry::{ClusterId, Stranger};

const NO_MAJORITY: &str =
    "If a majority has lost its data, 'kvstore restore --from' the directory with the latest writes recovers them";

/// Why a server has no leader, and cannot get one by waiting for an election.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Wait {
    /// It has no data, and has not met these founders.
    Founders(Vec<u64>),
    /// It has no data, and has been refused as a founder.
    Invitation,
    /// It has no data, and was started with `--join`.
    Addition,
    /// Without these voters, there is no majority.
    Majority(Vec<u64>),
    /// `holder` has a commit that the log of `server` lacks. If it `is_loss`, that is no mere delay.
    Commit { holder: u64, server: u64, is_loss: bool },
    /// It has met this server of an older cluster with the same founders.
    OlderCluster(Stranger),
    /// Its log contradicts that of this leader.
    OtherLog(u64),
}

impl Wait {
    /// True if only an operator can end it.
    #[must_use]
    pub fn is_alarm(&self) -> bool {
        matches!(self, Self::Commit { is_loss: true, .. } | Self::OlderCluster(_) | Self::OtherLog(_))
    }
}

impl Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Founders(founders) => write!(
                f,
                "this server has no data, so it needs a word from every founder of the cluster. It waits for these \
                 servers: {}. Start them. If this server has never had data, 'kvstore admin found' lets it go on \
                 without them",
                listed(founders)
            ),
            Self::Addition => write!(
                f,
                "this server has no data, and waits for a leader to add it, by 'kvstore admin add' or 'kvstore admin \
                 replace'. {NO_MAJORITY}"
            ),
            Self::Majority(absent) => write!(
                f,
                "a majority of the voters is missing. These are empty, or not connected to this server: {}. Start them \
                 on their current directories. {NO_MAJORITY}",
                listed(absent)
            ),
            Self::Invitation => write!(
                f,
                "an earlier start was refused: this server has no data, and its cluster exists. It waits for a leader \
                 to add it, by 'kvstore admin replace' or 'kvstore admin add'. {NO_MAJORITY}. To found a new \
                 cluster all the same, start this server on a new directory"
            ),
            Self::Commit { holder, server, is_loss: false } => write!(
                f,
                "server {holder} has committed writes that server {server} lacks, so only a server with them can lead. \
                 If all servers run and this stays, some run on old copies: see 'kvstore restore --help'"
            ),
            Self::Commit { holder, server, is_loss: true } => write!(
                f,
                "the cluster does not answer: the directory of server {holder} has committed writes that server \
                 {server} lacks, so servers have run on old copies. Keep all directories. Stop all servers, and start \
                 each on its current directory. If those are lost, or this message stays, 'kvstore restore --from' the \
                 directory of server {holder} recovers its writes. That of server {server} may have other writes, \
                 taken since the mistake. Then you must choose: restore both, and compare them"
            ),
            Self::OlderCluster(Stranger { server, cluster }) => write!(
                f,
                "the cluster does not answer: server {server} has the writes of an older cluster with the same \
                 founders, {cluster}. So the founders have started without their data. Keep all directories. Start \
                 each founder on its own directory. If those are lost, 'kvstore restore --from' the directory of \
                 server {server} recovers the writes. If you want the new cluster, run 'kvstore admin found'"
            ),
            Self::OtherLog(leader) => write!(
                f,
                "this server does not follow server {leader}: their logs have different entries of one term, so a \
                 server has run on an old copy. Keep this directory, since 'kvstore restore' can recover its writes. \
                 To bring the server back, run 'kvstore admin replace', and start it on a new directory"
            ),
        }
    }
}

/// Why a server ends, or does not start.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Stop {
    /// The server was running when it was removed. That is no failure.
    Leaves,
    Removed,
    /// `witness` has shown that. `None` if an earlier start has found it out.
    OutOfDate {
        witness: Option<u64>,
    },
    /// A restored server has met this one.
    RestoredBeside(Stranger),
    /// A peer knows this against the server.
    Refused {
        peer: u64,
        objection: Objection,
        is_empty: bool,
        cluster: Option<ClusterId>,
        founders: [Vec<u64>; 2],
    },
    /// A part of the log is gone.
    Incomplete(String),
    /// Raft cannot go on.
    Broken(String),
}

impl Stop {
    /// The last line of server `own`, which has run on `directory`.
    #[must_use]
    pub fn text(&self, own: u64, directory: &dyn Display) -> String {
        let replace = format!("run 'kvstore admin replace {own}', and start the server with --join on a new directory");
        let keep = "Keep this one until you have checked your data: 'kvstore restore' can make a cluster from it";
        match self {
            Self::Leaves => "removed from the cluster: this server stops".to_owned(),
            Self::Removed => format!(
                "server {own} was removed from its cluster, and does not run on {directory} again. To add it again, \
                 start it with --join on a new directory, and run 'kvstore admin add {own} HOST:PORT'"
            ),
            Self::OutOfDate { witness } => format!(
                "{directory} is a copy or an old backup: the cluster has seen a later state of server {own}, as {} has \
                 shown. No server runs on it again. Start server {own} on its current directory. If that is lost, \
                 {replace}. {NO_MAJORITY}. Keep this one until you have checked your data",
                witness.map_or("an earlier start".to_owned(), |peer| format!("server {peer}"))
            ),
            Self::RestoredBeside(Stranger { server, cluster }) => format!(
                "{directory} is a new cluster that 'kvstore restore' has made, and server {server} at an address of \
                 the peers file belongs to cluster {cluster}. No server runs on it again. Restore on one server only, \
                 and add the others with --join and 'kvstore admin add'. To bring server {own} back to cluster \
                 {cluster}, {replace}, and keep this one if it has taken writes. To give that cluster up, \
                 stop its servers, and run 'kvstore restore --from {directory}' with a new directory"
            ),
            Self::Refused { peer, objection: Objection::OtherFounders, founders: [own, theirs], .. } => format!(
                "the peers files differ: that of server {peer} names the servers {theirs:?}, and that of this server \
                 {own:?}. Make them equal, and start all servers again. A server that joins a cluster later needs \
                 --join"
            ),
            Self::Refused { peer, objection: Objection::NoMember, cluster, .. } => format!(
                "server {peer} belongs to {}, of which server {own} is no member; to add it, start it with --join, and \
                 run 'kvstore admin add {own} HOST:PORT'",
                name_of(*cluster)
            ),
            Self::Refused { peer, objection: Objection::OtherCluster, cluster, .. } => format!(
                "{directory} belongs to another cluster than server {peer}, which is of {}. Start server {own} on its \
                 own directory. If this is its own one, and the others have lost their data, 'kvstore restore' makes a \
                 new cluster from it",
                name_of(*cluster)
            ),
            Self::Refused { peer, is_empty: true, .. } => format!(
                "{directory} is empty, but server {peer} knows that server {own} has data. Start it on its own \
                 directory. If its data is lost for good, remove server {own} and let it join under a new id, or keep \
                 its id with 'kvstore admin replace {own}'. If a majority has lost its data, use 'kvstore restore'. If \
                 server {peer} is left over from an old cluster, stop it, and start this server on a new directory"
            ),
            Self::Refused { peer, .. } => format!(
                "{directory} is not the directory that server {peer} knows of server {own}. Start it on its own \
                 directory. If that is lost, {replace}. {keep}"
            ),
            Self::Incomplete(problem) => format!(
                "{directory}: {problem}. Was the directory copied in part, or did a clean-up delete log files? Put \
                 them back. If that is impossible and the other servers have their data, {replace}. If a majority has \
                 lost data, 'kvstore restore --from {directory}' makes a new cluster from what is left here"
            ),
            Self::Broken(problem) => format!(
                "{problem}. {directory} may have writes that the cluster has lost. To bring the server back, \
                 {replace}. {keep}"
            ),
        }
    }
}

fn listed(servers: &[u64]) -> String {
    Vec::from_iter(servers.iter().map(u64::to_string)).join(", ")
}

fn name_of(cluster: Option<ClusterId>) -> String {
    cluster.map_or("a cluster without an identity".to_owned(), |cluster| format!("cluster {cluster}"))
}

/// What a server logs of a peer that it does not work with.
impl Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::OtherCluster => "the two servers belong to different clusters",
            Self::OtherFounders => "their peers files name different founders",
            Self::NoMember => "one of the two would found a cluster, and is no member of the other's",
            Self::OtherDirectory => "one of the two runs on an empty or another directory than before",
            Self::OutOfDate => "one of the two runs on a copy or an old backup of its directory",
            Self::Removed => "this server was removed from the cluster",
            Self::OtherLog => "it leads, and its log lacks commits or contradicts the log of this server",
        })
    }
}
