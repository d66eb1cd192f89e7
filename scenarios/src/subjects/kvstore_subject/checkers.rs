//! The subject's own checkers.

use sim::checkers::{
    About, CALM, CHANGES_END, LATER_TERMS, LEADER_DUTIES, MEMBERS_SERVE, SPLIT_VOTES, STRANDED_REQUESTS,
};

pub(super) const SESSIONS: About = About {
    name: "sessions",
    property: "a session stays open while its client speaks, ends after its timeout, and carries out no command twice",
};
pub(super) const WALL_CLOCKS: About = About {
    name: "wall_clocks",
    property: "one wrong clock does not move the log's time far ahead, and keys expire on time once all clocks are right",
};
pub(super) const REGISTRY: About = About { name: "registry", property: "a server knows the addresses in its log" };
pub(super) const BACKUPS: About =
    About { name: "backups", property: "a backup of a server's disk restores to a new cluster with the same data" };
pub(super) const SNAPSHOT_FILES: About =
    About { name: "snapshot_files", property: "the file of a new snapshot exists when the log names it" };
pub(super) const SCRIPT_PROGRESS: About = About {
    name: "script_progress",
    property: "a script commits unless one of its keys is written or expires meanwhile, however late the commit is",
};

pub(super) const ALL: &[About] = &[
    LEADER_DUTIES,
    STRANDED_REQUESTS,
    MEMBERS_SERVE,
    CHANGES_END,
    SPLIT_VOTES,
    LATER_TERMS,
    CALM,
    SESSIONS,
    WALL_CLOCKS,
    REGISTRY,
    BACKUPS,
    SNAPSHOT_FILES,
    SCRIPT_PROGRESS,
];
