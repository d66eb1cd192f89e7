//! `AnyScenario`: a scenario with the type of its subject erased, so that the code which draws plans is compiled once.

use std::sync::Arc;

use super::supported::{add_supported_faults, names_sizes};
use crate::nemesis::around_facts::add_faults_around_facts;
use crate::nemesis::short_plans::ShortPlans;
use crate::nemesis::{
    AimedErrors, BUSY_ONE_IN, LostSnapshot, Nemesis, Pace, add_busy_operator, add_compound_crashes, add_fault_points,
    add_first_hold, add_held_tasks, add_holds, add_straggler, add_sync_crashes, fit_latencies, hasten, lengthen,
    make_burst_run, make_race_run, services, shrink_knobs_of_first_fault_points, spread, vary_held_tasks,
};
use crate::stored::tape::{AnyTape, CLEAN, Tape};
use sim_engine::base::{Choice, Choices, Fixed, HostSet, IS_HERMETIC, NodeSet, label_of};
use sim_engine::model::plan::without::{SHUTDOWNS, SMALL_CLUSTERS};
use sim_engine::model::plan::{Decisions, Engine, FaultClass, HostRole, Moment, Plan, PlanError};
use sim_engine::simulator::checkers::to_switch_off;
use sim_engine::simulator::subject::segments::kind_of_data;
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

/// The private part of a scenario: everything that turns a seed into a plan.
#[derive(Clone)]
pub(crate) struct RunSource {
    subject: Arc<SubjectInfo>,
    /// The opt-outs of the scenario and of its subject. If a builder method got an invalid argument, this holds the
    /// error instead, and every run of the scenario returns it.
    pub(crate) engine: Engine,
    off: Result<Vec<&'static str>, PlanError>,
    /// The signatures of the [known failures](crate::Scenario::with_known_failures).
    pub(crate) known: Vec<String>,
    draw: Arc<DrawPlan>,
    /// The shortest and the longest timeout of the protocol, in ns. `None` if the user draws the plans.
    timeout_ns: Option<(u64, u64)>,
    /// The largest number of clients that the nemesis draws. `None` if the user draws the plans.
    most_clients: Option<u16>,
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
    is_raft: bool,
}

