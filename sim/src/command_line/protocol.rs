//! The protocols of a program: what each command does is the same for all of them.

use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use super::args::Target;
use super::explore::{self, ExploreArgs};
use crate::analysis::run::{AnyScenario, Scenario};
use sim_engine::simulator::subject::{
    AnySettings, Explorable, Replayed, Searched, SearchedSubject, Subject, SubjectInfo,
};

use super::session::Session;

/// The exit code of a command. An error is one line about a wrong argument or file.
pub(super) type Outcome = Result<ExitCode, String>;

/// The files that the user has named with the options of [`Program::file_option`](super::Program::file_option).
#[derive(Clone, Debug, Default)]
pub struct Files(pub(super) Vec<(&'static str, PathBuf)>);

impl Files {
    /// The file that the user has named with the option `name`. `None` if the option is not given.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Path> {
        self.0.iter().find(|(option, _)| *option == name).map(|(_, path)| path.as_path())
    }
}

/// The scenarios of a protocol.
pub struct Scenarios<S: Subject> {
    any: AnyScenarios,
    subject: PhantomData<fn() -> S>,
}

#[derive(Clone)]
struct AnyScenarios {
    all: Vec<AnyScenario>,
    note: String,
    /// See [`Scenarios::with_earlier`].
    earlier: Option<AnyScenario>,
}

impl<S: Subject> Scenarios<S> {
    /// Adds a line about the scenarios, for example about the files that they are drawn from. Reports have this line
    /// below their title.
    #[must_use]
    pub fn with_note(mut self, note: String) -> Self {
        self.any.note = note;
        self
    }

    /// Adds the only scenario as an earlier release has drawn it. `merge` repeats the failures of old shards with it.
    #[doc(hidden)]
    #[must_use]
    pub fn with_earlier(mut self, scenario: &Scenario<S>) -> Self {
        self.any.earlier = Some(scenario.erased());
        self
    }
}

impl<S: Subject> Clone for Scenarios<S> {
    fn clone(&self) -> Self {
        Self { any: self.any.clone(), subject: PhantomData }
    }
}

impl<S: Subject> std::fmt::Debug for Scenarios<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(&self.any.all).finish()
    }
}

impl<S: Subject> FromIterator<Scenario<S>> for Scenarios<S> {
    fn from_iter<I: IntoIterator<Item = Scenario<S>>>(scenarios: I) -> Self {
        let mut all = Vec::new();
        for scenario in scenarios {
            all.push(scenario.erased());
        }
        Self { any: AnyScenarios { all, note: String::new(), earlier: None }, subject: PhantomData }
    }
}

/// A protocol that a [`Program`](super::Program) can test, with its scenarios.
pub struct Protocol<S: Subject> {
    pub(super) any: AnyProtocol,
    subject: PhantomData<fn() -> S>,
}

/// A [`Protocol`] without the type of its subject. Commands with a seed look for the scenario that the user has named,
/// and commands with a tape take everything from the tape.
pub(super) struct AnyProtocol {
    pub(super) subject: &'static SubjectInfo,
    pub(super) about: &'static str,
    scenarios: Box<DrawFrom>,
    /// What `explore` searches.
    searched: (&'static SubjectInfo, &'static dyn SearchedSubject),
    /// Returns the settings of `explore`. Without this, they come from a scenario.
    explored_settings: Option<Box<dyn Fn(bool) -> AnySettings>>,
    /// `explore` refuses it.
    shares_state: bool,
}

type DrawFrom = dyn Fn(&Files) -> Result<AnyScenarios, String>;

fn searched<E: Explorable + 'static>() -> (&'static SubjectInfo, &'static dyn SearchedSubject) {
    (SubjectInfo::of::<E>(), &Searched::<E>(PhantomData))
}

impl<S: Subject + 'static> Protocol<S> {
    /// A protocol with these scenarios, of which the first is the default one. `about` describes the protocol in the
    /// output of `list`.
    ///
    /// # Panics
    /// If there is no scenario, or two have the same name.
    #[must_use]
    pub fn new(about: &'static str, scenarios: Scenarios<S>) -> Self {
        scenarios.any.assert_usable(S::NAME);
        Self::from_files(about, move |_| Ok(scenarios.clone()))
    }

    /// A protocol whose scenarios depend on files that the user names. `scenarios` returns them, or a one-line message
    /// about an invalid file. If the user names no file, it must still return at least one scenario.
    #[must_use]
    pub fn from_files(
        about: &'static str,
        scenarios: impl Fn(&Files) -> Result<Scenarios<S>, String> + 'static,
    ) -> Self {
        let any = AnyProtocol {
            subject: SubjectInfo::of::<S>(),
            about,
            scenarios: Box::new(move |files| Ok(scenarios(files)?.any)),
            searched: searched::<Replayed<S>>(),
            explored_settings: None,
            shares_state: false,
        };
        Self { any, subject: PhantomData }
    }

    /// Lets `explore` search with the protocol `E` instead of `S`. That is faster, because the nodes of `E` can be
    /// cloned and compared. `settings` returns the settings of the searched cluster. Its argument is true if the user
    /// asks for PreVote and CheckQuorum (`--pre-vote`).
    ///
    /// Without this call, `explore` still works: it takes the settings from a scenario, and copies a node by replaying
    /// its inputs on a new one ([`Replayed`]).
    #[must_use]
    pub fn explored_as<E: Explorable + 'static>(mut self, settings: fn(bool) -> E::Settings) -> Self {
        self.any.searched = searched::<E>();
        self.any.explored_settings = Some(Box::new(move |pre_vote| AnySettings::of::<E>(settings(pre_vote))));
        self
    }

    /// Its nodes share state outside their messages, so `explore` cannot copy them one by one.
    #[doc(hidden)]
    #[must_use]
    pub fn with_shared_state(mut self) -> Self {
        self.any.shares_state = true;
        self
    }
}

