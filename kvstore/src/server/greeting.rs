//! What two servers tell each other once both have shown that they know the secret.
//!
//! ```text
//! dialer ─▶ GREETING   its identity
//! dialer ◀─ GREETING   the identity of the server that was dialled, and whether that accepts the dialer
//! dialer ─▶ VERDICT    whether the dialer accepts the server that was dialled
//! ```

use std::collections::BTreeMap;

use super::handshake::OLDEST;
use crate::registry::{ClusterId, DirectoryId, Identity, Lineage, Objection, RunId, Start};
use kvstore_core::codec::{Malformed, Reader, Write};

/// What a server says of itself, and what it thinks of the other side.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Greeting {
    pub(super) identity: Identity,
    /// The addresses that the log names up to an index, and that index.
    pub(super) addresses: (u64, BTreeMap<u64, String>),
    /// All addresses that the server uses, for a peer that knows none.
    pub(super) address_book: BTreeMap<u64, String>,
    /// The voters that the server would begin a new cluster with; empty if it is to join one.
    pub(super) founders: Vec<u64>,
    /// For each server in the identity's lineages, the index of the entry that added it. The oldest version lacks this.
    pub(super) joined: BTreeMap<u64, u64>,
    /// Why the other side is refused, where it is.
    pub(super) objection: Option<Objection>,
}

impl Greeting {
    /// Appends the greeting, as this version of the handshake has it.
    pub(super) fn encode(&self, version: u16, bytes: &mut Vec<u8>) {
        let Identity { cluster, lineage, joined, has_data, has_had_leader, lineages } = &self.identity;
        let Lineage { start, earlier_runs, last_counts } = lineage;
        write_cluster(*cluster, bytes);
        for number in [start.directory.0, start.number, start.run.0, *joined, earlier_runs.len() as u64] {
            bytes.integer(number);
        }
        earlier_runs.iter().for_each(|run| bytes.integer(run.0));
        bytes.flag(*has_data);
        bytes.flag(*has_had_leader);
        bytes.integer(self.addresses.0);
        write_addresses(&self.addresses.1, bytes);
        write_objection(self.objection, bytes);
        write_addresses(&self.address_book, bytes);
        bytes.integer(lineages.len() as u64);
        for (server, Lineage { start, earlier_runs, .. }) in lineages {
            for number in [*server, start.directory.0, start.run.0, earlier_runs.len() as u64] {
                bytes.integer(number);
            }
            earlier_runs.iter().for_each(|run| bytes.integer(run.0));
        }
        write_counts(last_counts, bytes);
        for Lineage { start, last_counts, .. } in lineages.values() {
            bytes.integer(start.number);
            write_counts(last_counts, bytes);
        }
        bytes.integer(self.founders.len() as u64);
        self.founders.iter().for_each(|founder| bytes.integer(*founder));
        if version > OLDEST {
            lineages.keys().for_each(|server| bytes.integer(self.joined.get(server).copied().unwrap_or(0)));
        }
    }

    /// Reads what [`encode`](Self::encode) wrote for this version.
    pub(super) fn decode(version: u16, bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        let cluster = read_cluster(&mut reader)?;
        let directory = DirectoryId(reader.integer()?);
        let start = Start { directory, number: reader.integer()?, run: RunId(reader.integer()?) };
        let joined = reader.integer()?;
        let mut lineage = Lineage { start, earlier_runs: read_runs(&mut reader)?, last_counts: BTreeMap::new() };
        let (has_data, has_had_leader) = (reader.flag()?, reader.flag()?);
        let addresses = (reader.integer()?, read_addresses(&mut reader)?);
        let (objection, address_book) = (read_objection(&mut reader)?, read_addresses(&mut reader)?);
        let mut lineages = BTreeMap::new();
        for _ in 0..reader.count()? {
            let server = reader.integer()?;
            // The counts come further on.
            let start = Start { directory: DirectoryId(reader.integer()?), number: 0, run: RunId(reader.integer()?) };
            let earlier_runs = read_runs(&mut reader)?;
            lineages.insert(server, Lineage { start, earlier_runs, last_counts: BTreeMap::new() });
        }
        lineage.last_counts = read_counts(&mut reader)?;
        for lineage in lineages.values_mut() {
            (lineage.start.number, lineage.last_counts) = (reader.integer()?, read_counts(&mut reader)?);
        }
        let founders = reader.list(Reader::integer)?;
        let servers = lineages.keys().filter(|_| version > OLDEST);
        let others_joined = servers.map(|server| Ok((*server, reader.integer()?))).collect::<Result<_, Malformed>>()?;
        reader.end()?;
        let identity = Identity { cluster, lineage, joined, has_data, has_had_leader, lineages };
        Ok(Self { identity, addresses, address_book, founders, joined: others_joined, objection })
    }
}

fn read_runs(reader: &mut Reader<'_>) -> Result<Vec<RunId>, Malformed> {
    let count = reader.count()?;
    (0..count).map(|_| reader.integer().map(RunId)).collect()
}

fn write_counts(counts: &BTreeMap<RunId, u64>, bytes: &mut Vec<u8>) {
    bytes.integer(counts.len() as u64);
    for (run, count) in counts {
        bytes.integer(run.0);
        bytes.integer(*count);
    }
}

