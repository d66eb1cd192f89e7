//! Removes steps from the recording of a run, and makes tapes of it.

use litemap::LiteMap;

use sim_engine::base::{MAX_HOSTS, NodeId};
use sim_engine::model::plan::decisions::{Message, Request};
use sim_engine::model::plan::{Decision, Decisions, Effect, Engine, LONGEST_NS, Otherwise, Plan, TimedOperation};
use sim_engine::simulator::subject::AnyPlan;
use sim_engine::simulator::world::playback::recording::Step;
use sim_engine::simulator::world::{Cause, Recording};

/// Delay after the previous write, in nanoseconds, that is given to a write which the recorded run never completed.
const APART_NS: u64 = 1_000;

/// The changes that shrinking makes to a recording.
pub(crate) trait Edit: Sized {
    /// Keeps only the steps for which `is_kept` is true, and removes all steps that were caused by the others. Returns
    /// the plan with the faults and operations that are left, and the new recording.
    fn keep(&self, plan: &AnyPlan, is_kept: impl Fn(usize) -> bool) -> (AnyPlan, Self);
    /// `plan` with the faults and operations of this recording, at the times when they happened. Events are then
    /// executed in the order of time, whatever the engine was, because the recording says when everything happens.
    fn planned(&self, plan: &AnyPlan) -> AnyPlan;
    /// Removes the node `gone`, and renumbers those after it. Returns `None` if no node would be left.
    fn without_node(&self, plan: &AnyPlan, gone: NodeId) -> Option<(AnyPlan, Self)>;
    /// All times in the recording, in order and without duplicates.
    fn instants(&self) -> Vec<u64>;
    /// The same steps at other times. `moved` returns the new time for an old one, and must not change the order.
    fn retimed(&self, plan: &AnyPlan, moved: impl Fn(u64) -> u64) -> (AnyPlan, Self);
    /// Gives each step a time of its own. Steps at the same time keep their order, and each comes a nanosecond after
    /// the one before it. All later steps are delayed by as much.
    fn in_order(&self, plan: &AnyPlan) -> (AnyPlan, Self);
    /// The decisions that repeat this recording.
    fn decisions(&self, plan: &AnyPlan) -> Decisions;
}

impl Edit for Recording {
    fn keep(&self, plan: &AnyPlan, is_kept: impl Fn(usize) -> bool) -> (AnyPlan, Self) {
        let mut place = vec![None; self.steps.len()];
        let mut steps: Vec<Step> = Vec::new();
        let healed_from = self.until_healed.filter(|_| plan.recovery.is_some()).unwrap_or(self.steps.len());
        let mut until_healed = None;
        for (number, step) in self.steps.iter().enumerate() {
            if number == healed_from {
                until_healed = Some(steps.len());
            }
            let can_be = match step.parent() {
                // In the recovery phase, only what was already under way when the faults ended.
                Some(parent) => place[parent].is_some() && (number < healed_from || parent < healed_from),
                None => number < healed_from || step.asked_before(self.origin_ns + plan.duration_ns),
            };
            // The consequences of a step, such as the end of a write, stay as long as the step does.
            if !can_be || step.counts() && !is_kept(number) {
                continue;
            }
            place[number] = Some(steps.len());
            let mut step = step.clone();
            match &mut step.cause {
                Cause::Message { step, .. } | Cause::Written { step, .. } | Cause::End { step } => {
                    *step = place[*step].unwrap_or(0);
                }
                Cause::Start { restarted_by } => *restarted_by = restarted_by.and_then(|step| place[step]),
                Cause::Operation(_) | Cause::Fault(_) | Cause::Timer | Cause::Request { .. } => {}
            }
            steps.push(step);
        }
        if self.until_healed.is_some() && plan.recovery.is_some() {
            until_healed = until_healed.or(Some(steps.len()));
        }
        let recording =
            Self { reigns: Vec::new(), steps, until_healed, skips: self.skips.clone(), struck: Vec::new(), ..*self };
        (recording.planned(plan), recording)
    }

    fn planned(&self, plan: &AnyPlan) -> AnyPlan {
        let faults = self.steps.iter().filter_map(|step| {
            let Cause::Fault(fault) = &step.cause else { return None };
            let mut fault = **fault;
            // After a wipe, the requests of the operator are operations of the recording.
            if let Effect::Wipe { ask_every_ns } = &mut fault.effect {
                *ask_every_ns = LONGEST_NS;
            }
            Some(sim_engine::model::plan::Step::at(step.at_ns - self.origin_ns, fault))
        });
        let operations = self.steps.iter().filter_map(|step| match step.cause {
            Cause::Operation(operation) => Some(TimedOperation { at_ns: step.at_ns, operation }),
            _ => None,
        });
        Plan {
            steps: faults.collect(),
            bursts: Vec::new(),
            operations: operations.collect(),
            engine: Engine::Time,
            // While the faults last, the recording says how long messages travel.
            links: if plan.recovery.is_some() { plan.links.clone() } else { Vec::new() },
            ..plan.clone()
        }
    }

