//! Where the log lines of a run go.

use std::cell::Cell;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use tracing_core::dispatcher::{self, DefaultGuard, Dispatch};
use tracing_core::subscriber::NoSubscriber;

use super::logger::{Need, Needed};
use super::overhearing::Overhearing;
use super::{IS_SINGLE, OutsideNodes, subscriber};

/// Where the log lines of a run go.
#[derive(Clone, Debug, Default)]
pub enum Route {
    /// For campaigns, shrinking and searches. Nothing is formatted.
    #[default]
    Nowhere,
    Timeline,
    /// To the user's logger and subscriber. The subscriber is that of the thread that asked for the run, which need not
    /// be the thread that executes it.
    Caller(Option<Arc<AssertUnwindSafe<Subscribers>>>),
}

/// The user's subscriber (`own`), and a wrapper around it that also reads Raft facts from each event (`hearing`).
#[derive(Debug)]
pub struct Subscribers {
    own: Dispatch,
    hearing: Dispatch,
}

thread_local! {
    /// True if the route that was opened last leads nowhere.
    static IS_MUTED: Cell<bool> = const { Cell::new(false) };
}

impl Route {
    /// The route of a run that is created now.
    pub(crate) fn of_new_run() -> Self {
        match IS_SINGLE.get() {
            true => Self::Caller(current().map(|own| {
                Arc::new(AssertUnwindSafe(Subscribers { hearing: Dispatch::new(Overhearing(own.clone())), own }))
            })),
            false => Self::Nowhere,
        }
    }

    /// Lines that are logged on this thread take this route, until the result is dropped.
    pub fn open(&self) -> Option<Open> {
        let is_muted = matches!(self, Self::Nowhere);
        if is_muted && IS_MUTED.get() {
            return None;
        }
        let (dispatch, need) = match self {
            // Once any default was set, `tracing` no longer passes its events on to `log`. So none is set without need.
            Self::Nowhere if current().is_none() => (None, Need::Silence),
            Self::Nowhere => (Some(subscriber::silent()), Need::Silence),
            Self::Timeline => (Some(subscriber::collecting()), Need::Collecting),
            Self::Caller(caller) => (caller.as_ref().map(|caller| &caller.own), Need::Usual),
        };
        let default = dispatch.map(dispatcher::set_default);
        Some(Open {
            was_muted: IS_MUTED.replace(is_muted),
            _logger: Needed::begin(need),
            _default: default,
            _outside: OutsideNodes::begin(),
        })
    }

    /// Called after [`open`](Self::open), for a run that reads Raft facts. Drop this result before that of `open`.
    pub(crate) fn open_for_facts(&self) -> Open {
        let default = match self {
            Self::Timeline => None,
            Self::Caller(Some(caller)) => Some(dispatcher::set_default(&caller.hearing)),
            Self::Nowhere | Self::Caller(None) => Some(dispatcher::set_default(subscriber::hearing())),
        };
        Open {
            was_muted: IS_MUTED.replace(false),
            _logger: Needed::begin(Need::Hearing),
            _default: default,
            _outside: OutsideNodes::begin(),
        }
    }
}

/// The subscriber of this thread, if it has one.
fn current() -> Option<Dispatch> {
    dispatcher::get_default(|dispatch| (!dispatch.is::<NoSubscriber>()).then(|| dispatch.clone()))
}

/// See [`Route::open`].
pub struct Open {
    was_muted: bool,
    _logger: Option<Needed>,
    _default: Option<DefaultGuard>,
    _outside: OutsideNodes,
}

impl Drop for Open {
    fn drop(&mut self) {
        IS_MUTED.set(self.was_muted);
    }
}
