//! A server campaigns when it has neither heard from a leader nor voted for another server for an election timeout
//! (§5.2). If it campaigns earlier, it disturbs a leader that works. If it campaigns later, the cluster has no leader
//! although it could have one.
//!
//! This is judged by the messages that were delivered to the server, by its timers, and by when it asks to be woken,
//! since only a deadline can make it campaign. The timeout starts anew after the events that Figure 2 names. Two events
//! are left open there, and after these it may start anew or not: the end of a role, and a vote that is given to the
//! same candidate once more. A candidate whose own vote is not durable yet has lost no election, and may wait anew too.
//!
//! Two mistakes with the timer get findings of their own, since no wrong length of a timeout explains them: it is not
//! restarted after such an event, or a candidate restarts it that gets no vote and brings no later term.
//!
//! A server that asks for pre-votes may show the role `PreCandidate`, or `Candidate` in the term that it had before.

use std::hash::{Hash, Hasher};

use super::About;
use crate::base::{NodeId, PerNode};
use crate::findings::Finding;
use crate::subject::{AnyAdapter, Claim, Role, TermAndVote};
use crate::world::facts::Change;
use crate::world::{Checked, Cluster, Observer, Start, VoteRequest};

const NAME: &str = "election_timeout";

pub(super) const ABOUT: &[About] = &[About {
    name: NAME,
    property: "a voter that hears from no leader starts an election when its election timeout expires, not earlier or later",
}];

/// A server may restart its timer a little late, as at the end of a batch. It gets its shortest timeout divided by this.
const DELAY_PART: u64 = 8;

/// Remembers since when each node has waited for its election timeout.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct ElectionTimeouts {
    timers: PerNode<Timer>,
    /// The role in which nodes ask for pre-votes. `None` until a node has shown it.
    asking_role: Option<Role>,
}

/// An event after which a node must wait for an election timeout.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Since {
    /// The node has started.
    Started,
    /// The node has heard from the leader of its own term, or of a later one.
    Heard,
    /// The node has voted for another one.
    Voted,
    /// The node has begun to campaign, or to ask who would vote for it (PreVote).
    Campaigned,
}

/// The election timeout of one node. All times are nanoseconds on the node's own clock.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Timer {
    /// The shortest and the longest election timeout. `None` if they are not known. Then nothing is judged.
    range_ns: Option<(u64, u64)>,
    /// The last event after which the node must wait, and its time. It may campaign when the shortest election timeout
    /// is over after that.
    must_wait: (Since, u64),
    /// The time of the last event after which the node may wait. It must campaign when the longest election timeout is
    /// over after that.
    may_wait_ns: u64,
    /// When the node must have campaigned. The largest number for a leader, and if the timeouts are not known.
    latest_ns: u64,
    /// Since when the node may be asking for pre-votes in the role `Candidate`. It has waited before that.
    asks_since_ns: Option<u64>,
    role: Role,
    term: u64,
}

impl Timer {
    fn started(range_ns: Option<(u64, u64)>, now_ns: u64) -> Self {
        let (must_wait, latest_ns) = ((Since::Started, now_ns), u64::MAX);
        let (role, term) = (Role::Follower, 0);
        let mut timer = Self { range_ns, must_wait, may_wait_ns: now_ns, latest_ns, asks_since_ns: None, role, term };
        timer.may_wait(now_ns);
        timer
    }

    /// The node may restart its election timer at `from_ns`.
    fn may_wait(&mut self, from_ns: u64) {
        self.may_wait_ns = self.may_wait_ns.max(from_ns);
        self.latest_ns = match self.range_ns {
            Some((_, longest_ns)) if self.role != Role::Leader => self.may_wait_ns.saturating_add(longest_ns),
            _ => u64::MAX,
        };
    }

    /// True if the shortest election timeout is over at `now_ns`.
    fn may_campaign(&self, now_ns: u64) -> bool {
        self.range_ns.is_none_or(|(shortest_ns, _)| now_ns >= self.must_wait.1.saturating_add(shortest_ns))
    }
}

