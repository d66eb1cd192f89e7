//! Removes steps from a recording, from the largest parts to the smallest.

use std::mem::discriminant;

use super::coarse::classes;
use super::recording::Edit;
use super::starts::SHORT;
use super::tries::{Candidate, FailingRun, Tries};
use sim_engine::base::NodeId;
use sim_engine::model::plan::Fault;
use sim_engine::simulator::subject::AnyPlan;
use sim_engine::simulator::world::playback::recording::Step;
use sim_engine::simulator::world::{Cause, Recording, Undelivered};

/// What happens to the deliveries that follow from a removed step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Effects {
    /// They are removed too.
    Removed,
    /// They stay, and deliver what the nodes send instead: see
    /// [`Timetable`](sim_engine::simulator::world::playback::timetable::Timetable).
    Kept(Undelivered),
}

/// First tries to remove whole groups of steps, such as all steps of one node or one client. Then tries smaller and
/// smaller parts, until every remaining step is needed. Parts of each size are tried in each of the ways in `order`.
pub(super) fn remove_steps(tries: &mut Tries<'_>, mut failing: FailingRun, order: &[Effects]) -> FailingRun {
    for group in groups(&failing.recording_before_heal(), &failing.plan) {
        if tries.are_over() {
            return failing;
        }
        let recording = failing.recording_before_heal();
        if recording.steps.iter().any(&group) {
            let is_gone = |number: usize| group(&recording.steps[number]);
            let candidate = candidate_without(&failing.plan, &recording, Effects::Removed, is_gone);
            failing = tries.first(vec![candidate]).filter(|shorter| is_shorter(shorter, &failing)).unwrap_or(failing);
        }
    }
    let mut size = failing.recording.steps.len().div_ceil(2).max(1);
    loop {
        let mut has_less = false;
        for &effects in order {
            if effects == Effects::Removed || failing.before_heal() > SHORT {
                let (shorter, is_shorter) = remove_parts(tries, failing, size, effects);
                (failing, has_less) = (shorter, has_less || is_shorter);
            }
        }
        if tries.are_over() || size == 1 && !has_less {
            return failing;
        }
        size = (size.min(failing.before_heal()) / 2).max(1);
    }
}

/// Tries to remove each part of `size` steps. Returns true if at least one could be removed.
fn remove_parts(tries: &mut Tries<'_>, mut failing: FailingRun, size: usize, effects: Effects) -> (FailingRun, bool) {
    let (mut from, mut has_less) = (0, false);
    loop {
        let recording = failing.recording_before_heal();
        // Other steps, such as the end of a write, go together with their cause.
        let counting: Vec<usize> =
            (0..recording.steps.len()).filter(|number| recording.steps[*number].counts()).collect();
        if from >= counting.len() || tries.are_over() {
            return (failing, has_less);
        }
        let parts: Vec<&[usize]> = counting[from..].chunks(size).take(tries.jobs()).collect();
        let part =
            |part: &&[usize]| candidate_without(&failing.plan, &recording, effects, |number| part.contains(&number));
        match tries.first_numbered(parts.iter().map(part).collect()) {
            Some((number, shorter)) if is_shorter(&shorter, &failing) => {
                // The parts after the removed one have moved up to its place.
                from += number * size;
                (failing, has_less) = (shorter, true);
            }
            Some((number, _)) => from += (number + 1) * size,
            None => from += parts.len() * size,
        }
    }
}

/// Tries to remove each node of the cluster, or as many at once as the next smaller cluster lacks. The nodes after a
/// removed one get the next lower number.
pub(super) fn remove_nodes(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    let mut last = failing.plan.nodes;
    while last > 0 && !tries.are_over() {
        last -= 1;
        let nodes = failing.plan.nodes;
        let Some(size) = tries.smaller_size(nodes) else { break };
        // The node `last`, and those before it.
        let gone = (last + 1).saturating_sub(nodes - size)..=last;
        if gone.len() == usize::from(nodes - size)
            && let Some(candidate) = without_nodes(&failing, gone)
        {
            failing = tries.first(vec![candidate]).unwrap_or(failing);
            last = last.min(failing.plan.nodes);
        }
    }
    failing
}

