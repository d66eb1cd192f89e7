//! Finds out whether a tape passes by accident.
//!
//! A tape names exact times, and numbers its messages and writes. After a small change of the protocol it may miss its
//! bug, which is still there. So runs near the tape are tried too. They depend on the tape alone.

mod variation;

use self::variation::Variation;
use crate::base::{Failure, one_line};
use crate::checkers::all_of;
use crate::run::AnyWorld;
use crate::run::growth::counts_memory;
use crate::schedule::{Decision, PlanError};
use crate::tape::{AnyTape, CLEAN, distance, nearest};

/// The search ends early after so many events. It makes [`FEWEST_RUNS`] even so, unless they are very long or the
/// subject is slow.
const MOST_EVENTS: u64 = 300_000;
const FEWEST_RUNS: u64 = 50;
const MOST_EVENTS_OF_FEW: u64 = 1_000_000;
/// A signature that differs from the expected one in so many characters at most is taken for the one that was meant.
const MOST_TYPOS: usize = 3;

/// What is known of a tape whose own run is clean.
#[derive(Default)]
pub(crate) struct Doubts {
    /// The decisions of the tape that its run does not come to.
    pub(crate) unused: Vec<Decision>,
    pub(crate) nearby: Option<Nearby>,
    /// The signature of a nearby run that is almost the expected one.
    similar: Option<String>,
}

/// A run near a tape that fails as the tape expects.
pub(crate) struct Nearby {
    pub(crate) failure: Failure,
    variation: Variation,
}

impl Doubts {
    /// Runs `tape`, and the runs near it. `None` if the run of the tape itself fails.
    pub(crate) fn of(tape: &AnyTape) -> Result<Option<Self>, PlanError> {
        let world = tape.world()?.finished();
        world.within_limits()?;
        Ok(world.failure().is_none().then(|| {
            let mut similar = None;
            let nearby = search(tape, &mut similar);
            Self { unused: world.unused_decisions(), nearby, similar }
        }))
    }

    /// The warning for a tape that does not fit its protocol, in what it expects or in what it decides. `None` if it fits.
    pub(crate) fn misfit(&self, tape: &AnyTape) -> Option<String> {
        let warnings = self.misspelling(tape).into_iter().chain(self.unused_decisions(tape));
        let is_blind = tape.expects.starts_with("growth: the memory") && !counts_memory();
        let blind =
            "the tape expects memory to grow, but without `sim::CountingAllocator` only named sizes are measured";
        warnings.chain(is_blind.then(|| blind.to_owned())).reduce(|first, second| format!("{first}. Also, {second}"))
    }

    /// The warning for a value of `expects` that no run can have, or that a nearby run almost has.
    fn misspelling(&self, tape: &AnyTape) -> Option<String> {
        let (expects, checker) = (one_line(&tape.expects), tape.expects.split(':').next().unwrap_or_default());
        let head = format!("the tape expects \"{expects}\", so it may miss a bug that has moved");
        if let Some(similar) = self.similar.as_ref().filter(|_| self.nearby.is_none()) {
            return Some(format!("{head}. A nearby run fails with almost the same: \"{}\"", one_line(similar)));
        }
        let names = || all_of(tape.subject()).map(|about| about.name).chain(["crash", "replay", CLEAN]);
        if expects.is_empty() || expects == CLEAN || checker != expects && names().any(|name| name == checker) {
            return None;
        }
        Some(format!(
            "{head}. Write `clean`, or a signature as in \"checker: text\". The nearest known name is `{}`",
            nearest(checker, &mut names())?
        ))
    }

    /// `None` if all decisions of the tape happen.
    fn unused_decisions(&self, tape: &AnyTape) -> Option<String> {
        let first = one_line(&self.unused.first()?.in_words(tape.subject().message_kinds));
        Some(format!(
            "the tape no longer fits {}: its run does not come to {} of its {} decisions, such as \"{first}\", so it may \
             test less than it did. If a fix has changed the run, remove these decisions. Otherwise make a new tape",
            tape.subject().name,
            self.unused.len(),
            tape.decisions.values.len(),
        ))
    }
}

impl Nearby {
    /// How the run differs from that of the tape, and how it fails.
    pub(crate) fn describe(&self) -> String {
        let Failure { event, virtual_ms, .. } = self.failure;
        format!(
            "The run of the tape is clean, but a nearby run fails as the tape expects: the bug has only moved.\n\
             That run differs in:\n  - {}\n\n  {}\n  after event {event}, at {virtual_ms} ms of virtual time",
            self.variation.changes.join("\n  - "),
            self.failure.with_detail(2)
        )
    }

    /// Makes the run again, with a record of every event.
    pub(crate) fn record(&self) -> Option<AnyWorld> {
        let world = self.variation.world().ok()?.finished_for_timeline();
        (world.failure() == Some(&self.failure)).then_some(world)
    }
}

/// Sets `similar` if a run fails almost as the tape expects.
fn search(tape: &AnyTape, similar: &mut Option<String>) -> Option<Nearby> {
    if tape.expects == CLEAN || tape.expects.is_empty() {
        return None;
    }
    let mut events = 0;
    for number in 1..=tape.subject().platform.nearby_runs {
        if events > if number <= FEWEST_RUNS { MOST_EVENTS_OF_FEW } else { MOST_EVENTS } {
            break;
        }
        let variation = Variation::draw(tape, number).ok()?;
        // A time may have grown beyond what a plan allows.
        let Ok(world) = variation.world().map(AnyWorld::finished) else { continue };
        events += world.events() + tape.decisions.values.len() as u64;
        let Some(failure) = world.failure() else { continue };
        if !failure.has_signature(&tape.expects) {
            if similar.is_none() && distance(&failure.signature, &tape.expects) <= MOST_TYPOS {
                *similar = Some(failure.signature.clone());
            }
            continue;
        }
        // A Raft must recover from any loss. Other protocols may rely on a message or a timer that was withheld.
        let allows_loss = !failure.is_failure_to_recover() && (!world.is_healed() || world.heals_as_raft());
        if allows_loss || variation.withholds_nothing() {
            return Some(Nearby { failure: failure.clone(), variation });
        }
    }
    None
}
