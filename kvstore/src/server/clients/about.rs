//! What a server tells clients about itself: `INFO`, `CONFIG GET` and `TIME`.

use raft_core::NodeId;
use tokio::sync::oneshot;

use super::Clients;
use super::catalogue::LocalCall;
use crate::Bytes;
use crate::server::node::Event;
use crate::transaction::{Reply, matches, option};

/// The version of Redis whose replies this server gives. Libraries choose their commands by it.
pub(in crate::server) const REDIS_VERSION: &str = "7.0.0";

/// The settings of a Redis that would behave like this server.
const SETTINGS: [(&str, &str); 7] = [
    ("appendfsync", "always"),
    ("appendonly", "yes"),
    ("databases", "1"),
    ("maxmemory", "0"),
    ("maxmemory-policy", "noeviction"),
    ("save", ""),
    ("timeout", "0"),
];

pub(super) fn map(fields: impl IntoIterator<Item = (&'static str, Reply)>) -> Reply {
    Reply::Map(fields.into_iter().flat_map(|(name, value)| [Reply::bulk(name), value]).collect())
}

impl Clients {
    pub(super) async fn describe(&self, call: &LocalCall) -> Result<Reply, Reply> {
        Ok(match call.name {
            "info" => self.info(&call.arguments).await?,
            "time" => {
                let time = self.look(Event::TellTime).await?;
                Reply::Array([time.as_secs().to_string(), time.subsec_micros().to_string()].map(Reply::bulk).into())
            }
            _ => {
                let is_asked =
                    |name: &str| call.arguments.iter().any(|word| matches(option(word).as_bytes(), name.as_bytes()));
                map(SETTINGS
                    .into_iter()
                    .filter(|(name, _)| is_asked(name))
                    .map(|(name, value)| (name, Reply::bulk(value))))
            }
        })
    }

    /// Sends the replica's thread a question, and waits for the answer.
    pub(super) async fn look<T>(&self, question: fn(oneshot::Sender<T>) -> Event) -> Result<T, Reply> {
        let (answer, pending) = oneshot::channel();
        // If this fails, so does the wait.
        let _ = self.events.send(question(answer)).await;
        pending.await.map_err(|_| Reply::error("ERR the server stops"))
    }

    /// `INFO [section...]`
    async fn info(&self, asked: &[Bytes]) -> Result<Reply, Reply> {
        let status = self.look(Event::Look).await?;
        let (keys, expiring) = self.look(Event::CopyState).await.map(|state| (state.len(), state.expiring_keys()))?;
        let leader = status.leader.map_or(String::new(), |id| id.to_string());
        let address =
            status.leader.and_then(|id| self.book.get(NodeId(id))).map_or(String::new(), |known| known.clients);
        let version = env!("CARGO_PKG_VERSION");
        let raft = format!(
            "raft_id:{} raft_role:{} raft_term:{} raft_leader:{leader} raft_leader_address:{address} raft_commit:{} raft_applied:{}",
            status.id, status.role, status.term, status.committed, status.applied,
        );
        let sections = [
            (
                "Server",
                format!("server_name:kvstore version:{version} redis_version:{REDIS_VERSION} redis_mode:cluster"),
            ),
            (
                "Clients",
                format!(
                    "connected_clients:{} maxclients:{}",
                    self.metrics.open_clients.get(),
                    self.metrics.most_clients.get()
                ),
            ),
            ("Persistence", "loading:0".to_owned()),
            ("Replication", self.replication(status.leader.map(NodeId))),
            ("Cluster", "cluster_enabled:1".to_owned()),
            ("Raft", raft),
            ("Keyspace", if keys > 0 { format!("db0:keys={keys},expires={expiring}") } else { String::new() }),
        ];
        // The section Raft is shown whatever the client asks for, as REDIS.md promises.
        let is_shown = |title: &str| {
            let names = |word: &Bytes| {
                [title, "all", "default", "everything"].iter().any(|name| word.eq_ignore_ascii_case(name.as_bytes()))
            };
            asked.is_empty() || title == "Raft" || asked.iter().any(names)
        };
        let shown = sections.iter().filter(|(title, _)| is_shown(title));
        let lines = |fields: &str| fields.split_terminator(' ').flat_map(|field| [field, "\r\n"]).collect::<String>();
        let texts: Vec<_> = shown.map(|(title, fields)| format!("# {title}\r\n{}", lines(fields))).collect();
        Ok(Reply::Text(texts.join("\r\n")))
    }
}
