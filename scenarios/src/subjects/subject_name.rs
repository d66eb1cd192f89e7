//! The names of the subjects on the command line, and the way from a name to a type.

use std::str::FromStr;

use sim::Subject;

use super::CatalogueSubject;

/// A subject, as users name it on the command line.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SubjectName {
    /// [`RaftCore`](super::raft_core_subject::RaftCore).
    #[default]
    RaftCore,
    /// [`KvstoreServer`](super::kvstore_subject::KvstoreServer).
    Kvstore,
    /// [`KvstoreGo`](super::kvstore_go::KvstoreGo).
    KvstoreGo,
    /// [`TikvRaft`](super::tikv_raft::TikvRaft).
    #[cfg(feature = "tikv-raft")]
    TikvRaft,
}

impl SubjectName {
    /// All subjects, in the order in which `raft-sim list` shows them.
    pub const ALL: &'static [Self] = &[
        Self::RaftCore,
        Self::Kvstore,
        Self::KvstoreGo,
        #[cfg(feature = "tikv-raft")]
        Self::TikvRaft,
    ];

    /// The name that users type.
    #[must_use]
    pub fn name(self) -> &'static str {
        crate::with_subject!(self, S => S::NAME)
    }

    /// What `raft-sim list` says of the subject.
    #[must_use]
    pub fn about(self) -> &'static str {
        crate::with_subject!(self, S => S::ABOUT)
    }
}

impl FromStr for SubjectName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL.iter().copied().find(|subject| subject.name() == text).ok_or_else(|| {
            let known: Vec<&str> = Self::ALL.iter().map(|subject| subject.name()).collect();
            format!("unknown subject '{text}'; known subjects are {}", known.join(", "))
        })
    }
}

/// Evaluates an expression with the type of the named subject: `with_subject!(name, S => run::<S>(arguments))`.
#[macro_export]
macro_rules! with_subject {
    ($name:expr, $S:ident => $body:expr) => {
        $crate::with_subjects!($name, $S => $body,
            RaftCore = $crate::subjects::raft_core_subject::RaftCore,
            Kvstore = $crate::subjects::kvstore_subject::KvstoreServer,
            KvstoreGo = $crate::subjects::kvstore_go::KvstoreGo,
        )
    };
}

/// The `match` behind [`with_subject!`], with the arm of the subject `tikv-raft`. Whether that arm exists depends on
/// the features of this crate, and not on those of the crate that uses the macro. Hence two definitions.
#[cfg(feature = "tikv-raft")]
#[doc(hidden)]
#[macro_export]
macro_rules! with_subjects {
    ($name:expr, $S:ident => $body:expr, $($variant:ident = $type:ty,)*) => {
        match $name {
            $($crate::subjects::SubjectName::$variant => {
                type $S = $type;
                $body
            })*
            $crate::subjects::SubjectName::TikvRaft => {
                type $S = $crate::subjects::tikv_raft::TikvRaft;
                $body
            }
        }
    };
}

/// The `match` behind [`with_subject!`], without the subject `tikv-raft`.
#[cfg(not(feature = "tikv-raft"))]
#[doc(hidden)]
#[macro_export]
macro_rules! with_subjects {
    ($name:expr, $S:ident => $body:expr, $($variant:ident = $type:ty,)*) => {
        match $name {
            $($crate::subjects::SubjectName::$variant => {
                type $S = $type;
                $body
            })*
        }
    };
}
