//! The log entry that gives a cluster its identity.
//!
//! Servers of older versions do not know it, so a leader proposes it only once all members do. It begins as every
//! [`Command`](crate::Command) does, with a version, a time and a trace, both 0 here.

use crate::bytes::Bytes;
use crate::codec::{Malformed, Reader, Write};
use crate::registry::ClusterId;

/// Follows version 1, which is that of all other commands.
pub(crate) const VERSION: u64 = 2;
/// The only kind of command in version 2.
const NAME_CLUSTER: u64 = 1;

/// The cluster has this identity from now on, unless it has one already.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ClusterName(pub(crate) ClusterId);

impl ClusterName {
    pub(crate) fn encode(self) -> Bytes {
        let mut bytes = Vec::new();
        for number in [VERSION, 0, 0, NAME_CLUSTER] {
            bytes.integer(number);
        }
        bytes.extend(self.0.0.to_le_bytes());
        bytes.into()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        let found = reader.integer()?;
        if found != VERSION {
            return Err(Malformed::Version { found, known: VERSION });
        }
        let (_time_ms, _trace) = (reader.integer()?, reader.integer()?);
        match reader.integer()? {
            NAME_CLUSTER => {}
            number => return Err(Malformed::Unknown { what: "command of version 2", number }),
        }
        let cluster = ClusterId(reader.fixed()?);
        reader.end()?;
        Ok(Self(cluster))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Answer, Command, Operation, StateMachine};

    #[test]
    fn the_first_identity_stays_and_snapshots_hold_it() {
        let mut machine = StateMachine::default();
        machine.apply(1, Some(&Command::new(Operation::Insert { key: "a".into(), value: "1".into() }).encode()));
        let old_format = machine.snapshot();
        assert_eq!(machine.apply(2, Some(&ClusterName(ClusterId(7)).encode())), Answer::Done);
        machine.apply(3, Some(&ClusterName(ClusterId(8)).encode()));
        assert_eq!(machine.cluster(), Some(ClusterId(7)));
        let copy = StateMachine::restore(&machine.snapshot()).unwrap();
        assert!(copy == machine && copy.cluster() == Some(ClusterId(7)));
        assert_eq!(StateMachine::restore(&old_format).unwrap().cluster(), None);
    }

    #[test]
    fn what_is_cut_or_of_another_version_is_refused() {
        let bytes = ClusterName(ClusterId(7)).encode();
        assert_eq!(ClusterName::decode(&bytes), Ok(ClusterName(ClusterId(7))));
        assert!((0..bytes.len()).all(|end| ClusterName::decode(&bytes[..end]).is_err()));
        assert!(Command::decode(&bytes).is_err(), "older versions answer that it is malformed");
        assert!(ClusterName::decode(&Command::new(Operation::CloseSession).encode()).is_err());
    }
}
