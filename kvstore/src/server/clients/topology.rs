//! `CLUSTER`. Cluster clients see one shard with all slots: the leader is its master, and the followers are its replicas.

use raft_core::NodeId;

use super::Clients;
use super::about::map;
use super::asking::no_leader;
use super::catalogue::LocalCall;
use crate::server::node::Event;
use crate::transaction::Reply;

const SLOTS: u16 = 16_384;

/// A server as clients reach it.
struct Endpoint {
    id: NodeId,
    host: String,
    port: u16,
    is_leader: bool,
}

/// Redis names its nodes with 40 hexadecimal digits.
fn node_name(id: NodeId) -> String {
    format!("{:040x}", id.0)
}

impl Clients {
    pub(super) async fn describe_cluster(&self, call: &LocalCall) -> Result<Reply, Reply> {
        match call.name {
            "cluster|myid" => return Ok(Reply::bulk(node_name(self.own))),
            "cluster|keyslot" => return Ok(Reply::count(redis_protocol::redis_keyslot(&call.arguments[0]))),
            _ => {}
        }
        // A library asks when it has lost the leader, and some give up if the answer names no live one.
        let (mut servers, mut give_up) = (self.endpoints(), None);
        while servers.is_none() && call.name != "cluster|info" && self.pause(&mut give_up).await {
            servers = self.endpoints();
        }
        let term = self.look(Event::Look).await?.term;
        let range = [0, SLOTS - 1].map(Reply::count);
        Ok(match (call.name, servers) {
            ("cluster|info", servers) => info(servers.is_some(), self.book.other_members().len() + 1, term),
            (_, None) => return Err(no_leader()),
            ("cluster|slots", Some(servers)) => Reply::Array(vec![Reply::Array(
                range.into_iter().chain(servers.iter().map(Endpoint::in_slots)).collect(),
            )]),
            ("cluster|shards", Some(servers)) => {
                let nodes = Reply::Array(servers.iter().map(Endpoint::in_shards).collect());
                Reply::Array(vec![map([("slots", Reply::Array(range.into())), ("nodes", nodes)])])
            }
            (_, Some(servers)) => {
                Reply::Text(servers.iter().map(|server| server.in_nodes(self.own, servers[0].id, term)).collect())
            }
        })
    }

    /// The leader, and then the other members that are connected to this server. `None` if no leader is connected.
    fn endpoints(&self) -> Option<Vec<Endpoint>> {
        let leader = self.leadership.borrow().leader?;
        let endpoint = |id: NodeId| {
            let address = self.book.get(id).filter(|_| self.is_up(id))?.clients;
            let (host, port) = address.rsplit_once(':')?;
            Some(Endpoint {
                id,
                host: host.trim_matches(['[', ']']).to_owned(),
                port: port.parse().ok()?,
                is_leader: id == leader,
            })
        };
        let mut members = self.book.other_members();
        members.push(self.own);
        // Libraries compare the answers of several servers.
        members.sort_unstable();
        let followers = members.into_iter().filter(|id| *id != leader).filter_map(endpoint);
        Some(std::iter::once(endpoint(leader)?).chain(followers).collect())
    }
}

impl Endpoint {
    fn in_slots(&self) -> Reply {
        Reply::Array(vec![Reply::bulk(&self.host), Reply::count(self.port), Reply::bulk(node_name(self.id)), map([])])
    }

    fn in_shards(&self) -> Reply {
        map([
            ("id", Reply::bulk(node_name(self.id))),
            ("port", Reply::count(self.port)),
            ("ip", Reply::bulk(&self.host)),
            ("endpoint", Reply::bulk(&self.host)),
            ("role", Reply::bulk(if self.is_leader { "master" } else { "replica" })),
            ("replication-offset", Reply::Integer(0)),
            ("health", Reply::bulk("online")),
        ])
    }

    fn in_nodes(&self, own: NodeId, leader: NodeId, term: u64) -> String {
        let myself = if self.id == own { "myself," } else { "" };
        let start = format!("{} {}:{}@0 {myself}", node_name(self.id), self.host, self.port);
        match self.is_leader {
            true => format!("{start}master - 0 0 {term} connected 0-{}\n", SLOTS - 1),
            false => format!("{start}slave {} 0 0 {term} connected\n", node_name(leader)),
        }
    }
}

fn info(has_leader: bool, members: usize, term: u64) -> Reply {
    let (state, ok, failed) = if has_leader { ("ok", SLOTS, 0) } else { ("fail", 0, SLOTS) };
    Reply::Text(format!(
        "cluster_state:{state}\r\ncluster_slots_assigned:{SLOTS}\r\ncluster_slots_ok:{ok}\r\ncluster_slots_pfail:0\r\n\
         cluster_slots_fail:{failed}\r\ncluster_known_nodes:{members}\r\ncluster_size:1\r\ncluster_current_epoch:{term}\r\n\
         cluster_my_epoch:{term}\r\n"
    ))
}
