//! Tapes: a run as data, short enough to read and to edit by hand.
//!
//! A plan and a seed also describe a whole run. But if the code that draws from the seed changes, the same seed gives
//! another run. A tape lists what happens: when each node notices a deadline, which messages arrive and when, and what
//! clients ask for. Each of these is a [`Decision`] with a name of its own, so adding or removing one leaves all others
//! as they are.

mod remembered;
mod unknown_keys;
pub(crate) mod variations;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

pub(crate) use self::remembered::{Origin, RememberedTape, Seed, StoredRun};
pub(crate) use self::unknown_keys::{distance, nearest};
pub use self::variations::Variations;
pub(crate) use self::variations::{Evidence, MAX_REPEATS, MAX_VARIATIONS, TestPlan};
use crate::support::{check_depth, path_of, without_mark};
use sim_engine::base::{Choices, MAX_HOSTS, NodeId, label_of, node_names, one_line, parse_seed, static_name};
pub use sim_engine::model::plan::decisions::{Decision, Decisions, Jitter, Message, Otherwise, Request};
use sim_engine::model::plan::{ClientModel, LONGEST_NS, Plan, PlanError};
use sim_engine::simulator::checkers::to_switch_off;
use sim_engine::simulator::subject::{AnyPlan, AnySettings, Setup, Subject, SubjectInfo, TapePaths};
use sim_engine::simulator::world::nodes::machines::try_start;
use sim_engine::stored::plans::{StoredPlan, count_roles};

/// The format of the tapes that this version writes. It reads all earlier ones too.
pub const VERSION: u32 = 6;

/// Grows when a release corrects the models of sockets, files or system calls, so that a tape may give another run.
const OS_MODEL: u32 = 2;

/// The value of [`Tape::expects`] for a run that does not fail.
pub const CLEAN: &str = "clean";

/// The size of the largest tape that is read: about a million decisions.
pub(crate) const MAX_BYTES: usize = 64 << 20;

/// The largest number of requests that a tape may count, for all clients together. A run draws each of them, also those
/// that the tape leaves out.
const MAX_REQUESTS: u64 = 5_000_000;

/// A run as data.
#[derive(Clone, PartialEq, Debug)]
pub struct Tape<Settings> {
    /// The name of the scenario that the run comes from.
    pub scenario: String,
    /// The seed for all random choices that `decisions` leaves open.
    pub seed: u64,
    /// The expected result of the run: the signature of a failure, or [`CLEAN`].
    pub expects: String,
    /// The plan of the run.
    pub plan: Plan<Settings>,
    /// The recorded choices, such as which messages arrive and when. They override the seed.
    pub decisions: Decisions,
}

/// A tape for any subject. Its settings say for which.
pub(crate) type AnyTape = Tape<AnySettings>;

/// The JSON form of a tape. `P` and `T` are the types of its plan and of that of its test.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Written<P, T> {
    version: u32,
    /// The [`OS_MODEL`] that the tape was made with. `None` if its subject uses no such model, and in early tapes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    os_model: Option<u32>,
    /// `None` if its subject draws its own commands, and in the tapes that had only [`ClientModel::Early`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    client_model: Option<ClientModel>,
    subject: String,
    scenario: String,
    seed: String,
    expects: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    origin: Option<Origin>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    variations: Option<Variations>,
    #[serde(skip_serializing_if = "Option::is_none")]
    test: Option<TestPlan<T>>,
    otherwise: Otherwise,
    #[serde(default)]
    jitter: Option<Jitter>,
    /// The checkers that were switched off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    without: Vec<String>,
    decisions: InOrder,
    plan: P,
    /// In a remembered failure: the tape of the run before shrinking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    original: Option<Box<RawValue>>,
}

/// A tape as it is read, in any format.
type Stored<Settings> = Written<StoredPlan<Settings>, StoredPlan<Option<()>>>;

/// The same with today's plans.
type Current<Settings> = Written<Plan<Settings>, Plan<Option<()>>>;

