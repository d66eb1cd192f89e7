//! What follows the timeline of a failing run: things that the run has done, and that may explain its failure.

use crate::analysis::run::AnyWorld;
use sim_engine::base::{quoted, wrapped};
use sim_engine::model::plan::Effect;

const HELD: &str = "This run holds tasks up at an `.await` while others go on, as a runtime with several workers can. HELD marks each \
    hold, except in a step that panics. If your tasks share one thread in production, as those of `spawn_local` do, set `const \
    OPTIONS: sim::Options = sim::Options::new().on_one_thread();`. If a future must be ready at its first poll, as for \
    `now_or_never` or to win a biased `select`, put `tokio::task::unconstrained` around it.";

const SET_OPTION: &str = "set `const OPTIONS: sim::Options = sim::Options::new().on_one_thread();`";

const ABORTED: &str = "This run has met a limit of the simulator: it has aborted a `spawn_blocking` that had begun. Its \
    handle then ends at once with a `JoinError`. In tokio, it waits for the thread and returns its result.";

const MAX_WAITS: usize = 30;

/// Each note is a paragraph, with an empty line before it.
pub(crate) fn notes_on(world: &AnyWorld) -> String {
    let mut text = String::new();
    let holds_tasks = world.plan().has(|effect| matches!(effect, Effect::HoldTasks { .. }));
    if holds_tasks && !world.subject().options.is_on_one_thread {
        let option = "call `.options(sim::Options::new().on_one_thread())`";
        let is_test = world.plan().settings.layout().is_some();
        text +=
            &format!("\n{}\n", wrapped(&if is_test { HELD.replace(SET_OPTION, option) } else { HELD.to_owned() }, 0));
    }
    if world.has_aborted_thread() {
        text += &format!("\n{}\n", wrapped(ABORTED, 0));
    }
    if !world.waits().is_empty() {
        text += "\nWhat the tasks wait for at the end:\n";
        world
            .waits()
            .iter()
            .take(MAX_WAITS)
            .for_each(|line| text += &format!("{}\n", wrapped(&format!("- {line}"), 2)));
        if let Some(more) = world.waits().len().checked_sub(MAX_WAITS).filter(|more| *more > 0) {
            text += &format!("  and {more} more\n");
        }
    }
    if !world.real_paths().is_empty() {
        text += "\nThis run has used real paths. If the node is to have files of its own there, use `sim::fs`:\n";
        world.real_paths().iter().for_each(|path| text += &format!("  {}\n", quoted(path)));
    }
    text
}
