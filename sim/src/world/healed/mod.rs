//! The healed phase ([`RecoveryPhase`]): one quorum of nodes, the healed set, works normally from here on, and all
//! other nodes stay broken. The healed set must elect a leader and commit within a bound, and then stay as it is.
//!
//! | What | Files |
//! |---|---|
//! | The end of the faults, and the nodes outside the healed set | `mod.rs` |
//! | Which nodes are the healed set | `quorums.rs` draws it, `members.rs` adapts it to changes of the configuration |
//! | What the healed set must do | `settling.rs`, within the time of `bound.rs`; `livelock.rs` ends that time early |
//! | Catching up while nobody asks for anything | `quiet.rs` |
//! | A new voter while clients write | `growing.rs` |
//! | Catching up and transfers while clients write | `load.rs` |
//! | A long time under load while faults last | `calm.rs`, and `traffic.rs` for its messages |
//! | Catching up despite a slow link, outages, slow checks and slow installs | `obstacles.rs` |
//! | Who asks the healed set | `probe.rs` until it has settled, `final_requests.rs` afterwards |
//! | Checkers that a subject must ask for | `serving.rs`, `changes.rs`, `leftovers.rs` and `split_votes.rs` |

mod bound;
mod calm;
mod changes;
mod final_requests;
mod growing;
mod leftovers;
mod livelock;
mod load;
mod members;
mod obstacles;
mod phase;
mod probe;
mod quiet;
mod quorums;
mod serving;
mod settling;
mod split_votes;
mod traffic;

pub use calm::CALM;
pub use changes::CHANGES_END;
pub(crate) use changes::MemberChanges;
pub(crate) use leftovers::LEFTOVERS;
pub(crate) use phase::HealedPhase;
pub use serving::MEMBERS_SERVE;
pub use split_votes::SPLIT_VOTES;
pub(crate) use traffic::Traffic;

use crate::base::{HostSet, Kind, NodeId, NodeSet};
use crate::context::RunContext;
use crate::schedule::{Effect, FaultClass, Injection, OutsideState, RecoveryPhase};
use crate::subject::{AnyAdapter, Role};
use crate::trace::{Source, What};
use crate::world::{Checked, FOR_GOOD, Observer, Simulator};

/// In this many of a million healed phases, nobody writes at first.
const IDLE_PPM: u32 = 250_000;
/// The extra chance that the disk of a leader outside the healed set hangs, in a million.
const HUNG_LEADER_PPM: u32 = 500_000;
/// The extra chance that a learner works, in a million, if the subject has asked for a checker of learners.
const WORKING_LEARNER_PPM: u32 = 500_000;

/// The nodes outside the healed set.
#[derive(Default)]
struct Others {
    /// The state of each in words.
    words: String,
    /// Those that work normally.
    bystanders: NodeSet,
    /// Those that are connected and whose disk hangs.
    hung: NodeSet,
}

impl<O: Observer> Simulator<O> {
    /// True once the faults are over.
    pub(crate) fn is_healed(&self) -> bool {
        self.is_healed
    }

    /// True if a healed phase of this run is that of a Raft. It needs nodes that show who leads, and commands to commit.
    pub(crate) fn heals_as_raft(&self) -> bool {
        self.cluster.view.shows_roles && self.cluster.subject.has_clients && self.cluster.subject.client_hosts == 0
    }

    /// Ends the faults, chooses the healed set, and lets it begin to recover.
    pub(crate) fn begin_healed_phase(&mut self, adapter: &mut dyn AnyAdapter, heal: &RecoveryPhase) -> Checked {
        self.trace.note(self.cluster.now_ns, None, Source::Plan, || What::Heals);
        self.end_faults(adapter)?;
        let healed = self.recover_healed_set(adapter, heal)?;
        let Others { words, bystanders, hung } = self.break_others(adapter, heal, healed)?;
        self.links.calm(healed.union(bystanders).union(hung).into());
        self.trace.turning_point(|| format!("RECOVERY PHASE, healthy quorum {healed:?}{words}"));
        self.trace.fold(u64::from(healed.0));
        let bound_ns = self.settles_within_ns(heal, healed.union(self.learners_among(adapter, bystanders, healed)));
        let deadline_ns = self.cluster.now_ns.saturating_add(bound_ns);
        let probe = self.add_prober();
        // A leader notices that its disk hangs only when it must write.
        let is_quiet = hung.is_empty() && self.draw_quiet();
        self.healed_phase = Some(HealedPhase {
            is_quiet,
            healed,
            bystanders,
            hung,
            may_have_bystanders: heal.outside.contains(&OutsideState::Connected),
            membership_changes: self.cluster.view.membership_changes(),
            has_earlier_change: self.cluster.members(healed.union(hung)).any(|node| self.hosts[node].operations > 0),
            election_timeout_ns: heal.election_timeout_ns.1,
            deadline_ns,
            bound_ns,
            planned_operation: heal.then,
            has_shrunk: false,
            dismissed: None,
            awaits_calm: self.draw_calm(),
            calm: None,
            transfer_to: None,
            newcomer: None,
            load: None,
            probe,
            last_asked: NodeId(0),
            hints_followed: 0,
            is_idle: self.cluster.subject.reads_when_idle
                && self.choices.of_node(Kind::HealIdle, NodeId(0)).chance_ppm(IDLE_PPM),
            write_index: None,
            has_asked_again: false,
            settled_under: None,
            backlog: 0,
            final_requests: Vec::new(),
            serving: None,
            leftovers: None,
            leaderless: self.cluster.subject.asks_for(SPLIT_VOTES).then(Default::default),
            stalled_since: None,
            livelock_ends_ns: None,
        });
        (self.is_healed, self.ends_ns) = (true, deadline_ns);
        if self.taped.is_some() {
            self.reset_all_alarms(adapter);
        }
        if !is_quiet {
            self.send_probe(adapter);
            self.load_recovery();
        }
        Ok(())
    }