impl<'a> Current<RawSettings<'a>> {
    fn parse(json: &'a str) -> Result<Self, TapeError> {
        let stored: Stored<RawSettings<'a>> = parse(json)?;
        let roles = stored.plan.settings.0.map_or(0, |settings| count_roles(&stored.subject, settings.get()));
        let plan = stored.plan.into_plan(roles).map_err(|problem| TapeError::of_plan(&problem))?;
        let test = stored.test.map(|TestPlan { repeats, plan }| {
            let plan = plan.map(|plan| plan.into_plan(roles)).transpose();
            plan.map(|plan| TestPlan { repeats, plan }).map_err(|problem| TapeError(format!("test: {problem}")))
        });
        Ok(Written {
            version: stored.version,
            os_model: stored.os_model,
            client_model: stored.client_model,
            subject: stored.subject,
            scenario: stored.scenario,
            seed: stored.seed,
            expects: stored.expects,
            origin: stored.origin,
            variations: stored.variations,
            test: test.transpose()?,
            otherwise: stored.otherwise,
            jitter: stored.jitter,
            without: stored.without,
            decisions: stored.decisions,
            plan,
            original: stored.original,
        })
    }

    fn seed(&self) -> Result<u64, TapeError> {
        parse_seed(&self.seed).map_err(|problem| TapeError(format!("seed: {problem}")))
    }
}

/// The names and values of the decisions, in the order in which they are written.
struct InOrder(Vec<(String, u64)>);

impl Serialize for InOrder {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(key, value)| (key, value)))
    }
}

impl<'de> Deserialize<'de> for InOrder {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Visitor;
        impl<'de> serde::de::Visitor<'de> for Visitor {
            type Value = InOrder;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map from decisions to numbers")
            }

            fn visit_map<A: serde::de::MapAccess<'de>>(self, mut map: A) -> Result<InOrder, A::Error> {
                let mut decisions = Vec::new();
                while let Some(name) = map.next_key::<String>()? {
                    let is_node = name.split_whitespace().next() == Some("target");
                    let value = if is_node {
                        target(&map.next_value()?).map_err(serde::de::Error::custom)?
                    } else {
                        map.next_value()?
                    };
                    decisions.push((name, value));
                }
                Ok(InOrder(decisions))
            }
        }
        deserializer.deserialize_map(Visitor)
    }
}

/// The value of the decision `target`: a node by its name, or by its number from 1.
fn target(value: &serde_json::Value) -> Result<u64, String> {
    match value.as_str() {
        Some(name) => node_names::index_of(name, MAX_HOSTS).map(|index| u64::from(index) + 1),
        None => value.as_u64().ok_or_else(|| format!("{value} is neither the name nor the number of a node")),
    }
}

/// The fields that tapes of all versions have.
#[derive(Deserialize)]
struct Head {
    version: u32,
    subject: String,
}

/// The header of a tape, which can be read without knowing the subject's type.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Label {
    /// The name of the subject.
    pub subject: String,
}

/// Why a text cannot be read as a tape. One line with the field and what is wrong with it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TapeError(String);

impl TapeError {
    pub(crate) fn of_plan(problem: &PlanError) -> Self {
        Self(problem.to_string())
    }
}

impl fmt::Display for TapeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "tape: {}", self.0)
    }
}

impl std::error::Error for TapeError {}

/// Reads only the header of the tape `json`, to find out which subject it is for.
///
/// # Errors
/// If the text is not a tape, is larger than 64 MiB, or has a format version that this program cannot read.
pub fn label(json: &str) -> Result<Label, TapeError> {
    if json.len() > MAX_BYTES {
        return Err(TapeError(format!("it has {} bytes; the limit is {} MiB", json.len(), MAX_BYTES >> 20)));
    }
    let Head { version, subject } = parse(json)?;
    if !(1..=VERSION).contains(&version) {
        return Err(TapeError(format!("version: it is {version}, but this program reads only 1 to {VERSION}")));
    }
    Ok(Label { subject })
}