impl Default for ElectionTimeouts {
    fn default() -> Self {
        Self { timers: PerNode::from_fn(|_| Timer::started(None, 0)), asking_role: None }
    }
}

impl ElectionTimeouts {
    /// Called when `node` starts or restarts, at `now_ns`. `range_ns` are its shortest and its longest election
    /// timeout, and `None` if they are not known.
    pub(super) fn started(&mut self, node: NodeId, range_ns: Option<(u64, u64)>, now_ns: u64) {
        self.timers[node] = Timer::started(range_ns, now_ns);
    }

    /// Called after an event, `since`, that makes `node` restart its election timer. The event happened at `at_ns`.
    #[inline]
    pub(super) fn must_wait(&mut self, node: NodeId, since: Since, at_ns: u64) {
        let timer = &mut self.timers[node];
        if at_ns >= timer.must_wait.1 {
            timer.must_wait = (since, at_ns);
        }
        if since == Since::Heard {
            timer.asks_since_ns = timer.asks_since_ns.filter(|since_ns| at_ns <= *since_ns);
        }
        timer.may_wait(at_ns);
    }

    /// Called after an event at `at_ns` that allows `node` to restart its election timer, but does not demand it.
    pub(super) fn may_wait(&mut self, node: NodeId, at_ns: u64) {
        self.timers[node].may_wait(at_ns);
    }

    /// True if `node`, which now shows this role and term, has shown another role or term before.
    #[inline]
    fn is_new_role_or_term(&self, node: NodeId, role: Role, term: u64) -> bool {
        let timer = &self.timers[node];
        timer.role != role || timer.term != term
    }

    /// Called when `node` shows another role or term than before, at `now_ns`. Checks that it does not campaign too
    /// early. `is_asked_to` is true if a leader has asked it to campaign in that term.
    ///
    /// # Errors
    /// Where it campaigns before the shortest election timeout is over, and no leader has asked it to.
    pub(super) fn check_turns(
        &mut self,
        node: NodeId,
        (role, term): (Role, u64),
        is_asked_to: bool,
        now_ns: u64,
    ) -> Checked {
        let timer = &mut self.timers[node];
        let before = (timer.role, timer.term);
        (timer.role, timer.term) = (role, term);
        let has_asked = timer.asks_since_ns.take().is_some() || before.0 == Role::PreCandidate;
        if role == Role::PreCandidate {
            self.asking_role = Some(role);
        } else if role == Role::Candidate && before.1 == term {
            self.asking_role.get_or_insert(role);
            // A node that asks too early is rejected when it begins its term.
            timer.asks_since_ns = (is_asked_to || has_asked || timer.may_campaign(now_ns)).then_some(now_ns);
        }
        let campaigns = match role {
            Role::Follower => false,
            Role::PreCandidate => before.0 != Role::PreCandidate,
            // A sole voter may become leader without being seen as a candidate.
            Role::Candidate | Role::Leader => before.1 < term,
        };
        if !campaigns {
            // By Figure 2, a later term alone is no reason to wait anew.
            if before.0 != role {
                timer.may_wait(now_ns);
            }
            return Ok(());
        }
        // A node that has asked who would vote for it had waited before it asked. It campaigns as soon as it has the
        // answers.
        let need_not_wait = is_asked_to || has_asked;
        let is_in_time = need_not_wait || timer.may_campaign(now_ns);
        let result = if is_in_time { Ok(()) } else { Err(too_soon(node, term, timer, now_ns)) };
        // The run goes on if that is only advice.
        self.must_wait(node, Since::Campaigned, now_ns);
        result
    }