    /// Ends all faults of links and disks. Nodes that are down or paused stay so for now.
    pub(super) fn end_faults(&mut self, adapter: &mut dyn AnyAdapter) -> Checked {
        if let Some(taped) = &mut self.taped {
            taped.heals();
            self.pull_in_delayed_events();
        }
        self.links.heal_all();
        self.release_held_messages();
        self.end_holds(adapter, |_| true);
        self.ambushes.clear();
        RunContext::end_faults();
        self.settle_damage(adapter)
    }

    /// Those of `bystanders` that the healed set sends its log, so that they must keep up with it.
    fn learners_among(&self, adapter: &dyn AnyAdapter, bystanders: NodeSet, healed: NodeSet) -> NodeSet {
        let memberships = self.memberships_used_by(adapter, healed);
        let is_learner = |node: &NodeId| memberships.iter().any(|membership| membership.is_learner(*node));
        self.cluster.members(bystanders).filter(is_learner).fold(NodeSet::default(), NodeSet::with)
    }

    /// Lets `node` work normally from now on. Restarts it if it is down, and resumes it if it is paused. Does nothing
    /// if its disk is destroyed.
    pub(super) fn recover(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) -> Checked {
        if self.damage_budget.gone().contains(node) {
            return Ok(());
        }
        self.repair(adapter, node);
        let host = &self.hosts[node];
        if let Some(fault) = host.downed_by {
            return self.restart(adapter, node, fault);
        }
        if let Some(fault) = host.paused_by {
            self.resume(adapter, node, fault);
        }
        Ok(())
    }

    /// Does something at the end of a part of the healed phase, where no event is under way.
    fn in_own_event(&mut self, act: impl FnOnce(&mut Self) -> Checked) {
        self.trace.events += 1;
        self.trace.fold(self.cluster.now_ns);
        let result = act(self);
        self.judge(result);
        self.trace.end_event(self.cluster.now_ns);
    }

    // ---- Nodes outside the healed set ----

    /// Draws the state of each node outside the healed set, and puts the node into that state.
    fn break_others(&mut self, adapter: &mut dyn AnyAdapter, heal: &RecoveryPhase, healed: NodeSet) -> Checked<Others> {
        let mut others = Others::default();
        for node in NodeId::all(self.cluster.schedule.nodes).filter(|node| !healed.contains(*node)) {
            let state = self.draw_state(adapter, heal, healed, node);
            self.lose_messages_from(node);
            self.break_for_good(adapter, node, state)?;
            others.words += &format!("; {node} {state:?}");
            match state {
                OutsideState::Connected => others.bystanders = others.bystanders.with(node),
                OutsideState::HungDisk => others.hung = others.hung.with(node),
                _ => {}
            }
        }
        Ok(others)
    }

