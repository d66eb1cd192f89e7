//! `AnyScenario`: a scenario with the type of its subject erased, so that the code which draws plans is compiled once.

use std::sync::Arc;

use super::supported::{add_supported_faults, names_sizes};
use crate::nemesis::{Nemesis, Pace, add_holds, fit_latencies};
use crate::stored::tape::{AnyTape, CLEAN, Tape};
use sim_engine::base::{Choice, Fixed, label_of};
use sim_engine::model::plan::without::SMALL_CLUSTERS;
use sim_engine::model::plan::{Decisions, Engine, FaultClass, Moment, Plan, PlanError};
use sim_engine::simulator::checkers::to_switch_off;
use sim_engine::simulator::subject::{AnyPlan, AnySettings, SubjectInfo};

/// A [`Scenario`](crate::Scenario) without the type of its subject. That type documents most fields and functions.
#[derive(Clone)]
pub(crate) struct AnyScenario {
    pub(crate) name: &'static str,
    pub(crate) about: &'static str,
    pub(crate) faults: Vec<FaultClass>,
    pub(crate) features: Vec<&'static str>,
    pub(crate) marks: Vec<&'static str>,
    pub(crate) source: RunSource,
}

/// The private part of a scenario: everything that [turns a seed into a plan](super::drawing).
#[derive(Clone)]
pub(crate) struct RunSource {
    pub(super) subject: Arc<SubjectInfo>,
    /// The opt-outs of the scenario and of its subject. If a builder method got an invalid argument, this holds the
    /// error instead, and every run of the scenario returns it.
    pub(crate) engine: Engine,
    pub(super) off: Result<Vec<&'static str>, PlanError>,
    /// The signatures of the [known failures](crate::Scenario::with_known_failures).
    pub(crate) known: Vec<String>,
    pub(super) draw: Arc<DrawPlan>,
    /// The shortest and the longest timeout of the protocol, in ns. `None` if the user draws the plans.
    pub(super) timeout_ns: Option<(u64, u64)>,
    /// The largest number of clients that the nemesis draws. `None` if the user draws the plans.
    pub(super) most_clients: Option<u16>,
    /// Whether every plan gets a recovery phase, and the recovery deadline in ns if the user has set one.
    pub(crate) liveness: (bool, Option<u64>),
    /// Whether fault points take effect. `None` if the user has not decided: then they do not, and the report warns.
    pub(crate) has_fault_points: Option<bool>,
    /// One seed in this many gets a [long](crate::Scenario::with_long_runs) run. 0 means that none does.
    pub(crate) long_one_in: u64,
    /// The fault classes that plans may have. Unlike `AnyScenario::faults`, which campaigns must reach, this includes
    /// the classes that need sockets and those that were added because the subject supports them.
    pub(crate) faults: Vec<FaultClass>,
    pub(crate) fixed: Fixed,
    /// True if even a short campaign must exercise all features.
    pub(crate) needs_all_features: bool,
    /// Features that some run must use, if a campaign is long enough. Each comes with the checker that tests it.
    pub(crate) declared_features: Vec<(&'static str, &'static str)>,
    /// True for a standard scenario. Its test fails if the subject reports sizes or answers that no checker reads.
    pub(crate) is_standard: bool,
    /// True if the subject is known to be a Raft before any run.
    pub(super) is_raft: bool,
    /// If it is set, it replaces the date of each plan.
    pub(super) date_s: Option<u64>,
}

/// Draws the base plan of a run. `RunSource::plan` then adds further faults to it.
pub(super) type DrawPlan = dyn Fn(&mut Choice) -> AnyPlan + Send + Sync;

