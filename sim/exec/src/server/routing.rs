//! Which server the clients on a client machine ask.
//!
//! While faults strike, a client asks any server, and the next one after a failure. After the faults, the simulator
//! demands that every request of a client machine succeeds. Only some of the servers must serve then, so requests keep
//! away from those that fail. The probes of each server decide whether it must serve.

use std::collections::BTreeMap;

use sim::subject::servers::{ClientModel, client_model};
use sim::subject::{HostSet, RequestId};
use sim::{Choice, NodeId};

use crate::cluster::{Description, ServedBy};
use crate::workload::{Asked, Request};

/// With `served_by = "leader"`, one in so many reads goes to any server while faults strike.
const LEAVES_ONE_IN: u64 = 3;

/// How a request has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    Failed,
    /// If the client `moves_on`, it asks the next server all the same.
    Served {
        moves_on: bool,
    },
}

pub(super) struct Routing {
    /// The servers that some clients ask next. The others ask any.
    next_servers: BTreeMap<u16, NodeId>,
    /// The server that has last carried out a write, unless it has failed one since.
    writer: Option<NodeId>,
    /// The same for reads.
    reader: Option<NodeId>,
    /// The servers whose last read after the faults has failed.
    unreadable: HostSet,
    /// For each client of a workload with sessions: the index of its server, and its last request if that has not
    /// succeeded. After such a request, the client turns to the next server.
    sessions: BTreeMap<u16, (usize, Option<u32>)>,
    choice: Choice,
}

impl Routing {
    pub(super) fn new(choice: Choice) -> Self {
        let (next_servers, writer, reader, unreadable, sessions) = Default::default();
        Self { next_servers, writer, reader, unreadable, sessions, choice }
    }

    /// True if requests keep away from what has failed. A client with a session stays with its own server.
    pub(super) fn avoids_failures(cluster: &Description, is_healed: bool) -> bool {
        is_healed && !has_sessions(cluster) && client_model() != ClientModel::Early
    }

    /// True if such a request goes to the server that has last carried out its kind. After the faults, one server is
    /// enough for writes, as it is for clients beside the servers. If only leaders serve, that holds for reads too.
    fn stays(cluster: &Description, asked: &Asked, is_healed: bool) -> bool {
        Self::avoids_failures(cluster, is_healed)
            && (!asked.is_read() || cluster.workload.served_by == ServedBy::Leader)
    }

    /// The server for a new request.
    pub(super) fn choose(
        &mut self,
        cluster: &Description,
        (id, asked): (RequestId, &Asked),
        is_healed: bool,
    ) -> NodeId {
        // Some reads leave the leader, since another server may answer them with an old value.
        let may_leave = asked.is_read() && !is_healed && cluster.workload.served_by == ServedBy::Leader;
        if may_leave && client_model() != ClientModel::Early && self.choice.below(LEAVES_ONE_IN) == 0 {
            self.next_servers.remove(&id.client);
        }
        let last = if asked.is_read() { self.reader } else { self.writer };
        let kept = last.filter(|_| Self::stays(cluster, asked, is_healed));
        let server = kept.unwrap_or_else(|| self.usual_server(cluster, id));
        let is_avoided = asked.is_read()
            && self.unreadable.contains(server)
            && Self::avoids_failures(cluster, is_healed)
            && !asked.call().is_some_and(|call| call.is_final);
        last.filter(|_| is_avoided).unwrap_or(server)
    }

    fn usual_server(&mut self, cluster: &Description, RequestId { client, number }: RequestId) -> NodeId {
        let asked = cluster.asked();
        if !has_sessions(cluster) {
            return self.next_servers.remove(&client).unwrap_or_else(|| *self.choice.pick(&asked));
        }
        let (place, open) =
            self.sessions.entry(client).or_insert_with(|| (self.choice.below(asked.len() as u64) as usize, None));
        *place += usize::from(open.replace(number).is_some());
        asked[*place % asked.len()]
    }

    pub(super) fn note_end(
        &mut self,
        cluster: &Description,
        (id, Request { asked, server, .. }): (RequestId, &Request),
        ending: Ending,
        is_healed: bool,
    ) {
        let has_failed = ending == Ending::Failed;
        if is_healed && asked.is_read() {
            self.unreadable = if has_failed { self.unreadable.with(*server) } else { self.unreadable.without(*server) };
        }
        let last = if asked.is_read() { &mut self.reader } else { &mut self.writer };
        *last = if has_failed { last.filter(|last| last != server) } else { Some(*server) };
        if has_failed || !Self::stays(cluster, asked, is_healed) {
            self.choose_next_server(cluster, (id, *server), ending == Ending::Served { moves_on: false });
        }
    }

    /// After a failure, a client asks the next server, so that it soon finds one that works. It stays with a leader,
    /// and in its session.
    fn choose_next_server(&mut self, cluster: &Description, (id, server): (RequestId, NodeId), is_done: bool) {
        if let Some((_, open)) = self.sessions.get_mut(&id.client) {
            open.take_if(|number| *number == id.number && is_done);
            return;
        }
        let asked = cluster.asked();
        let place = asked.iter().position(|other| *other == server).unwrap_or(0) + usize::from(!is_done);
        if !is_done || cluster.workload.served_by == ServedBy::Leader {
            self.next_servers.insert(id.client, asked[place % asked.len()]);
        }
    }
}

fn has_sessions(cluster: &Description) -> bool {
    cluster.workload.calls().is_some_and(|calls| calls.has_sessions())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use sim::choices::Choices;

    use super::*;
    use crate::cluster::Suite;

    /// The servers that 50 reads ask, if the second of three fails each.
    fn asked_by_reads(is_healed: bool) -> Vec<NodeId> {
        let suite = Suite::read(Path::new("tests/servers/deployed.toml"), None).expect("the file is valid");
        let cluster = &suite.0[0].changed(|cluster| cluster.nodes = 3).0;
        let mut routing = Routing::new(Choices::new(0).plan());
        let read = |number| {
            let (id, asked) = (RequestId { client: 0, number }, Asked::probe(&cluster.workload, 0));
            let server = routing.choose(cluster, (id, &asked), is_healed);
            let ending = if server == NodeId(1) { Ending::Failed } else { Ending::Served { moves_on: false } };
            let request = Request { id: Some(id), asked, server, until_ns: 0, note: None };
            routing.note_end(cluster, (id, &request), ending, is_healed);
            server
        };
        (0..50).map(read).collect()
    }

    #[test]
    fn after_the_faults_reads_use_all_servers_but_one_that_has_failed() {
        let counts = |is_healed| {
            let asked = asked_by_reads(is_healed);
            [0, 1, 2].map(|server| asked.iter().filter(|it| **it == NodeId(server)).count())
        };
        assert!(counts(false).iter().all(|count| *count > 5), "{:?}", counts(false));
        let [first, failing, third] = counts(true);
        assert!(first > 5 && failing == 1 && third > 5, "{:?}", counts(true));
    }
}
