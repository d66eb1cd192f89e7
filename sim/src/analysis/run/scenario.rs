//! Scenarios: named ways to make a plan from a seed.

use std::fmt::Debug;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::Serialize;

use super::any_scenario::{AnyScenario, RunSource};
use crate::nemesis::Nemesis;
use sim_engine::base::Choice;
use sim_engine::model::plan::{Engine, FaultClass, Moment, Plan};
use sim_engine::simulator::subject::{AnyPlan, AnySettings, Subject, SubjectInfo};

/// A named kind of run. From each seed it makes one [`Plan`].
pub struct Scenario<S: Subject> {
    /// The name, as users write it on the command line.
    pub name: &'static str,
    /// One sentence about what the scenario tests.
    pub about: &'static str,
    /// The classes of faults that its plans may contain.
    pub faults: Vec<FaultClass>,
    /// The features of the subject that its runs exercise. By default all of [`Subject::FEATURES`] that are not among
    /// the subject's [`MARKS`](Subject::MARKS).
    pub features: Vec<&'static str>,
    /// The rare states that a long campaign must reach: names of [`Mark`](crate::campaign::Mark)s and of the subject's
    /// [`MARKS`](Subject::MARKS). None by default.
    pub marks: Vec<&'static str>,
    source: RunSource,
    subject: PhantomData<fn() -> S>,
}

impl<S: Subject> Scenario<S> {
    /// The inverse of `erased`.
    fn of(AnyScenario { name, about, faults, features, marks, source }: AnyScenario) -> Self {
        Self { name, about, faults, features, marks, source, subject: PhantomData }
    }

    /// For adapters: replaces the required features by `declared`, which only a campaign of at least 100 runs must
    /// exercise. Each pair is `(feature, checker)`. If the test opts out of the checker, the feature is not required.
    #[doc(hidden)]
    #[must_use]
    pub fn declaring(mut self, declared: Vec<(&'static str, &'static str)>) -> Self {
        (self.features, self.source.declared_features) = (Vec::new(), declared);
        self
    }

    /// The same scenario without the type of its subject.
    pub(crate) fn erased(&self) -> AnyScenario {
        let (faults, features, marks) = (self.faults.clone(), self.features.clone(), self.marks.clone());
        AnyScenario { name: self.name, about: self.about, faults, features, marks, source: self.source.clone() }
    }

    /// A scenario whose plans are made by `draw`. It must use nothing but the choices it is given, so that a seed
    /// always gives the same plan.
    pub fn new(
        name: &'static str,
        about: &'static str,
        faults: &[FaultClass],
        draw: impl Fn(&mut Choice) -> Plan<S::Settings> + Send + Sync + 'static,
    ) -> Self {
        let subject = SubjectInfo::of::<S>();
        Self::of(AnyScenario::new(subject, (name, about), faults, Arc::new(erasing(subject, draw))))
    }

    /// The scenario to start with. `nemesis` draws the faults, and every run has the same `settings`.
    ///
    /// `timeouts_ns` are the shortest and the longest of the protocol's important timeouts, such as its election timeouts.
    /// They decide how long faults and runs are.
    ///
    /// It is [`from_nemesis`](Self::from_nemesis) [with liveness](Self::with_liveness) and [with fault
    /// points](Self::with_buggify). Every campaign of more than one run must exercise all of its
    /// [`features`](Self::features). If a node [names sizes](Subject::sizes) at its start, one run in 32 is
    /// [long](Self::with_long_runs).
    #[must_use]
    pub fn standard(name: &'static str, nemesis: Nemesis, settings: S::Settings, timeouts_ns: (u64, u64)) -> Self {
        Self::of(AnyScenario::standard(name, nemesis, AnySettings::of::<S>(settings), timeouts_ns))
    }

