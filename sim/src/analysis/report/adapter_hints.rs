//! Finds mistakes in an implementation of `Subject` that mislead the checkers. Such a mistake causes false violations, or
//! hides real ones.

use litemap::LiteMap;

use crate::analysis::run::AnyWorld;
use sim_engine::base::{Choice, Choices, NodeId, catch_panic};
use sim_engine::model::findings::Failure;
use sim_engine::simulator::subject::{AnyAdapter, AnyNode, Command, LogEntry, RequestId, SubjectInfo};
use sim_histories::PLUGINS;

/// So many clients, and so many requests of each, are looked at to find commands with equal digests.
const CLIENTS: u16 = 4;
const REQUESTS: u32 = 25;

/// The mistakes that show in a run, each in one sentence. No checker has ended the run.
pub(crate) fn hints_in(world: &AnyWorld, adapter: &mut dyn AnyAdapter) -> Vec<String> {
    let mut hints = Vec::new();
    // The functions of a subject may panic where they are called in another order than usual.
    let _ = catch_panic(|| hints.extend(equal_digests(world, adapter)));
    let _ = catch_panic(|| hints.extend(unreported_log_change(world, adapter)));
    let _ = catch_panic(|| hints.extend(decided_ignores_from(world, adapter)));
    // A correct subject may panic at index 0, so ask only if the panic can be caught.
    if cfg!(panic = "unwind") {
        let _ = catch_panic(|| hints.extend(decided_counts_from_zero(world, adapter)));
        let _ = catch_panic(|| hints.extend(log_counts_from_zero(world, adapter)));
    }
    hints.into_iter().map(|hint| renamed(world.subject(), hint)).collect()
}

/// `hint` with the names that the author of `subject` knows.
fn renamed(subject: &SubjectInfo, hint: String) -> String {
    let items = [
        "Subject::draw_command",
        "Subject::command_digest",
        "Subject::decided",
        "Subject::log_entry",
        "Response::Done",
    ];
    items
        .into_iter()
        .fold(hint, |hint, item| hint.replace(item, (subject.name_in_hints)(item).as_deref().unwrap_or(item)))
}

/// The mistakes that show in a run that ends in `failure`. `world` is that run before its first event.
///
/// The run is repeated without checkers. Otherwise the violation would interrupt the last event, and some logs would not
/// be recorded. Returns nothing if the run fails for another reason, for example because a node cannot start. A panic
/// does not count as such a failure.
pub(crate) fn hints_at(world: AnyWorld, failure: &Failure) -> Vec<String> {
    // Users of real servers write no subject, and a further run takes long.
    if !world.subject().platform.is_users_code {
        return Vec::new();
    }
    world.unchecked().with_nodes(|world, adapter| {
        let _ = catch_panic(|| while world.events() < failure.event && world.step(adapter) {});
        if world.failure().is_some() {
            return Vec::new();
        }
        let mut hints = hints_in(world, adapter);
        // A correct subject may panic after its last index.
        if cfg!(panic = "unwind") {
            let _ = catch_panic(|| {
                hints.extend(last_index_counts_from_zero(world, adapter).map(|hint| renamed(world.subject(), hint)));
            });
        }
        hints
    })
}

/// Two commands of a run with the same digest.
fn equal_digests(world: &AnyWorld, adapter: &mut dyn AnyAdapter) -> Option<String> {
    if !world.subject().has_commands {
        return None;
    }

    let mut choice = Choices::new(0).plan();
    let mut known: LiteMap<u64, Command> = LiteMap::new();
    for (client, number) in (0..CLIENTS).flat_map(|client| (0..REQUESTS).map(move |number| (client, number))) {
        let command = sample_command(world.subject(), adapter, RequestId { client, number }, &mut choice);
        if command.is_read() {
            continue;
        }
        let digest = adapter.command_digest(&command);
        // A model does not say which commands are reads. Equal reads do no harm unless they are in the log.
        let is_logged = || world.cluster().view.committed.log().iter().any(|entry| entry.digest == digest);
        if adapter.model_input(&command).is_some() && !is_logged() {
            continue;
        }
        if let Some(other) = known.get(&digest) {
            let (other, command) = (adapter.describe_command(other), adapter.describe_command(&command));
            if other == command {
                return Some(format!(
                    "Subject::draw_command returns {command} for two requests, so the checkers cannot tell them \
                     apart. Put the number of the client and of the request into it"
                ));
            }
            return Some(format!(
                "Subject::command_digest returns {digest} for {other} and for {command}, so the checkers cannot tell \
                 them apart"
            ));
        }
        known.insert(digest, command);
    }
    None
}

