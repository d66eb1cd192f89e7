//! The features that a built-in story requires, and whether a Raft has them.

use super::common::leader_of_all;
use crate::interfaces::cargo_test;
use crate::interfaces::raft::{Feature, Rules};
use crate::interfaces::story::script::Purpose;
use crate::interfaces::story::{Script, Story};
use sim_engine::base::NodeId;
use sim_engine::model::plan::without::SMALL_CLUSTERS;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    PreVote,
    CheckQuorum,
    StickyLeaders,
    Snapshots,
    Members,
    /// Changes of several members at once.
    LargeChanges,
    Learners,
    Transfers,
    SmallClusters,
    Retries,
    /// Not a feature.
    SmallKnobs,
}

/// What a Raft declares, what it shows in a short story, and what its test opts out of.
pub(super) struct Abilities {
    rules: Rules,
    has_pre_vote: bool,
    has_snapshots: bool,
    without: Vec<&'static str>,
}

impl Abilities {
    /// If `story` makes no sense, its classics say so.
    pub(super) fn of(story: &Story) -> Self {
        let (rules, _called) = (story.rules, cargo_test::plays_tape());
        let has_snapshots = rules.has(Feature::Snapshots);
        let mut abilities = Self { rules, has_pre_vote: false, has_snapshots, without: Vec::new() };
        let story = story.clone().servers(3).voters(3).small_knobs();
        let Ok(scenario) = story.scenario() else { return abilities };
        abilities.without = scenario.off().unwrap_or_default().to_vec();
        let script = |s: &mut Script<'_>| {
            leader_of_all(s);
            if !has_snapshots {
                let entry = s.propose("n1");
                s.compact(entry, "n2 n3");
            }
        };
        if let Ok((world, _)) = story.run(&scenario, Purpose::Whole, false, &script) {
            let cluster = world.cluster();
            abilities.has_pre_vote = cluster.rules[NodeId(0)].has_pre_vote;
            // The first snapshot of a cluster is on every disk from the start.
            abilities.has_snapshots |=
                cluster.seen(NodeId(0)).snapshot_index > cluster.view.nodes[NodeId(0)].found_snapshot;
        }
        abilities
    }

    /// What the Raft lacks for `need`, in words.
    pub(super) fn lack(&self, need: Need) -> Option<&'static str> {
        let rules = self.rules;
        let (is_there, name) = match need {
            Need::PreVote => (self.has_pre_vote, "PreVote"),
            Need::CheckQuorum => (rules.has(Feature::CheckQuorum), "Rules::check_quorum"),
            Need::StickyLeaders => (rules.is_sticky, "Rules::sticky_leaders"),
            Need::Snapshots => (self.has_snapshots, "snapshots"),
            Need::Members => (rules.has(Feature::Members), "Rules::changes_members"),
            Need::LargeChanges => {
                (rules.has(Feature::Members) && !rules.options.changes_one_member, "changes of any size")
            }
            Need::Learners => (rules.has(Feature::Learners), "Rules::learners"),
            Need::SmallClusters => (!self.without.contains(&SMALL_CLUSTERS), SMALL_CLUSTERS),
            Need::Retries => (!self.without.contains(&"retry"), "retry"),
            Need::Transfers => (rules.has(Feature::Transfers), "Rules::transfers_leadership"),
            Need::SmallKnobs => return None,
        };
        (!is_there).then_some(name)
    }
}
