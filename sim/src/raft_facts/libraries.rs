//! The patterns for what well-known libraries log at the level info.
//!
//! They have no votes, since these libraries log a vote before it is durable.

use super::fact::{ASKS, CONTEXTS, FORMS, Form};
use super::reader::Patterns;

type Table = &'static [(&'static str, &'static str)];

/// The crate `raft` is a port of etcd's Raft, and has kept these lines.
const ETCD_ROLES: Table = &[
    ("leader", r"became leader at term (?<term>\d+)"),
    ("candidate", r"became candidate at term (?<term>\d+)"),
    ("pre-candidate", r"became pre-candidate at term (?<term>\d+)"),
    ("follower", r"became follower at term (?<term>\d+)"),
    ("handover", r"\[term (?<term>\d+)\] starts to transfer leadership"),
];

const ETCD: Table = &[
    ("snapshot", r"restored snapshot \[index: (?<index>\d+), term: (?<term>\d+)\]"),
    ("asks", r"logterm: (?<last_term>\d+), index: (?<last_index>\d+)\] sent MsgVote request"),
    ("committed", r"newRaft \w+ \[peers: \[[\w,]*\], term: (?<in_term>\d+), commit: (?<index>\d+), applied"),
];

/// TiKV has a group for each region, and all begin in the same term. So the region of a leader must not come from a
/// joined line. The second pattern makes a line without its region unreadable.
const TIKV: Table = &[
    ("leader", r#"became leader at term (?<term>\d+)"\](?: \[\w+=\w+\])*? \[region_id=(?<group>\d+)\]"#),
    ("leader", r#"became leader at term \d+"(?<group>)\]"#),
];

const RAFT: Table = &[("asks", "broadcasting vote request"), ("group", r#"region_id\\?"?[=:] ?(?<group>\d+)"#)];

/// Early versions do not say in which term they have won. The second form is that of JSON and logfmt.
const HASHICORP: Table = &[
    ("leader", r"election won: term=(?<term>\d+) tally"),
    ("leader", r#"election won\\?"[^{}]*?[ "]term\\?"?[=:] ?(?<term>\d+)"#),
    ("leader", "election won"),
    ("leader", r"Election won\. Tally"),
    ("candidate", r#"entering candidate state(?:.*?\bterm\\?"?[=:] ?(?<term>\d+))?"#),
    ("candidate", r"entering Candidate state(?: in term (?<term>\d+))?"),
    ("follower", "entering [fF]ollower state"),
    ("handover", "starting leadership transfer"),
];

const LIBRARIES: [(&str, &[Table]); 4] = [
    ("facts", &[]),
    ("etcd", &[ETCD_ROLES, ETCD]),
    ("raft-rs", &[TIKV, ETCD_ROLES, RAFT]),
    ("hashicorp", &[HASHICORP]),
];

impl Patterns {
    /// Adds the patterns of the library with this `name`. `facts` has none.
    pub(crate) fn add_library(&mut self, name: &str) -> Result<(), String> {
        let wanted = if name.eq_ignore_ascii_case("raft") { "raft-rs" } else { name };
        let Some((_, tables)) = LIBRARIES.iter().find(|(known, _)| known.eq_ignore_ascii_case(wanted)) else {
            return Err(format!("`{name:.40}` is none of {}", LIBRARIES.map(|(name, _)| name).join(", ")));
        };
        let forms = [FORMS, CONTEXTS, std::slice::from_ref(ASKS)];
        tables.iter().copied().flatten().try_for_each(|(kind, pattern)| self.push(Form::named(kind, &forms)?, pattern))
    }
}