impl AnyScenario {
    /// Implements `Scenario::new`, and applies the opt-outs of the subject.
    pub(crate) fn new(
        subject: &SubjectInfo,
        (name, about): (&'static str, &'static str),
        faults: &[FaultClass],
        draw: Arc<DrawPlan>,
    ) -> Self {
        let scenario = Self {
            name,
            about,
            faults: faults.iter().copied().filter(|class| !class.needs_sockets()).collect(),
            features: subject.features.iter().copied().filter(|name| !subject.marks.contains(name)).collect(),
            marks: Vec::new(),
            source: RunSource {
                subject: Arc::new(subject.clone()),
                engine: Engine::Time,
                off: Ok(Vec::new()),
                known: Vec::new(),
                draw,
                timeout_ns: None,
                most_clients: None,
                liveness: (false, None),
                has_fault_points: None,
                long_one_in: 0,
                faults: faults.to_vec(),
                fixed: Fixed::default(),
                needs_all_features: subject.platform.needs_all_features,
                declared_features: Vec::new(),
                is_standard: false,
                is_raft: false,
                date_s: None,
            },
        };
        scenario.without(&Vec::from_iter(subject.options.without.names()))
    }

    /// Implements `Scenario::from_nemesis`. An invalid nemesis or timeout is stored as the error in `RunSource::off`.
    pub(crate) fn from_nemesis(
        name: &'static str,
        mut nemesis: Nemesis,
        settings: AnySettings,
        election_timeout_ns: (u64, u64),
    ) -> Self {
        let subject = Arc::clone(&settings.subject);
        let problem =
            nemesis.validate(election_timeout_ns).and_then(|()| nemesis.add_client_hosts(subject.client_hosts)).err();
        let most_clients = u16::try_from(nemesis.clients.1).ok();
        let (nemesis, election_timeout_ns) = match problem {
            None => (nemesis, election_timeout_ns),
            // Every run will return the error. But `plan` can still be called, so it needs a valid nemesis.
            Some(_) => (Nemesis::plain(&[]), (150_000_000, 300_000_000)),
        };
        let mut nemesis = Nemesis { message_kinds: subject.message_kinds.len() as u8, ..nemesis };
        let most_nodes = nemesis.nodes.iter().map(|(nodes, _)| *nodes).max().unwrap_or(0);
        let trusts_clocks = settings.trusts_clocks();
        nemesis.faults.retain(|class| class.least_nodes() <= most_nodes && !(trusts_clocks && class.breaks_clocks()));
        let named = nemesis.faults.clone();
        add_supported_faults(&mut nemesis, &settings);
        let mut scenario = Self::new(
            &Arc::clone(&subject),
            (name, ""),
            &nemesis.faults.clone(),
            Arc::new(move |choice| {
                let nodes = nemesis.draw_nodes(choice);
                let plan = nemesis.draw_for_groups(choice, nodes, election_timeout_ns, subject.options.is_paced);
                let mut plan = plan.with_settings(settings.clone());
                if subject.options.uses_tokio {
                    fit_latencies(&mut plan, election_timeout_ns);
                }
                plan
            }),
        );
        // Only a run shows whether a class from `add_supported_faults` has any effect, so campaigns need not reach
        // those classes.
        scenario.faults.retain(|class| named.contains(class));
        scenario.source.off = problem.map_or(scenario.source.off, Err);
        scenario.source.is_raft = scenario.subject().options.has_raft_facts || scenario.subject().stores_votes();
        scenario.source.timeout_ns = Some(election_timeout_ns);
        scenario.source.most_clients = most_clients;
        scenario
    }

    /// Implements `Scenario::standard`.
    pub(crate) fn standard(
        name: &'static str,
        nemesis: Nemesis,
        settings: AnySettings,
        timeouts_ns: (u64, u64),
    ) -> Self {
        let has_sizes = settings.subject.platform.is_users_code && names_sizes(&settings);
        let mut scenario = Self::from_nemesis(name, nemesis, settings, timeouts_ns);
        let source = &mut scenario.source;
        (source.liveness.0, source.has_fault_points) = (true, Some(true));
        (source.is_standard, source.needs_all_features) = (true, true);
        source.long_one_in = if has_sizes { LONG_ONE_IN } else { 0 };
        scenario
    }

