//! What the debugging tools of `sim-exec` need to step through the run of a seed or a tape.

use std::path::Path;
use std::sync::atomic::Ordering;

use super::args::Target;
use super::protocol::Files;
use super::tape_file::SeedOrTape;
use crate::analysis::run::{AnyWorld, Scenario, World};
use sim_engine::base::NodeId;
use sim_engine::base::watchdog::SHOWS_PROGRESS;
use sim_engine::simulator::subject::{Subject, SubjectInfo};

/// A recorded run before its first event.
#[derive(Clone, Debug)]
pub struct Unstarted(AnyWorld);

impl Unstarted {
    /// Prepares the run that `replay` would make with these arguments. `file` is the value of the subject's own option,
    /// such as a cluster file. `scenario` is called only if `seed_or_tape` is a seed.
    ///
    /// # Errors
    /// A one-line message, if an argument or a file is invalid.
    pub fn find<S: Subject + 'static>(
        seed_or_tape: &str,
        file: Option<&Path>,
        without: Vec<String>,
        scenario: &dyn Fn() -> Result<Scenario<S>, String>,
    ) -> Result<Self, String> {
        let subject = SubjectInfo::of::<S>();
        let off = Target { without, ..Target::default() }.off(subject)?;
        let world = match SeedOrTape::parse(seed_or_tape)? {
            SeedOrTape::Seed(seed) => scenario()?.erased().without(&off).world(seed),
            SeedOrTape::Tape(tape) if tape.subject != S::NAME => {
                return Err(format!("{seed_or_tape}: this is a tape of {}, not of real servers", tape.subject));
            }
            SeedOrTape::Tape(tape) => {
                let files = Files(file.iter().map(|file| (S::NAME, file.to_path_buf())).collect());
                tape.tape(subject, &files)?.without(&off).world()
            }
        };
        world.map(|world| Self(world.recorded_with_log_lines())).map_err(|problem| problem.to_string())
    }

    /// Returns a fresh copy of the run, ready to be stepped. `S` must be the subject that was given to
    /// [`find`](Self::find).
    #[must_use]
    pub fn world<S: Subject>(&self) -> World<S> {
        World::of(self.0.clone())
    }
}

/// The virtual time in ns of the next event, or of the end of the current phase.
#[must_use]
pub fn next_ns<S: Subject>(world: &World<S>) -> u64 {
    world.any.next_ns()
}

/// Like [`World::node`], with mutable access. Do not continue the run afterwards.
pub fn node_mut<S: Subject>(world: &mut World<S>, node: NodeId) -> Option<&mut S> {
    world.node(node)?;
    world.adapter.nodes[node.index()].as_deref_mut()
}

/// The number and the time in ns of the latest event that a recorded run has begun on this thread.
#[must_use]
pub fn current_event() -> (u64, u64) {
    crate::trace::current::EVENT.get()
}

/// Turns off the progress messages of slow runs, for the rest of this process.
pub fn hide_progress() {
    SHOWS_PROGRESS.store(false, Ordering::Relaxed);
}