    /// Called when `node` notices a deadline at `now_ns`. A node in the role that asks for pre-votes may then ask the
    /// voters again, and restart its timer. Its role does not show that, so this assumes it as soon as the shortest
    /// election timeout is over.
    ///
    /// `has_pre_vote` is true if the node is known to use PreVote. It may
    /// have become a candidate by a transfer, before any node has asked for pre-votes.
    pub(super) fn deadline_noticed(&mut self, node: NodeId, has_pre_vote: bool, now_ns: u64) {
        let timer = &mut self.timers[node];
        let asks_as_candidate = self.asking_role.map_or(has_pre_vote, |role| role == Role::Candidate);
        match timer.role {
            _ if !timer.may_campaign(now_ns) => return,
            Role::PreCandidate => {}
            Role::Candidate if asks_as_candidate => timer.asks_since_ns = Some(now_ns),
            _ => return,
        }
        timer.may_wait(now_ns);
    }

    /// True if `node` may certainly sleep until `deadline_ns`. Otherwise [`check_sleeps`](Self::check_sleeps) must
    /// decide, once all events up to now have been reported.
    #[inline]
    fn may_sleep(&self, node: NodeId, deadline_ns: u64) -> bool {
        deadline_ns <= self.timers[node].latest_ns
    }

    /// Called when `node`, which has a vote, asks at `now_ns` to be woken at `deadline_ns`. Checks that it does not
    /// sleep beyond its election timeout. `deadline_ns` is `None` if it does not ask to be woken.
    ///
    /// # Errors
    /// Where it must campaign before that.
    #[inline]
    pub(super) fn check_sleeps(&self, node: NodeId, deadline_ns: Option<u64>, now_ns: u64) -> Checked {
        let timer = &self.timers[node];
        if deadline_ns.unwrap_or(u64::MAX) <= timer.latest_ns {
            return Ok(());
        }
        Err(too_late(node, deadline_ns, timer, now_ns))
    }
}

/// The violation for a node that campaigns before the shortest election timeout is over.
#[cold]
fn too_soon(node: NodeId, term: u64, timer: &Timer, now_ns: u64) -> Box<Finding> {
    let (since, since_ns) = timer.must_wait;
    let since = match since {
        Since::Started => Finding::SinceStart {},
        Since::Heard => Finding::SinceHeard {},
        Since::Voted => Finding::SinceVote {},
        Since::Campaigned => Finding::SinceCampaign {},
    };
    let waited_ns = now_ns.saturating_sub(since_ns);
    let shortest_ns = timer.range_ns.map_or(0, |(shortest_ns, _)| shortest_ns);
    Finding::CampaignsTooSoon { node, term, waited_ns, since: since.boxed(), shortest_ns }.boxed()
}

/// The violation for a node that sleeps although the longest election timeout will be over before it wakes.
#[cold]
fn too_late(node: NodeId, deadline_ns: Option<u64>, timer: &Timer, now_ns: u64) -> Box<Finding> {
    let waited_ns = now_ns.saturating_sub(timer.may_wait_ns);
    let longest_ns = timer.range_ns.map_or(0, |(_, longest_ns)| longest_ns);
    match deadline_ns.map(|deadline_ns| deadline_ns.saturating_sub(now_ns)) {
        Some(sleeps_ns) => Finding::SleepsTooLong { node, sleeps_ns, waited_ns, longest_ns }.boxed(),
        None => Finding::SleepsForEver { node, waited_ns, longest_ns }.boxed(),
    }
}

/// The checker. Unless nodes report ticks, it judges nothing in runs in which clocks are set or stopped.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Checker {
    timeouts: ElectionTimeouts,
    /// By node: the latest term whose leader has asked it to campaign.
    handed_over: PerNode<Option<u64>>,
    /// True once a disk has shown a term and vote.
    sees_disks: bool,
    /// By node: true in a step for a deadline.
    is_woken: PerNode<bool>,
    /// By node: true if its term and vote were durable at its last deadline.
    is_vote_durable: PerNode<bool>,
    /// By node: the deadline after its last step, and the time at which it has set that.
    alarms: PerNode<(Option<u64>, u64)>,
    /// By node: the candidate that it has last refused within a term, and when.
    refusals: PerNode<Option<(NodeId, u64)>>,
    /// By node: the time of its start, until it has had a step after that.
    started_ns: PerNode<Option<u64>>,
    /// True once a timeout was too long without a refusal. The declared lengths may then explain any later one.
    has_long_timeouts: bool,
    /// By node: the time of the first tick in its current step.
    first_tick_ns: PerNode<Option<u64>>,
}