impl<Settings> Tape<Settings> {
    /// The same run, with these [checkers and stages](crate::Scenario::without) switched off. Its faults stay.
    #[must_use]
    pub fn without(mut self, checkers: &[&str]) -> Self {
        self.plan.without.extend(checkers.iter().map(|checker| static_name(checker)));
        self
    }

    /// The scenario and what the run opts out of, as on the command line: `swarm --without one_vote`.
    pub(crate) fn label(&self) -> String {
        label_of(&self.scenario, &self.plan.without)
    }

    /// Reads a tape for the subject `S`.
    ///
    /// # Errors
    /// If the text is not a tape, has an unsupported format version, is for another subject, has an unknown key or an
    /// invalid value, or is larger than 64 MiB.
    pub fn read<S: Subject<Settings = Settings>>(json: &str) -> Result<Self, TapeError>
    where
        Settings: for<'a> Deserialize<'a>,
    {
        AnyTape::from_json(SubjectInfo::of::<S>(), json).map(|tape| tape.typed::<S>())
    }

    /// The tape as JSON, which people can edit and [`read`](Self::read) accepts.
    #[must_use]
    pub fn write<S: Subject<Settings = Settings>>(&self) -> String
    where
        Settings: Clone + Serialize,
    {
        AnyTape::of::<S>(self).to_json()
    }

    /// A copy of the tape with another plan.
    fn with_plan<T>(&self, plan: Plan<T>) -> Tape<T> {
        let (scenario, expects) = (self.scenario.clone(), self.expects.clone());
        Tape { scenario, seed: self.seed, expects, plan, decisions: self.decisions.clone() }
    }
}

impl AnyTape {
    pub(crate) fn of<S: Subject>(tape: &Tape<S::Settings>) -> Self {
        tape.with_plan(AnyPlan::of::<S>(&tape.plan)).strict_as_expected()
    }

    /// The same tape, whose expected failure is no advice, neither in its run nor in any that is made from its plan.
    fn strict_as_expected(mut self) -> Self {
        if self.expects_failure() {
            Arc::make_mut(&mut self.plan.settings.subject).expected = Some(static_name(&self.expects));
        }
        self
    }

    /// The same tape with the subject's own type of settings.
    pub(crate) fn typed<S: Subject>(&self) -> Tape<S::Settings> {
        self.with_plan(self.plan.typed())
    }

    pub(crate) fn subject(&self) -> &SubjectInfo {
        self.plan.subject()
    }

    pub(crate) fn expects_failure(&self) -> bool {
        !self.expects.is_empty() && self.expects != CLEAN
    }

    /// See [`Tape::read`].
    pub(crate) fn from_json(subject: &SubjectInfo, json: &str) -> Result<Self, TapeError> {
        Self::from_json_at(subject, json, TapePaths::default())
    }

    /// The same for a tape whose place is known.
    pub(crate) fn from_json_at(subject: &SubjectInfo, json: &str, paths: TapePaths<'_>) -> Result<Self, TapeError> {
        let label = label(json)?;
        if label.subject != subject.name {
            return Err(TapeError(format!("subject: it is for '{}', and not for '{}'", label.subject, subject.name)));
        }
        let written = Current::parse(json)?;
        written.evidence()?;
        let mut settings = read_settings(subject, without_mark(json), written.plan.settings.0)?;
        settings.locate(paths).map_err(|problem| TapeError(one_line(&problem)))?;
        let tape = Self::of_written(subject, subject.message_kinds, written, settings)?;
        let Self { plan: Plan { nodes, members, ref settings, date_s, .. }, seed, .. } = tape;
        let jitter = Choices::new(seed).jitter(NodeId(0), 0, None);
        let setup = Setup { node: NodeId(0), nodes, members, now_ns: 0, settings: &(), jitter };
        // Otherwise a node that cannot start would be reported as a crash of the protocol, although the tape is wrong.
        if let Err(problem) = try_start(settings, setup, seed, date_s) {
            return Err(TapeError(format!("plan.settings: no node starts with them: {}", problem.replace('\n', " "))));
        }
        Ok(tape.strict_as_expected())
    }

