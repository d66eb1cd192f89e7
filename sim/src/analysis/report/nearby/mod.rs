//! Finds out whether a tape passes by accident.
//!
//! A tape names exact times, and numbers its messages and writes. After a small change of the protocol it may miss its
//! bug, which is still there. So variations of its run are tried too. They depend on the tape alone.

mod fresh_load;
mod search;
mod test_plan;
mod variation;

#[cfg(feature = "command-line")]
pub(crate) use self::search::Stage;
use self::search::{Results, Served};
pub(crate) use self::search::{Search, is_enough, is_weaker};
use self::variation::Variation;
use super::active_checkers::FEW_REQUESTS;
use super::conclusion::{Cause, Conclusion};
use super::ledger::unserved;
use crate::analysis::run::growth::counts_memory;
use crate::analysis::run::{AnyWorld, RunReport};
use crate::stored::tape::{AnyTape, CLEAN, Evidence, Variations, distance, nearest};
use sim_engine::base::one_line;
use sim_engine::model::findings::{Code, Failure, checker_in};
use sim_engine::model::plan::{Decision, Otherwise, PlanError};
use sim_engine::simulator::checkers::all_of;
use sim_engine::simulator::trace::history;
use sim_engine::stored::signatures::{false_assertion_in, is_growth_of_memory};
use sim_histories::raft_facts::RULES;

/// A signature that differs from the expected one in so many characters at most is taken for the one that was meant.
const MAX_TYPOS: usize = 3;

const UNMEASURED: &str =
    "the tape expects memory to grow, but without `sim::CountingAllocator` only named sizes are measured";

/// What the run of a tape and its variations say about its bug.
#[derive(Default)]
pub(crate) struct Doubts {
    /// How the run of the tape itself fails. No variation is tried then.
    pub(crate) own_failure: Option<Failure>,
    /// The signature of the known failure in which that run has ended instead.
    own_known: Option<String>,
    /// The decisions of the tape that its run does not come to.
    unused: Vec<Decision>,
    /// The events of that run.
    events: u64,
    recorded: Option<Variations>,
    pub(crate) results: Results,
}

/// A run near a tape that fails.
pub(crate) struct Nearby {
    pub(crate) failure: Failure,
    variation: Variation,
}

impl Doubts {
    /// Runs `tape` and its variations. `recorded` are the counts in its file.
    pub(crate) fn of(tape: &AnyTape, recorded: Option<&Evidence>, search: Search<'_>) -> Result<Self, PlanError> {
        Self::after(&tape.world()?.finished(), tape, recorded, search)
    }

    /// The same if the run of `tape` is made already.
    pub(crate) fn after(
        world: &AnyWorld,
        tape: &AnyTape,
        recorded: Option<&Evidence>,
        search: Search<'_>,
    ) -> Result<Self, PlanError> {
        world.within_limits()?;
        let known = world.failure().filter(|it| !it.has_signature(&tape.expects) && (search.is_known)(it));
        if world.failure().is_some() && known.is_none() {
            return Ok(Self::failed(tape.check_repeatable(RunReport::of(world, tape.seed))?.failure));
        }
        let mut results = search.find(tape, recorded);
        results.served.add(&Served::of(world, tape));
        let (own_known, recorded) = (known.map(|it| it.signature.clone()), recorded.map(|it| it.counts));
        let unused = if known.is_some() { Vec::new() } else { world.unused_decisions() };
        Ok(Self { own_failure: None, own_known, unused, events: world.events(), recorded, results })
    }

    /// For a tape whose own run has failed.
    pub(crate) fn failed(own_failure: Option<Failure>) -> Self {
        Self { own_failure, ..Self::default() }
    }

    /// That of the tape's own run, or the expected one in a variation.
    pub(crate) fn failure(&self) -> Option<&Failure> {
        self.own_failure.as_ref().or(self.results.nearby.as_ref().map(|nearby| &nearby.failure))
    }

