//! Gives a tape of real servers today's cluster file, since a fix may be an edit of that.

use super::remembered::fit::Today;
use crate::stored::tape::{AnyTape, Evidence};
use sim_engine::model::plan::Decisions;
use sim_engine::simulator::subject::Updated;

/// Called before `tape` serves as a regression test. `evidence` is what its file records. Returns true if the cluster
/// file has changed.
///
/// # Errors
/// One line, if that file is invalid, or lacks something that the run cannot do without.
pub(crate) fn update(tape: &mut AnyTape, evidence: &mut Option<Evidence>) -> Result<bool, String> {
    let Some(Updated { settings, plans }) = tape.plan.settings.updated()? else { return Ok(false) };
    tape.plan.settings = settings;
    let Some(mut today) = Today::new(Box::new(plans.into_iter())) else { return Ok(true) };
    let lacks = |part| format!("its cluster file no longer has {part}. Make a new tape");
    let opt_outs = Vec::from_iter(today.first().without.iter().filter(|name| !tape.plan.without.contains(name)));
    tape.plan.without.extend(opt_outs);
    today.fit(&mut tape.plan, &mut tape.decisions).map_err(lacks)?;
    if let Some(plan) = evidence.as_mut().and_then(|evidence| evidence.test.as_mut()?.plan.as_mut()) {
        let mut fitted = plan.with_settings(tape.plan.settings.clone());
        today.fit(&mut fitted, &mut Decisions::default()).map_err(lacks)?;
        *plan = fitted.with_settings(None);
    }
    Ok(true)
}
