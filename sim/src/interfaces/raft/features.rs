//! The features that a run of a Raft can be seen to use, and the consistency rules among them that reveal a wrong
//! implementation of the `Raft` trait.

use sim_engine::simulator::subject::Sign;

macro_rules! features {
    ($($feature:ident $name:literal,)*) => {
        /// Something that a run has done. [`Rules`](super::Rules) can declare only the first eight.
        #[derive(Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Feature {
            $($feature,)*
        }

        pub(super) const FEATURES: &[&str] = &[$($name,)*];
    };
}

features! {
    PreVote "a pre-vote is granted",
    CheckQuorum "a leader without a quorum steps down",
    Read "a read is answered",
    Snapshots "a snapshot is sent",
    Members "a change of members is done",
    Transfers "a leader hands over",
    Learners "a change of members leaves a learner",
    // These count once between two starts of a server.
    Stores "a server of several stores a put",
    AsksVote "a server asks for a vote",
    GrantsVote "a server grants a vote",
    Appends "a server sends entries",
    Acknowledges "a server acknowledges entries",
    Applies "a server applies an entry",
    ChangesValue "a value of a server changes",
    ShowsMembers "a server shows its members",
    IsPreCandidate "a server of several is a pre-candidate",
    AsksPreVote "a server asks for a pre-vote",
    ShowsNext "a leader shows next indexes",
    ShowsMatch "a leader shows match indexes",
}

impl Feature {
    #[inline]
    pub(super) fn name(self) -> &'static str {
        FEATURES[self as usize]
    }
}

/// The features that `Rules` declare, each with the checker that tests it.
pub(super) const DECLARED: &[(Feature, &str)] = &[
    (Feature::CheckQuorum, "check_quorum"),
    (Feature::Snapshots, "snapshots"),
    (Feature::Members, "membership"),
    (Feature::Transfers, "handovers"),
    (Feature::Learners, "membership"),
];

#[inline]
const fn sign(after: Feature, shown: Feature, problem: &'static str) -> Sign {
    Sign { after: after as u8, shown: shown as u8, problem }
}

/// The first is only for a Raft that declares no changes of members.
pub(super) const SIGNS: &[Sign] = {
    use Feature::*;
    &[
        sign(
            ShowsMembers,
            Members,
            "Raft::members returns a configuration, but no run changes it. Declare Rules::changes_members or \
             Rules::changes_one_member. If the members are fixed, return None",
        ),
        sign(Stores, AsksVote, "leaders were elected, but no message means AsksVote. Correct Raft::meaning"),
        sign(Stores, GrantsVote, "leaders were elected, but no message means GrantsVote. Correct Raft::meaning"),
        sign(Stores, Appends, "puts were committed, but no message means Appends. Correct Raft::meaning"),
        sign(
            Stores,
            Acknowledges,
            "puts were committed, but no message means Acknowledges or EndsAt. Correct Raft::meaning",
        ),
        sign(Stores, Applies, "puts were stored, but the applied index stays 0. Correct Raft::status"),
        sign(Stores, ChangesValue, "puts were stored, but no value ever changes. Correct Raft::value"),
        sign(
            IsPreCandidate,
            AsksPreVote,
            "servers were pre-candidates, but no message means AsksPreVote. Correct Raft::meaning",
        ),
        sign(
            ShowsNext,
            ShowsMatch,
            "Raft::next_indexes is not checked, since Raft::match_indexes is empty. Implement that too",
        ),
    ]
};

/// The features that a server has reported since its start, with a bit for each.
#[derive(Default)]
pub(super) struct Reported(u32);

impl Reported {
    #[inline]
    pub(super) fn has(&self, feature: Feature) -> bool {
        self.0 >> feature as u8 & 1 == 1
    }

    /// Returns true if `feature` is new.
    #[inline]
    pub(super) fn add(&mut self, feature: Feature) -> bool {
        let is_new = !self.has(feature);
        self.0 |= 1 << feature as u8;
        is_new
    }
}