    pub(crate) fn conclusion(&self, tape: &AnyTape) -> Conclusion {
        let mut all = Conclusion::default();
        let mut unused = self.unused_decisions(tape);
        // Counted variations are evidence of their own: a fix may well change most of the run.
        let has_variations = tape.expects_failure() && self.recorded.is_some();
        let is_outdated = 2 * self.unused.len() > tape.decisions.values.len() && (!has_variations || self.events == 0);
        let checker = checker_in(&tape.expects);
        let Served { requests, ref operations, has_raft_facts, has_assertion } = self.results.served;
        let mut failing = operations.never_succeeded().filter(|(_, tried)| *tried >= FEW_REQUESTS as u64);
        let mut unserved = unserved(tape.subject(), requests)
            .or_else(|| failing.next().map(|(goal, tried)| format!("the runs never met {goal} (0 of {tried})")));
        let needs_facts = tape.subject().options.has_raft_facts && RULES.iter().any(|rule| rule.checker == checker);
        // The tape of a crash may end before its servers are up.
        let needs_replies = !tape.expects_failure() || [history::NAME, Code::Anomaly.checker()].contains(&checker);
        // Without an event, variations count only if the seed gives them some, or if the failure was in the start of
        // the nodes. Shrinking ends such a run at once.
        let may_be_empty =
            has_variations && (tape.decisions.otherwise != Otherwise::Nothing || tape.plan.duration_ns <= 1);
        if let Some(failure) = self.failure() {
            all.add_failure(failure);
            all.warnings.extend(failure.renamed_from(&tape.expects));
        } else if tape.plan.without.contains(&checker) {
            all.add_gap(
                Cause::NothingTested,
                format!("the tape expects a failure of {checker}, which is switched off"),
            );
        } else if let Some(known) = self.own_known.as_ref().filter(|_| !tape.expects_failure()) {
            all.add_gap(Cause::NothingTested, format!("its run ends in a known failure: {}", one_line(known)));
        } else if let Some(text) = unused.take_if(|_| is_outdated) {
            all.add_gap(Cause::OutdatedTape, text);
        } else if let Some(text) = unserved.take_if(|_| needs_replies) {
            all.add_gap(Cause::NothingTested, text);
        } else if needs_facts && !has_raft_facts {
            all.add_gap(Cause::NothingTested, format!("no run has a fact of Raft, so {checker} had nothing to check"));
        } else if let Some(assertion) = false_assertion_in(&tape.expects).filter(|_| !has_assertion) {
            all.add_gap(Cause::NothingTested, format!("no run has reached {assertion}"));
        } else if let Some(weakness) = self.weakness(tape) {
            all.add_gap(Cause::FewVariations, weakness);
        } else if self.events == 0 && !may_be_empty {
            all.add_gap(Cause::NothingTested, "the run of the tape has no event, so it tests nothing".to_owned());
        }
        if self.own_failure.is_none() {
            all.warnings.extend(self.misspelling(tape).into_iter().chain(unused).chain(unserved));
            if is_growth_of_memory(&tape.expects) && !counts_memory() {
                all.warnings.push(UNMEASURED.to_owned());
            }
        }
        all
    }

    /// How often variations failed when the tape was made, and how often now.
    pub(crate) fn evidence(&self) -> String {
        let Variations { tried, failed } = self.results.counts;
        let counts = match self.recorded {
            Some(then) => {
                format!("{} of {} variations failed then, and {failed} of {tried} now", then.failed, then.tried)
            }
            None => format!("{failed} of {tried} variations failed now"),
        };
        let more =
            |count: u64, what: &str| if count == 0 { String::new() } else { format!("; {count} more had {what}") };
        let own = if self.own_known.is_some() { ". The tape's own run has a known failure" } else { "" };
        counts + &more(self.results.undecided, "no verdict") + &more(self.results.known, "a known failure") + own
    }

    /// True if a variation has failed the expected checker with another signature, as after a renamed function.
    pub(crate) fn has_similar_failure(&self, tape: &AnyTape) -> bool {
        self.results.others.iter().any(|other| checker_in(&other.failure.signature) == checker_in(&tape.expects))
    }

    /// Why clean runs do not show that the bug is gone. `None` if they do.
    fn weakness(&self, tape: &AnyTape) -> Option<String> {
        let reason = match self.recorded.map(Variations::needed) {
            _ if !tape.expects_failure() => return None,
            _ if checker_names(tape).all(|name| name != checker_in(&tape.expects)) => {
                "the tape expects a failure of no known checker".to_owned()
            }
            _ if self.has_similar_failure(tape) => {
                "other variations fail the same checker with another signature, which may be the same bug".to_owned()
            }
            Some(Some(needed)) if self.results.counts.tried >= needed => return None,
            Some(Some(needed)) => format!("it takes {needed} clean variations"),
            Some(None) => "too few variations failed with the bug".to_owned(),
            None => "the tape does not record how many failed with the bug".to_owned(),
        };
        Some(format!("{}. That does not show a fix: {reason}", self.evidence()))
    }