/// The hash ignores everything: a search has no times to judge by.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Checker {
    /// True if the leader of the term right before `term` has asked `node` to campaign.
    fn is_asked_to_campaign(&self, node: NodeId, term: u64) -> bool {
        self.handed_over[node].is_some_and(|led| term.checked_sub(led) == Some(1))
    }

    /// Reads from the view of the cluster when `node` last heard from a leader. Called only before something is judged,
    /// since nodes hear from leaders all the time.
    fn note_leader(&mut self, cluster: &Cluster, node: NodeId) {
        if let Some(heard_ns) = cluster.view.leader_contacts.heard_ns(node) {
            self.timeouts.must_wait(node, Since::Heard, heard_ns);
        }
    }

    /// Checks that `node`, which shows another role or term than before, does not campaign too early.
    #[cold]
    fn judge_role(&mut self, cluster: &Cluster, node: NodeId, role: Role, term: u64) -> Checked {
        self.note_leader(cluster, node);
        let is_asked_to = match role {
            Role::Follower => false,
            // The node is still in the term before the one that it asks about.
            Role::PreCandidate => self.is_asked_to_campaign(node, term + 1),
            Role::Candidate if self.timeouts.timers[node].term == term => self.is_asked_to_campaign(node, term + 1),
            Role::Candidate | Role::Leader => self.is_asked_to_campaign(node, term),
        };
        let (since, since_ns) = self.timeouts.timers[node].must_wait;
        let result = self.timeouts.check_turns(node, (role, term), is_asked_to, cluster.timer_ns(node));
        let result = result.map_err(|finding| match *finding {
            Finding::CampaignsTooSoon { waited_ns, since: part, .. }
                if self.has_kept_timer(cluster, node, (since, since_ns)) =>
            {
                Finding::TimerNotRestarted { node, term, waited_ns, since: part }.boxed()
            }
            finding => finding.boxed(),
        });
        // A node that catches up on its ticks may have campaigned at the first of them.
        if let (Some(first_ns), (Since::Campaigned, at_ns)) =
            (self.first_tick_ns[node], &mut self.timeouts.timers[node].must_wait)
        {
            *at_ns = first_ns.min(*at_ns);
        }
        result
    }

    /// Called when `node` campaigns too soon after the event `since`. True if it does so at the very deadline that it
    /// had before that event.
    fn has_kept_timer(&self, cluster: &Cluster, node: NodeId, (since, since_ns): (Since, u64)) -> bool {
        // It may restart its timer only once its vote is durable.
        let awaits_vote = since == Since::Voted && !self.is_vote_durable[node];
        let waited_ns = cluster.timer_ns(node).saturating_sub(since_ns);
        let (shortest_ns, _) = self.timeouts.timers[node].range_ns.unwrap_or_default();
        let is_due = matches!(since, Since::Heard | Since::Voted) && waited_ns >= shortest_ns / DELAY_PART;
        if !self.is_woken[node] || !is_due || awaits_vote {
            return false;
        }
        match (cluster.subject.options.tick_ns, self.alarms[node]) {
            // Its deadlines are ticks, and do not show its timer. No rounding of a timeout halves it.
            (Some(_), _) => waited_ns < shortest_ns / 2,
            // A deadline that was overdue at the event may stand for many ticks.
            (None, (deadline_ns, set_ns)) => set_ns < since_ns && Some(since_ns) < deadline_ns,
        }
    }

    /// The candidate that `node` refuses in its current step, if that changes neither its term nor its vote.
    fn refused_candidate(cluster: &Cluster, node: NodeId) -> Option<NodeId> {
        let (request, now) = (cluster.vote_request_of(node)?, cluster.seen(node).term_and_vote);
        // A late request may come from the winner, and any message of its leader may restart its timer.
        let is_decided = cluster.view.leader_contacts.last(node).is_some_and(|(led, _)| led == request.candidacy.term);
        let is_of_leader =
            is_decided && request.candidacy.term == now.term || cluster.seen(request.candidate).role == Role::Leader;
        // A granted pre-vote changes nothing either, and its answer may come later.
        let must_refuse = request.candidacy.last < request.own_last
            || request.candidacy.term < now.term
            || request.candidacy.term == now.term && now.voted_for.is_some();
        (request.before == now && must_refuse && !request.is_granted(now) && !is_of_leader).then_some(request.candidate)
    }

    /// Checks that `node`, which asks to be woken at `deadline_ns`, does not campaign too late.
    #[cold]
    fn judge_sleep(&mut self, cluster: &Cluster, node: NodeId, deadline_ns: Option<u64>) -> Checked {
        self.note_leader(cluster, node);
        let now_ns = cluster.timer_ns(node);
        // `vote_request_handled` is called only after this, so a vote that the node gives in this very step is not
        // recorded yet.
        if cluster.vote_request_of(node).is_some_and(|request| request.is_granted(cluster.seen(node).term_and_vote)) {
            self.timeouts.may_wait(node, now_ns);
        }
        // A node whose disk has lost a part of the log may have to stop for ever.
        if !cluster.membership_of(node).is_voter(node) || cluster.view.nodes[node].lost_log_in.is_some() {
            return Ok(());
        }
        let Err(finding) = self.timeouts.check_sleeps(node, deadline_ns, now_ns) else { return Ok(()) };
        let Timer { range_ns, may_wait_ns, term, .. } = self.timeouts.timers[node];
        let (shortest_ns, longest_ns) = range_ns.unwrap_or_default();
        let explains = |at_ns: u64| {
            at_ns > may_wait_ns + shortest_ns / DELAY_PART && deadline_ns.is_some_and(|it| it <= at_ns + longest_ns)
        };
        match self.refusals[node].filter(|(_, at_ns)| explains(*at_ns) && !self.has_long_timeouts) {
            Some((candidate, _)) => Err(Finding::RestartedByRefusal { node, candidate, term }.boxed()),
            None => {
                self.has_long_timeouts = true;
                Err(finding)
            }
        }
    }
}

