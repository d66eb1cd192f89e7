//! A remembered failure as a file: the tape of a short run, where that comes from, and the run before shrinking.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::Value;

use super::{AnyTape, Current, Decision, Evidence, TapeError, label, read_settings};
use crate::support::without_mark;
use sim_engine::base::parse_seed;
use sim_engine::simulator::subject::{AnySettings, SubjectInfo};

/// The run of a test that has failed. The tape may be shrunk from it, or from the run of one of the next seeds.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Origin {
    pub(crate) seed: Seed,
    /// True for one of the test's further runs under random priorities.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) under_pct: bool,
    /// The first seed of each other failure that the test has found at the same time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) other_seeds: Vec<Seed>,
    /// The subject's types of messages at that time, so that the tape outlasts a new name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) message_kinds: Vec<String>,
    /// The settings of that run. Only in tapes of format 4, which lack the run itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) settings: Option<Value>,
}

/// It is written as text, such as `"0x2a"`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Seed(pub(crate) u64);

impl Serialize for Seed {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&format!("{:#x}", self.0))
    }
}

impl<'de> Deserialize<'de> for Seed {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        parse_seed(&String::deserialize(deserializer)?).map(Self).map_err(de::Error::custom)
    }
}

/// The content of such a file. Its runs become tapes once a test has given them its settings.
pub(crate) struct RememberedTape {
    pub(crate) subject: String,
    pub(crate) scenario: String,
    pub(crate) origin: Origin,
    pub(crate) evidence: Option<Evidence>,
    pub(crate) run: StoredRun,
    /// `None` if `run` is not shrunk, and in tapes of format 4.
    pub(crate) original: Option<StoredRun>,
}

/// The text of a valid tape, of any subject.
pub(crate) struct StoredRun {
    json: String,
    pub(crate) settings: Value,
}

impl RememberedTape {
    /// A tape without an origin, such as one of the command line, is its own.
    pub(crate) fn read(json: &str) -> Result<Self, TapeError> {
        let run = StoredRun::read(json)?;
        let written = Current::parse(json)?;
        let (evidence, seed) = (written.evidence()?, Seed(written.seed()?));
        let original = written.original.map(|original| StoredRun::read(original.get())).transpose();
        Ok(Self {
            subject: written.subject,
            scenario: written.scenario,
            origin: written.origin.unwrap_or(Origin { seed, ..Origin::default() }),
            evidence,
            run,
            original: original.map_err(|TapeError(problem)| TapeError(format!("original: {problem}")))?,
        })
    }

    /// The settings that the test had drawn. Shrinking may have simplified those of the short run.
    pub(crate) fn drawn_settings(&self) -> &Value {
        self.origin.settings.as_ref().unwrap_or(&self.original.as_ref().unwrap_or(&self.run).settings)
    }

    pub(crate) fn is_shrunk(&self) -> bool {
        self.original.is_some() || self.evidence.is_some()
    }
}

impl StoredRun {
    fn read(json: &str) -> Result<Self, TapeError> {
        label(json)?;
        let written = Current::parse(json)?;
        written.seed()?;
        written.plan.validate().map_err(|problem| TapeError::of_plan(&problem))?;
        let settings = written.plan.settings.0.map_or(Ok(Value::Null), |settings| settings.get().parse());
        let settings = settings.map_err(|error| TapeError(format!("plan.settings: {error}")))?;
        Ok(Self { json: json.to_owned(), settings })
    }

    /// Its own settings, if `subject` can read them.
    pub(crate) fn own_settings(&self, subject: &Arc<SubjectInfo>) -> Option<AnySettings> {
        let stored = Current::parse(&self.json).ok()?.plan.settings.0;
        let mut settings = read_settings(subject, without_mark(&self.json), stored).ok()?;
        settings.subject = Arc::clone(subject);
        Some(settings)
    }

    /// The run with these `settings`, and without opt-outs. `kinds` are the types of messages that it was made with, if
    /// they are known. The decisions on messages of a type that is gone are dropped.
    pub(crate) fn with(&self, settings: AnySettings, kinds: &[String]) -> Result<AnyTape, TapeError> {
        let (written, subject) = (Current::parse(&self.json)?, Arc::clone(&settings.subject));
        let (written, today) = (Current { without: Vec::new(), ..written }, subject.message_kinds);
        let mut tape = AnyTape::of_written(&subject, &as_named_then(today, kinds), written, settings)?;
        tape.decisions.values.retain(|decision, _| match decision {
            Decision::Latency(of) | Decision::Again(of) | Decision::Stale(of) | Decision::Loss(of) => {
                usize::from(of.kind) < today.len()
            }
            _ => true,
        });
        Ok(tape)
    }
}

/// The types of messages of `today` under their names of `then`, followed by those that are gone. A new name that has
/// the place of one that is gone is taken for the same type.
fn as_named_then<'a>(today: &[&'a str], then: &'a [String]) -> Vec<&'a str> {
    let is_gone = |name: &&str| !today.contains(name);
    let named = |(place, name): (usize, &&'a str)| {
        let is_new = then.iter().all(|earlier| earlier != name);
        then.get(place).map(String::as_str).filter(|earlier| is_new && is_gone(earlier)).unwrap_or(name)
    };
    today.iter().enumerate().map(named).chain(then.iter().map(String::as_str).filter(is_gone)).collect()
}

impl AnyTape {
    /// The text of a remembered failure. `original` is the run that this one is shrunk from.
    pub(crate) fn to_json_from(&self, origin: &Origin, original: Option<&Self>, evidence: Option<&Evidence>) -> String {
        // On one line, it has a third of the size, and a review shows only the short run.
        let on_one_line = |original: &Self| original.to_json().lines().map(str::trim_start).collect();
        self.text(Some(origin.clone()), original.map(on_one_line), evidence)
    }

    /// The text `json` of this tape, with other counts of its variations.
    #[cfg(feature = "command-line")]
    pub(crate) fn to_json_recounted(&self, json: &str, evidence: &Evidence) -> Result<String, TapeError> {
        let Current { origin, original, .. } = Current::parse(json)?;
        Ok(self.text(origin, original.map(|original| original.get().to_owned()), Some(evidence)))
    }
}

#[cfg(test)]
mod tests {
    use super::as_named_then;

    #[test]
    fn a_type_of_messages_is_found_by_its_name_or_else_by_its_place() {
        let then = ["Vote", "Append"].map(String::from);
        assert_eq!(as_named_then(&["Append", "Ping", "Vote"], &then), ["Append", "Ping", "Vote"]);
        assert_eq!(as_named_then(&["Ballot", "Append"], &then)[..2], ["Vote", "Append"]);
        assert_eq!(as_named_then(&["Append"], &then), ["Append", "Vote"]);
        assert_eq!(as_named_then(&["Append"], &[]), ["Append"]);
    }
}
