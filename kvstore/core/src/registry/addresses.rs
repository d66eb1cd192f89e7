//! Where servers listen for their peers. The peers file, the log and other servers all name addresses.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// An address for each of some servers.
pub type Book = BTreeMap<u64, String>;

/// The addresses that the log names up to an index.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct FromLog {
    /// Each start replays the log. The entries up to here change no address again.
    pub index: u64,
    /// The latest address that the log has for each server.
    pub addresses: Book,
}

/// The addresses that a server uses, and where they come from. Of two sources, the one that has changed last counts.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Addresses {
    /// The peers file at the last start.
    pub peers_file: Book,
    /// Those in use.
    #[serde(rename = "addresses")]
    pub current: Book,
    /// Those of the log.
    pub from_log: FromLog,
}

impl Addresses {
    /// For a log that names these addresses up to `index`.
    #[must_use]
    pub fn of_log(index: u64, addresses: Book) -> Self {
        Self { peers_file: Book::new(), current: addresses.clone(), from_log: FromLog { index, addresses } }
    }

    /// The addresses at which to look for `server`, in order. An operator may have told the cluster a wrong one, and
    /// the peers file that would correct it need not have changed.
    #[must_use]
    pub fn to_dial(&self, server: u64) -> Vec<String> {
        let mut all =
            Vec::from_iter([&self.current, &self.peers_file].into_iter().filter_map(|it| it.get(&server).cloned()));
        all.dedup();
        all
    }

    /// Takes over the addresses that have changed in the peers file. The others may be older than the current ones.
    pub fn read_peers_file(&mut self, peers_file: Book) {
        for (server, address) in &peers_file {
            if self.peers_file.get(server) != Some(address) || !self.current.contains_key(server) {
                self.current.insert(*server, address.clone());
            }
        }
        self.peers_file = peers_file;
    }

    /// Takes over an address from the log entry at `index`. Returns false if that entry is known.
    pub fn introduce(&mut self, index: u64, server: u64, address: &str) -> bool {
        if index <= self.from_log.index {
            return false;
        }
        self.from_log.index = index;
        self.from_log.addresses.insert(server, address.to_owned());
        self.current.insert(server, address.to_owned());
        true
    }

    /// Takes over what a peer or a snapshot knows of later entries, and of servers that have no address here. Returns
    /// whether anything has changed.
    pub fn learn(&mut self, other: &Self) -> bool {
        let (count, is_later) = (self.current.len(), other.from_log.index > self.from_log.index);
        for (server, address) in &other.current {
            let has_moved = is_later && other.from_log.addresses.get(server) != self.from_log.addresses.get(server);
            // Not the log's address: the server may have moved again since, by the peers files.
            if has_moved || !self.current.contains_key(server) {
                self.current.insert(*server, address.clone());
            }
        }
        if is_later {
            self.from_log = other.from_log.clone();
        }
        is_later || self.current.len() > count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn book(address: &str) -> Book {
        Book::from([(2, address.to_owned())])
    }

    #[test]
    fn the_source_that_has_changed_last_counts() {
        let mut addresses = Addresses::default();
        addresses.read_peers_file(book("first"));
        assert!(addresses.introduce(5, 2, "moved"));
        addresses.read_peers_file(book("first"));
        assert_eq!(addresses.current, book("moved"));
        addresses.read_peers_file(book("edited"));
        assert!(!addresses.introduce(5, 2, "moved") && !addresses.learn(&Addresses::of_log(5, book("moved"))));
        assert!(addresses.learn(&Addresses::of_log(9, book("moved"))));
        assert_eq!(addresses.current, book("edited"));

        let mut newcomer = Addresses::default();
        assert!(newcomer.learn(&addresses) && !newcomer.introduce(5, 2, "moved"));
        assert_eq!(newcomer.current, book("edited"));
    }
}