    /// The same scenario, in which the protocol must make progress after the faults (checker `liveness`).
    ///
    /// In the recovery phase, all faults end, including the loss and duplication of messages, and all nodes restart.
    /// Clocks keep their drift and their offset. Each of these steps must then succeed within a time limit, the
    /// *bound*:
    ///
    /// 1. New clients send a few requests to the nodes. Some node must carry out each kind of command among them, on each
    ///    of their keys. [`NoEffect`](crate::Response::NoEffect) counts as that, except for plain reads and writes. But at
    ///    least one command must take effect.
    /// 2. Every node that has responded to clients before must respond again. A refusal counts. This is not demanded of
    ///    protocols in which only the leader ever responds, unless they set
    ///    [`Options::ends_requests`](crate::Options::ends_requests).
    /// 3. The subject's [`EVENTUALLY`](Subject::EVENTUALLY) must become true, and stay true for a quarter of the bound. One
    ///    run in eight lasts for the whole bound before that time begins. At last, [`AT_END`](Subject::AT_END) must be true.
    /// 4. Requests must stop failing, unless the test [opts out](Self::without) of `rounds`. A refusal, an error and
    ///    a missing response are failures. The fourth one after the bound fails the run.
    ///
    /// A run without clients has only the third step. The bound is 100 times the longest timeout, plus the length of the
    /// faults. If you draw the plans yourself, a tenth of that length counts as the longest timeout.
    /// [`with_liveness_within`](Self::with_liveness_within) sets another bound.
    ///
    /// A subject that shows the state of a Raft gets the stricter [recovery phase of a
    /// Raft](crate::plan::RecoveryPhase) instead of the first two steps. Runs under random priorities are not checked
    /// for liveness.
    ///
    /// In the first step, clients also try the keys whose requests failed during the faults. The kind of a command is
    /// the first word of its `Debug` text, unless you implement `command_kind`. A read or a write counts as carried out
    /// only if your function `outcome` finds a result in the answer. With `ends_requests`, each node must also answer
    /// or give up every old request.
    ///
    /// The fourth step sends its requests in rounds. If your own code sends them from client hosts, a round is up to
    /// four requests at once, and any error fails it. Otherwise, a round sends one kind of request to the nodes. It
    /// fails if no node carries the request out, unless all of them redirect it.
    ///
    /// # Limits
    ///
    /// - Most runs end soon after `EVENTUALLY` has become true. If the condition becomes false again later, only the
    ///   few runs that last until the deadline notice it.
    /// - A kind of command that `draw_command` returns very rarely may not be tried after the faults.
    /// - An error rate of 1 % or less may go unnoticed.
    /// - For real servers, the new clients of the recovery phase do not retry the commands and keys from the time of
    ///   the faults.
    /// - A property test (`check_plan`) checks progress only if its plans have a recovery phase, or if the protocol has
    ///   a condition.
    /// - After a failover, one successful write is enough. Nothing checks that the new leader stays.
    #[must_use]
    pub fn with_liveness(mut self) -> Self {
        self.source.liveness.0 = true;
        self
    }

    /// Like [`with_liveness`](Self::with_liveness), with this bound in virtual time. A Raft gets this time in addition to
    /// its own bound.
    #[must_use]
    pub fn with_liveness_within(mut self, bound: Duration) -> Self {
        self.source.liveness = (true, Some(u64::try_from(bound.as_nanos()).unwrap_or(u64::MAX).max(1)));
        self
    }

    /// The same scenario, in which the last of every `one_in` seeds gets a long run. In such a run, the memory and the
    /// disk of each node must level off (checker `growth`). 0 turns long runs off.
    ///
    /// A long run lasts 800 of the protocol's longest timeouts, or 80 times as long as its plan if the scenario has no timeouts.
    /// Two clients send requests all the time, so their commands must
    /// use a fixed set of keys. If the scenario has crashes, nodes crash again and again in half of these runs. In the others,
    /// each node restarts at most once, and partitions or isolations may cut off one node at a time. There are no other faults, so
    /// `one_in` should be at least 2. Of the scenario's clusters, those with three nodes are preferred. Anything that is bounded must
    /// have reached its bound at the end of the run.
    ///
    /// A size fails the run if all of these hold:
    ///
    /// - It rises from the first eighth of the run to the second quarter, and again to the last quarter.
    /// - In the last quarter, it is more than 50 % above its peak in the first eighth.
    /// - It gains another 50 % in a run that is four times as long.
    ///
    /// Each gain must exceed the 50 % by a margin: by more than 4 for a size that the subject names, in the unit of that
    /// size, and by more than 1,024 bytes or 32 blocks for memory.
    ///
    /// The checker measures [`Subject::sizes`] and [`Disk::sizes`](crate::Disk::sizes). With this allocator, it also measures
    /// all memory that a node or a disk frees when it is dropped:
    ///
    /// ```
    /// #[global_allocator]
    /// static ALLOCATOR: sim::CountingAllocator = sim::CountingAllocator::new(std::alloc::System);
    /// # fn main() {}
    /// ```
    ///
    /// A long run has only a few thousand requests, so test with few keys and small caches. Otherwise a bounded size
    /// may not reach its bound, and looks like a leak. If the clients cause the growth, for example by never confirming
    /// stored replies, change the commands that they send.
    ///
    /// # Limits
    ///
    /// - The checker does not apply to real servers.
    /// - `CountingAllocator` counts the bytes that are freed when a node is dropped. So it misses memory that no
    ///   destructor frees, as after `Box::leak`.
    /// - A leak that is a small part of its size goes unnoticed.
    /// - Shrinking removes only the faults of a failing run, so the run stays long.
    /// - The subcommand `explain` cannot find an event that caused the growth. Ignore the event that it names.
    #[must_use]
    pub fn with_long_runs(mut self, one_in: u64) -> Self {
        self.source.long_one_in = one_in;
        self
    }

