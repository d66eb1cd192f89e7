//! Stories: scripts that say what happens to a Raft, step by step. `docs/stories.md` is the guide.
//!
//! ```
//! use sim::raft::{Connected, Role};
//! use sim::story::Story;
//!
//! fn a_leader_is_deposed<MyRaft: Connected<Settings: Default>>() {
//!     Story::of::<MyRaft>().play(|s| {
//!         s.elect("n1", "n2");
//!         s.elect("n2", "n3");
//!         s.catch_up("n2", "n1");
//!         assert_eq!(s.role("n1"), Role::Follower);
//!     });
//! }
//! ```
//!
//! A story runs in the simulator, so all checkers apply. [`check_classics`] plays the well-known ones.
//!
//! # Limits
//!
//! - All requests of a story use one key. A story cannot tear a write, pause a server or set a clock. Clocks do not
//!   drift, even after `try_seeds`.
//! - A step withholds the timer ticks of the servers that it does not name. If your servers make up for missed ticks,
//!   one may start an election as soon as the cluster runs freely. For such a Raft, begin with `settle()` instead of
//!   `elect`.
//! - A leader that counts its lease in ticks may serve a stale read, because its ticks were withheld.
//! - Stories reorder messages, so they do not fit a Raft that needs its messages to arrive in order.

mod attempts;
mod classics;
mod goals;
mod messages;
mod playing;
mod reading;
mod running;
mod script;
mod seeds;
mod steps;
mod transcript;

use std::panic::Location;

pub use self::classics::{Verdict, check_classics};
pub use self::messages::Messages;
pub use self::reading::Answer;
pub use self::script::{Request, Script};
pub use self::transcript::Transcript;
use crate::interfaces::raft::{Connected, Rules};
use crate::nemesis::Nemesis;
use sim_engine::simulator::subject::{AnySettings, Subject};

/// The cluster on which scripts are played: three servers, unless you ask for [others](Self::servers).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Story {
    settings: AnySettings,
    rules: Rules,
    servers: u8,
    /// `None` if all servers vote.
    voters: Option<u8>,
    has_small_knobs: bool,
    without: Vec<String>,
    nemesis: Nemesis,
}

impl Story {
    /// A story for a Raft that implements the [small interface](crate::raft), with its default settings.
    #[must_use]
    pub fn of<S: Connected<Settings: Default>>() -> Self {
        Self::new::<S>(S::Settings::default(), S::RULES)
    }

    /// A story for any [`Subject`] that [exposes](Subject::observe) the state of a Raft. `rules` must describe the
    /// election timeouts and the features that it has with these `settings`.
    #[must_use]
    pub fn new<S: Subject>(settings: S::Settings, rules: Rules) -> Self {
        Self::with(AnySettings::of::<S>(settings), rules)
    }

    fn with(settings: AnySettings, rules: Rules) -> Self {
        let nemesis = Nemesis::raft();
        Self { settings, rules, servers: 3, voters: None, has_small_knobs: false, without: Vec::new(), nemesis }
    }

    /// Sets the number of servers, from one to seven. Their names are `n1`, `n2` and so on.
    #[must_use]
    pub fn servers(self, servers: u8) -> Self {
        Self { servers, ..self }
    }

    /// Only the first `voters` servers are members at the start. The others wait to be
    /// [added](Script::change_members).
    #[must_use]
    pub fn voters(self, voters: u8) -> Self {
        Self { voters: Some(voters), ..self }
    }

    /// All [knobs](crate::knob) have their small values, so that a few entries fill a batch or a snapshot.
    #[must_use]
    pub fn small_knobs(self) -> Self {
        Self { has_small_knobs: true, ..self }
    }

    /// Opts out of these `names`, as [`Scenario::without`](crate::Scenario::without) describes. `small_clusters` and
    /// `retry` also skip the built-in stories that need them.
    #[must_use]
    pub fn without(mut self, names: &[&str]) -> Self {
        self.without.extend(names.iter().map(|name| (*name).to_owned()));
        self
    }

    /// Sets the random faults of the runs that [`Script::try_seeds`] starts. The default is [`Nemesis::raft`].
    #[must_use]
    pub fn faults(self, nemesis: Nemesis) -> Self {
        Self { nemesis, ..self }
    }

    /// Plays `script`. It is called once, and once more for each seed that it [tries](Script::try_seeds).
    ///
    /// # Panics
    /// If a step cannot happen, an assertion of the script is false, or a checker fails. The text names the line.
    #[track_caller]
    pub fn play(&self, script: impl Fn(&mut Script<'_>) + Sync) -> Transcript {
        match self.play_in_test(Location::caller(), &script) {
            Ok(transcript) => transcript,
            Err(text) => panic!("{text}"),
        }
    }
}
