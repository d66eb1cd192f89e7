//! Gives a tape of real servers today's cluster file, since a fix may be an edit of that.

use super::remembered::fit::{Today, has_class};
use crate::analysis::report::conclusion::{Cause, Conclusion, Verdict};
use crate::stored::tape::{AnyTape, Evidence};
use sim_engine::model::plan::{Decisions, FaultClass};
use sim_engine::simulator::subject::Updated;

/// What today's cluster file has changed in a tape.
#[derive(Default)]
pub(crate) struct Changes {
    /// True if the tape has got other settings.
    #[cfg_attr(not(feature = "command-line"), expect(dead_code, reason = "only `regress` saves such a tape"))]
    pub(crate) has_other_settings: bool,
    /// The classes of the faults that the tape of a failure has lost.
    lost_faults: Vec<&'static str>,
}

impl Changes {
    /// Runs without the faults of a failure do not show that it is fixed.
    pub(crate) fn judge(&self, mut conclusion: Conclusion) -> Conclusion {
        if !self.lost_faults.is_empty() && conclusion.verdict() == Verdict::Passed {
            let text = format!(
                "the tape has faults that its cluster file no longer has: {}. So its runs do not show a fix. If the \
                 servers need not survive those, delete the tape",
                self.lost_faults.join(", ")
            );
            conclusion.add_gap(Cause::OutdatedTape, text);
        }
        conclusion
    }
}

/// Called before `tape` serves as a regression test. `evidence` is what its file records.
///
/// # Errors
/// One line, if that file is invalid, or lacks something that the run cannot do without.
pub(crate) fn update(tape: &mut AnyTape, evidence: &mut Option<Evidence>) -> Result<Changes, String> {
    let Some(Updated { settings, plans }) = tape.plan.settings.updated()? else { return Ok(Changes::default()) };
    tape.plan.settings = settings;
    let mut changes = Changes { has_other_settings: true, lost_faults: Vec::new() };
    let Some(mut today) = Today::new(Box::new(plans.into_iter())) else { return Ok(changes) };
    let had = Vec::from_iter(FaultClass::ALL.iter().filter(|class| has_class(&tape.plan, **class)));
    let lacks = |part| format!("its cluster file no longer has {part}. Make a new tape");
    let opt_outs = Vec::from_iter(today.first().without.iter().filter(|name| !tape.plan.without.contains(name)));
    tape.plan.without.extend(opt_outs);
    today.fit(&mut tape.plan, &mut tape.decisions).map_err(lacks)?;
    if let Some(plan) = evidence.as_mut().and_then(|evidence| evidence.test.as_mut()?.plan.as_mut()) {
        let mut fitted = plan.with_settings(tape.plan.settings.clone());
        today.fit(&mut fitted, &mut Decisions::default()).map_err(lacks)?;
        *plan = fitted.with_settings(None);
    }
    let lost = had.into_iter().filter(|class| tape.expects_failure() && !has_class(&tape.plan, **class));
    changes.lost_faults.extend(lost.map(|class| class.name()));
    Ok(changes)
}
