//! Runs the start of a seed twice, and compares every event in words.
//!
//! A campaign repeats only some seeds, and compares only their trace hashes, which leave out the contents of messages. This
//! comparison sees more, but it is slow, and it cannot tell a real difference from one in the `Debug` text of a hash map. So
//! it is made for a few seeds, and its result is a warning.

use crate::analysis::run::{AnyScenario, AnyWorld};
use crate::trace::Divergence;
use crate::trace::divergence::CAPTURED_STATE;
use sim_engine::base::IS_HERMETIC;
use sim_engine::model::plan::PlanError;

/// The number of events that are compared.
const EVENTS: u64 = 2_000;

/// A warning if two runs of `seed` differ.
///
/// # Errors
/// If the plan of the scenario makes no sense.
pub(crate) fn warning(scenario: &AnyScenario, seed: u64) -> Result<Option<String>, PlanError> {
    let record = || -> Result<AnyWorld, PlanError> {
        let mut world = AnyWorld::new(scenario.plan(seed).with_all_checkers(), seed)?.recorded();
        // The campaign reports a panic.
        world.with_nodes(|world, adapter| world.advance(adapter, EVENTS));
        Ok(world)
    };
    if IS_HERMETIC {
        // A static that is initialised on first use may change the order of hash maps in that one run.
        record()?;
    }
    let (first, second) = (record()?, record()?);
    let settings = &first.plan().settings;
    let _names = settings.names().enter();
    Ok(Divergence::between(first.records(), second.records()).map(|divergence| {
        if settings.layout().is_some() {
            return format!("at event {} of seed {seed:#x}, {divergence}; {CAPTURED_STATE}", divergence.event);
        }
        format!(
            "at event {} of seed {seed:#x}, {divergence}. A failing seed may then not fail again. The usual cause is a \
             loop over a HashMap or HashSet. A message that contains such a map may differ only in its text. Then \
             implement `describe`, and leave the map out",
            divergence.event
        )
    }))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use crate::analysis::report::active_checkers::ActiveCheckers;
    use sim_programs::program::{Node, Process, Program};

    use crate::Scenario;
    use crate::nemesis::Nemesis;
    use sim_engine::base::{Choice, NodeId};

    thread_local! {
        static STARTS: Cell<u64> = const { Cell::new(0) };
    }

    /// Sends one number. If its setting is true, the number does not come from the seed.
    struct Sender;

    impl Program for Sender {
        type Settings = bool;
        type Message = u64;
        type Command = (u16, u32);
        type Answer = ();
        type Disk = ();
        type View = ();

        const NAME: &'static str = "sender";

        async fn run(node: Node<Self>) -> Result<(), String> {
            let number = if *node.settings() { STARTS.replace(STARTS.get() + 1) } else { 7 };
            node.send(NodeId(0), number);
            std::future::pending().await
        }

        fn draw_command(_: &bool, client: u16, number: u32, _: &mut Choice) -> (u16, u32) {
            (client, number)
        }
    }

    #[test]
    fn runs_that_differ_only_in_the_contents_of_a_message_get_a_warning() {
        let scenario = |differs| {
            Scenario::<Process<Sender>>::from_nemesis("calm", Nemesis::plain(&[]), differs, (1_000_000, 2_000_000))
        };
        assert_eq!(scenario(true).erased().run(0).unwrap().failure, None, "the trace hash shows no difference");
        let warning = ActiveCheckers::of(&scenario(true).erased(), 5..6).unwrap().unrepeatable.expect("a warning");
        assert!(warning.contains("of seed 0x5, two runs of one seed differ, other messages sent"), "{warning}");
        assert_eq!(ActiveCheckers::of(&scenario(false).erased(), 5..9).unwrap().unrepeatable, None);
    }
}
