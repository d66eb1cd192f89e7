//! A subject and its settings as values, without their types.

use std::any::{Any, type_name};
use std::fmt::{self, Debug};
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;

use serde::Serialize;

use super::{Adapter, AnyAdapter};
use crate::base::logs::Route;
use crate::base::{About, Choice, Choices, Names, NodeId, NodeSet};
use crate::histories::linearizability::{Op, Verdict};
use crate::histories::workload::Rules;
use crate::model::findings::Failure;
use crate::model::plan::{Clients, ProcessRole, Wording};
use crate::simulator::subject::{
    AnyPatterns, Deployment, Disk, Layout, Options, Platform, RealFiles, Subject, TapePaths, Updated, has_values,
};

/// The constants of a subject, and its functions that need no run. Most fields are named after an item of [`Subject`].
#[derive(Clone, Debug)]
pub struct SubjectInfo {
    pub name: &'static str,
    pub message_kinds: &'static [&'static str],
    pub features: &'static [&'static str],
    pub marks: &'static [&'static str],
    pub checkers: &'static [About],
    pub options: Options,
    /// The signature that a tape expects. Advice with it fails the run.
    pub expected: Option<&'static str>,
    /// For a `sim::Test` and for machines, that of the settings.
    pub workload: Option<Rules>,
    pub has_eventually: bool,
    pub(crate) has_at_end: bool,
    pub platform: &'static Platform,
    /// True for a `sim::Test` with clients.
    pub has_scripts: bool,
    pub uses_tcp: bool,
    pub client_hosts: u8,
    /// False if the disk holds nothing, as `()` does.
    pub has_disk: bool,
    /// [`Disk::HAS_CACHE`].
    pub has_cache: bool,
    /// [`Disk::HAS_FILES`].
    pub has_files: bool,
    /// [`Disk::HAS_COMPOUND_WRITES`].
    pub has_compound_writes: bool,
    pub write_kinds: &'static [crate::model::plan::WriteKind],
    /// False if the commands are [`NoClients`](crate::NoClients).
    pub has_clients: bool,
    /// False if commands have no contents, as `()` has none.
    pub has_commands: bool,
    pub type_name: fn() -> &'static str,
    pub name_in_hints: fn(&str) -> Option<String>,
    pub(crate) check_model: fn(&[Op<String, String>]) -> Verdict,
    read_settings: fn(&Self, &str) -> serde_json::Result<AnySettings>,
    stores_votes: fn() -> bool,
    can_upgrade: fn(&AnySettings) -> bool,
    trusts_clocks: fn(&AnySettings) -> bool,
    is_bounded: fn(&AnySettings) -> bool,
    promises_timing: fn(&AnySettings, NodeId) -> bool,
    simpler_settings: fn(&AnySettings, &mut dyn FnMut(AnySettings)),
    with_adapter: fn(&AnySettings, u8, UseAdapter<'_>),
    deployment: fn(&dyn Any) -> Option<Deployment>,
    prepare: fn(&AnySettings) -> Result<(), Failure>,
    locate: fn(&mut AnySettings, TapePaths<'_>) -> Result<(), String>,
    update: fn(&AnySettings) -> Result<Option<Updated<AnySettings>>, String>,
}

type UseAdapter<'a> = &'a mut dyn FnMut(&mut dyn AnyAdapter);

impl SubjectInfo {
    pub fn of<S: Subject>() -> &'static Self {
        const {
            &Self {
                name: S::NAME,
                message_kinds: S::MESSAGE_KINDS,
                features: S::FEATURES,
                marks: S::MARKS,
                checkers: S::CHECKERS,
                expected: None,
                options: S::OPTIONS,
                workload: match S::WORKLOAD {
                    Some(workload) => Some(workload.rules),
                    None => None,
                },
                has_eventually: S::EVENTUALLY.is_some(),
                has_at_end: S::AT_END.is_some(),
                platform: match S::MACHINE {
                    Some(_) => &Platform::MACHINES,
                    None if S::OPTIONS.uses_tokio || S::USES_TCP || S::Disk::HAS_FILES => &Platform::SERVICES,
                    None => &Platform::STATE_MACHINES,
                },
                has_scripts: false,
                uses_tcp: S::USES_TCP,
                client_hosts: S::CLIENT_HOSTS,
                has_disk: size_of::<S::Disk>() > 0,
                has_cache: S::Disk::HAS_CACHE,
                has_files: S::Disk::HAS_FILES,
                has_compound_writes: S::Disk::HAS_COMPOUND_WRITES,
                write_kinds: S::Disk::WRITE_KINDS,
                has_clients: has_values::<S::Command>(),
                has_commands: size_of::<S::Command>() > 0,
                type_name: type_name::<S>,
                name_in_hints: S::name_in_hints,
                check_model: S::check_model,
                read_settings: |subject, json| {
                    Ok(AnySettings::new(subject, serde_json::from_str::<S::Settings>(json)?))
                },
                stores_votes: || !S::Disk::HAS_FILES && S::Disk::default().term_and_vote().is_some(),
                can_upgrade: |settings| {
                    asks_for_upgrades(&|node, choice| S::upgraded(settings.get(), node, choice).is_some())
                },
                trusts_clocks: |settings| S::trusts_clocks(settings.get()),
                is_bounded: |settings| S::is_bounded(settings.get()),
                promises_timing: |settings, node| {
                    let settings = settings.get();
                    S::heartbeat_ns(settings, node).is_some()
                        || S::patience_ns(settings, node).is_some()
                        || S::election_timeout_ns(settings, node).is_some()
                        || S::silence(settings, node).is_some()
                },
                simpler_settings: |settings, each| {
                    for simpler in S::simpler_settings(settings.get()) {
                        each(AnySettings::new(&settings.subject, simpler));
                    }
                },
                with_adapter: |settings, nodes, action| action(&mut Adapter::<S>::new(settings, nodes)),
                deployment: match S::MACHINE {
                    Some(_) => |settings| Some((S::MACHINE?.describe)(settings.downcast_ref()?)),
                    None => |_| None,
                },
                prepare: match S::MACHINE {
                    Some(_) => |settings| S::MACHINE.map_or(Ok(()), |machine| (machine.prepare)(settings.get())),
                    None => |_| Ok(()),
                },
                locate: match S::MACHINE {
                    Some(_) => |settings, paths| {
                        let Some(machine) = S::MACHINE else { return Ok(()) };
                        let located = (machine.locate)(settings.get(), paths.tape, paths.cluster)?;
                        *settings = AnySettings::new(&settings.subject, located);
                        Ok(())
                    },
                    None => |_, _| Ok(()),
                },
                update: match S::MACHINE {
                    Some(_) => |settings| {
                        let updated = S::MACHINE.map_or(Ok(None), |machine| (machine.update)(settings.get()))?;
                        let erased = |own| AnySettings::new(&settings.subject, own);
                        Ok(updated.map(|Updated { settings, plans }| Updated {
                            settings: erased(settings),
                            plans: plans.iter().map(|plan| plan.with_settings(erased(plan.settings.clone()))).collect(),
                        }))
                    },
                    None => |_| Ok(None),
                },
            }
        }
    }

    /// Reads settings of this subject from JSON.
    pub fn read_settings(&self, json: &str) -> serde_json::Result<AnySettings> {
        (self.read_settings)(self, json)
    }

    /// The nodes of a cluster of this size that are no client hosts.
    pub(crate) fn servers(&self, nodes: u8) -> NodeSet {
        NodeSet::all(nodes.saturating_sub(self.client_hosts))
    }

    /// The first of the nodes that get the requests of clients. All later nodes get them too.
    pub(crate) fn first_asked(&self, nodes: u8) -> NodeId {
        NodeId(if self.client_hosts == 0 { 0 } else { nodes - self.client_hosts })
    }

    /// `clients`, or none if the subject has no commands for them.
    pub fn possible_clients(&self, clients: Clients) -> Clients {
        if self.has_clients { clients } else { Clients::Closed { count: 0, think_ns: (0, 0), timeout_ns: 0 } }
    }

    /// True if something is checked only after the faults.
    pub fn has_conditions(&self) -> bool {
        self.has_eventually || self.has_at_end || self.workload.is_some()
    }

    /// True if its disk shows a term and a vote. That tells a Raft from other protocols before any run.
    pub fn stores_votes(&self) -> bool {
        (self.stores_votes)()
    }

    /// True if the log lines of its nodes are read for facts of Raft. A Raft that shows its state needs none.
    pub fn reads_facts(&self) -> bool {
        self.options.has_raft_facts || self.platform.has_kernel || cfg!(feature = "logs") && !self.stores_votes()
    }

    /// True if [`Subject::CHECKERS`] has a checker of this name.
    pub(crate) fn has_checker(&self, name: &str) -> bool {
        self.checkers.iter().any(|about| about.name == name)
    }

    /// True if [`Subject::CHECKERS`] has this checker of ours. One of the subject's own may have the same name.
    pub fn asks_for(&self, checker: About) -> bool {
        self.checkers.iter().any(|about| (about.name, about.property) == (checker.name, checker.property))
    }

    /// The name of a message type.
    pub fn message_name(&self, kind: u8) -> &'static str {
        self.message_kinds.get(usize::from(kind)).copied().unwrap_or("message")
    }
}