    fn without_node(&self, plan: &AnyPlan, gone: NodeId) -> Option<(AnyPlan, Self)> {
        let place = |node: NodeId| node.renumbered_without(gone);
        let (mut plan, mut recording) = self.keep(plan, |number| {
            let step = &self.steps[number];
            match &step.cause {
                Cause::Fault(fault) if fault.effect.loses_durable_data() => !fault.hosts.contains(gone),
                Cause::Fault(_) | Cause::End { .. } | Cause::Operation(_) => true,
                _ => step.node != gone,
            }
        });
        for step in &mut recording.steps {
            step.node = place(step.node);
            // A message to or from the removed node still counts for the numbering. So it goes from the node of the
            // step to itself, on a link that is never used.
            for (from, to, _) in &mut step.sent {
                let is_gone = [*from, *to].contains(&gone);
                (*from, *to) = if is_gone { (step.node, step.node) } else { (place(*from), place(*to)) };
            }
            step.crashes.retain(|(node, _)| *node != gone);
            step.crashes.iter_mut().for_each(|(node, _)| *node = place(*node));
            step.damages.retain(|(node, _)| *node != gone);
            step.damages.iter_mut().for_each(|(node, _)| *node = place(*node));
            match &mut step.cause {
                Cause::Fault(fault) => fault.remove_host(gone),
                Cause::Operation(operation) => operation.renumber_without(gone),
                _ => {}
            }
        }
        (plan.nodes > 1).then(|| {
            plan.remove_node(gone);
            (recording.planned(&plan), recording)
        })
    }

    fn instants(&self) -> Vec<u64> {
        let mut instants: Vec<u64> =
            self.steps.iter().filter(|step| !step.is_first_start()).map(|step| step.at_ns).collect();
        for step in &self.steps {
            match &step.cause {
                Cause::Request { asked_ns, .. } => instants.push(*asked_ns),
                Cause::Fault(fault) => instants.push(step.at_ns.saturating_add(fault.lasts_ns())),
                _ => {}
            }
        }
        instants.sort_unstable();
        instants.dedup();
        instants
    }

    fn retimed(&self, plan: &AnyPlan, moved: impl Fn(u64) -> u64) -> (AnyPlan, Self) {
        let mut recording = self.clone();
        for step in &mut recording.steps {
            // A write takes as long as the time between its moved start and its moved end.
            let at_ns = step.at_ns;
            step.writes_ns.iter_mut().for_each(|for_ns| *for_ns = moved(at_ns + *for_ns) - moved(at_ns));
            match &mut step.cause {
                Cause::Request { asked_ns, .. } => *asked_ns = moved(*asked_ns),
                Cause::Fault(fault) => {
                    let ends_ns = at_ns.saturating_add(fault.lasts_ns());
                    fault.set_lasts_ns(moved(ends_ns).saturating_sub(moved(at_ns)));
                }
                _ => {}
            }
            // A run begins at 0, whatever happens later.
            step.at_ns = if step.is_first_start() { 0 } else { moved(at_ns) };
        }
        (recording.planned(plan), recording)
    }

    fn in_order(&self, plan: &AnyPlan) -> (AnyPlan, Self) {
        let mut recording = self.clone();
        let (mut put_off_ns, mut now_ns) = (0, None);
        let mut moved: Vec<(u64, u64)> = Vec::with_capacity(recording.steps.len());
        for number in 0..recording.steps.len() {
            let at_ns = recording.steps[number].at_ns;
            // A node starts at the beginning of the run, or at the very instant at which the fault ends.
            if let Cause::Start { restarted_by } = recording.steps[number].cause {
                let to_ns = restarted_by.map_or(0, |step| moved[step].1);
                recording.steps[number].at_ns = to_ns;
                moved.push((at_ns, to_ns));
                continue;
            }
            let to_ns = (at_ns + put_off_ns).max(now_ns.map_or(0, |now_ns| now_ns + 1));
            (put_off_ns, now_ns) = (to_ns - at_ns, Some(to_ns));
            moved.push((at_ns, to_ns));
            let step = &mut recording.steps[number];
            step.at_ns = to_ns;
            match step.cause {
                Cause::Request { ref mut asked_ns, .. } => *asked_ns += put_off_ns,
                Cause::End { step: struck } => {
                    let (struck_ns, lasts_ns) = (moved[struck].1, to_ns - moved[struck].1);
                    let is_as_long = at_ns - moved[struck].0 == to_ns - struck_ns;
                    let step = &mut recording.steps[struck];
                    if let (false, Cause::Fault(fault)) = (is_as_long, &mut step.cause) {
                        fault.set_lasts_ns(lasts_ns);
                    }
                }
                _ => {}
            }
        }
        let until = recording.until_healed.unwrap_or(recording.steps.len());
        let healed_put_off_ns = moved[..until].last().map_or(0, |(from_ns, to_ns)| to_ns - from_ns);
        let duration_ns = plan.duration_ns + healed_put_off_ns;
        (Plan { duration_ns, ..recording.planned(plan) }, recording)
    }

