//! The nodes outside the healthy quorum. Each gets a state in which it stays until the run ends.

use super::{CHANGES_END, MEMBERS_SERVE};
use crate::base::{HostSet, Kind, NodeId, NodeSet};
use crate::model::plan::{Effect, Fault, FaultClass, Outside};
use crate::simulator::subject::{AnyAdapter, Role};
use crate::simulator::world::{Checked, FOR_GOOD, Simulator};

/// The extra chance that the disk of a leader outside the healthy quorum hangs, in a million.
const HUNG_LEADER_PPM: u32 = 500_000;
/// The extra chance that a learner works, in a million, if the subject has asked for a checker of learners.
const WORKING_LEARNER_PPM: u32 = 500_000;

/// The nodes outside the healthy quorum.
#[derive(Default)]
pub(super) struct Others {
    /// The state of each node, for the timeline. Empty unless the run is recorded.
    pub(super) states: Vec<(NodeId, Outside)>,
    /// Those that work normally.
    pub(super) bystanders: NodeSet,
    /// Those that are connected and whose disk hangs.
    pub(super) hung: NodeSet,
    pub(super) deaf: NodeSet,
}

impl Simulator {
    /// Those of `bystanders` that are learners of the healthy quorum, and so must keep up with it.
    pub(super) fn learners_among(&self, adapter: &dyn AnyAdapter, bystanders: NodeSet, quorum: NodeSet) -> NodeSet {
        let memberships = self.memberships_used_by(adapter, quorum);
        let is_learner = |node: &NodeId| memberships.iter().any(|membership| membership.is_learner(*node));
        self.cluster.members(bystanders).filter(is_learner).fold(NodeSet::default(), NodeSet::with)
    }

    /// Draws the state of each node outside the healthy quorum, and puts the node into that state.
    pub(super) fn break_others(&mut self, adapter: &mut dyn AnyAdapter, quorum: NodeSet) -> Checked<Others> {
        let mut others = Others::default();
        for node in NodeId::all(self.cluster.plan.nodes).filter(|node| !quorum.contains(*node)) {
            let state = self.draw_state(adapter, quorum, node);
            self.lose_messages_from(node);
            self.note_injected(state.class());
            self.break_for_good(adapter, node, state)?;
            if self.trace.is_recording() {
                others.states.push((node, state));
            }
            match state {
                Outside::Connected => others.bystanders = others.bystanders.with(node),
                Outside::HungDisk => others.hung = others.hung.with(node),
                Outside::Deaf => others.deaf = others.deaf.with(node),
                _ => {}
            }
        }
        Ok(others)
    }

    /// Draws one of the states that the plan allows, and in which `node` cannot keep the healthy quorum from
    /// recovering.
    fn draw_state(&self, adapter: &dyn AnyAdapter, quorum: NodeSet, node: NodeId) -> Outside {
        let memberships = self.memberships_that_give_votes(adapter, NodeSet::all(self.cluster.plan.nodes));
        let has_vote = memberships.iter().any(|membership| membership.is_voter(node));
        let is_learner = memberships.iter().any(|membership| membership.is_learner(node));
        // The node uses a configuration in which the healthy quorum is no quorum. Its messages could make the healthy
        // quorum use it too.
        let own_memberships = self.memberships_used_by(adapter, NodeSet::default().with(node));
        let is_foreign = own_memberships.iter().any(|membership| !membership.is_quorum(quorum));
        let is_harmless = |state: &Outside| match state {
            // The healthy quorum must do without the votes of all other nodes, so a voter outside must not work
            // normally. It must also elect a leader of its own.
            Outside::Connected => !has_vote && !is_foreign && !self.may_lead_without_vote(node),
            // What a learner sends could still make the leader turn it into a voter. Then the healthy quorum might be
            // no quorum any more. Without PreVote, its rising term would disturb every election.
            Outside::Deaf => {
                let may_lack_pre_vote =
                    self.cluster.subject.options.infers_pre_vote && !self.cluster.rules[node].has_pre_vote;
                !is_learner && !is_foreign && !may_lack_pre_vote
            }
            // As leader, it could still turn a learner into a voter, with the same effect.
            Outside::HungDisk => !is_foreign && memberships.iter().all(|membership| membership.learners.is_empty()),
            Outside::Down | Outside::Paused | Outside::CutOff | Outside::Mute => true,
        };
        let states: Vec<Outside> = self.recovery.plan.outside.iter().copied().filter(is_harmless).collect();
        if self.damage_budget.gone().contains(node) {
            return Outside::Down;
        }
        let mut choice = self.choices.of_node(Kind::HealOutside, node);
        // Such a learner starts no elections, so it disturbs no protocol.
        if self.checks_learners()
            && is_harmless(&Outside::Connected)
            && !own_memberships.iter().any(|membership| membership.is_voter(node))
            && !self.learners_among(adapter, NodeSet::default().with(node), quorum).is_empty()
            && choice.chance_ppm(WORKING_LEARNER_PPM)
        {
            return Outside::Connected;
        }
        if states.is_empty() {
            return Outside::Down;
        }
        // A hung disk matters most on a leader, and must be tried there with and without load.
        let may_hang = self.cluster.subject.options.progresses_under_load
            && self.current_leader() == Some(node)
            && states.contains(&Outside::HungDisk);
        if may_hang && choice.chance_ppm(HUNG_LEADER_PPM) { Outside::HungDisk } else { *choice.pick(&states) }
    }

