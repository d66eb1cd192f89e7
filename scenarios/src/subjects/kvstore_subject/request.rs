//! A client's request: an operation of the store, or a Redis script.

use std::fmt;
use std::sync::Arc;

use kvstore_core::Operation;
use sim::linearizability::Access;
use sim::{Choice, RequestId};

use super::command::{Asked, Place, Wish, digest, name};
use super::mode::Commands;
use super::settings::ServerSettings;
use super::{drill, mixed, script};

/// A client's request to a [`KvstoreServer`](super::KvstoreServer).
#[derive(Clone)]
#[non_exhaustive]
pub enum ClientRequest {
    /// An operation of the store, or a read.
    Plain(Asked),
    /// Redis commands.
    Script {
        /// The client, and the number of its request.
        request: RequestId,
        /// The commands as text, such as `INCRBY a0 3; GET b0`.
        script: Arc<str>,
    },
}

impl ClientRequest {
    /// Draws the next request of a client.
    pub(super) fn draw(settings: &ServerSettings, request: RequestId, choice: &mut Choice) -> Self {
        let has_sessions = settings.cluster.sessions;
        let script = match settings.mode.commands {
            Commands::KeyValue => None,
            // The first requests open the client's session.
            Commands::Scripts if has_sessions && request.number <= 1 => None,
            Commands::Scripts => {
                let one_in = if has_sessions { 4 } else { 2 };
                (choice.below(one_in) == 0).then(|| script::draw(request, choice))
            }
            // These remove all keys. So the only other request reads a key that nobody writes.
            Commands::Drills | Commands::Mixed if choice.below(4) == 0 => {
                let wish = Wish::Operate { operation: Operation::View { key: name(0) }, place: Place::Outside };
                return Self::Plain(Asked { request, wish });
            }
            Commands::Drills => Some(script::draw_form(drill::draw(choice), choice)),
            Commands::Mixed => Some(script::draw_form(mixed::draw(choice), choice)),
        };
        match script {
            Some(script) => Self::Script { request, script: script.into() },
            None => Self::Plain(Asked::draw(&settings.cluster, request, choice)),
        }
    }

    /// A number that identifies the command in the run.
    pub(super) fn digest(&self) -> u64 {
        let (Self::Plain(Asked { request, .. }) | Self::Script { request, .. }) = self;
        digest(*request)
    }

    /// Whether the command takes effect once, however often the client sends it.
    pub(super) fn takes_effect_once(&self) -> bool {
        matches!(self, Self::Plain(asked) if asked.takes_effect_once())
    }

    /// The request as text for the subject's own models. `None` if they do not know it.
    pub(super) fn model_input(&self) -> Option<String> {
        match self {
            Self::Plain(asked) => asked.model_input(),
            Self::Script { script, .. } => Some(script.trim_start_matches(script::EVAL).to_owned()),
        }
    }

    /// The request in the terms of the linearizability checker. `None` if the checker does not know it.
    pub(super) fn access(&self) -> Option<Access> {
        match self {
            Self::Plain(asked) => asked.access(),
            Self::Script { .. } => None,
        }
    }
}

/// Both variants begin with the same name. The liveness check groups commands by it, and old tapes rely on that.
impl fmt::Debug for ClientRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Plain(asked) => asked.fmt(f),
            Self::Script { request, script } => {
                f.debug_struct("Asked").field("request", request).field("script", script).finish()
            }
        }
    }
}
