//! A system of named hosts with roles, as the simulator knows it.

use std::any::Any;
use std::cell::RefCell;
use std::fmt;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::{AnyPatterns, SubjectInfo};
use crate::base::{HostSet, Names};
use crate::model::plan::HostRole;

/// The hosts of a `sim::Test` and their code. It is both the program of its scenario and the settings of its plans.
#[derive(Clone)]
#[non_exhaustive]
pub struct System(pub Arc<Layout>);

/// A check that a test makes after each run.
pub type AfterRun = Arc<dyn Fn() -> Result<(), String> + Send + Sync>;

/// What a [`System`] consists of.
pub struct Layout {
    pub scenario: &'static str,
    /// Takes the place of the constants of the program, since they depend on what the system has.
    pub subject: SubjectInfo,
    pub names: Names,
    pub roles: Vec<HostRole>,
    /// The hosts that run a script, which must end.
    pub clients: HostSet,
    /// The hosts that wait for the end of the faults.
    pub conditions: HostSet,
    /// How long the scripts may take, in ns. If the seed draws faults, this time counts from the end of the faults.
    pub within_ns: u64,
    pub has_drawn_faults: bool,
    pub raft_patterns: Option<AnyPatterns>,
    pub after: AssertUnwindSafe<Vec<AfterRun>>,
    /// What the hosts run. A `World` holds it, and must stay `UnwindSafe`.
    pub code: AssertUnwindSafe<Box<dyn Any + Send + Sync>>,
}

impl Layout {
    /// The layout of `settings`, if they are a [`System`].
    pub fn of(settings: &dyn Any) -> Option<&Arc<Self>> {
        settings.downcast_ref::<System>().map(|system| &system.0)
    }

    /// See [`find_hosts`].
    pub fn find(&self, text: &str) -> Result<HostSet, String> {
        find_hosts(self.names.all(), &self.roles, text)
    }

    /// True if the run ends when the scripts end: the test has scripts, but no workload clients and no conditions.
    pub fn ends_with_scripts(&self) -> bool {
        self.subject.has_scripts && !self.subject.has_clients && self.conditions.is_empty()
    }
}

/// Parses `text`, a list of host names and role names that is separated by spaces or commas. Case is ignored. If a word
/// is unknown or the list is empty, the error lists the valid names.
pub fn find_hosts(names: &[String], roles: &[HostRole], text: &str) -> Result<HostSet, String> {
    let find = |word: &str| {
        let host = names.iter().position(|name| name.eq_ignore_ascii_case(word));
        let role = roles.iter().find(|role| role.name.eq_ignore_ascii_case(word)).map(|role| role.hosts);
        host.map(|place| HostSet::only(crate::base::NodeId(place as u8))).or(role)
    };
    let mut words = text.split([' ', ',']).filter(|word| !word.is_empty());
    let found = words.try_fold(HostSet::NONE, |all, word| find(word).map(|hosts| all.union(hosts)).ok_or(word));
    found.and_then(|hosts| if hosts.is_empty() { Err(text) } else { Ok(hosts) }).map_err(|word| {
        let in_words = |role: &HostRole| match role.hosts.iter().next().map(|first| &names[first.index()]) {
            Some(first) if *first != role.name => format!("{0} ({first} to {0}-{1})", role.name, role.hosts.len()),
            _ => role.name.clone(),
        };
        format!(
            "no host is named {word:?}. The names are: {}",
            roles.iter().map(in_words).collect::<Vec<_>>().join(", ")
        )
    })
}

thread_local! {
    /// The systems that this thread has made, for each scenario and size. A tape stores only names, so deserializing it
    /// looks up the code of its hosts here.
    static KNOWN: RefCell<Vec<System>> = const { RefCell::new(Vec::new()) };
}

impl System {
    #[doc(hidden)]
    pub fn of_one_scenario(layouts: Vec<Layout>) -> Vec<Self> {
        let systems = Vec::from_iter(layouts.into_iter().map(Arc::new).map(Self));
        KNOWN.with_borrow_mut(|known| {
            known.retain(|other| systems.iter().all(|system| other.0.scenario != system.0.scenario));
            known.extend_from_slice(&systems);
        });
        systems
    }

    /// From now on, this thread reads tapes only for the systems that it makes later.
    #[doc(hidden)]
    pub fn forget_all() {
        KNOWN.take();
    }
}

/// The form in which a tape stores a system: the names of its scenario and of its hosts.
#[derive(Serialize, Deserialize)]
struct Written {
    scenario: String,
    hosts: Vec<String>,
}

impl Serialize for System {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Written { scenario: self.0.scenario.to_owned(), hosts: self.0.names.all().to_vec() }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for System {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Written { scenario, hosts } = Written::deserialize(deserializer)?;
        let mut fitting = KNOWN.with_borrow(Vec::clone);
        fitting.retain(|system| system.0.names.all() == hosts);
        let named = fitting.iter().find(|system| system.0.scenario == scenario);
        match (named, &fitting[..]) {
            (Some(system), _) | (None, [system]) => Ok(system.clone()),
            (None, []) => Err(de::Error::custom(format!(
                "the tape is for a `sim::Test` with these hosts, in this order: {}",
                hosts.join(", ")
            ))),
            (None, all) => Err(de::Error::custom(format!(
                "there is no scenario {scenario:?}, and several have the hosts of the tape. Write one of their names in its place: {}",
                all.iter().map(|system| system.0.scenario).collect::<Vec<_>>().join(", ")
            ))),
        }
    }
}

impl fmt::Debug for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for Layout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.roles.iter().map(|role| (&role.name, role.hosts.len()))).finish()
    }
}