    /// Whether `node` may lead for good although it has no vote: it leads already, or has had a vote and may not know
    /// that it is gone.
    fn may_lead_without_vote(&self, node: NodeId) -> bool {
        let configurations = &self.cluster.view.configurations;
        let logged = configurations.logged(node).iter().map(|(_, membership)| *membership);
        let had_vote = logged.chain(configurations.base(node)).any(|membership| membership.is_voter(node));
        self.cluster.subject.options.leads_without_vote && (had_vote || self.cluster.seen(node).role == Role::Leader)
    }

    /// True if the subject has a checker that also looks at learners.
    fn checks_learners(&self) -> bool {
        let subject = &self.cluster.subject;
        subject.asks_for(MEMBERS_SERVE) || subject.asks_for(CHANGES_END) || !subject.options.empty_when_idle.is_empty()
    }

    /// Loses all messages of `node` that are under way. Messages of nodes that have crashed since they sent them are
    /// lost too.
    ///
    /// The healthy quorum was chosen by what all nodes have now. Such a message could change that: it may hold a
    /// configuration, or a later log, with which the healthy quorum can only go on together with a node outside.
    fn lose_messages_from(&mut self, node: NodeId) {
        let host = &mut self.hosts[node];
        // After the faults, a message is dropped on arrival if its sender's generation has changed.
        host.generation = host.generation.wrapping_add(1);
    }

    /// From now on, only `members` are connected. The others were harmless only while there was a leader.
    pub(in crate::simulator::world::recovery) fn shrink_quorum_to(&mut self, members: NodeSet) {
        let others = self.cluster.all().difference(members.into());
        self.links.cut(Fault::lasting(others, Effect::Partition { peers: None }));
        others.iter().for_each(|node| self.lose_messages_from(node));
        let quorum = &mut self.recovery.quorum;
        quorum.members = members;
        quorum.bystanders = NodeSet::default();
        quorum.hung = NodeSet::default();
        // The next leader may go on with a change that has waited for a broken node.
        quorum.has_earlier_change = true;
        quorum.transfer_to = None;
    }

    /// Lets no write of `node` complete until it [recovers](Self::recover).
    pub(in crate::simulator::world::recovery) fn hang_disk(&mut self, node: NodeId) {
        self.counts[FaultClass::DiskStall] += 1;
        self.hosts[node].stalled_until_ns = u64::MAX;
    }

    /// Puts `node` into `state` until the run ends.
    pub(in crate::simulator::world::recovery) fn break_for_good(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        node: NodeId,
        state: Outside,
    ) -> Checked {
        let one = HostSet::only(node);
        let all = self.cluster.all();
        let cut_off = Fault::lasting(one, Effect::Partition { peers: None });
        let cut = match state {
            // The links are cut too, so that messages under way from this node are lost. One of them could still make
            // the leader turn the node into a voter.
            Outside::Down => {
                self.links.cut(cut_off);
                return self.crash(adapter, node, FOR_GOOD);
            }
            Outside::Paused => {
                self.links.cut(cut_off);
                self.pause(node, FOR_GOOD);
                return Ok(());
            }
            Outside::Connected => return self.recover(adapter, node),
            Outside::HungDisk => {
                self.recover(adapter, node)?;
                self.hang_disk(node);
                return Ok(());
            }
            Outside::CutOff => cut_off,
            Outside::Mute => Fault::lasting(one, Effect::OneWayPartition { to: all }),
            Outside::Deaf => Fault::lasting(all, Effect::OneWayPartition { to: one }),
        };
        let class = if state == Outside::CutOff { FaultClass::Partition } else { FaultClass::OneWayPartition };
        self.counts[class] += 1;
        self.links.cut(cut);
        self.recover(adapter, node)
    }
}