    /// Implements `Scenario::under`.
    pub(crate) fn under(mut self, engine: Engine) -> Self {
        self.source.engine = engine;
        if engine != Engine::Time {
            self.marks.clear();
        }
        self
    }

    /// Implements `Scenario::without`. An unknown name is stored as the error in `RunSource::off`.
    pub(crate) fn without(mut self, names: &[&str]) -> Self {
        let more = to_switch_off(self.subject(), names);
        self.source.off = self.source.off.and_then(|off| Ok([off, more?].concat()));
        let removed = FaultClass::ALL.iter().filter(|class| class.is_removed_by(names));
        self.source.fixed.removed_bits |= removed.fold(0, |bits, class| bits | 1 << *class as u8);
        self.source.fixed.lacks_small_clusters |= names.contains(&SMALL_CLUSTERS);
        self.faults.retain(|class| !class.is_removed_by(names));
        self.source.faults.retain(|class| !class.is_removed_by(names));
        self
    }

    /// Implements `Scenario::with_late_messages`. An unknown message type is stored as the error in `RunSource::off`.
    pub(crate) fn with_late_messages(mut self, meetings: &[(u8, Moment)]) -> Self {
        let kinds = self.subject().message_kinds.len();
        let sent = |moment: &Moment| if let Moment::Sent { kind } = moment { Some(*kind) } else { None };
        let mut named = meetings.iter().flat_map(|(kind, moment)| [Some(*kind), sent(moment)]).flatten();
        if let Some(kind) = named.find(|kind| usize::from(*kind) >= kinds) {
            let problem = format!("there is no message type {kind}: MESSAGE_KINDS has {kinds}, counted from 0");
            self.source.off = Err(PlanError { field: "with_late_messages", problem });
            return self;
        }
        let may_cut = [FaultClass::OneWayPartition, FaultClass::Ambush].iter().all(|class| self.faults.contains(class));
        let (draw, meetings) = (self.source.draw, meetings.to_vec());
        let draw = move |choice: &mut Choice| {
            let mut plan = draw(choice);
            let pace = Pace::of(plan.subject().options.is_paced);
            add_holds(&mut plan, &meetings, may_cut, pace, choice);
            plan
        };
        self.source.draw = Arc::new(draw);
        self
    }

    /// Implements `Scenario::with_settings`. If the drawn settings trust clocks, the plan loses the faults that break
    /// them.
    pub(crate) fn with_settings(mut self, settings: Arc<dyn Fn(&mut Choice) -> AnySettings + Send + Sync>) -> Self {
        let draw = self.source.draw;
        self.source.draw = Arc::new(move |choice| {
            let mut plan = draw(choice);
            plan.settings = settings(choice);
            if plan.settings.trusts_clocks() {
                plan.keep_only(&Vec::from_iter(FaultClass::ALL.iter().copied().filter(|class| !class.breaks_clocks())));
            }
            plan
        });
        self
    }

    /// Lets each seed draw its base plan from this scenario, or from one of `others`.
    #[cfg(all(feature = "io", feature = "tokio"))]
    pub(crate) fn or(mut self, others: Vec<Self>) -> Self {
        let draws = Vec::from_iter(others.into_iter().map(|other| other.source.draw).chain([self.source.draw]));
        self.source.draw = Arc::new(move |choice| (draws[choice.below(draws.len() as u64) as usize])(choice));
        self
    }

    /// The run of `seed` with `plan` as a tape that expects no failure.
    pub(crate) fn tape(&self, seed: u64, plan: AnyPlan) -> AnyTape {
        let plan = Plan { without: self.source.own_opt_outs(), ..plan };
        Tape { scenario: self.name.to_owned(), seed, expects: CLEAN.to_owned(), plan, decisions: Decisions::default() }
    }

