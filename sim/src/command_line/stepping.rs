//! What the debugging tools of `sim-exec` need to step through the run of a seed or a tape.

use std::path::Path;
use std::sync::atomic::Ordering;

use super::args::Target;
use super::protocol::Files;
use super::tape_file::SeedOrTape;
use crate::analysis::run::{AnyWorld, Scenario, World};
use crate::base::NodeId;
use crate::base::watchdog::SHOWS_PROGRESS;
use crate::simulator::subject::{Subject, SubjectInfo};

/// A recorded run before its first event.
#[derive(Clone, Debug)]
pub struct Unstarted(AnyWorld);

impl Unstarted {
    /// The run that `replay` makes with these arguments. `file` is the value of the subject's own option. `scenario` is
    /// called only for a seed.
    ///
    /// # Errors
    /// One line about a wrong argument or file.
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

    /// `S` must be the subject that [`find`](Self::find) had.
    #[must_use]
    pub fn world<S: Subject>(&self) -> World<S> {
        World::of(self.0.clone())
    }
}

/// When the next event happens, or the current phase ends.
#[must_use]
pub fn next_ns<S: Subject>(world: &World<S>) -> u64 {
    world.any.next_ns()
}

/// Like [`World::node`]. The run must not go on afterwards.
pub fn node_mut<S: Subject>(world: &mut World<S>, node: NodeId) -> Option<&mut S> {
    world.node(node)?;
    world.adapter.nodes[node.index()].as_deref_mut()
}

/// The number and the time in ns of the event that the recorded run of this thread has begun last.
#[must_use]
pub fn current_event() -> (u64, u64) {
    crate::simulator::trace::current::EVENT.get()
}

/// From now on, the slow runs of this process do not say how far they are.
pub fn hide_progress() {
    SHOWS_PROGRESS.store(false, Ordering::Relaxed);
}