/// True if `upgrades` returns true for some node and some random numbers.
fn asks_for_upgrades(upgrades: &dyn Fn(NodeId, &mut Choice) -> bool) -> bool {
    let mut choice = Choices::new(0).plan();
    (0..32).any(|_| NodeId::all(3).any(|node| upgrades(node, &mut choice)))
}

/// The settings of some subject, together with that subject. So a plan with such settings is all that a run needs.
pub struct AnySettings {
    /// For a `sim::Test` and for machines, the settings decide some of its fields.
    pub subject: Arc<SubjectInfo>,
    // A `World` also has its settings with their own type, which decides whether it is unwind safe.
    value: AssertUnwindSafe<Arc<dyn Value>>,
    /// `None` unless the nodes are machines.
    pub deployment: Option<Arc<Deployment>>,
}

trait Value: Any + Debug + Send + Sync {
    fn to_json(&self) -> serde_json::Result<String>;
}

impl<Settings: Any + Debug + Send + Sync + Serialize> Value for Settings {
    fn to_json(&self) -> serde_json::Result<String> {
        serde_json::to_string_pretty(self)
    }
}

impl AnySettings {
    pub fn of<S: Subject>(settings: S::Settings) -> Self {
        Self::new(SubjectInfo::of::<S>(), settings)
    }

