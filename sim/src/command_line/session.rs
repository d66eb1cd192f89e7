//! What all commands of one process share.

use super::again::{option, path_argument};
use super::args::Target;
use super::engine::EngineArgs;
use super::protocol::Files;
use sim_engine::base::Environment;
use sim_engine::simulator::subject::SubjectInfo;

/// The name of a scenario whose runs a newcomer can follow.
pub(super) const INTRO: &str = "intro";

/// The program as the user has started it.
#[derive(Debug)]
pub(super) struct Session {
    /// The name and the version, for the titles of reports.
    pub(super) title: String,
    /// The version, for JSON documents.
    pub(super) version: &'static str,
    /// The command that starts the program again: `cargo run --release --`, or its path.
    pub(super) command: String,
    pub(super) environment: Environment,
    /// The files that were named with options of the program.
    pub(super) files: Files,
    /// The subject, if the user must name it to get the same one again.
    pub(super) named_subject: Option<&'static str>,
    /// The options by which this program chooses a protocol or a scenario, such as `--subject`.
    pub(super) selectors: Vec<String>,
    /// The scenario that is taken if the user names none.
    pub(super) default_scenario: &'static str,
    /// Whether the protocol has the scenario [`INTRO`].
    pub(super) has_intro: bool,
    /// The number of seeds that `fuzz` runs if the user names none.
    pub(super) default_count: u64,
    /// The names of all scenarios of all protocols.
    pub(super) scenarios: Vec<&'static str>,
}

impl Session {
    /// Whether any protocol has a scenario of this name.
    pub(super) fn has_scenario(&self, name: &str) -> bool {
        self.scenarios.contains(&name)
    }

    /// The options that choose the same runs again. Empty, or with a space at the front.
    pub(super) fn options(&self, target: &Target, engine: &EngineArgs) -> String {
        let mut options = String::new();
        if let Some(subject) = self.named_subject {
            options += &option("subject", subject);
        }
        if let Some(scenario) = target.scenario.as_deref().filter(|name| *name != self.default_scenario) {
            options += &option("scenario", scenario);
        }
        for (name, path) in &self.files.0 {
            options += &option(name, &path.to_string_lossy());
        }
        for checker in &target.without {
            options += &format!(" --without {checker}");
        }
        options + &target.narrowing.options() + &engine.options()
    }

    /// The option that says where the programs of a tape of `subject` are. Empty, or with a space at the front.
    pub(super) fn option_of(&self, subject: &SubjectInfo) -> String {
        self.files.get(subject.name).map_or(String::new(), |file| option(subject.name, &file.to_string_lossy()))
    }

    /// The command that replays a seed. `options` are those of [`options`](Self::options).
    pub(super) fn replay(&self, seed: u64, options: &str) -> String {
        format!("{} replay {seed:#x}{options}", self.command)
    }

    /// The command that shows one run of a campaign. The campaign without `options` is the first that users see.
    pub(super) fn first_replay(&self, seed: u64, options: &str) -> String {
        match self.has_intro && options.is_empty() {
            true => self.replay(0, &option("scenario", INTRO)),
            false => self.replay(seed, options),
        }
    }

    /// The command that checks whether the bug of the tape in this file is gone.
    pub(super) fn regress(&self, file: &str) -> String {
        format!("{} regress {}", self.command, path_argument(file))
    }

    /// The command that replays the tape in this file.
    pub(super) fn replay_tape(&self, file: &str) -> String {
        format!("{} replay --tape {}", self.command, path_argument(file))
    }
}

/// The default number of threads: one per processor.
pub(super) fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}