    fn of_written(
        subject: &SubjectInfo,
        message_kinds: &[&str],
        written: Current<RawSettings<'_>>,
        settings: AnySettings,
    ) -> Result<Self, TapeError> {
        let wrong = |text| Err(TapeError(text));
        let seed = written.seed()?;
        written.plan.validate().map_err(|problem| TapeError::of_plan(&problem))?;
        let is_scripted = written.otherwise == Otherwise::Nothing && written.plan.recovery.is_none();
        // Tapes of early releases have no such field.
        let jitter = written.jitter.unwrap_or(if is_scripted { Jitter::Least } else { Jitter::Seed });
        if jitter == Jitter::Least && written.plan.recovery.is_some() {
            return wrong("jitter: \"least\" is for runs without a recovery phase, but the plan has one".to_owned());
        }
        let mut values = BTreeMap::new();
        for (text, value) in written.decisions.0 {
            let decision = Decision::parse(&text, message_kinds).and_then(|decision| {
                decision.check(value, written.plan.nodes, LONGEST_NS)?;
                Ok(decision)
            });
            match decision {
                Ok(decision) if values.insert(decision, value).is_some() => {
                    return wrong(format!("decisions: \"{text}\": it is there twice"));
                }
                Ok(_) => {}
                Err(problem) => return wrong(format!("decisions: \"{text}\": {problem}")),
            }
        }
        let requests = count_requests(&values);
        if requests > MAX_REQUESTS {
            return wrong(format!("decisions: the clients count {requests} requests; the limit is {MAX_REQUESTS}"));
        }
        let without = to_switch_off(subject, &Vec::from_iter(written.without.iter().map(String::as_str)));
        let without = without.map_err(|problem| TapeError::of_plan(&problem))?;
        let unnamed = if has_built_in_clients(&settings.subject) { ClientModel::Early } else { ClientModel::default() };
        let client_model = written.client_model.unwrap_or(unnamed);
        Ok(Self {
            scenario: written.scenario,
            seed,
            expects: written.expects,
            plan: Plan { without, client_model, ..written.plan.with_settings(settings) },
            decisions: Decisions { otherwise: written.otherwise, jitter, values },
        })
    }

    /// See [`Tape::write`].
    pub(crate) fn to_json(&self) -> String {
        self.to_json_with(None)
    }

    /// The same with the counts of its variations.
    pub(crate) fn to_json_with(&self, evidence: Option<&Evidence>) -> String {
        self.text(None, None, evidence)
    }

    fn text(&self, origin: Option<Origin>, original: Option<String>, evidence: Option<&Evidence>) -> String {
        // This cannot fail: a plan is plain data, and its maps have text as keys.
        let written = self.written(origin, original, evidence);
        written.and_then(|written| serde_json::to_string_pretty(&written)).unwrap_or_default() + "\n"
    }

    fn written(
        &self,
        origin: Option<Origin>,
        original: Option<String>,
        evidence: Option<&Evidence>,
    ) -> serde_json::Result<Current<Box<RawValue>>> {
        let (subject, decisions) = (self.subject(), self.decisions.values.iter());
        let (variations, test) = (evidence.map(|it| it.counts), evidence.and_then(|it| it.test.clone()));
        Ok(Written {
            version: VERSION,
            os_model: os_model_of(subject),
            client_model: has_built_in_clients(subject).then_some(self.plan.client_model),
            subject: subject.name.to_owned(),
            scenario: self.scenario.clone(),
            without: self.plan.without.iter().map(|name| (*name).to_owned()).collect(),
            seed: format!("{:#x}", self.seed),
            expects: self.expects.clone(),
            origin,
            variations,
            test,
            otherwise: self.decisions.otherwise,
            jitter: Some(self.decisions.jitter),
            decisions: InOrder(
                decisions.map(|(decision, value)| (decision.in_words(subject.message_kinds), *value)).collect(),
            ),
            plan: self.plan.with_json_settings("    ")?,
            original: original.map(RawValue::from_string).transpose()?,
        })
    }
}