    /// The same scenario, in which [fault points](crate::buggify) return true in some runs. A program with tokio,
    /// sockets or files gets further faults: its tasks are [preempted](crate::program#held-tasks), and file operations
    /// take time. If the scenario has the matching fault classes, disks also fill up, processes are killed at any time,
    /// and peers vanish repeatedly.
    #[must_use]
    pub fn with_buggify(mut self) -> Self {
        self.source.has_fault_points = Some(true);
        self
    }

    /// The same scenario without the effects of [`with_buggify`](Self::with_buggify). Reports then do not warn that the
    /// protocol's fault points have no effect.
    #[must_use]
    pub fn without_buggify(mut self) -> Self {
        self.source.has_fault_points = Some(false);
        self
    }

    /// A scenario whose plans `nemesis` [draws](Nemesis::draw), with the same settings in each run. Unlike a
    /// [standard](Self::standard) one, it checks progress only for a Raft.
    ///
    /// `election_timeout_ns` are the shortest and the longest election timeout of the protocol, which decide how long
    /// faults and runs are. A protocol without elections gives the range of its most important timeouts instead.
    ///
    /// Faults that set clocks are left out if the protocol [trusts them](Subject::trusts_clocks). Others are added if the
    /// subject supports them: with crashes come torn writes, killed processes and rolling upgrades.
    ///
    /// If the nemesis or the timeouts are invalid, every run of the scenario returns an error that names the field.
    #[must_use]
    pub fn from_nemesis(
        name: &'static str,
        nemesis: Nemesis,
        settings: S::Settings,
        election_timeout_ns: (u64, u64),
    ) -> Self {
        Self::of(AnyScenario::from_nemesis(name, nemesis, AnySettings::of::<S>(settings), election_timeout_ns))
    }

    /// The same scenario, in which `engine` chooses the next event. Any engine but `Engine::Time` clears the `marks`,
    /// so that campaigns need not reach them.
    #[must_use]
    pub fn under(self, engine: Engine) -> Self {
        Self::of(self.erased().under(engine))
    }

    /// The same scenario, which opts out of the checkers, fault classes and stages in `names`. The tapes and replay
    /// commands of failing runs keep these opt-outs.
    ///
    /// | Name | Effect |
    /// |---|---|
    /// | a [checker](crate::checkers::ALL) | runs are the same, but go on where the checker would have ended them |
    /// | a [fault class](FaultClass::name) | no plan has it. `crash` also removes `crash_in_write`, `shuffled_restart` and `rolling_upgrade` |
    /// | `catch_up`, `operate`, `retry`, `calm`, `rounds`, `follow`, `stable_leader`, `failover` | the recovery phase skips that stage |
    /// | `small_clusters` | no cluster has one or two servers, unless the nemesis has no other size |
    /// | `shutdowns` | no service gets SIGTERM, except from a script |
    /// | `deaf_servers`, `connected_servers` | no server stays [deaf](crate::plan::Outside::Deaf) or [connected](crate::plan::Outside::Connected) |
    ///
    /// `calm` removes both the stage and the checker of that name. If a name is unknown, every run of the scenario
    /// returns an error.
    ///
    /// ```
    /// # fn of<S: sim::Subject>(scenario: sim::Scenario<S>) -> sim::Scenario<S> {
    /// scenario.without(&["one_vote", "clock_backward", "failover"])
    /// # }
    /// ```
    #[must_use]
    pub fn without(self, names: &[&str]) -> Self {
        Self::of(self.erased().without(names))
    }

    /// The same scenario, whose tests and campaigns accept the failures with these `signatures`, such as a bug of a
    /// library. A failing test prints the signatures.
    ///
    /// A known failure still ends its run, and is among the failures of the report. A replay of its seed shows it.
    ///
    /// ```
    /// # fn of<S: sim::Subject>(scenario: sim::Scenario<S>) -> sim::Scenario<S> {
    /// scenario.with_known_failures(&["monotonic_commit/commit_falls"])
    /// # }
    /// ```
    #[must_use]
    pub fn with_known_failures(mut self, signatures: &[&str]) -> Self {
        self.source.known.extend(signatures.iter().map(|signature| signature.trim().to_owned()));
        self
    }