impl Observer for Checker {
    fn started(&mut self, cluster: &Cluster, start: &Start) -> Checked {
        let node = start.node;
        (self.is_woken[node], self.first_tick_ns[node], self.refusals[node]) = (false, None, None);
        self.started_ns[node] = Some(cluster.timer_ns(node));
        self.sees_disks |= start.disk.state().term_and_vote.is_some();
        // In a run that plays a tape, a node may notice its deadline a little early.
        let widened = |(shortest_ns, longest_ns): (u64, u64)| {
            (shortest_ns.saturating_sub(cluster.early_ns), longest_ns.saturating_add(cluster.early_ns))
        };
        let range_ns = cluster.rules[node].election_timeout_ns.filter(|_| cluster.knows_timers());
        self.timeouts.started(node, range_ns.map(widened), cluster.timer_ns(node));
        Ok(())
    }

    fn vote_written(&mut self, _: &Cluster, _: NodeId, _: TermAndVote) -> Checked {
        self.sees_disks = true;
        Ok(())
    }

    fn stopped(&mut self, cluster: &Cluster, node: NodeId) {
        // The node will never campaign again. That is no violation of its own, since the run fails because of the stop.
        self.timeouts.started(node, None, cluster.timer_ns(node));
    }

    fn claimed(&mut self, _: &Cluster, _: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        if let Claim::HandsOver { term, to } = claim {
            self.handed_over[to] = self.handed_over[to].max(Some(term));
        }
        Ok(())
    }