/// A log entry that has changed since the node showed it, although the node has reported no change.
fn unreported_log_change(world: &AnyWorld, adapter: &dyn AnyAdapter) -> Option<String> {
    let cluster = world.cluster();
    visible_nodes(world, adapter).find_map(|(node, subject)| {
        let (log, base) = (&cluster.view.nodes[node].log, cluster.seen(node).snapshot_index);
        let changed = (base + 1..=log.len() as u64)
            .find(|index| subject.log_entry(*index).is_some_and(|entry| entry != log[*index as usize - 1]))?;
        Some(format!(
            "entry {changed} in the log of {node} has changed, but Observation::log_changed_from did not report it, \
             so the checkers see an old log"
        ))
    })
}

/// A `decided` that returns the same sequence from position 2 as from position 1.
fn decided_ignores_from(world: &AnyWorld, adapter: &dyn AnyAdapter) -> Option<String> {
    let (node, _) = visible_nodes(world, adapter).find(|(_, subject)| {
        world.subject().options.shows_decided
            && subject.decided(1).next().is_some()
            && subject.decided(1).eq(subject.decided(2))
    })?;
    Some(format!(
        "Subject::decided ignores `from`: {node} returns the same for 1 and for 2, so that the checkers see commands at \
         wrong positions. Skip the first `from - 1` commands"
    ))
}

/// A command at position 0. A placeholder there is correct, and so is treating 0 as 1.
fn decided_counts_from_zero(world: &AnyWorld, adapter: &dyn AnyAdapter) -> Option<String> {
    let (node, _) =
        visible_nodes(world, adapter).filter(|_| world.subject().options.shows_decided).find(|(_, subject)| {
            let at_zero = subject.decided(0).next();
            at_zero.is_some_and(|digest| digest != LogEntry::NO_COMMAND) && at_zero != subject.decided(1).next()
        })?;
    Some(format!(
        "Subject::decided counts from 0: {node} has a command at position 0, which the checkers never see. The first \
         command has position 1, also in Response::Done"
    ))
}

/// A leader's entry at index 0. A placeholder of term 0 there is correct, and so is treating 0 as 1.
fn log_counts_from_zero(world: &AnyWorld, adapter: &dyn AnyAdapter) -> Option<String> {
    let (node, _) = whole_logs(world, adapter).find(|(_, subject)| {
        subject.log_entry(0).is_some_and(|entry| entry.term > 0 && Some(entry) != subject.log_entry(1))
    })?;
    Some(format!(
        "Subject::log_entry counts from 0: {node} has an entry at index 0, which the checkers never see. The first \
         entry has index 1, also in Observation and Response::Done"
    ))
}

/// Logs that all have an entry after their last index.
fn last_index_counts_from_zero(world: &AnyWorld, adapter: &dyn AnyAdapter) -> Option<String> {
    let last_index = |node| world.cluster().seen(node).last_index;
    let mut logs = whole_logs(world, adapter).filter(|(_, subject)| subject.log_entry(1).is_some()).peekable();
    let (node, _) = *logs.peek()?;
    logs.all(|(node, subject)| subject.log_entry(last_index(node) + 1).is_some_and(|entry| entry.term > 0)).then(|| {
        format!(
            "Observation::last_index is too low: {node} shows {}, but Subject::log_entry returns an entry after that. \
             All indexes of Observation count from 1",
            last_index(node)
        )
    })
}

/// The visible nodes that show the log of a Raft, and have no snapshot.
fn whole_logs<'a>(world: &'a AnyWorld, adapter: &'a dyn AnyAdapter) -> impl Iterator<Item = (NodeId, &'a dyn AnyNode)> {
    let cluster = world.cluster();
    let is_raft = cluster.view.shows_roles && !world.subject().options.shows_decided;
    visible_nodes(world, adapter).filter(move |(node, _)| is_raft && cluster.seen(*node).snapshot_index == 0)
}

/// The nodes that are up, and not in the middle of a step.
fn visible_nodes<'a>(
    world: &'a AnyWorld,
    adapter: &'a dyn AnyAdapter,
) -> impl Iterator<Item = (NodeId, &'a dyn AnyNode)> {
    let nodes =
        NodeId::all(world.plan().nodes).filter_map(move |node| Some((node, world.cluster().node(adapter, node)?)));
    nodes.filter(|(_, subject)| subject.shows_state())
}

/// A command like those that clients send in a run.
pub(super) fn sample_command(
    subject: &SubjectInfo,
    adapter: &mut dyn AnyAdapter,
    id: RequestId,
    choice: &mut Choice,
) -> Command {
    let call = subject.workload.map(|rules| (PLUGINS.clients)(rules).draw(id.client, id.number, choice));
    call.and_then(|call| adapter.command_of(call)).unwrap_or_else(|| adapter.draw_command(id, choice))
}