    fn decisions(&self, plan: &AnyPlan) -> Decisions {
        let mut all = Decisions { otherwise: Otherwise::Nothing, jitter: self.jitter, ..Decisions::default() };
        let (mut timers, mut crashes, mut damages) = ([0; MAX_HOSTS], [0; MAX_HOSTS], [0; MAX_HOSTS]);
        let (mut writes, mut written_ns) = ([0; MAX_HOSTS], [0; MAX_HOSTS]);
        let done = self.done_writes();
        let mut links: LiteMap<(NodeId, NodeId, u8), u32> = LiteMap::new();
        // For each step, the numbers of the messages that it sent.
        let mut numbers: Vec<Vec<u32>> = Vec::with_capacity(self.steps.len());
        let next = |count: &mut u32| std::mem::replace(count, *count + 1);
        let median_ns = plan.disk.write_ns.0.midpoint(plan.disk.write_ns.1);
        let healed_from = self.until_healed.filter(|_| plan.recovery.is_some()).unwrap_or(self.steps.len());
        for (place, step) in self.steps.iter().enumerate() {
            let node = step.node;
            match step.cause {
                Cause::Timer => {
                    all.set(Decision::Timer { node, number: next(&mut timers[node.index()]) }, step.at_ns);
                }
                Cause::Message { step: parent, sent } => {
                    let sender = &self.steps[parent];
                    let (from, to, kind) = sender.sent[sent];
                    let message = Message { from, to, kind, number: numbers[parent][sent] };
                    let copies = [Decision::Latency(message), Decision::Again(message), Decision::Stale(message)];
                    if let Some(copy) = copies.into_iter().find(|copy| all.get(*copy).is_none()) {
                        all.set(copy, step.at_ns - sender.at_ns);
                    }
                }
                Cause::Request { id, attempt, place, asked_ns, answer_ns } => {
                    let request = Request { client: id.client, number: id.number, attempt };
                    all.set(Decision::Asks(request), asked_ns);
                    all.set(Decision::Command(Request { attempt: 0, ..request }), place);
                    all.set(Decision::Target(request), u64::from(node.0) + 1);
                    all.set(Decision::Request(request), step.at_ns - asked_ns);
                    if let Some(answer_ns) = answer_ns {
                        all.set(Decision::Answer(request), answer_ns);
                    }
                }
                Cause::Written { .. }
                | Cause::Start { .. }
                | Cause::Operation(_)
                | Cause::Fault(_)
                | Cause::End { .. } => {}
            }
            // The recovery phase comes from the seed, except for what was already under way when it began.
            if place >= healed_from {
                numbers.push(Vec::new());
                continue;
            }
            let count = |link: &(NodeId, NodeId, u8)| next(links.entry(*link).or_default());
            numbers.push(step.sent.iter().map(count).collect());
            for (write, write_ns) in step.writes_ns.iter().enumerate() {
                let ends_ns = &mut written_ns[node.index()];
                let at_ns = match done.get(&(place, write)) {
                    Some(at_ns) => *at_ns,
                    // It would have completed together with the previous write. It must come later, since something may
                    // have happened between the two.
                    None if *write_ns > 0 && step.at_ns + write_ns <= *ends_ns => *ends_ns + APART_NS,
                    None => step.at_ns + write_ns,
                };
                *ends_ns = at_ns.max(*ends_ns);
                let number = next(&mut writes[node.index()]);
                // A write that takes the usual time needs no decision.
                if at_ns - step.at_ns != median_ns {
                    all.set(Decision::Disk { node, number }, at_ns - step.at_ns);
                }
            }
            for (node, kept) in &step.crashes {
                all.set(Decision::Crash { node: *node, number: next(&mut crashes[node.index()]) }, *kept);
            }
            for (node, place) in &step.damages {
                all.set(Decision::Damage { node: *node, number: next(&mut damages[node.index()]) }, *place);
            }
        }
        all
    }
}
