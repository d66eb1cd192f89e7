//! Much work without progress. Virtual time passes in such a run, but its deadline may cost minutes of real time.
//!
//! Work alone fails no run, and neither does the wording of log lines: `lines.rs` only quotes them in reports. A run
//! fails before its deadline only if the cluster is known to stand still:
//!
//! | Known from | Standing still | File |
//! |---|---|---|
//! | exposed state | no commit index moves | `commits.rs` |
//! | the facts of real servers | a server states the same fact again and again | this one |
//!
//! For real servers, packets and syncs fill a leaky bucket. Virtual time, requests, commands and newly applied entries
//! drain it, so heartbeats, elections and load leave it empty. Their runs also have a *budget* of events, which grows
//! with all that has drained.
//!
//! | | During the faults | After them |
//! |---|---|---|
//! | The bucket overflows, and a fact repeats | the faults end | the run fails, if its stage waits for something |
//! | The budget is used up | the faults end, and the recovery gets a new one | the run is inconclusive |

mod commits;
mod lines;

use self::commits::Commits;
use self::lines::Lines;
use crate::base::{Fingerprint, NodeId, PerHost};
use crate::model::findings::Finding;
use crate::model::plan::FactKind;
use crate::simulator::context::RunContext;
use crate::simulator::texts::{Detail, TurningPoint, frequent_lines};
use crate::simulator::trace::advice::Advice;
use crate::simulator::world::{Simulator, Statement};

/// The bucket is checked after this many events.
const CHECKED_EVERY: u64 = 500;
/// This much drains for each direction of each link in a timeout, or in a second if that is shorter.
const PER_TIMEOUT: u64 = 150;
const SECOND_NS: u64 = 1_000_000_000;
/// This much drains with each request, each step of a command, and each entry that a server says it has applied.
const PER_ADVANCE: u64 = 32;
/// After the faults, the bucket grows by this much for each earlier request: a server may catch up one entry at a time.
const PER_EARLIER_REQUEST: u64 = 8;
/// However fast the bucket fills, a cluster has this many timeouts for each step of its recovery, such as an election.
const MIN_TIMEOUTS: u64 = 4;
/// A fact repeats if it comes this often in a timeout, which is more often than heartbeats.
const REPEATS_PER_TIMEOUT: u64 = 25;
/// The budget has this many events for each unit that has drained, and for each that the bucket holds.
const EVENTS_FOR_DRAINED: u64 = 10;
const EVENTS_FOR_CAPACITY: u64 = 50;

/// What is known about work without progress in a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Work {
    commits: Commits,
    /// `None` unless the nodes are real servers.
    servers: Option<Box<ServerWork>>,
}

/// The leaky bucket and the budget of a run of real servers.
#[derive(Clone, Debug)]
struct ServerWork {
    /// The number of events at the next check.
    next_check: u64,
    /// How full the bucket is, in packets and syncs.
    level: u64,
    /// The total that had filled the bucket at the last check.
    filled: u64,
    /// The total that had drained from it at the last check.
    drained: u64,
    /// When it was last empty.
    empty_ns: u64,
    /// How often a server has stated a higher index than before.
    applied: u64,
    /// For each server, its latest facts `snapshot`, `appended` and `applied` since the bucket was last empty.
    repeats: PerHost<[Repeats; 3]>,
    lines: Lines,
    /// The events that do not count against the budget: those of the faults, if they have used it up.
    written_off: u64,
    /// What the servers have repeated, if that has ended the faults.
    ended_faults: Option<String>,
}

/// A fact, and how often in a row it has come.
#[derive(Clone, Debug, Default)]
struct Repeats {
    /// Its index, its term, and a hash of its group.
    entry: [Option<u64>; 3],
    count: u64,
    /// The line, from its second time on.
    line: String,
}

impl Work {
    pub(crate) fn new(has_kernel: bool, nodes: u8) -> Self {
        let servers = || ServerWork {
            next_check: 0,
            level: 0,
            filled: 0,
            drained: 0,
            empty_ns: 0,
            applied: 0,
            repeats: PerHost::from_fn(nodes, |_| Default::default()),
            lines: Lines::default(),
            written_off: 0,
            ended_faults: None,
        };
        Self { commits: Commits::default(), servers: has_kernel.then(|| servers().into()) }
    }

    /// The number of events after which [`check_work_of_servers`](Simulator::check_work_of_servers) is due.
    pub(crate) fn next_check(&self) -> u64 {
        self.servers.as_ref().map_or(u64::MAX, |work| work.next_check)
    }

    /// Called with each line that a server prints.
    pub(crate) fn note_line(&mut self, node: NodeId, text: &str) {
        if let Some(work) = &mut self.servers {
            work.lines.add(node, text);
        }
    }

    /// Called with each fact that a server states.
    pub(crate) fn note_statement(&mut self, node: NodeId, statement: &Statement<'_>) {
        let index =
            [FactKind::Snapshot, FactKind::Appended, FactKind::Applied].iter().position(|kind| *kind == statement.kind);
        let Some((work, index)) = self.servers.as_mut().zip(index) else { return };
        let repeats = &mut work.repeats[node][index];
        let entry = [statement.index, statement.term, statement.group.as_ref().map(Fingerprint::of)];
        let is_same = std::mem::replace(&mut repeats.entry, entry) == entry;
        repeats.count = if is_same { repeats.count + 1 } else { 1 };
        if repeats.count == 2 {
            repeats.line = Detail::Printed { node, line: statement.line }.text();
        }
    }