    /// The warning for a value of `expects` that no run can have, or that a nearby run almost has.
    fn misspelling(&self, tape: &AnyTape) -> Option<String> {
        let (expects, checker) = (one_line(&tape.expects), checker_in(&tape.expects));
        let head = format!("the tape expects \"{expects}\", so it may miss a bug that has moved");
        let mut others = self.results.others.iter().map(|other| &other.failure.signature);
        let similar = others.find(|other| distance(other, &tape.expects) <= MAX_TYPOS);
        if let Some(similar) = similar.filter(|_| self.results.nearby.is_none()) {
            return Some(format!("{head}. A nearby run fails with almost the same: \"{}\"", one_line(similar)));
        }
        let names = || checker_names(tape).chain([CLEAN]);
        if !tape.expects_failure() || checker != expects && names().any(|name| name == checker) {
            return None;
        }
        Some(format!(
            "{head}. Write `clean`, or a signature such as \"election_safety/two_leaders\". \
             The nearest known name is `{}`",
            nearest(checker, &mut names())?
        ))
    }

    /// `None` if all decisions of the tape happen.
    fn unused_decisions(&self, tape: &AnyTape) -> Option<String> {
        let first = one_line(&self.unused.first()?.in_words(tape.subject().message_kinds));
        Some(format!(
            "the tape no longer fits {}: its run does not reach {} of its {} decisions, such as \"{first}\", so it may \
             test less than it did. If a fix has changed the run, remove these decisions. Otherwise make a new tape",
            tape.subject().name,
            self.unused.len(),
            tape.decisions.values.len(),
        ))
    }
}

/// The checkers with which a run of `tape` can fail.
fn checker_names(tape: &AnyTape) -> impl Iterator<Item = &'static str> {
    let of_findings = Code::all().map(Code::checker).filter(|name| !name.is_empty());
    all_of(tape.subject()).map(|about| about.name).chain(of_findings)
}

impl Nearby {
    /// How the run differs from that of the tape, and how it fails.
    #[cfg(feature = "command-line")]
    pub(crate) fn describe(&self) -> String {
        format!("{}\n\n{}", self.differences(), self.failure.paragraph())
    }

    /// How the run differs from that of the tape.
    pub(crate) fn differences(&self) -> String {
        format!(
            "The run of the tape is clean, but a nearby run fails as the tape expects: the bug has only moved.\n\
             That run differs in:\n  - {}",
            self.variation.changes.join("\n  - "),
        )
    }

    /// Makes the run again, with a record of every event.
    pub(crate) fn record(&self) -> Option<AnyWorld> {
        let world = self.variation.world().ok()?.finished_for_timeline();
        (world.failure() == Some(&self.failure)).then_some(world)
    }

    /// The run as a tape of its own. `None` if it needs events that a tape would withhold.
    #[cfg(feature = "command-line")]
    pub(crate) fn tape(&self, original: &AnyTape) -> Option<AnyTape> {
        let mut tape = self.variation.tape(original);
        if !self.failure.has_signature(&tape.expects) {
            tape.expects.clone_from(&self.failure.signature);
        }
        tape.run_once().ok()?.failure?.has_signature(&tape.expects).then_some(tape)
    }
}

/// The counts of a new tape, for people.
pub(crate) fn counts_in_words(counts: Variations) -> String {
    let doubt = if is_enough(counts) { "" } else { ", which is too few to tell a fix from a change of timing" };
    format!("{} of {} variations of the run fail too{doubt}", counts.failed, counts.tried)
}

/// A sentence on what those variations are. `None` if they are near the tape.
#[cfg(feature = "command-line")]
pub(crate) fn test_in_words(evidence: &Evidence) -> Option<String> {
    let crate::stored::tape::TestPlan { repeats, plan } = evidence.test.as_ref()?;
    let whose = if plan.is_some() { "the tape's key \"test\"" } else { "this run" };
    let times = if *repeats > 1 { format!(", {repeats} times in a row") } else { String::new() };
    Some(format!("They have other seeds, and the faults of {whose}{times}."))
}