/// True if the [`ClientModel`] matters for the runs of `subject`.
fn has_built_in_clients(subject: &SubjectInfo) -> bool {
    subject.workload.is_some() || subject.platform.has_kernel
}

fn os_model_of(subject: &SubjectInfo) -> Option<u32> {
    (subject.uses_tcp || subject.has_files || subject.platform.has_kernel).then_some(OS_MODEL)
}

/// Why the tape `json` may give another run than its author meant: it has other models, settings that the subject
/// ignores, or faults on nodes that do not exist. Earlier versions may have played such a tape, so it is no error.
pub(crate) fn warnings(subject: &SubjectInfo, json: &str) -> Vec<String> {
    let Ok(written) = parse::<Stored<RawSettings<'_>>>(json) else { return Vec::new() };
    let model = os_model_of(subject).filter(|model| written.os_model != Some(*model)).map(|model| {
        format!(
            "the tape was made by a version with other models of sockets and files, so its run may differ here. If it \
             still tests what it should, add \"os_model\": {model} below its \"version\". Otherwise make a new tape"
        )
    });
    let unknown = written.plan.settings.0.iter().flat_map(|json| unknown_keys::in_settings(subject, json.get(), None));
    let unknown = unknown.map(|key| format!("tape: {}. It is ignored", key.describe()));
    let absent = written.plan.absent_nodes().into_iter().map(|line| format!("tape: {line}"));
    model.into_iter().chain(unknown).chain(absent).collect()
}

/// The sum of the highest request numbers of all clients.
fn count_requests(values: &BTreeMap<Decision, u64>) -> u64 {
    let (mut count, mut client) = (0, None);
    for decision in values.keys().rev() {
        if let Decision::Asks(request) = decision
            && client.replace(request.client) != Some(request.client)
        {
            count += u64::from(request.number) + 1;
        }
    }
    count
}

fn parse<'a, T: Deserialize<'a>>(json: &'a str) -> Result<T, TapeError> {
    let json = without_mark(json);
    check_depth(json).map_err(TapeError)?;
    serde_json::from_str(json).map_err(|error| json_error(&error, json))
}

/// The text of a tape's settings. `None` if the field is missing.
struct RawSettings<'a>(Option<&'a RawValue>);

impl<'a> Deserialize<'a> for RawSettings<'a> {
    fn deserialize<D: serde::Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        // The syntax of the whole tape was checked before, so only a missing field fails here.
        Ok(Self(Deserialize::deserialize(deserializer).ok()))
    }
}

/// Reads `settings`, which is a part of `json`. Settings that can be `null` may be missing.
fn read_settings(subject: &SubjectInfo, json: &str, settings: Option<&RawValue>) -> Result<AnySettings, TapeError> {
    let Some(settings) = settings.map(RawValue::get) else {
        return subject.read_settings("null").map_err(|_| TapeError("plan: missing field `settings`".to_owned()));
    };
    // Blanks take the place of the text before the settings, so that an error names its line and column in the whole
    // tape.
    let before = json.bytes().take(settings.as_ptr().addr() - json.as_ptr().addr());
    let blanks: String = before.map(|byte| if byte == b'\n' { '\n' } else { ' ' }).collect();
    let read = subject.read_settings(&(blanks + settings));
    match unknown_keys::in_settings(subject, settings, read.as_ref().err()).iter().find(|key| key.is_misspelled) {
        Some(key) => Err(TapeError(one_line(&key.describe()))),
        None => read.map_err(|error| json_error(&error, json)),
    }
}

fn json_error(error: &serde_json::Error, json: &str) -> TapeError {
    let field = path_of(error, json);
    let colon = if field.is_empty() { "" } else { ": " };
    TapeError(one_line(&format!("{field}{colon}{}", unknown_keys::with_nearest(error.to_string()))))
}