    /// The same scenario, in which delayed messages often arrive at dangerous moments. Each pair of `meetings` is a
    /// message type, as an index into [`Subject::MESSAGE_KINDS`], and the moment at which such a message should arrive.
    ///
    /// Plans with [reordering](FaultClass::Reordering) get a [hold](crate::faults::Effect::Hold) for some of the pairs.
    /// The rest of each seed's plan stays the same.
    ///
    /// ```
    /// use sim::faults::Moment;
    ///
    /// # fn of<S: sim::Subject + 'static>(scenario: sim::Scenario<S>) -> sim::Scenario<S> {
    /// let (vote, append, snapshot) = (1, 2, 4);
    /// scenario.with_late_messages(&[(vote, Moment::Restarted), (append, Moment::Sent { kind: snapshot })])
    /// # }
    /// ```
    #[must_use]
    pub fn with_late_messages(self, meetings: &[(u8, Moment)]) -> Self
    where
        S: 'static,
    {
        Self::of(self.erased().with_late_messages(meetings))
    }

    /// See [`AnyScenario::or`].
    #[cfg(all(feature = "io", feature = "tokio"))]
    pub(crate) fn or(self, others: &[Self]) -> Self {
        Self::of(self.erased().or(others.iter().map(Self::erased).collect()))
    }

    /// The same scenario, in which `draw` chooses the settings for each seed. A tape stores the settings of its run.
    ///
    /// ```
    /// # fn test<S: sim::Subject<Settings = u64>>(scenario: sim::Scenario<S>) {
    /// let with_any_batch = scenario.with_settings(|random| *random.pick(&[1, 8, 1000]));
    /// # }
    /// ```
    #[must_use]
    pub fn with_settings(self, draw: impl Fn(&mut Choice) -> S::Settings + Send + Sync + 'static) -> Self {
        let draw = erasing_settings(SubjectInfo::of::<S>(), draw);
        Self::of(self.erased().with_settings(Arc::new(draw)))
    }

    /// The same scenario, whose runs begin at this `date` instead of 2030-01-01. Choose one at which your certificates
    /// are valid. Tapes store it, in whole seconds.
    ///
    /// Only the feature `hermetic` lets the simulator control `SystemTime`. Real servers have the key `date` instead.
    ///
    /// ```
    /// use std::time::{Duration, UNIX_EPOCH};
    ///
    /// # fn of<S: sim::Subject>(scenario: sim::Scenario<S>) -> sim::Scenario<S> {
    /// // 2027-03-01
    /// scenario.with_date(UNIX_EPOCH + Duration::from_secs(1_803_859_200))
    /// # }
    /// ```
    #[must_use]
    pub fn with_date(mut self, date: SystemTime) -> Self {
        self.source.date_s = Some(date.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs());
        self
    }

    /// How its runs choose the next event.
    #[must_use]
    pub fn engine(&self) -> Engine {
        self.source.engine
    }

    /// The plan of the run with this seed.
    #[must_use]
    pub fn plan(&self, seed: u64) -> Plan<S::Settings> {
        self.source.plan(seed).typed()
    }
}

/// Wraps `draw` so that it returns type-erased plans. This is generic over the settings instead of the subject, because
/// the closure must be `'static` and the subject's type need not be.
fn erasing<Settings: Clone + Debug + Serialize + Send + Sync + 'static>(
    subject: &'static SubjectInfo,
    draw: impl Fn(&mut Choice) -> Plan<Settings> + Send + Sync + 'static,
) -> impl Fn(&mut Choice) -> AnyPlan + Send + Sync + 'static {
    move |choice| {
        let plan = draw(choice);
        plan.with_settings(AnySettings::new(subject, plan.settings.clone()))
    }
}

/// Like `erasing`, for a closure that draws only the settings.
fn erasing_settings<Settings: Debug + Serialize + Send + Sync + 'static>(
    subject: &'static SubjectInfo,
    draw: impl Fn(&mut Choice) -> Settings + Send + Sync + 'static,
) -> impl Fn(&mut Choice) -> AnySettings + Send + Sync + 'static {
    move |choice| AnySettings::new(subject, draw(choice))
}

impl<S: Subject> Clone for Scenario<S> {
    fn clone(&self) -> Self {
        Self::of(self.erased())
    }
}

impl<S: Subject> Debug for Scenario<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Scenario").field("name", &self.name).finish_non_exhaustive()
    }
}