impl AnyScenarios {
    fn assert_usable(&self, subject: &str) {
        assert!(!self.all.is_empty(), "{subject}: a command line needs at least one scenario");
        for (place, AnyScenario { name, .. }) in self.all.iter().enumerate() {
            assert!(self.all[..place].iter().all(|other| other.name != *name), "two scenarios are called {name}");
        }
    }
}

impl AnyProtocol {
    /// Finds the scenario that the user has named, narrows it, and switches off the checkers of `--without`.
    pub(super) fn find(&self, session: &Session, target: &Target) -> Result<Found, String> {
        let AnyScenarios { all, note, earlier } = (self.scenarios)(&session.files)?;
        let known = || all.iter().map(|scenario| scenario.name).collect::<Vec<_>>().join(", ");
        let scenario = match &target.scenario {
            None => all.first().cloned().ok_or_else(|| format!("{} has no scenario", self.name()))?,
            Some(name) => {
                let found = all.iter().find(|scenario| scenario.name == name).cloned();
                found.ok_or_else(|| match session.has_scenario(name) {
                    true => {
                        format!("--scenario: {} takes no part in '{name}'; it takes part in {}", self.name(), known())
                    }
                    false => {
                        format!("--scenario: unknown scenario '{name}'; {} takes part in {}", self.name(), known())
                    }
                })?
            }
        };
        let as_chosen =
            |scenario| Ok::<_, String>(target.narrowing.apply(scenario)?.without(&target.off(self.subject)?));
        Ok(Found { scenario: as_chosen(scenario)?, note, earlier: earlier.and_then(|it| as_chosen(it).ok()) })
    }

    pub(super) fn name(&self) -> &'static str {
        self.subject.name
    }

    /// All scenarios, as they are with these files.
    pub(super) fn scenarios_with(&self, files: &Files) -> Result<Vec<AnyScenario>, String> {
        Ok((self.scenarios)(files)?.all)
    }

    /// All scenarios, as they are without files.
    pub(super) fn scenarios(&self) -> Vec<AnyScenario> {
        self.scenarios_with(&Files::default()).unwrap_or_default()
    }

    /// Whether `explore` has settings of its own for this protocol, and with them the option `--pre-vote`.
    pub(super) fn has_settings_to_explore(&self) -> bool {
        self.explored_settings.is_some()
    }

    pub(super) fn explore(&self, session: &Session, args: &ExploreArgs) -> Outcome {
        let (name, (info, searched)) = (self.name(), self.searched);
        if self.subject.platform.has_kernel {
            return Err("--subject: `explore` does not apply to real servers; use `fuzz`".to_owned());
        }
        if self.shares_state {
            return Err(format!("--subject: `explore` does not apply to {name}, whose nodes share state; use `fuzz`"));
        }
        match (&self.explored_settings, &args.scenario) {
            (Some(_), Some(scenario)) => {
                return Err(format!(
                    "--scenario: `explore` has settings of its own for {name}, not those of '{scenario}'"
                ));
            }
            (None, _) if args.pre_vote => return Err(format!("--pre-vote: {name} has no settings for it")),
            _ => {}
        }
        let Found { scenario, .. } =
            self.find(session, &Target { scenario: args.scenario.clone(), ..Target::default() })?;
        let settings = match &self.explored_settings {
            Some(settings) => settings(args.pre_vote),
            None => scenario.plan(0).settings.for_wrapper(info),
        };
        explore::run(searched, args, session, settings, args.fuzz(&scenario)?)
    }
}

/// The scenario that the user has named.
pub(super) struct Found {
    pub(super) scenario: AnyScenario,
    /// A line about it, or nothing.
    pub(super) note: String,
    /// See [`Scenarios::with_earlier`].
    pub(super) earlier: Option<AnyScenario>,
}

impl<S: Subject> std::fmt::Debug for Protocol<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Protocol").field("name", &S::NAME).finish_non_exhaustive()
    }
}