/// Draws the base plan of a run. `RunSource::plan` then adds further faults to it.
type DrawPlan = dyn Fn(&mut Choice) -> AnyPlan + Send + Sync;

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

    /// The plan of `seed`: the base plan, plus the targeted faults that suit the subject, minus what the user has
    /// excluded. All steps draw from one `Choice`, so reordering them changes the plans of existing seeds.
    pub(crate) fn plan(&self, seed: u64) -> AnyPlan {
        let mut choice = Choices::new(seed).plan();
        choice.fixed = self.fixed;
        let mut plan = self.usual_plan(&mut choice);
        // Long runs are rare and costly, so they go to fixed seeds. A random draw would make their number vary.
        let is_long = self.has_long_runs() && seed % self.long_one_in == self.long_one_in - 1;
        let has_short_plans = !is_long && self.add_short_plans(&mut plan, &mut choice);
        if is_long {
            plan = self.long_plan(plan, &mut choice);
        } else if let (Some((_, timeout_ns)), Engine::Time) = (self.timeout_ns, self.engine) {
            self.add_recipes_for_rafts(&mut plan, seed, timeout_ns, &mut choice);
        }
        let has_process_faults =
            self.has_fault_points == Some(true) && self.engine == Engine::Time && self.subject.platform.is_service;
        let mut may_have_errors = false;
        if has_process_faults {
            let timeout_ns = self.timeout_ns.map_or(plan.duration_ns / 10, |(_, longest_ns)| longest_ns);
            let client_groups = plan.client_groups(self.subject.client_hosts);
            let has_vanishing_peer = self.subject.uses_tcp
                && !has_short_plans
                && self.faults.contains(&FaultClass::Crash)
                && services::add_vanishing_peer(&mut plan, client_groups, timeout_ns, &mut choice);
            may_have_errors = !is_long && !has_vanishing_peer;
            if !is_long {
                self.add_process_faults(&mut plan, !has_vanishing_peer && !has_short_plans, &mut choice);
            }
        }
        if let Some((_, timeout_ns)) = self.timeout_ns.filter(|_| self.aims_at_facts() && !is_long) {
            add_faults_around_facts(&mut plan, &self.faults, timeout_ns, &mut choice);
        }
        let layout = plan.settings.layout().cloned();
        let may_end_early = layout.as_ref().is_some_and(|layout| layout.ends_with_scripts());
        if may_end_early {
            hasten(&mut plan, &mut choice);
        }
        if cfg!(feature = "io") && may_have_errors {
            self.add_aimed_errors(&mut plan, may_end_early, &mut choice);
        }
        if let Some(classes) = self.fixed.classes() {
            plan.keep_only(&classes);
        }
        self.remove_what_is_off(&mut plan);
        self.subject.options.lease_drift_ppm.inspect(|most_ppm| plan.limit_drift((*most_ppm).into()));
        let client_hosts = plan.subject().client_hosts;
        let hosts = HostSet::all(plan.nodes).difference(HostSet::all(plan.nodes.saturating_sub(client_hosts)));
        let clients = [HostRole { name: String::new(), hosts, most_struck: 0 }];
        let roles = match &layout {
            Some(layout) => &layout.roles[..],
            None if plan.settings.deployment.is_some() && client_hosts > 0 => &clients,
            None => &[],
        };
        // A nemesis aims faults at groups of hosts, which `spread` maps to hosts. Other plans name the hosts directly.
        let has_groups = self.timeout_ns.is_some();
        spread(&mut plan, roles, self.subject.client_hosts, has_groups, &mut choice);
        // Only vary the holds of plans from a nemesis. In other plans, the user may have written the holds.
        if let Some((shortest_ns, _)) = self.timeout_ns
            && IS_HERMETIC
            && has_process_faults
            && self.holds_tasks(&plan)
        {
            vary_held_tasks(&mut plan, &mut choice);
            if self.subject.has_scripts {
                add_first_hold(&mut plan, shortest_ns, &mut choice);
            }
        }
        shrink_knobs_of_first_fault_points(&mut plan);
        plan.without = self.own_opt_outs();
        plan.clients = plan.subject().possible_clients(plan.clients);
        // A plan from a wrapped scenario may already ask for recovery stages, so reset them. A long run gets none: it
        // measures the nodes at its end, so all of them must still be running.
        plan.ask_for_no_stages();
        if !is_long {
            // With this offset, the seeds that campaigns run twice are among those that get all recovery stages.
            let turn = seed.wrapping_sub(self.subject.platform.first_repeated);
            plan.ask_for_stages(
                turn,
                plan.subject().reads_facts(),
                self.fixed.classes().as_deref().unwrap_or(&self.faults),
            );
        }
        plan
    }

    /// Removes the faults that the scenario opts out of. A nemesis draws none of them, but the targeted faults that
    /// `plan` adds and the plans of users may contain some.
    fn remove_what_is_off(&self, plan: &mut AnyPlan) {
        if self.fixed.removed_bits != 0 {
            plan.keep_only(&Vec::from_iter(FaultClass::ALL.iter().copied().filter(|it| !self.fixed.removes(*it))));
        }
        if let (Some(heal), Ok(off)) = (&mut plan.recovery, &self.off) {
            heal.outside.retain(|state| !state.is_removed_by(off));
        }
    }

    /// May add faults that target a Raft: an operator who sends many requests, and either a follower that is left far
    /// behind or a lost snapshot. `timeout_ns` is the longest election timeout.
    fn add_recipes_for_rafts(&self, plan: &mut AnyPlan, seed: u64, timeout_ns: u64, choice: &mut Choice) {
        let (options, has_knobs) = (self.subject.options, self.has_fault_points == Some(true));
        if options.has_busy_operator && seed % BUSY_ONE_IN == 1 {
            add_busy_operator(plan, timeout_ns, has_knobs, choice);
        }
        if self.is_raft
            && !add_straggler(plan, &self.faults, timeout_ns, choice)
            && let Some(kind) = options.snapshot_kind
        {
            LostSnapshot { kind, classes: &self.faults, has_knobs, timeout_ns }.add_to(plan, choice);
        }
    }

    fn aims_at_facts(&self) -> bool {
        self.subject.options.has_raft_facts && self.engine == Engine::Time
    }

    /// May give `plan` a series of faults that depose leaders in quick succession (see `ShortPlans`), and returns
    /// whether it did. Only plans from a nemesis, for a Raft that logs facts, are changed.
    fn add_short_plans(&self, plan: &mut AnyPlan, choice: &mut Choice) -> bool {
        let Some((shortest_ns, timeout_ns)) = self.timeout_ns.filter(|_| self.aims_at_facts()) else { return false };
        let servers = plan.nodes.saturating_sub(self.subject.client_hosts);
        let Some(short_plans) = ShortPlans::draw(&self.faults, servers, choice) else { return false };
        let may_hold = self.has_fault_points == Some(true) && self.holds_tasks(plan);
        short_plans.of_service(may_hold, shortest_ns, choice).add_to(plan, timeout_ns, choice);
        true
    }

    /// May add errors of sockets and files that are triggered when the program uses them, instead of at a random time.
    fn add_aimed_errors(&self, plan: &mut AnyPlan, may_end_early: bool, choice: &mut Choice) {
        let SubjectInfo { message_kinds, uses_tcp, has_files, .. } = *self.subject;
        let data_kind = kind_of_data(message_kinds).filter(|_| uses_tcp);
        let timeout_ns = self.timeout_ns.map_or(plan.duration_ns / 10, |(_, longest_ns)| longest_ns);
        AimedErrors { classes: &self.faults, data_kind, has_files, timeout_ns, may_end_early }.add_to(plan, choice);
    }

    /// True if the simulator may preempt tasks in a run of `plan`. The program must use tokio and allow it, and must
    /// give no timing guarantees, which a preempted task would break.
    fn holds_tasks(&self, plan: &AnyPlan) -> bool {
        let options = self.subject.options;
        options.uses_tokio && options.allows_held_tasks && !plan.settings.promises_timing(plan.nodes)
    }

    /// Adds the faults that act inside the process of a program: preempted tasks, slow or failing file operations,
    /// SIGKILL and SIGTERM. If `may_be_short`, the plan may also become a short run that only tests races or bursts.
    fn add_process_faults(&self, plan: &mut AnyPlan, may_be_short: bool, choice: &mut Choice) {
        let SubjectInfo { options, has_files, client_hosts, .. } = *self.subject;
        let timeout_ns = self.timeout_ns.map_or(plan.duration_ns / 10, |(shortest_ns, _)| shortest_ns);
        let servers = plan.groups().saturating_sub(plan.client_groups(client_hosts));
        let may_be_late = !plan.settings.promises_timing(plan.nodes);
        // No bursts for a `Program`, which sets its own number of clients, nor for a script, which expects its requests
        // to succeed.
        let may_burst =
            may_be_short && plan.settings.layout().is_some() && client_hosts > 0 && !self.subject.has_scripts;
        let held = self.holds_tasks(plan).then(|| NodeSet::all(servers));
        if cfg!(feature = "io") && may_burst && make_burst_run(plan, held, timeout_ns, choice) {
            self.add_sync_crashes(plan, choice);
        } else if held.is_some() {
            // A plan that no nemesis has drawn keeps its network and its clients.
            if self
                .most_clients
                .filter(|_| may_be_short)
                .is_some_and(|clients| make_race_run(plan, NodeSet::all(servers), clients, timeout_ns, choice))
            {
                // A race run is short, so most of the sync crashes drawn earlier lay after its end. Draw new ones.
                self.add_sync_crashes(plan, choice);
            } else {
                add_held_tasks(plan, timeout_ns, choice);
            }
        }
        if may_be_late && has_files {
            services::add_file_delays(plan, timeout_ns, choice);
        }
        if has_files {
            services::add_file_errors(plan, &self.faults, choice);
        }
        services::kill_at_any_time(plan, choice);
        // A graceful shutdown restarts the server. Send SIGTERM only if the server is known to keep its data: because
        // the scenario crashes it anyway, or because its options ask for shutdowns.
        let may_restart = cfg!(feature = "io") && options.uses_tokio && self.faults.contains(&FaultClass::Crash);
        if (may_restart || options.has_shutdowns) && !self.is_off(SHUTDOWNS) {
            services::add_terminations(plan, servers, choice);
        }
    }

    /// May add power failures during syncs, if the subject has files and the scenario allows crashes and lost writes.
    fn add_sync_crashes(&self, plan: &mut AnyPlan, choice: &mut Choice) {
        if self.subject.has_files
            && [FaultClass::Crash, FaultClass::LostWrite].iter().all(|class| self.faults.contains(class))
        {
            add_sync_crashes(plan, self.faults.contains(&FaultClass::DiskStall), choice);
        }
    }

    /// Draws the base plan, and adds what both ordinary and long runs need: crashes in writes, fault points and the
    /// recovery phase.
    fn usual_plan(&self, choice: &mut Choice) -> AnyPlan {
        let mut plan = Plan { engine: self.engine, ..(self.draw)(choice) };
        if self.subject.has_compound_writes && self.faults.contains(&FaultClass::Crash) {
            add_compound_crashes(&mut plan, choice);
        }
        self.add_sync_crashes(&mut plan, choice);
        if let Engine::Pct(pct) = self.engine {
            thin(&mut plan, pct.events / EVENTS_A_FAULT, choice);
        }
        if self.has_fault_points == Some(true) {
            add_fault_points(&mut plan, choice);
        }
        match self.liveness {
            (true, bound_ns) => plan.check_liveness(self.timeout_ns, bound_ns),
            (false, _) => plan.check_conditions(self.timeout_ns),
        }
        plan
    }

    /// Returns the plan of a long run: the best of `plan` and a few further draws, made longer. Bounded settings rank
    /// first, then the cluster size closest to three servers, since more cost time. If no candidate has bounded
    /// settings, the plan keeps its length. Settings are bounded if the subject promises that its memory and disk level
    /// off under them, as with compaction. A long run checks that.
    fn long_plan(&self, mut plan: AnyPlan, choice: &mut Choice) -> AnyPlan {
        let rank = |plan: &AnyPlan| (!plan.settings.is_bounded(), plan.nodes.abs_diff(3 + self.subject.client_hosts));
        for _ in 1..LONG_CANDIDATES {
            let other = self.usual_plan(choice);
            if rank(&other) < rank(&plan) {
                plan = other;
            }
        }
        if plan.settings.is_bounded() {
            let timeouts_ns = self.timeout_ns.or(plan.recovery.as_ref().map(|heal| heal.election_timeout_ns));
            let timeout_ns = timeouts_ns.map_or(plan.duration_ns / 10, |(_, longest_ns)| longest_ns);
            lengthen(&mut plan, timeout_ns, &self.faults, self.subject.has_compound_writes, choice);
            // Make all knobs small. A threshold that the run never reaches, such as that of compaction, would look like
            // a leak.
            if self.is_standard && self.has_fault_points == Some(true) {
                plan.small_knobs = u64::MAX;
            }
        }
        plan
    }
}

/// In a standard scenario of a subject that names sizes, one run in this many is long.
const LONG_ONE_IN: u64 = 32;

/// The number of plans from which `long_plan` picks one.
const LONG_CANDIDATES: u8 = 6;

/// Under random priorities, a plan keeps about one fault for this many events. Such a run has few events, and an
/// election and a first commit take dozens of them. With all the faults of a time-ordered run, the cluster would make
/// almost no progress.
const EVENTS_A_FAULT: u64 = 50;

/// Keeps about `most` of the faults, chosen at random.
fn thin(plan: &mut AnyPlan, most: u64, choice: &mut Choice) {
    let count = plan.steps.len() as u64;
    plan.retain_steps(&mut |_| choice.below(count) < most);
}

impl std::fmt::Debug for AnyScenario {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Scenario").field("name", &self.name).finish_non_exhaustive()
    }
}
