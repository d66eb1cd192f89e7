//! Kinds of commands. After the faults, a service must serve each of them.
//!
//! A subject can [declare](crate::Subject::command_kind) them. Otherwise only the `Debug` text tells commands apart.
//! Its first word is the kind. Later words find the variants inside a wrapper, such as `Audit` in `Request(Audit(7))`.

use super::ResponseKind;
use super::prober::MAX_DRAWS;
use crate::base::NodeId;
use crate::simulator::subject::{AnyAdapter, Command, RequestId};
use crate::simulator::world::Simulator;

/// The maximum number of draws for a *recalled* goal: one that was seen during the faults, and may be rare.
pub(super) const DRAWS_FOR_RECALLED: u32 = 4_096;
/// The maximum number of draws for a plain read or write. That is enough to find one key among tens of thousands.
const DRAWS_FOR_PLAIN: u32 = 1 << 22;

/// A kind of command that a service must carry out after the faults. It is also used to describe the kind of a probe.
#[derive(Clone, PartialEq, Debug)]
pub struct Goal {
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
    /// The maximum number of commands to draw in search of this kind.
    pub(super) max_draws: u32,
    /// One such command, for the report.
    pub(super) example: String,
}

impl Goal {
    /// The kind and the key of `command`.
    pub(super) fn of(adapter: &dyn AnyAdapter, command: &Command) -> Self {
        Self {
            name: Some(Self::name_of(adapter, command)),
            word: None,
            is_read: command.access.map(|access| access.is_read()),
            key: command.access.map(|access| access.key),
            may_be_refused: Self::is_opaque(adapter, command),
            max_draws: MAX_DRAWS,
            example: adapter.describe_command(command),
        }
    }

    /// A plain read or write, whatever the subject calls it.
    pub(super) fn plain(is_read: bool, key: Option<u64>) -> Self {
        Self {
            name: None,
            word: None,
            is_read: Some(is_read),
            key,
            may_be_refused: false,
            max_draws: DRAWS_FOR_PLAIN,
            example: String::new(),
        }
    }

    /// True if any plain read will do.
    pub(super) fn is_plain_read(&self) -> bool {
        self.name.is_none() && self.is_read == Some(true)
    }

    /// True if the simulator does not know what `command` does.
    pub fn is_opaque(adapter: &dyn AnyAdapter, command: &Command) -> bool {
        !command.is_plain() && !command.is_call(adapter)
    }

    /// The kind that the subject declares for `command`, or else the first word of its `Debug` text. Empty if that word
    /// is a number.
    pub fn name_of(adapter: &dyn AnyAdapter, command: &Command) -> String {
        if let Some(kind) = adapter.command_kind(command) {
            return kind.to_owned();
        }
        Some(adapter.command_name(command)).filter(|name| is_name(name)).unwrap_or_default()
    }

    /// This kind with another `key`, as a goal from the time of the faults.
    pub(super) fn recalled(self, key: Option<u64>) -> Self {
        Self { key, max_draws: DRAWS_FOR_RECALLED, ..self }
    }

    pub(super) fn with_word(self, word: Word) -> Self {
        Self { word: Some(word), example: String::new(), ..self }
    }

    /// True if `command`, which has this `name`, is of this kind, whatever its key.
    pub(super) fn has_kind_of(&self, name: &str, command: &Command) -> bool {
        self.name.as_ref().map_or(command.is_plain(), |own| own == name)
            && self.is_read == command.access.map(|access| access.is_read())
    }

    /// True if `response` counts as success. An answer without an outcome does only for an opaque command, which need
    /// not have one.
    pub(super) fn is_carried_out_by(&self, response: ResponseKind) -> bool {
        response == ResponseKind::Done || (response == ResponseKind::Unclear && self.may_be_refused)
    }

    /// True if a probe of the kind `other` is an instance of this goal.
    pub(super) fn is_met_by(&self, other: &Self) -> bool {
        let has_name = self.name == other.name || (self.name.is_none() && !other.may_be_refused);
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

impl Simulator {
    /// Draws commands until one has the kind and the key of `goal`. `None` if none comes up.
    pub(super) fn draw_like(&mut self, adapter: &mut dyn AnyAdapter, goal: &Goal, id: RequestId) -> Option<Command> {
        self.draw_probe(adapter, id, goal.max_draws, &|adapter, command| {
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
        let max_draws = drawn.as_ref().map_or(MAX_DRAWS, |(_, goal)| goal.max_draws);
        let command = drawn.map_or_else(|| self.draw_command(adapter, id), |(command, _)| command);
        let kind = Goal { max_draws, ..Goal::of(adapter, &command) };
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
        // Split at the quotes that are not escaped. The parts are then outside and inside a string in turn.
        let mut is_escaped = false;
        let parts = text.split(move |ch| {
            let was_escaped = is_escaped;
            is_escaped = ch == '\\' && !was_escaped;
            ch == '"' && !was_escaped
        });
        parts.zip([false, true].into_iter().cycle()).flat_map(|(part, is_quoted)| {
            let words = part.split(move |ch: char| !ch.is_alphanumeric() && ch != '_' && (is_quoted || ch != ':'));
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
    let is_hex = word.len() >= 4 && word.contains(char::is_numeric) && word.chars().all(|ch| ch.is_ascii_hexdigit());
    word.starts_with(char::is_alphabetic) && !is_hex
}
