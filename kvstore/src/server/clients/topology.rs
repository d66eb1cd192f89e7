//! `CLUSTER`. Cluster clients see one shard with all slots: the leader is its master, and the followers are its
//! replicas.

use raft_core::NodeId;

use super::Clients;
use super::about::map;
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
    /// It is connected to this server.
    is_up: bool,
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
            (_, None) => return Err(self.no_leader()),
            ("cluster|slots", Some(servers)) => Reply::Array(vec![Reply::Array(
                range.into_iter().chain(servers.iter().filter(|server| server.is_up).map(Endpoint::in_slots)).collect(),
            )]),
            ("cluster|shards", Some(servers)) => {
                let nodes =
                    Reply::Array(servers.iter().filter(|server| server.is_up).map(Endpoint::in_shards).collect());
                Reply::Array(vec![map([("slots", Reply::Array(range.into())), ("nodes", nodes)])])
            }
            (_, Some(servers)) => {
                Reply::Text(servers.iter().map(|server| server.in_nodes(self.own, servers[0].id, term)).collect())
            }
        })
    }

    /// The fields of the section `Replication` of `INFO`, with the roles that `CLUSTER NODES` shows.
    pub(super) fn replication(&self, leader: Option<NodeId>) -> String {
        let Some(master) = leader.and_then(|leader| self.endpoint(leader, leader)) else {
            return "role:slave master_link_status:down connected_slaves:0".to_owned();
        };
        let Endpoint { id, host, port, is_up, .. } = master;
        if id != self.own {
            let link = if is_up { "up" } else { "down" };
            return format!(
                "role:slave master_host:{host} master_port:{port} master_link_status:{link} connected_slaves:0"
            );
        }
        let line = |(index, Endpoint { host, port, .. })| {
            format!(" slave{index}:ip={host},port={port},state=online,offset=0,lag=0")
        };
        let lines: Vec<String> = self.followers(id).filter(|follower| follower.is_up).enumerate().map(line).collect();
        format!("role:master connected_slaves:{}{}", lines.len(), lines.concat())
    }

    /// The leader, and then the other members. `None` if no leader is connected.
    fn endpoints(&self) -> Option<Vec<Endpoint>> {
        let leader = self.leadership.borrow().leader?;
        let master = self.endpoint(leader, leader).filter(|master| master.is_up)?;
        Some(std::iter::once(master).chain(self.followers(leader)).collect())
    }

    fn followers(&self, leader: NodeId) -> impl Iterator<Item = Endpoint> {
        let mut members = self.book.other_members();
        members.push(self.own);
        // Libraries compare the answers of several servers.
        members.sort_unstable();
        members.into_iter().filter(move |id| *id != leader).filter_map(move |id| self.endpoint(id, leader))
    }

    fn endpoint(&self, id: NodeId, leader: NodeId) -> Option<Endpoint> {
        let address = self.book.get(id)?.clients;
        let (host, port) = address.rsplit_once(':')?;
        let host = host.trim_matches(['[', ']']).to_owned();
        Some(Endpoint { id, host, port: port.parse().ok()?, is_leader: id == leader, is_up: self.is_up(id) })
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
            false if self.is_up => format!("{start}slave {} 0 0 {term} connected\n", node_name(leader)),
            false => format!("{start}slave,fail {} 0 0 {term} disconnected\n", node_name(leader)),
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
