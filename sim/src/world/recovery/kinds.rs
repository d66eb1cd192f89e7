//! Kinds of commands. After the faults, a service must serve each of them.
//!
//! A subject can [declare](crate::Subject::command_kind) them. Otherwise only the `Debug` text tells commands apart.
//! Its first word is the kind. Later words find the variants inside a wrapper, such as `Audit` in `Request(Audit(7))`.

use super::ResponseKind;
use super::prober::MAX_DRAWS;
use crate::base::NodeId;
use crate::linearizability::Verb;
use crate::subject::{AnyAdapter, Command, RequestId};
use crate::world::{Observer, Simulator};

/// How often a command is drawn for a goal from the time of the faults, which may be rare.
pub(super) const DRAWS_FOR_RECALLED: u32 = 4_096;
/// How often a command is drawn for a plain goal. That finds one key among tens of thousands.
const DRAWS_FOR_PLAIN: u32 = 1 << 22;

/// A kind of command.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Goal {
    /// `None` if any plain read or write will do.
    pub(super) name: Option<String>,
    /// A word that the command must have too. It is only a guess at a kind, so a refusal meets such a goal.
    pub(super) word: Option<Word>,
    /// `None` for a command without an `access`.
    is_read: Option<bool>,
    /// `None` if any key will do.
    pub(super) key: Option<u64>,
    /// True unless it is a plain read or write, or a call of a workload. A service may refuse other commands because of
    /// its state: a withdrawal from an empty account, for example.
    pub(super) may_be_refused: bool,
    /// How often a command is drawn to find one of this kind.
    pub(super) most_draws: u32,
    /// One such command, for the report.
    pub(super) example: String,
}

impl Goal {
    pub(super) fn of(adapter: &dyn AnyAdapter, command: &Command) -> Self {
        Self {
            name: Some(Self::name_of(adapter, command)),
            word: None,
            is_read: command.access.map(|access| access.is_read()),
            key: command.access.map(|access| access.key),
            may_be_refused: Self::is_opaque(adapter, command),
            most_draws: MAX_DRAWS,
            example: adapter.describe_command(command),
        }
    }

    /// A plain read or write, whatever the subject calls it.
    pub(super) fn plain(is_read: bool, key: Option<u64>) -> Self {
        let (name, word, example) = (None, None, String::new());
        Self { name, word, is_read: Some(is_read), key, may_be_refused: false, most_draws: DRAWS_FOR_PLAIN, example }
    }

    fn is_plain(command: &Command) -> bool {
        command.access.is_some_and(|access| matches!(access.verb, Verb::Get | Verb::Put(_)))
    }

    /// True if the simulator does not know what `command` does.
    pub(crate) fn is_opaque(adapter: &dyn AnyAdapter, command: &Command) -> bool {
        !Self::is_plain(command) && adapter.call(command).is_none()
    }

    pub(crate) fn name_of(adapter: &dyn AnyAdapter, command: &Command) -> String {
        if let Some(kind) = adapter.command_kind(command) {
            return kind.to_owned();
        }
        Some(adapter.command_name(command)).filter(|name| is_name(name)).unwrap_or_default()
    }

    /// This kind with another `key`, as a goal from the time of the faults.
    pub(super) fn recalled(self, key: Option<u64>) -> Self {
        Self { key, most_draws: DRAWS_FOR_RECALLED, ..self }
    }

    pub(super) fn with_word(self, word: Word) -> Self {
        Self { word: Some(word), example: String::new(), ..self }
    }

    /// True if `command`, which has this `name`, is of this kind, whatever its key.
    pub(super) fn has_kind_of(&self, name: &str, command: &Command) -> bool {
        self.name.as_ref().map_or(Self::is_plain(command), |own| own == name)
            && self.is_read == command.access.map(|access| access.is_read())
    }

    /// Only a plain read or write is known to have an outcome when it succeeds.
    pub(super) fn is_carried_out_by(&self, response: ResponseKind) -> bool {
        response == ResponseKind::Done || response == ResponseKind::Unclear && self.may_be_refused
    }

    pub(super) fn is_met_by(&self, other: &Self) -> bool {
        let has_name = self.name == other.name || self.name.is_none() && !other.may_be_refused;
        has_name
            && self.is_read == other.is_read
            && (self.key.is_none() || self.key == other.key)
            && self.word.as_ref().is_none_or(|word| word.is_in(&other.example))
    }
}

/// A probe that has had no response.
#[derive(Clone, Debug)]
pub(super) struct OpenProbe {
    pub(super) id: RequestId,
    pub(super) node: NodeId,
    pub(super) kind: Goal,
    pub(super) sent_ns: u64,
}

impl<O: Observer> Simulator<O> {
    /// Draws commands until one has the kind and the key of `goal`. `None` if none comes up.
    pub(super) fn draw_like(&mut self, adapter: &mut dyn AnyAdapter, goal: &Goal, id: RequestId) -> Option<Command> {
        self.draw_probe(adapter, id, goal.most_draws, &|adapter, command| {
            (goal.key.is_none() || goal.key == command.access.map(|access| access.key))
                && goal.has_kind_of(&Goal::name_of(adapter, command), command)
                && goal.word.as_ref().is_none_or(|word| word.is_in(&adapter.describe_command(command)))
        })
    }

    /// Sends `node` the command that was drawn for a goal, or any command if there is none.
    pub(super) fn send_like(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        id: RequestId,
        node: NodeId,
        drawn: Option<(Command, &Goal)>,
    ) -> OpenProbe {
        let most_draws = drawn.as_ref().map_or(MAX_DRAWS, |(_, goal)| goal.most_draws);
        let command = drawn.map_or_else(|| self.draw_command(adapter, id), |(command, _)| command);
        let kind = Goal { most_draws, ..Goal::of(adapter, &command) };
        self.send_probe(adapter, (id, command), node, 0);
        OpenProbe { id, node, kind, sent_ns: self.cluster.now_ns }
    }
}

/// A word in the `Debug` text of a command.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Word {
    /// True for a word in a string. It may name an operation, but is often data.
    pub(super) is_quoted: bool,
    pub(super) text: String,
}

impl Word {
    /// The words of `text` in order, each with whether it is quoted. Numbers, ids and names of fields are left out.
    pub(super) fn all_in(text: &str) -> impl Iterator<Item = (bool, &str)> {
        let mut is_escaped = false;
        let parts = text.split(move |one| {
            let was_escaped = is_escaped;
            is_escaped = one == '\\' && !was_escaped;
            one == '"' && !was_escaped
        });
        parts.zip([false, true].into_iter().cycle()).flat_map(|(part, is_quoted)| {
            let words = part.split(move |one: char| !one.is_alphanumeric() && one != '_' && (is_quoted || one != ':'));
            let is_data = move |word: &str| word.ends_with(':') || is_quoted && word.contains(char::is_numeric);
            words.filter(move |word| is_name(word) && !is_data(word)).map(move |word| (is_quoted, word))
        })
    }

    pub(super) fn is_in(&self, text: &str) -> bool {
        Self::all_in(text).any(|word| word == (self.is_quoted, &self.text))
    }
}

/// False for a number, also for a hexadecimal one such as a part of a UUID.
fn is_name(word: &str) -> bool {
    let is_hex = word.len() >= 4 && word.contains(char::is_numeric) && word.chars().all(|one| one.is_ascii_hexdigit());
    word.starts_with(char::is_alphabetic) && !is_hex
}
