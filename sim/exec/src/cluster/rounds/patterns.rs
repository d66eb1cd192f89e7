//! The patterns of the rounds of a dense run. The nemesis draws faults one by one, but many bugs need two that fit
//! together, or one that hits several servers.

use sim::faults::{Effect, Fault, Milestone};
use sim::{Choice, FaultClass};

use super::aims::Aim;
use super::outages::{
    adaptable, cuts_servers, parts_servers, servers, spares_majority, stops_servers, takes_out_servers,
};
use super::{ELECTION_IN_TIMEOUTS, HOLDS_IN_A_ROW, RECOVERY_IN_TIMEOUTS, Rounds, Strike};
use crate::cluster::Description;
use crate::cluster::dense_settings::draw_size;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pattern {
    /// One fault in a burst of requests.
    Plain,
    /// The fault hits the leader, and the next ones aim at each following election.
    Election,
    /// The next fault aims at the recovery from this one.
    Recovery,
    /// One server falls behind, and the next fault hits the others before it has caught up.
    Lag,
    /// The fault hits all servers at once.
    Together,
    /// The fault aims at the background work that follows a single request.
    Quiet,
    /// A thread of the leader is held until that has a successor. This and the next two need the facts of Raft.
    Deposed,
    /// The leader is cut off with entries that it cannot commit, and returns while clients are idle.
    Tail,
    /// The leader loses its quorum during the user's operations, and is the only one that can lead next.
    Comeback,
}

impl Pattern {
    /// Draws one that suits these `faults`. Most patterns need faults that wait for a system call.
    pub(super) fn draw(faults: &[Fault], cluster: &Description, choice: &mut Choice) -> Self {
        let any = |is: fn(Fault) -> bool| usize::from(adaptable(faults, cluster).iter().copied().any(is));
        let (stops, parts) = (any(stops_servers), any(parts_servers));
        let spoils = any(|fault| matches!(fault.effect, Effect::FailWrites { .. }));
        let replicated = usize::from(cluster.nodes > 1);
        let has_facts = usize::from(cluster.raft.is_some() && cluster.nodes > 2);
        let weights = [
            (Self::Plain, 3),
            (Self::Election, replicated * (stops + 2 * parts)),
            (Self::Recovery, 1),
            (Self::Lag, replicated * (1 + 6 * stops * parts)),
            (Self::Together, replicated * stops * (1 + 6 * spoils)),
            (Self::Quiet, 3 * stops),
            (Self::Deposed, 6 * has_facts * any(|fault| matches!(fault.effect, Effect::Pause))),
            (Self::Tail, 6 * has_facts * any(cuts_servers)),
            (Self::Comeback, 3 * has_facts * any(takes_out_servers)),
        ];
        let may_aim = !cluster.opts_out_of(FaultClass::Ambush, choice);
        let suits = |pattern| may_aim || matches!(pattern, Self::Plain | Self::Lag | Self::Together);
        *choice.pick(&weights.map(|(pattern, weight)| vec![pattern; weight * usize::from(suits(pattern))]).concat())
    }
}