    /// Like [`of`](Self::of), for closures that must not name the subject, because it may have a lifetime.
    pub fn new(subject: &SubjectInfo, settings: impl Any + Debug + Send + Sync + Serialize) -> Self {
        Self::of_value(subject, Arc::new(settings))
    }

    fn of_value(subject: &SubjectInfo, value: Arc<dyn Value>) -> Self {
        let mut subject = Layout::of(&*value).map_or(subject, |layout| &layout.subject).clone();
        let deployment = (subject.deployment)(&*value).map(Arc::new);
        if let Some(Deployment { client_hosts, workload, has_watches, .. }) = deployment.as_deref() {
            (subject.client_hosts, subject.workload) = (*client_hosts, workload.map(|workload| workload.rules));
            subject.workload.iter_mut().for_each(|rules| rules.has_watches = *has_watches);
        }
        subject.options.has_raft_facts |= deployment.as_ref().is_some_and(|it| it.raft_patterns.is_some());
        Self { subject: Arc::new(subject), value: AssertUnwindSafe(value), deployment }
    }

    /// Does what a cluster of [machines](crate::subject::Machine::with_deployment) needs before a run.
    pub(crate) fn prepare(&self) -> Result<(), Failure> {
        (self.subject.prepare)(self)
    }

    /// Finds the real files that the settings of a [tape](crate::subject::Machine::with_tapes) name.
    pub fn locate(&mut self, paths: TapePaths<'_>) -> Result<(), String> {
        (self.subject.locate)(self, paths)
    }

    /// `None` unless these are the settings of a tape whose cluster file has changed.
    pub fn updated(&self) -> Result<Option<Updated<Self>>, String> {
        (self.subject.update)(self)
    }

    /// `None` unless the nodes are machines.
    pub fn real_files(&self) -> Option<&Arc<dyn RealFiles>> {
        self.deployment.as_ref()?.real_files.as_ref()
    }

    /// `None` unless the nodes are machines. Early tapes do not name their file.
    pub fn cluster_file(&self) -> Option<&Path> {
        self.deployment.as_ref()?.file.as_deref()
    }

    fn name_of_cluster_file(&self) -> Option<&str> {
        self.cluster_file()?.file_name()?.to_str()
    }

    /// What runs, for the title of a report.
    pub fn title(&self, scenario: &str) -> String {
        let name = self.subject.name;
        match self.name_of_cluster_file().zip(scenario.strip_prefix(name)) {
            Some((file, options)) => format!("{file}{options}"),
            None => format!("{name} in the scenario {scenario}"),
        }
    }

