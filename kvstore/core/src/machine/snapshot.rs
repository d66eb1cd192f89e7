//! The state machine in bytes: a version, all of the state, and a checksum over both.
//!
//! Version 2 adds the identity of the cluster, and version 3 the deadlines and revisions of keys. Version 4 says that the log allows
//! scripts, version 5 which deadlines are absolute, and version 6 has the lineage of the log. A state is written in the
//! oldest version that can hold it, so that older servers read it during an upgrade.

use super::StateMachine;
use super::correction::Setback;
use super::keyspace::Keyspace;
use super::level::Level;
use super::sessions::Sessions;
use crate::codec::{Malformed, Reader, Write, checksum};
use crate::lineage::Lineage;
use crate::registry::ClusterId;

const MAGIC: &[u8; 6] = b"kvsnap";
const VERSION: u64 = 6;
const WITHOUT_LINEAGE: u64 = 5;
const WITHOUT_ABSOLUTE_DEADLINES: u64 = 4;
const WITHOUT_SCRIPTS: u64 = 3;
const WITHOUT_REVISIONS: u64 = 2;
const WITHOUT_CLUSTER: u64 = 1;

impl StateMachine {
    /// All of it, in bytes. Equal states have equal bytes.
    #[must_use]
    pub fn snapshot(&self) -> Vec<u8> {
        // Nearly the final size: a buffer that grows would take twice as much for a while.
        let mut bytes = Vec::with_capacity(self.snapshot_bytes() as usize + 1_000);
        self.encode(&mut bytes);
        bytes.extend(checksum(&bytes).to_le_bytes());
        bytes
    }

    /// Appends a snapshot without its checksum.
    pub(crate) fn encode(&self, bytes: &mut impl Write) {
        bytes.raw(MAGIC);
        bytes.integer(match self.level() {
            Level::Lineage => VERSION,
            Level::AbsoluteDeadlines => WITHOUT_LINEAGE,
            Level::Scripts => WITHOUT_ABSOLUTE_DEADLINES,
            Level::Transactions => WITHOUT_SCRIPTS,
            Level::Commands if self.cluster.is_some() => WITHOUT_REVISIONS,
            Level::Commands => WITHOUT_CLUSTER,
        });
        bytes.integer(self.now_ms());
        bytes.raw(&self.history.to_le_bytes());
        if self.has_transactions() {
            bytes.flag(self.cluster.is_some());
        }
        if let Some(ClusterId(cluster)) = self.cluster {
            bytes.raw(&cluster.to_le_bytes());
        }
        self.sessions.encode(bytes);
        bytes.integer(self.addresses.len() as u64);
        for (server, address) in &self.addresses {
            bytes.integer(*server);
            bytes.bytes(address);
        }
        if self.stores_lineage {
            self.lineage.encode(bytes);
        }
        self.keys.encode(bytes);
        Setback::encode(self.setback, bytes);
    }

    /// Reads what [`snapshot`](Self::snapshot) wrote.
    ///
    /// # Errors
    /// If the bytes are damaged, or a later version wrote them.
    pub fn restore(bytes: &[u8]) -> Result<Self, Malformed> {
        let (body, sum) = bytes.split_last_chunk().ok_or(Malformed::CutShort)?;
        if checksum(body) != u64::from_le_bytes(*sum) {
            return Err(Malformed::Checksum);
        }
        let mut reader = Reader::new(body);
        if reader.exactly(MAGIC.len())? != MAGIC {
            return Err(Malformed::Nonsense("not a snapshot"));
        }
        let version = reader.integer()?;
        if !(WITHOUT_CLUSTER..=VERSION).contains(&version) {
            return Err(Malformed::Version { found: version, known: VERSION });
        }
        let (now_ms, history) = (reader.integer()?, reader.fixed()?);
        let has_cluster = if version >= WITHOUT_SCRIPTS { reader.flag()? } else { version == WITHOUT_REVISIONS };
        let cluster = if has_cluster { Some(ClusterId(reader.fixed()?)) } else { None };
        let sessions = Sessions::decode(&mut reader)?;
        let count = reader.count()?;
        let addresses =
            (0..count).map(|_| Ok((reader.integer()?, reader.bytes()?))).collect::<Result<_, Malformed>>()?;
        let level = match version {
            VERSION => Level::Lineage,
            WITHOUT_LINEAGE => Level::AbsoluteDeadlines,
            WITHOUT_ABSOLUTE_DEADLINES => Level::Scripts,
            WITHOUT_SCRIPTS => Level::Transactions,
            _ => Level::Commands,
        };
        let stores_lineage = level >= Level::Lineage;
        let lineage = if stores_lineage { Lineage::decode(&mut reader)? } else { Lineage::default() };
        let keys = Keyspace::decode(&mut reader, now_ms, level)?;
        let (setback, has_scripts) = (Setback::decode(reader.rest())?, level >= Level::Scripts);
        Ok(Self {
            keys,
            sessions,
            setback,
            cluster,
            addresses,
            history,
            has_scripts,
            lineage,
            stores_lineage,
            time_epoch: history,
            ..Self::default()
        })
    }
}

impl PartialEq for StateMachine {
    fn eq(&self, other: &Self) -> bool {
        (self.history, self.cluster, self.level()) == (other.history, other.cluster, other.level())
            && self.sessions == other.sessions
            && self.addresses == other.addresses
            && self.keys == other.keys
            && self.setback == other.setback
    }
}