/// The run without these nodes. `None` if nothing would be left.
fn without_nodes(failing: &FailingRun, gone: std::ops::RangeInclusive<u8>) -> Option<Candidate> {
    let (mut plan, mut recording) = (failing.plan.clone(), failing.recording_before_heal());
    for node in gone.rev() {
        (plan, recording) = recording.without_node(&plan, NodeId(node))?;
    }
    Some(Candidate::of(&plan, &recording))
}

/// Removes faults and operations from the plan, where the run can only be repeated with its seed.
pub(super) fn remove_faults(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    let mut size = (failing.plan.entry_count() + failing.plan.operations.len()).max(1);
    while size > 0 && !tries.are_over() {
        let mut from = 0;
        while from < failing.plan.entry_count() + failing.plan.operations.len() && !tries.are_over() {
            let mut plan = failing.plan.clone();
            let mut number = 0..;
            let mut is_kept = || number.next().is_none_or(|number| !(from..from + size).contains(&number));
            plan.retain_entries(&mut is_kept);
            plan.operations.retain(|_| is_kept());
            match tries.first(vec![Candidate::new(plan, failing.decisions.clone())]) {
                Some(smaller) => failing = smaller,
                None => from += size,
            }
        }
        size /= 2;
    }
    failing
}

fn candidate_without(
    plan: &AnyPlan,
    recording: &Recording,
    effects: Effects,
    is_gone: impl Fn(usize) -> bool,
) -> Candidate {
    match effects {
        Effects::Removed => {
            let (plan, recording) = recording.keep(plan, |number| !is_gone(number));
            Candidate::of(&plan, &recording)
        }
        Effects::Kept(undelivered) => Candidate::by_timetable(plan, recording, undelivered, |number| !is_gone(number)),
    }
}

/// Compares the lengths of two runs. A run may do more than its recording says, and is then not shorter.
fn is_shorter(new: &FailingRun, old: &FailingRun) -> bool {
    let written = |failing: &FailingRun| failing.recording.steps.len();
    (new.before_heal(), written(new)) < (old.before_heal(), written(old))
}

pub(super) fn faults_of(recording: &Recording) -> impl Iterator<Item = &Fault> {
    recording.steps.iter().filter_map(|step| if let Cause::Fault(fault) = &step.cause { Some(&**fault) } else { None })
}

type Group = Box<dyn Fn(&Step) -> bool>;

/// Steps that may all be useless together: everything on one node; all faults, or those of one class; all operations or
/// requests; everything of one client; the messages or the deadlines of one node.
fn groups(recording: &Recording, plan: &AnyPlan) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    let nodes = || NodeId::all(plan.nodes);
    for node in nodes() {
        groups.push(Box::new(move |step| step.node == node && !matches!(step.cause, Cause::Fault(_))));
    }
    groups.push(Box::new(|step| matches!(step.cause, Cause::Fault(_))));
    // This saves tries, and may end with more steps. The tries of state machines are cheap.
    for class in classes(&mut faults_of(recording).filter(|_| plan.subject().platform.is_service)) {
        groups.push(Box::new(move |step| matches!(&step.cause, Cause::Fault(it) if discriminant(&it.effect) == class)));
    }
    groups.push(Box::new(|step| matches!(step.cause, Cause::Operation(_))));
    groups.push(Box::new(|step| matches!(step.cause, Cause::Request { .. })));
    let clients = recording.steps.iter().filter_map(|step| match step.cause {
        Cause::Request { id, .. } => Some(id.client),
        _ => None,
    });
    for asking in 0..clients.max().map_or(0, |last| last + 1) {
        groups.push(Box::new(move |step| matches!(step.cause, Cause::Request { id, .. } if id.client == asking)));
    }
    for node in nodes() {
        groups.push(Box::new(move |step| step.node == node && matches!(step.cause, Cause::Message { .. })));
        groups.push(Box::new(move |step| step.node == node && step.cause == Cause::Timer));
    }
    groups
}