    /// Called when a server has stated a higher index than before.
    pub(crate) fn note_advance(&mut self) {
        if let Some(work) = &mut self.servers {
            work.applied += 1;
        }
    }
}

impl ServerWork {
    fn empty(&mut self, now_ns: u64) {
        self.level = 0;
        self.empty_ns = now_ns;
        self.repeats.0.iter_mut().flatten().for_each(|repeats| repeats.count = 0);
    }

    /// The line of a fact that has come more than `min_count` times in a row.
    fn repeated_fact(&self, min_count: u64) -> Option<String> {
        let longest = self.repeats.0.iter().flatten().max_by_key(|repeats| repeats.count)?;
        (longest.count > min_count.max(lines::MIN_REPEATS)).then(|| longest.line.clone())
    }
}

impl Simulator {
    /// Called when the recovery has made progress.
    pub(super) fn forget_work(&mut self) {
        let Some(work) = &mut self.growth.work.servers else { return };
        work.filled = self.deliveries + RunContext::with(|context| context.syncs);
        work.empty(self.cluster.now_ns);
        work.lines = Lines::default();
        RunContext::with(|context| context.busy_waits.forget());
    }

    /// The lines that real servers have kept printing since the last progress, each with its count.
    pub(super) fn frequent_lines(&self) -> Vec<(u64, &str)> {
        self.growth.work.servers.as_ref().map(|work| work.lines.frequent()).unwrap_or_default()
    }

    /// Updates the bucket and the budget, and acts as the table at the top of this file says.
    #[cold]
    pub(crate) fn check_work_of_servers(&mut self) {
        let events = self.trace.events;
        let now_ns = self.cluster.now_ns;
        let plan = &self.cluster.plan;
        let Some(work) = self.growth.work.servers.as_deref_mut() else { return };
        work.next_check = events + CHECKED_EVERY;
        // A set-up has no recovery phase, and may load any amount of data.
        let (Some(phase), Some(deployment)) = (&plan.recovery, &plan.settings.deployment) else { return };
        let Some(capacity) = deployment.needless_messages else { return };
        let timeout_ns = phase.election_timeout_ns.1;
        let requests: u64 = self.clients.iter().map(|client| u64::from(client.requests())).sum();
        let links = (u64::from(plan.nodes) * u64::from(plan.nodes - 1)).max(1);
        let by_time = now_ns / (timeout_ns.min(SECOND_NS) / PER_TIMEOUT).max(1) * links;
        let (syncs, steps) = RunContext::with(|context| (context.syncs, context.steps_of_commands));
        let filled = self.deliveries + syncs;
        let drained = by_time + PER_ADVANCE * (requests + steps + work.applied);
        work.level = (work.level + filled - work.filled).saturating_sub(drained - work.drained);
        work.filled = filled;
        work.drained = drained;
        if work.level == 0 {
            work.empty(now_ns);
        }

        let busy_ns = now_ns - work.empty_ns;
        let overflows = match self.are_faults_over {
            true => work.level > capacity + PER_EARLIER_REQUEST * requests && busy_ns > MIN_TIMEOUTS * timeout_ns,
            false => work.level > capacity,
        };
        let min_repeats = busy_ns / (timeout_ns / REPEATS_PER_TIMEOUT).max(1);
        let fact = overflows.then(|| work.repeated_fact(min_repeats)).flatten();
        let is_used_up = events - work.written_off > EVENTS_FOR_DRAINED * drained + EVENTS_FOR_CAPACITY * capacity;
        let has_faults = !self.are_faults_over && self.origin_ns.is_some();
        if has_faults && (is_used_up || fact.is_some()) {
            work.written_off = if is_used_up { events } else { 0 };
            work.ended_faults = Some(fact.or_else(|| work.lines.most_frequent_one()).unwrap_or_default());
            self.trace.note_turning_point(TurningPoint::RepeatedWork);
            self.end_faults_early();
        } else if is_used_up {
            let ms = now_ns / 1_000_000;
            let lines = frequent_lines(&work.lines.frequent());
            self.fail(Finding::SetAside { events, ms, requests, lines });
        } else if let Some(fact) = fact {
            self.fail_with_livelock(busy_ns, &fact);
        }
    }

    /// A server has repeated `fact` for `busy_ns`. That fails the run if its stage still waits for something.
    fn fail_with_livelock(&mut self, busy_ns: u64, fact: &str) {
        let Some(problem) = self.stage.as_ref().and_then(|stage| stage.waits_for(self)) else { return };
        let more = Detail::RepeatedFact { busy_ns, fact, lines: &self.frequent_lines() }.text();
        self.fail(Finding::Livelock { problem: problem.boxed(), more });
    }

    /// The warning of a run whose faults have ended early, and that has not failed.
    pub fn advice_on_repeated_work(&self, seed: u64) -> Option<Advice> {
        let line = self.growth.work.servers.as_ref()?.ended_faults.as_ref().filter(|_| self.failure.is_none())?;
        let example = Detail::Example(line).text();
        Some(Advice::of(&Finding::RepeatedWork { example }, seed))
    }
}