    /// The run of `seed` as a tape that expects the failure with this `signature`.
    pub(crate) fn failing_tape(&self, seed: u64, signature: &str) -> AnyTape {
        Tape { expects: signature.to_owned(), ..self.tape(seed, self.plan(seed)) }
    }

    /// The opt-outs of the scenario and of its subject, or the error if the scenario is invalid.
    pub(crate) fn off(&self) -> Result<&[&'static str], PlanError> {
        self.source.off.as_deref().map_err(Clone::clone)
    }

    /// The scenario's name and its own opt-outs, in command-line syntax: `swarm --without one_vote`.
    pub(crate) fn label(&self) -> String {
        label_of(self.name, &self.source.own_opt_outs())
    }

    /// The [`label`](Self::label) with suffixes for `--nodes`, `--faults` and random priorities. It names the folder of
    /// a failing run: each of these options turns the same seed into a different run.
    pub(crate) fn engine_label(&self) -> String {
        let mut label = self.label();
        if let Some(nodes) = self.source.fixed.nodes {
            label += &format!("-{nodes}-nodes");
        }
        if let Some(classes) = self.source.fixed.classes() {
            label += if classes.is_empty() { "-no-faults" } else { "-faults" };
            label.extend(classes.iter().flat_map(|class| ["-", class.name()]));
        }
        label + if self.source.engine == Engine::Time { "" } else { "-pct" }
    }

    /// Like `engine_label`, but for real servers the name of the cluster file replaces that of the scenario. All
    /// cluster files have the same scenario, so their failures would otherwise get the same folders.
    pub(crate) fn folder_label(&self) -> String {
        let label = self.engine_label();
        if self.subject().platform.has_kernel { self.plan(0).settings.folder_label(&label) } else { label }
    }

    pub(crate) fn subject(&self) -> &SubjectInfo {
        &self.source.subject
    }

    pub(crate) fn engine(&self) -> Engine {
        self.source.engine
    }

    pub(crate) fn plan(&self, seed: u64) -> AnyPlan {
        self.source.plan(seed)
    }

    /// Draws a plan on behalf of an outer scenario that wraps this one. `choice` belongs to the outer scenario, and
    /// supplies the seed and the limits of `--nodes`, `--faults` and `without`.
    pub(crate) fn draw_within(mut self, choice: &mut Choice) -> AnyPlan {
        self.source.fixed = choice.fixed;
        self.source.faults.retain(|class| !choice.fixed.removes(*class));
        self.plan(choice.below(u64::MAX))
    }

    /// Like [`plan`](Self::plan), but returns the stored error if the scenario is invalid.
    pub(crate) fn checked_plan(&self, seed: u64) -> Result<AnyPlan, PlanError> {
        self.off().map(|_| self.plan(seed))
    }
}

impl RunSource {
    /// The opt-outs of the scenario, without those that its subject already has.
    pub(crate) fn own_opt_outs(&self) -> Vec<&'static str> {
        let is_own = |name: &&str| self.subject.options.without.names().all(|other| other != *name);
        self.off.iter().flatten().copied().filter(is_own).collect()
    }

    /// True if the scenario or its subject opts out of `name`. False if the scenario is invalid.
    pub(crate) fn is_off(&self, name: &str) -> bool {
        self.off.as_ref().is_ok_and(|off| off.contains(&name))
    }

    /// True if some seeds get a long run, in which the checker `growth` measures the nodes.
    pub(crate) fn has_long_runs(&self) -> bool {
        self.long_one_in > 0
            && self.engine == Engine::Time
            && self.subject.platform.has_further_runs
            && !self.subject.has_scripts
    }
}

/// In a standard scenario of a subject that names sizes, one run in this many is long.
const LONG_ONE_IN: u64 = 32;

impl std::fmt::Debug for AnyScenario {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Scenario").field("name", &self.name).finish_non_exhaustive()
    }
}