    fn vote_request_handled(&mut self, cluster: &Cluster, request: &VoteRequest) -> Checked {
        let (voter, now) = (request.voter, cluster.seen(request.voter).term_and_vote);
        if request.is_granted(now) {
            if request.before == now {
                self.timeouts.may_wait(voter, cluster.timer_ns(voter));
            } else {
                self.timeouts.must_wait(voter, Since::Voted, cluster.timer_ns(voter));
            }
        }
        Ok(())
    }

    fn role_changed(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        let (node, role, term) = (change.node, change.now.role, change.term());
        if self.timeouts.is_new_role_or_term(node, role, term) {
            self.judge_role(cluster, node, role, term)
        } else {
            Ok(())
        }
    }

    #[inline]
    fn step_ended(&mut self, cluster: &Cluster, node: NodeId, mut deadline_ns: Option<u64>) -> Checked {
        let options = &cluster.subject.options;
        let is_woken = std::mem::take(&mut self.is_woken[node]);
        // With an exact timer and without advice, every mistake fails the run, and none must be told from the others.
        if !options.has_exact_timer || options.advice.is_some() {
            let now_ns = cluster.timer_ns(node);
            // A library may ask for its first timer only at its first input, whatever that is.
            let is_first = self.started_ns[node].is_some();
            self.started_ns[node].take_if(|started_ns| *started_ns < now_ns);
            if let Some(candidate) = Self::refused_candidate(cluster, node).filter(|_| !is_first) {
                // Unless it counts ticks, a restart shows as a new deadline that is a timeout away.
                let (shortest_ns, _) = self.timeouts.timers[node].range_ns.unwrap_or_default();
                let is_far = deadline_ns >= Some(now_ns + shortest_ns - shortest_ns / DELAY_PART);
                if options.tick_ns.is_some() || is_far && self.alarms[node].0 != deadline_ns {
                    self.refusals[node] = Some((candidate, now_ns));
                }
            } else if !is_woken && !options.has_exact_timer {
                self.timeouts.may_wait(node, now_ns);
            }
            if self.alarms[node].0 != deadline_ns {
                self.alarms[node] = (deadline_ns, now_ns);
            }
        }
        // It may not campaign before it knows which members its committed entries have.
        if options.applies_members && cluster.seen(node).applied_index < cluster.seen(node).commit_index {
            self.timeouts.may_wait(node, cluster.timer_ns(node));
        }
        // However long a node sleeps that counts ticks, only one more tick passes for it.
        if let Some(tick_ns) = options.tick_ns {
            self.first_tick_ns[node] = None;
            deadline_ns = deadline_ns.map(|_| cluster.timer_ns(node).saturating_add(tick_ns));
        }
        if self.timeouts.may_sleep(node, deadline_ns.unwrap_or(u64::MAX)) {
            return Ok(());
        }
        self.judge_sleep(cluster, node, deadline_ns)
    }

    fn ticked(&mut self, cluster: &Cluster, node: NodeId) {
        self.first_tick_ns[node].get_or_insert(cluster.timer_ns(node));
        self.woken(cluster, node);
    }

    fn woken(&mut self, cluster: &Cluster, node: NodeId) {
        let seen = cluster.seen(node);
        self.is_woken[node] = true;
        self.is_vote_durable[node] = cluster.view.nodes[node].durable == seen.term_and_vote;
        if matches!(seen.role, Role::PreCandidate | Role::Candidate) {
            self.timeouts.deadline_noticed(node, cluster.rules[node].has_pre_vote, cluster.timer_ns(node));
        }
        if seen.role == Role::Candidate && self.sees_disks && cluster.view.nodes[node].durable != seen.term_and_vote {
            self.timeouts.may_wait(node, cluster.timer_ns(node));
        }
    }
}
