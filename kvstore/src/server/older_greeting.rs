//! The greeting of handshake 7, which servers speak during an upgrade from format 5.
//!
//! Such a server judges its peers by their runs. This one says that it is still in the last run of the older program.
//! An older server also needs to be told that it is refused: in the answer to its greeting, or in a `VERDICT`.

use std::collections::BTreeMap;

use crate::registry::{Addresses, Book, ClusterId, DirectoryId, Earlier, FromLog, Home, Origin, Past};
use kvstore_core::Lineage;
use kvstore_core::codec::{Malformed, Reader, Write};
use kvstore_core::gate::{Greeting, Objection};

const OTHER_CLUSTER: u64 = 1;
const EMPTY_DIRECTORY: u64 = 2;
const OTHER_DIRECTORY: u64 = 3;
const SPLIT: u64 = 6;

/// Appends `own`, with what it knows against `peer` if it answers that.
pub(super) fn write(own: &Greeting, peer: Option<&Greeting>, earlier: &Earlier, bytes: &mut Vec<u8>) {
    let Earlier { start, earlier_runs, last_counts, .. } = earlier;
    write_cluster(own.cluster, bytes);
    for number in [start.directory.0, start.number, start.run.0, own.joined, earlier_runs.len() as u64] {
        bytes.integer(number);
    }
    earlier_runs.iter().for_each(|run| bytes.integer(run.0));
    bytes.flag(own.has_data);
    bytes.flag(own.has_leader);
    bytes.integer(own.addresses.from_log.index);
    write_addresses(&own.addresses.from_log.addresses, bytes);
    write_verdict(own, peer, bytes);
    write_addresses(&own.addresses.current, bytes);
    // It names no runs of other servers.
    bytes.integer(0);
    bytes.integer(last_counts.len() as u64);
    last_counts.iter().flat_map(|(run, count)| [run.0, *count]).for_each(|number| bytes.integer(number));
    bytes.integer(own.founders.len() as u64);
    own.founders.iter().for_each(|founder| bytes.integer(*founder));
}

/// Appends what `own` knows against `peer`.
pub(super) fn write_verdict(own: &Greeting, peer: Option<&Greeting>, bytes: &mut Vec<u8>) {
    match (peer.and_then(|peer| Some((Objection::against(peer, own)?, peer))), own.cluster) {
        (Some((Objection::OtherCluster | Objection::NoMember, peer)), Some(cluster)) => {
            bytes.integer(OTHER_CLUSTER);
            bytes.integer(cluster.0);
            write_cluster(peer.cluster, bytes);
        }
        (Some((Objection::OtherDirectory | Objection::OutOfDate, peer)), _) => {
            bytes.integer(if peer.has_data { OTHER_DIRECTORY } else { EMPTY_DIRECTORY });
        }
        _ => bytes.integer(0),
    }
}

/// Reads the greeting of `server`. Its objection is left out: this server judges itself.
pub(super) fn read(bytes: &[u8], server: u64) -> Result<Greeting, Malformed> {
    let reader = &mut Reader::new(bytes);
    let pair = |reader: &mut Reader<'_>| Ok((reader.integer()?, reader.integer()?));
    let (cluster, directory) = (read_cluster(reader)?, Some(DirectoryId(reader.integer()?)));
    let (_start, joined, _runs) = (pair(reader)?, reader.integer()?, reader.list(Reader::integer)?);
    let (has_data, has_leader) = (reader.flag()?, reader.flag()?);
    let from_log = FromLog { index: reader.integer()?, addresses: read_addresses(reader)? };
    match reader.integer()? {
        OTHER_CLUSTER => _ = (reader.integer()?, read_cluster(reader)?),
        SPLIT => _ = reader.integer()?,
        _ => {}
    }
    let current = read_addresses(reader)?;
    let others = reader.list(|reader| Ok((pair(reader)?, reader.integer()?, reader.list(Reader::integer)?).0))?;
    reader.list(pair)?;
    for _ in &others {
        reader.integer()?;
        reader.list(pair)?;
    }
    let founders = reader.list(Reader::integer)?;
    let mut pasts = BTreeMap::from_iter(has_data.then_some((server, Past { joined, held: None, directory })));
    for (other, directory) in others {
        pasts.insert(other, Past { joined: reader.integer()?, held: None, directory: Some(DirectoryId(directory)) });
    }
    Ok(Greeting {
        directory,
        cluster,
        origin: Origin { founders: founders.clone(), born_ms: cluster.map(|_| 0), is_meant: false },
        founders,
        has_data,
        joined,
        has_leader,
        lineage: Lineage::unknown(u64::MAX),
        pasts,
        homes: current.iter().map(|(id, address)| (*id, Home { address: address.clone(), since_ms: 0 })).collect(),
        addresses: Addresses { peers_file: Book::new(), current, from_log },
        is_older: true,
        ..Greeting::default()
    })
}

fn write_addresses(addresses: &Book, bytes: &mut Vec<u8>) {
    bytes.integer(addresses.len() as u64);
    for (server, address) in addresses {
        bytes.integer(*server);
        bytes.bytes(address.as_bytes());
    }
}

fn read_addresses(reader: &mut Reader<'_>) -> Result<Book, Malformed> {
    let all = reader.list(|reader| {
        let (server, address) = (reader.integer()?, std::str::from_utf8(reader.slice()?));
        Ok((server, address.map_err(|_| Malformed::Nonsense("not text"))?.to_owned()))
    });
    all.map(Book::from_iter)
}

fn write_cluster(cluster: Option<ClusterId>, bytes: &mut Vec<u8>) {
    bytes.option(cluster, |bytes, cluster| bytes.integer(cluster.0));
}

fn read_cluster(reader: &mut Reader<'_>) -> Result<Option<ClusterId>, Malformed> {
    reader.option(|reader| reader.integer().map(ClusterId))
}
