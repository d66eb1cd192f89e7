//! The limits that refuse or drop work, as operators know them. `server/overload.rs` counts and logs them.

macro_rules! kinds {
    ($($kind:ident $name:literal,)*) => {
        /// A limit in the table of the README.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        #[non_exhaustive]
        pub enum LimitKind {
            $(#[doc = $name] $kind,)*
        }

        /// The labels in `/metrics`, in the order of the variants.
        pub const NAMES: &[&str] = &[$($name),*];
    };
}

kinds! {
    Clients "clients",
    Peers "peers",
    Operators "operators",
    OpenFiles "open_files",
    Unauthenticated "unauthenticated",
    KeySize "key_size",
    ValueSize "value_size",
    CommandSize "command_size",
    CommandTime "command_time",
    CommandMemory "command_memory",
    TransactionSize "transaction_size",
    TransactionWork "transaction_work",
    TransactionMemory "transaction_memory",
    ReplySize "reply_size",
    ReplyTime "reply_time",
    ReplyMemory "reply_memory",
    Pipeline "pipeline",
    Pattern "pattern",
    ScriptSize "script_size",
    ScriptWork "script_work",
    ScriptWait "script_wait",
    ScriptConflicts "script_conflicts",
    ScriptCache "script_cache",
    Sessions "sessions",
    SessionMemory "session_memory",
    Uncommitted "uncommitted",
    AnswerTime "answer_time",
    LeaderWait "leader_wait",
    Disk "disk",
    PeerQueue "peer_queue",
    Backups "backups",
}

/// Limits that were reached and that no reply tells of. Each has its first error, and how often it was reached.
#[derive(Clone, Debug, Default)]
pub struct Tally(pub Vec<(LimitKind, String, u64)>);

impl Tally {
    pub fn note(&mut self, limit: LimitKind, error: &str) {
        match self.0.iter_mut().find(|(known, ..)| *known == limit) {
            Some((.., times)) => *times += 1,
            None => self.0.push((limit, error.to_owned(), 1)),
        }
    }
}