impl Rounds<'_> {
    /// Adds the rounds of a pattern, and the rest after them.
    pub(super) fn add(&mut self, at_ns: u64) -> u64 {
        let pattern = match self.choice.below(4) {
            0 => Pattern::draw(self.groups.front().map_or(&[], |group| group), self.cluster, self.choice),
            _ => self.pattern,
        };
        let (strike, ends_ns) = match pattern {
            _ if self.next_aim.is_some() || !self.has_outages => self.add_single(at_ns, Pattern::Plain),
            Pattern::Election if self.skips => self.add_election(at_ns),
            Pattern::Lag if self.skips => self.add_lag(at_ns),
            Pattern::Deposed if self.skips => self.add_deposed(at_ns),
            Pattern::Tail if self.skips => self.add_tail(at_ns),
            Pattern::Comeback if self.skips => self.add_comeback(at_ns),
            Pattern::Quiet if self.skips => return self.add_quiet(at_ns),
            _ => self.add_single(at_ns, pattern),
        };
        self.add_burst(ends_ns.saturating_sub(strike.burst_ns).max(at_ns), 2 * strike.burst_ns, self.think_ns);
        let ends_ns = ends_ns.max(strike.aimed_ns);
        if pattern == Pattern::Recovery && strike.faults > 0 && self.choice.below(3) > 0 {
            self.next_aim = Some(Aim::Recovery);
            ends_ns
        } else if (!self.skips || !self.is_outage(&strike)) && self.choice.below(8) == 0 {
            self.choice.within((strike.aimed_ns, ends_ns))
        } else if self.skips {
            let at_ns = self.wait_with_requests(Milestone::Recovery, ends_ns + strike.burst_ns, RECOVERY_IN_TIMEOUTS);
            if self.cluster.raft.is_some() && self.is_outage(&strike) { self.require_write(at_ns) } else { at_ns }
        } else {
            ends_ns + self.choice.within((0, 2 * self.cluster.timeout.0))
        }
    }

    fn add_single(&mut self, at_ns: u64, pattern: Pattern) -> (Strike, u64) {
        let (timeout_ns, clients) = (self.cluster.timeout.0, u64::from(self.cluster.workload.clients()));
        let group = self.take(|_| true, (pattern == Pattern::Together).then(|| servers(self.cluster)));
        let faults: Vec<Fault> = group.into_iter().map(|fault| self.vary(fault)).collect();
        let adaptable = adaptable(&faults, self.cluster);
        let kills = adaptable.iter().any(|fault| stops_servers(*fault) && !matches!(fault.effect, Effect::Upgrade));
        let aim = self.next_aim.take().unwrap_or(match (adaptable, self.choice.below(4)) {
            (_, 0) if kills => Aim::Truncation,
            ([Fault { effect: Effect::ReorderingPause { .. } | Effect::Cut { .. } | Effect::Upgrade, .. }], 0 | 1) => {
                Aim::Leader
            }
            _ => Aim::Anything,
        });
        let strike @ Strike { at_ns, burst_ns, .. } = self.strike(at_ns, Some(aim), &faults);
        let mut ends_ns = at_ns + faults.iter().map(Fault::lasts_ns).min().unwrap_or(0);
        if let [Fault { effect: Effect::HoldThreads { longest_ns, .. }, for_ns, .. }] = faults[..] {
            // A hold matters only if requests overtake the thread.
            self.add_burst(at_ns, burst_ns + for_ns, self.think_ns.max(longest_ns / 2));
            self.requests_left = self.requests_left.saturating_sub(HOLDS_IN_A_ROW * clients);
        } else if self.skips && self.is_outage(&strike) && self.choice.below(8) > 0 {
            let can_serve = faults.iter().all(|fault| spares_majority(*fault, self.cluster));
            ends_ns = match self.choice.below(8) {
                0..=6 if can_serve => self.add_failover(&strike),
                0..=2 if self.cluster.nodes > 1 => at_ns + self.choice.within((timeout_ns / 2, 2 * timeout_ns)),
                _ => at_ns + draw_size(self.choice, timeout_ns / 256, timeout_ns),
            };
            self.end_outages(&strike, ends_ns);
        } else if self.choice.below(8) == 0 {
            self.add_burst(at_ns, ends_ns - at_ns, self.think_ns.max((ends_ns - at_ns) / self.most_requests));
        }
        (strike, ends_ns)
    }

    fn add_election(&mut self, at_ns: u64) -> (Strike, u64) {
        let (timeout_ns, one) = (self.cluster.timeout.0, self.draw_server());
        let faults = self.take(takes_out_servers, Some(one));
        let mut last = self.strike(at_ns, Some(Aim::Leader), &faults);
        for _ in 0..draw_size(self.choice, 1, 7) {
            let (at_ns, aim) = match self.cluster.raft {
                // Until then, the old leader may still sync and send.
                None => {
                    let from_ns = last.at_ns + 3 * timeout_ns / 4;
                    (self.wait(Milestone::Sync, from_ns, ELECTION_IN_TIMEOUTS * timeout_ns), Aim::Election)
                }
                Some(_) => (self.strike(last.at_ns + last.burst_ns, Some(Aim::Election), &[]).at_ns, Aim::NewLeader),
            };
            let faults = self.take(takes_out_servers, Some(one));
            let next = self.strike(at_ns, Some(aim), &faults);
            // The old leader returns during the election, or in place of its winner.
            let ends_ns = *self.choice.pick(&[at_ns, next.at_ns + next.burst_ns]);
            self.end_outages(&std::mem::replace(&mut last, next), ends_ns);
        }
        let ends_ns = last.at_ns + self.choice.within((timeout_ns / 2, 3 * timeout_ns / 2));
        self.end_outages(&last, ends_ns);
        (last, ends_ns)
    }

    fn add_lag(&mut self, at_ns: u64) -> (Strike, u64) {
        let (timeout_ns, one) = (self.cluster.timeout.0, self.draw_server());
        let faults = self.take(parts_servers, Some(one));
        let first = self.strike(at_ns, None, &faults);
        let at_ns = self.wait_with_requests(Milestone::Write, first.at_ns + first.burst_ns, ELECTION_IN_TIMEOUTS);
        let at_ns = self.add_writes(at_ns);
        let faults = self.take(stops_servers, Some(servers(self.cluster).difference(one)));
        // An upgrade or an isolation has only one victim.
        let has_one = matches!(
            faults[..],
            [Fault { effect: Effect::Upgrade | Effect::Cut { .. } | Effect::Partition { .. }, .. }]
        );
        let second = self.strike(at_ns, has_one.then_some(Aim::Leader), &faults);
        let mut at_ns = second.at_ns + draw_size(self.choice, timeout_ns / 16, 2 * timeout_ns - 1);
        self.end_outages(&second, at_ns);
        // The stale server returns in time for the election, or when the others have recovered.
        if self.choice.below(3) == 0 {
            self.end_outages(&first, second.at_ns + second.burst_ns);
        } else {
            at_ns = self.wait_with_requests(Milestone::Write, at_ns, ELECTION_IN_TIMEOUTS);
            self.end_outages(&first, at_ns);
        }
        (second, at_ns)
    }

    /// It has no burst, since later requests may repair what an interrupted task has left.
    fn add_quiet(&mut self, at_ns: u64) -> u64 {
        let faults = self.take(stops_servers, None);
        let strike = self.strike(at_ns + self.cluster.timeout.0 / 2, Some(Aim::Background), &faults);
        let ends_ns = strike.at_ns + self.request_ns;
        self.end_outages(&strike, ends_ns);
        self.wait_with_requests(Milestone::Write, ends_ns, ELECTION_IN_TIMEOUTS)
    }
}