    /// `scenario` as in the folder of a run. All cluster files have one scenario, so the file's name replaces that.
    pub fn folder_label(&self, scenario: &str) -> String {
        match self.name_of_cluster_file().zip(scenario.strip_prefix(self.subject.name)) {
            Some((file, options)) => file.strip_suffix(".toml").unwrap_or(file).to_owned() + options,
            None => scenario.to_owned(),
        }
    }

    /// `None` unless the hosts have names and roles.
    pub fn layout(&self) -> Option<&Arc<Layout>> {
        Layout::of(self.as_any())
    }

    /// What turns the log lines of its nodes into facts of Raft.
    pub fn raft_patterns(&self) -> Option<&AnyPatterns> {
        let of_machines = self.deployment.as_ref().and_then(|deployment| deployment.raft_patterns.as_ref());
        self.layout().map_or(of_machines, |layout| layout.raft_patterns.as_ref())
    }

    /// The processes of its machines that faults can hit one by one.
    pub(crate) fn roles(&self) -> &[ProcessRole] {
        self.deployment.as_ref().map_or(&[], |deployment| &deployment.roles)
    }

    pub fn wording(&self) -> Wording<'_> {
        Wording { kinds: self.subject.message_kinds, crash: self.subject.platform.crash, roles: self.roles() }
    }

    pub fn names(&self) -> Names {
        match self.deployment.as_ref().filter(|deployment| !deployment.names.is_empty()) {
            Some(deployment) => Names::new(deployment.names.clone()),
            None => self.layout().map(|layout| layout.names.clone()).unwrap_or_default(),
        }
    }

    /// The settings with their own type.
    ///
    /// # Panics
    /// If they have another type.
    pub fn get<Settings: Any>(&self) -> &Settings {
        self.as_any().downcast_ref().expect("these are the settings of another subject")
    }

    fn as_any(&self) -> &dyn Any {
        &*self.value.0
    }

    /// The same settings for a subject that wraps this one.
    pub fn for_wrapper(&self, subject: &SubjectInfo) -> Self {
        Self { subject: Arc::new(subject.clone()), ..self.clone() }
    }

    /// The settings as indented JSON.
    pub fn to_json(&self) -> serde_json::Result<String> {
        self.value.0.as_ref().to_json()
    }

    pub fn trusts_clocks(&self) -> bool {
        (self.subject.trusts_clocks)(self)
    }

    /// True if [`Subject::upgraded`] can return other settings.
    pub fn can_upgrade(&self) -> bool {
        (self.subject.can_upgrade)(self)
    }

    pub fn is_bounded(&self) -> bool {
        (self.subject.is_bounded)(self)
    }

    /// True if a node of a cluster of `nodes` declares the timers of a Raft. Their checkers would blame a held task for being late.
    pub fn promises_timing(&self, nodes: u8) -> bool {
        NodeId::all(nodes).any(|node| (self.subject.promises_timing)(self, node))
    }

    /// The settings that shrinking tries instead of these.
    pub fn simpler(&self) -> Vec<Self> {
        let mut all = Vec::new();
        (self.subject.simpler_settings)(self, &mut |simpler| all.push(simpler));
        all
    }

    /// Calls `action` with a new adapter for a cluster of `nodes`. The adapter is only lent, because the subject may
    /// have a lifetime.
    pub fn with_adapter<T>(&self, nodes: u8, action: impl FnOnce(&mut dyn AnyAdapter) -> T) -> T {
        // For the time between events, and for the destructors of the nodes.
        let _log_route = Route::Nowhere.open();
        let (mut action, mut result) = (Some(action), None);
        (self.subject.with_adapter)(self, nodes, &mut |adapter| result = action.take().map(|action| action(adapter)));
        result.expect("`with_adapter` calls its argument once")
    }
}

impl Clone for AnySettings {
    fn clone(&self) -> Self {
        let (value, deployment) = (AssertUnwindSafe(Arc::clone(&self.value)), self.deployment.clone());
        Self { subject: Arc::clone(&self.subject), value, deployment }
    }
}

/// Settings are equal only to their clones, since a subject's own type need not be comparable.
impl PartialEq for AnySettings {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.value, &other.value)
    }
}

impl Debug for AnySettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value.0.fmt(f)
    }
}