    /// Draws one of the states that the plan allows, and in which `node` cannot keep the healed set from recovering.
    fn draw_state(
        &self,
        adapter: &dyn AnyAdapter,
        heal: &RecoveryPhase,
        healed: NodeSet,
        node: NodeId,
    ) -> OutsideState {
        let memberships = self.memberships_that_give_votes(adapter, NodeSet::all(self.cluster.schedule.nodes));
        let has_vote = memberships.iter().any(|membership| membership.is_voter(node));
        let is_learner = memberships.iter().any(|membership| membership.is_learner(node));
        // The node uses a configuration in which the healed set is no quorum. Its messages could make the healed set
        // use it too.
        let own_memberships = self.memberships_used_by(adapter, NodeSet::default().with(node));
        let is_foreign = own_memberships.iter().any(|membership| !membership.is_quorum(healed));
        let is_harmless = |state: &OutsideState| match state {
            // The healed set must do without the votes of all other nodes, so a voter outside must not work normally.
            // It must also elect a leader of its own.
            OutsideState::Connected => !has_vote && !is_foreign && !self.may_lead_without_vote(node),
            // What a learner sends could still make the leader turn it into a voter. Then the healed set might be no
            // quorum any more.
            OutsideState::Deaf => !is_learner && !is_foreign,
            // As leader, it could still turn a learner into a voter, with the same effect.
            OutsideState::HungDisk => {
                !is_foreign && memberships.iter().all(|membership| membership.learners.is_empty())
            }
            OutsideState::Down | OutsideState::Paused | OutsideState::CutOff | OutsideState::Mute => true,
        };
        let states: Vec<OutsideState> = heal.outside.iter().copied().filter(is_harmless).collect();
        if self.damage_budget.gone().contains(node) {
            return OutsideState::Down;
        }
        let mut choice = self.choices.of_node(Kind::HealOutside, node);
        // Such a learner starts no elections, so it disturbs no protocol.
        if self.judges_learners()
            && is_harmless(&OutsideState::Connected)
            && !own_memberships.iter().any(|membership| membership.is_voter(node))
            && !self.learners_among(adapter, NodeSet::default().with(node), healed).is_empty()
            && choice.chance_ppm(WORKING_LEARNER_PPM)
        {
            return OutsideState::Connected;
        }
        if states.is_empty() {
            return OutsideState::Down;
        }
        // A hung disk matters most on a leader, and must be tried there with and without load.
        let may_hang = self.cluster.subject.progresses_under_load
            && self.current_leader() == Some(node)
            && states.contains(&OutsideState::HungDisk);
        if may_hang && choice.chance_ppm(HUNG_LEADER_PPM) { OutsideState::HungDisk } else { *choice.pick(&states) }
    }

    /// Whether `node` may lead for good although it has no vote: it leads already, or has had a vote and may not know that it is gone.
    fn may_lead_without_vote(&self, node: NodeId) -> bool {
        let configurations = &self.cluster.view.configurations;
        let logged = configurations.logged(node).iter().map(|(_, membership)| *membership);
        let had_vote = logged.chain(configurations.base(node)).any(|membership| membership.is_voter(node));
        self.cluster.subject.leads_without_vote && (had_vote || self.cluster.seen(node).role == Role::Leader)
    }

    fn judges_learners(&self) -> bool {
        let subject = &self.cluster.subject;
        subject.asks_for(MEMBERS_SERVE) || subject.asks_for(CHANGES_END) || !subject.options.empty_when_idle.is_empty()
    }

    /// Loses all messages of `node` that are under way. Messages of nodes that have crashed since they sent them are
    /// lost too.
    ///
    /// The healed set was chosen by what all nodes have now. Such a message could change that: it may hold a
    /// configuration, or a later log, with which the healed set can only go on together with a node outside.
    fn lose_messages_from(&mut self, node: NodeId) {
        let host = &mut self.hosts[node];
        host.generation = host.generation.wrapping_add(1);
    }

    /// Lets no write of `node` complete until it [recovers](Self::recover).
    fn hang_disk(&mut self, node: NodeId) {
        self.counts[FaultClass::DiskStall] += 1;
        self.hosts[node].stalled_until_ns = u64::MAX;
    }

    /// Puts `node` into `state` until the run ends.
    fn break_for_good(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, state: OutsideState) -> Checked {
        let (one, all) = (HostSet::only(node), self.cluster.all());
        let cut_off = Injection::lasting(one, Effect::Partition { peers: None });
        let cut = match state {
            // The links are cut too, so that messages under way from this node are lost. One of them could still make
            // the leader turn the node into a voter.
            OutsideState::Down => {
                self.links.cut(cut_off);
                return self.crash(adapter, node, FOR_GOOD);
            }
            OutsideState::Paused => {
                self.links.cut(cut_off);
                self.pause(node, FOR_GOOD);
                return Ok(());
            }
            OutsideState::Connected => return self.recover(adapter, node),
            OutsideState::HungDisk => {
                self.recover(adapter, node)?;
                self.hang_disk(node);
                return Ok(());
            }
            OutsideState::CutOff => cut_off,
            OutsideState::Mute => Injection::lasting(one, Effect::OneWayPartition { to: all }),
            OutsideState::Deaf => Injection::lasting(all, Effect::OneWayPartition { to: one }),
        };
        let class = if state == OutsideState::CutOff { FaultClass::Partition } else { FaultClass::OneWayPartition };
        self.counts[class] += 1;
        self.links.cut(cut);
        self.recover(adapter, node)
    }
}