fn read_counts(reader: &mut Reader<'_>) -> Result<BTreeMap<RunId, u64>, Malformed> {
    let count = reader.count()?;
    (0..count).map(|_| Ok((RunId(reader.integer()?), reader.integer()?))).collect()
}

fn write_addresses(addresses: &BTreeMap<u64, String>, bytes: &mut Vec<u8>) {
    bytes.integer(addresses.len() as u64);
    for (server, address) in addresses {
        bytes.integer(*server);
        bytes.bytes(address.as_bytes());
    }
}

fn read_addresses(reader: &mut Reader<'_>) -> Result<BTreeMap<u64, String>, Malformed> {
    let count = reader.count()?;
    let mut addresses = BTreeMap::new();
    for _ in 0..count {
        let server = reader.integer()?;
        let address = std::str::from_utf8(reader.slice()?).map_err(|_| Malformed::Nonsense("not text"))?;
        addresses.insert(server, address.to_owned());
    }
    Ok(addresses)
}

fn write_cluster(cluster: Option<ClusterId>, bytes: &mut Vec<u8>) {
    bytes.option(cluster, |bytes, cluster| bytes.integer(cluster.0));
}

fn read_cluster(reader: &mut Reader<'_>) -> Result<Option<ClusterId>, Malformed> {
    reader.option(|reader| reader.integer().map(ClusterId))
}

/// Appends an objection, or that there is none.
pub(super) fn write_objection(objection: Option<Objection>, bytes: &mut Vec<u8>) {
    bytes.integer(match objection {
        None => 0,
        Some(Objection::OtherCluster { .. }) => 1,
        Some(Objection::EmptyDirectory) => 2,
        Some(Objection::OtherDirectory) => 3,
        Some(Objection::Copy) => 4,
        Some(Objection::Removed) => 5,
        Some(Objection::Split { .. }) => 6,
    });
    match objection {
        Some(Objection::OtherCluster { expected, found }) => {
            bytes.integer(expected.0);
            write_cluster(found, bytes);
        }
        Some(Objection::Split { server }) => bytes.integer(server),
        _ => {}
    }
}

fn read_objection(reader: &mut Reader<'_>) -> Result<Option<Objection>, Malformed> {
    Ok(Some(match reader.integer()? {
        0 => return Ok(None),
        1 => Objection::OtherCluster { expected: ClusterId(reader.integer()?), found: read_cluster(reader)? },
        2 => Objection::EmptyDirectory,
        3 => Objection::OtherDirectory,
        4 => Objection::Copy,
        5 => Objection::Removed,
        6 => Objection::Split { server: reader.integer()? },
        number => return Err(Malformed::Unknown { what: "objection", number }),
    }))
}

/// Reads what [`write_objection`] wrote.
pub(super) fn decode_objection(bytes: &[u8]) -> Result<Option<Objection>, Malformed> {
    let mut reader = Reader::new(bytes);
    let objection = read_objection(&mut reader)?;
    reader.end()?;
    Ok(objection)
}

#[cfg(test)]
mod tests {
    use super::super::handshake::LATEST;
    use super::*;

    #[test]
    fn greetings_come_back_from_their_bytes() {
        let lineage = |directory, run, earlier_run| Lineage {
            start: Start { directory: DirectoryId(directory), number: 3, run: RunId(run) },
            earlier_runs: vec![RunId(earlier_run), RunId(1)],
            last_counts: BTreeMap::from([(RunId(earlier_run), 2)]),
        };
        for cluster in [None, Some(ClusterId(7))] {
            let identity = Identity {
                cluster,
                lineage: lineage(u64::MAX, 9, 5),
                joined: 300,
                has_data: true,
                has_had_leader: false,
                lineages: BTreeMap::from([(2, lineage(4, 6, 5))]),
            };
            let addresses = (7, BTreeMap::from([(4, "host:1".to_owned())]));
            let other = Objection::OtherCluster { expected: ClusterId(8), found: cluster };
            for objection in [
                None,
                Some(other),
                Some(Objection::EmptyDirectory),
                Some(Objection::OtherDirectory),
                Some(Objection::Copy),
                Some(Objection::Removed),
                Some(Objection::Split { server: 3 }),
            ] {
                let address_book = BTreeMap::from([(1, "other:1".to_owned())]);
                let mut greeting = Greeting {
                    identity: identity.clone(),
                    addresses: addresses.clone(),
                    address_book,
                    founders: vec![1, 2],
                    joined: BTreeMap::from([(2, 40)]),
                    objection,
                };
                let mut bytes = Vec::new();
                greeting.encode(LATEST, &mut bytes);
                assert_eq!(Greeting::decode(LATEST, &bytes).as_ref(), Ok(&greeting));
                assert!((0..bytes.len()).all(|end| Greeting::decode(LATEST, &bytes[..end]).is_err()));
                bytes.clear();
                greeting.encode(OLDEST, &mut bytes);
                greeting.joined.clear();
                assert_eq!(Greeting::decode(OLDEST, &bytes).as_ref(), Ok(&greeting));
                let mut bytes = Vec::new();
                write_objection(objection, &mut bytes);
                assert_eq!(decode_objection(&bytes), Ok(objection));
            }
        }
    }
}
