//! Draws a run near a tape. Each change undoes one way in which a small change of a protocol can miss a tape.
//!
//! A variation may repeat faults of its plan, and adds no others. It leaves the recovery phase to the seed.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use super::fresh_load;
use crate::analysis::run::AnyWorld;
use crate::stored::tape::{AnyTape, TestPlan};
use sim_engine::base::{Choice, Choices, NodeId, in_ms};
use sim_engine::model::plan::decisions::Message;
use sim_engine::model::plan::{
    Action, Clients, Decision, Decisions, Effect, Fault, Jitter, Otherwise, Plan, PlanError,
};
use sim_engine::simulator::subject::AnyPlan;
use sim_engine::simulator::world::playback::leeway::Leeway;

const MS: u64 = 1_000_000;
const SHORT_NS: u64 = 256 * MS;
/// Pauses, and runs whose times are multiplied, may be this long even if the tape is much shorter.
const LONG_NS: u64 = 8_000 * MS;
/// Where a fresh load suits a tape, one in so many variations has it. It costs many times the events of another.
const FRESH_LOAD_ONE_IN: u64 = 4;

/// A run near a tape.
pub(super) struct Variation {
    plan: AnyPlan,
    seed: u64,
    decisions: Decisions,
    leeway: Leeway,
    /// The seed of the original tape, from which its commands are drawn.
    commands_seed: u64,
    /// The part of the plan that is repeated.
    pub(super) period: Range<u64>,
    /// How the run differs, for people.
    pub(super) changes: Vec<String>,
}

/// Decisions that are numbered together: the deadlines, writes or messages of one node, or of all.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Series {
    Deadlines,
    Writes,
    Messages,
}

impl Variation {
    /// The variation with this number. It depends on nothing else but `tape` and its `test`.
    pub(super) fn draw(tape: &AnyTape, test: Option<&TestPlan>, number: u64) -> Self {
        let choice = &mut Choices::new(number).plan();
        let leeway = Leeway { deadlines: false, kinds: 0, heals_ns: u64::MAX };
        let (plan, seed, decisions) = (tape.plan.clone(), tape.seed, tape.decisions.clone());
        let mut run =
            Self { plan, seed, decisions, leeway, commands_seed: seed, period: 0..u64::MAX, changes: Vec::new() };
        if let Some(TestPlan { repeats, plan: of_test }) = test {
            if let Some(of_test) = of_test {
                let (without, client_model) = (tape.plan.without.clone(), tape.plan.client_model);
                run.plan = Plan { without, client_model, ..of_test.with_settings(tape.plan.settings.clone()) };
                run.changes.push("its plan is the one under \"test\" in the tape".to_owned());
            }
            (run.decisions, run.commands_seed) = (Decisions::default(), Choices::new(seed).rerolled(number).seed());
            run.vary_seed(*repeats, number, choice);
            if choice.chance_ppm(333_333) {
                run.move_holds(choice);
            }
        } else if tape.subject().platform.has_kernel && tape.decisions.values.is_empty() {
            run.vary_seed(1, number, choice);
            return run;
        } else if fresh_load::suits(&run.plan) && number.is_multiple_of(FRESH_LOAD_ONE_IN) {
            run.vary_load(number, choice);
        } else {
            run.vary_decisions(number, choice);
        }
        if run.plan.recovery.is_some() {
            run.leeway.heals_ns = run.plan.duration_ns;
        }
        run
    }

    /// Keeps only the plan of the tape, and gives it a [fresh load](fresh_load).
    fn vary_load(&mut self, number: u64, choice: &mut Choice) {
        self.forget_decisions();
        self.reseed(number, choice);
        let load_ns = fresh_load::hurry(&mut self.plan, &mut self.changes);
        // Requests must come before a fault, and after it.
        let before_ns = choice.within((0, load_ns));
        self.pause(0, before_ns);
        self.lengthen(load_ns - before_ns);
        if choice.chance_ppm(500_000) {
            self.move_holds(choice);
        }
        fresh_load::repeat_holds(&mut self.plan, choice, &mut self.changes);
    }

    fn forget_decisions(&mut self) {
        (self.decisions.otherwise, self.decisions.values) = (Otherwise::Seed, BTreeMap::new());
        self.changes.push("the seed takes the place of all decisions".to_owned());
    }

    fn vary_decisions(&mut self, number: u64, choice: &mut Choice) {
        let has_decisions = !self.decisions.values.is_empty();
        // The more a run is changed, the more it can make up for, and the likelier it loses the bug.
        let ppm = *choice.pick(&[150_000, 300_000, 500_000]);
        // Most pauses are short, because long ones cost many events.
        let most_ns = if choice.chance_ppm(250_000) { self.plan.duration_ns.max(LONG_NS) } else { SHORT_NS };
        let pause_ns = draw_size(choice, most_ns / 256, most_ns);
        if choice.chance_ppm(ppm) {
            self.change_pace(choice);
        }
        for _ in 0..2 {
            if choice.chance_ppm(ppm) {
                let mut instants = self.instants();
                instants.push(self.plan.duration_ns);
                self.pause(*choice.pick(&instants), pause_ns);
            }
        }
        if choice.chance_ppm(500_000) {
            self.pause(0, pause_ns);
        }
        self.lengthen(2 * pause_ns);
        for series in [Series::Deadlines, Series::Writes, Series::Messages] {
            if choice.chance_ppm(ppm) {
                self.renumber(series, choice);
            }
        }
        if choice.chance_ppm(ppm) {
            self.repeat_disk_decisions();
        }
        if choice.chance_ppm(ppm) {
            self.renumber_fault_points(choice.within((1, 3)));
        }
        if choice.chance_ppm(ppm / 2) {
            self.change_values(choice);
        }
        if choice.chance_ppm(ppm) || !has_decisions {
            self.reseed(number, choice);
        }
        self.loosen(choice);
        if choice.chance_ppm(850_000) {
            self.move_holds(choice);
        }
    }

    /// Any change to a real server may change all its timing and entropy. So each variation has another seed, or the
    /// counts would promise too much. Idle time is costly, so only the time after the last fault grows: shrinking has
    /// cut it to what one seed needs.
    fn vary_seed(&mut self, repeats: u32, number: u64, choice: &mut Choice) {
        let duration_ns = self.plan.duration_ns;
        let last_ns = self.plan.steps.iter().map(|step| step.at_ns).filter(|at_ns| *at_ns < duration_ns).max();
        let rest_ns = (duration_ns - last_ns.unwrap_or(0)).max(SHORT_NS);
        let more_ns = choice.within((rest_ns / 2, rest_ns));
        self.lengthen(more_ns);
        if repeats > 1 {
            // The cluster needs the time before the first fault only once. Later, it gets as long as a client waits.
            let timeout_ns = match self.plan.clients {
                Clients::Closed { timeout_ns, .. } | Clients::Stream { timeout_ns, .. } => timeout_ns,
                Clients::Open { .. } => u64::MAX,
            };
            let first_ns = self.plan.spans_ns().into_iter().map(|(at_ns, _)| at_ns.min(duration_ns)).min();
            self.period = first_ns.unwrap_or(0).saturating_sub(timeout_ns)..duration_ns.saturating_add(more_ns);
            self.plan.repeat(repeats, &self.period);
            self.changes.push(format!("the faults and the load come {repeats} times in a row"));
        }
        self.reseed(number, choice);
    }

    /// The run, before its first event.
    pub(super) fn world(&self) -> Result<AnyWorld, PlanError> {
        let mut world = AnyWorld::taped(self.plan.clone(), self.seed, Arc::new(self.decisions.clone()))?;
        world.allow(self.leeway, self.commands_seed);
        Ok(world)
    }

    /// The run without its leeway.
    #[cfg(feature = "command-line")]
    pub(super) fn tape(&self, original: &AnyTape) -> AnyTape {
        let (plan, decisions) = (self.plan.clone(), self.decisions.clone());
        AnyTape { seed: self.seed, plan, decisions, ..original.clone() }
    }

    pub(super) fn has_seed_of(&self, tape: &AnyTape) -> bool {
        self.seed == tape.seed
    }

    /// True if no message is lost, and no deadline ignored, only because the tape does not name it.
    pub(super) fn withholds_nothing(&self) -> bool {
        self.decisions.otherwise != Otherwise::Nothing || self.leeway.deadlines && self.leeway.kinds == u64::MAX
    }

    // ---- Times ----

    /// Multiplies all times, except for the rest of the run after the last thing that the tape names. In a slower run,
    /// delays of the protocol's own matter less.
    fn change_pace(&mut self, choice: &mut Choice) {
        let (mut last_ns, mut slowest_ns) = (0, 0);
        self.instants().into_iter().for_each(|at_ns| last_ns = last_ns.max(at_ns));
        for (decision, value) in &self.decisions.values {
            slowest_ns = slowest_ns.max(if is_delay(*decision) { *value } else { 0 });
        }
        let busy_ns = last_ns.saturating_add(slowest_ns).clamp(1, self.plan.duration_ns);
        let most = 100 * (LONG_NS / busy_ns).clamp(2, 4_096);
        let percent = if choice.chance_ppm(150_000) { choice.within((25, 95)) } else { draw_size(choice, 110, most) };
        let paced = |ns: u64| ns.saturating_mul(percent) / 100;
        self.retime(&|at_ns| paced(at_ns.min(busy_ns)).saturating_add(at_ns.saturating_sub(busy_ns)), &paced);
        self.changes.push(format!("times are {percent} % of those of the tape"));
    }

    /// Puts off everything from `from_ns` on.
    fn pause(&mut self, from_ns: u64, by_ns: u64) {
        self.retime(&|at_ns| if at_ns < from_ns { at_ns } else { at_ns.saturating_add(by_ns) }, &|ns| ns);
        self.changes.push(format!("from {} on, everything is {} later", in_ms(from_ns), in_ms(by_ns)));
    }

    fn lengthen(&mut self, by_ns: u64) {
        // A recovery phase gives the protocol time anyway, and may depend on the moment at which it begins.
        if self.plan.recovery.is_none() {
            self.plan.duration_ns = self.plan.duration_ns.saturating_add(by_ns);
            self.changes.push(format!("the run goes on for {} more", in_ms(by_ns)));
        }
    }

    /// The instants that the tape names before the end of the faults.
    fn instants(&self) -> Vec<u64> {
        let (plan, mut instants) = (&self.plan, Vec::new());
        for (decision, value) in &self.decisions.values {
            if is_instant(*decision) {
                instants.push(*value);
            }
        }
        instants.extend(plan.spans_ns().into_iter().flat_map(<[u64; 2]>::from));
        plan.operations.iter().for_each(|timed| instants.push(timed.at_ns));
        instants.retain(|at_ns| *at_ns < plan.duration_ns);
        instants
    }

    /// Changes every instant by `instant`, and the time of every message and write by `delay`.
    fn retime(&mut self, instant: &dyn Fn(u64) -> u64, delay: &dyn Fn(u64) -> u64) {
        for (decision, value) in &mut self.decisions.values {
            if is_instant(*decision) {
                *value = instant(*value);
            } else if is_delay(*decision) {
                *value = delay(*value).min(longest_ns(&self.plan, *decision, *value));
            }
        }
        // Such a tape is a run that its scenario could have drawn. A protocol need not survive longer faults than that.
        self.plan.retime(instant, self.decisions.otherwise == Otherwise::Nothing);
    }

    // ---- Numbers ----

    /// Makes room for up to three more deadlines, writes or messages, which are on time, or takes one away.
    fn renumber(&mut self, series: Series, choice: &mut Choice) {
        let named: Vec<Decision> =
            self.decisions.values.keys().copied().filter(|decision| series_of(*decision) == Some(series)).collect();
        if named.is_empty() {
            return;
        }
        let example = *choice.pick(&named);
        let (from, by) =
            (if choice.chance_ppm(700_000) { 0 } else { number_of(example) }, *choice.pick(&[1, 1, 1, 2, 3, -1]));
        let (of_all_nodes, of_all_kinds) = (choice.chance_ppm(700_000), choice.chance_ppm(500_000));
        let (plan, mut values) = (&self.plan, BTreeMap::new());
        for (&decision, &value) in &self.decisions.values {
            let ((node, kind), number) = (owner_of(decision), number_of(decision));
            let is_moved = series_of(decision) == Some(series)
                && number >= from
                && (of_all_nodes || node == owner_of(example).0)
                && (of_all_kinds || kind == owner_of(example).1);
            if !is_moved {
                values.insert(decision, value);
                continue;
            }
            if let Some(moved) = number.checked_add_signed(by).filter(|moved| *moved >= from) {
                values.insert(with_number(decision, moved), value);
            }
            let on_time = match decision {
                Decision::Timer { .. } => 0,
                Decision::Disk { .. } => plan.disk.write_ns.0,
                Decision::Latency(_) => plan.network.latency_ns.0,
                _ => continue,
            };
            for added in from..from.saturating_add_signed(by) {
                values.insert(with_number(decision, added), on_time);
            }
        }
        self.decisions.values = values;
        let what = match series {
            Series::Deadlines => "timers",
            Series::Writes => "writes",
            Series::Messages => "messages",
        };
        self.changes.push(format!("{what} from #{} on are renumbered by {by:+}", u64::from(from) + 1));
    }

    /// Makes room for more calls of fault points.
    fn renumber_fault_points(&mut self, by: u64) {
        for step in &mut self.plan.steps {
            let at = in_ms(step.at_ns);
            for fault in step.faults_mut() {
                if let Effect::FaultPoints { calls, .. } = &mut fault.effect {
                    *calls <<= by;
                    self.changes.push(format!("calls of fault points from {at} on are renumbered by +{by}"));
                }
            }
        }
    }

    /// Lets the next writes take as long as one that the tape names, and the next crashes leave as little.
    fn repeat_disk_decisions(&mut self) {
        // With these faults, the decision about a crash may be the length of a log.
        let may_repeat_crashes = !self.plan.has(|effect| matches!(effect, Effect::LyingSync | Effect::LoseLog));
        let values = &mut self.decisions.values;
        let before = values.len();
        for (decision, value) in values.clone() {
            if matches!(decision, Decision::Disk { .. })
                || may_repeat_crashes && matches!(decision, Decision::Crash { .. })
            {
                for later in 1..=3 {
                    values.entry(with_number(decision, number_of(decision).saturating_add(later))).or_insert(value);
                }
            }
        }
        if values.len() > before {
            self.changes.push("further writes and crashes are like those of the tape".to_owned());
        }
    }

    // ---- Order and random numbers ----

    /// Changes about two decisions. That changes the order of events, or what a client asks of which node.
    fn change_values(&mut self, choice: &mut Choice) {
        let (count, kinds) = (self.decisions.values.len() as u64, self.plan.subject().message_kinds);
        let plan = &self.plan;
        for (&decision, value) in &mut self.decisions.values {
            if choice.below(count) >= 2 {
                continue;
            }
            let by_ns = draw_size(choice, MS / 100, plan.duration_ns.max(MS));
            *value = match decision {
                Decision::Target(_) => choice.within((1, plan.nodes.into())),
                Decision::Command(_) => 2 * choice.below(1_000),
                _ if !is_instant(decision) && !is_delay(decision) => continue,
                _ if choice.chance_ppm(500_000) => value.saturating_sub(by_ns),
                _ => value
                    .saturating_add(by_ns)
                    .min(plan.duration_ns.max(*value))
                    .min(longest_ns(plan, decision, *value)),
            };
            self.changes.push(format!("\"{}\" is {value}", decision.in_words(kinds)));
        }
    }

    /// Lets tasks be held at other operations and in other polls. One more lock or task changes how those are counted.
    fn move_holds(&mut self, choice: &mut Choice) {
        for step in &mut self.plan.steps {
            let Action::Now(Fault { effect: Effect::HoldTasks { polls, after, times, .. }, .. }) = &mut step.action
            else {
                continue;
            };
            let far = choice.within((4, 12)) as i8;
            *after = after.saturating_add_signed(*choice.pick(&[0, 0, 0, 1, 1, 2, 3, far, far, -1, -2]));
            let others = [*polls << 1, *polls >> 1, 1 << choice.below(6), u64::MAX];
            *polls = if choice.chance_ppm(500_000) { *polls } else { (*choice.pick(&others)).max(1) };
            // A hold that comes too soon must not be the only one.
            *times = (*times).max(*choice.pick(&[1, 1, 2, 8]));
            self.changes.push(format!("from {} on, tasks are held after {after} operations", in_ms(step.at_ns)));
        }
    }

    fn reseed(&mut self, number: u64, choice: &mut Choice) {
        self.seed = Choices::new(self.seed).rerolled(number).seed();
        if choice.chance_ppm(500_000) {
            self.decisions.jitter = Jitter::Seed;
        }
        self.changes.push(format!("random numbers come from the seed {:#x}", self.seed));
    }

    /// Lets happen what the tape does not name, since the protocol may now need it to get as far as before.
    fn loosen(&mut self, choice: &mut Choice) {
        if self.decisions.otherwise != Otherwise::Nothing {
            return;
        }
        if choice.chance_ppm(50_000) && !fresh_load::suits(&self.plan) {
            return self.forget_decisions();
        }
        let values = &mut self.decisions.values;
        let is_message = |decision: &&Decision| series_of(**decision) == Some(Series::Messages);
        let named = values.keys().filter(is_message).fold(0, |kinds, named| kinds | Leeway::bit(owner_of(*named).1));
        self.leeway.kinds = *choice.pick(&[0, !named, u64::MAX]);
        // A protocol that trusts its clocks may rely on deadlines that come on time.
        let is_punctual = self.plan.settings.trusts_clocks() || choice.chance_ppm(150_000);
        self.leeway.deadlines = is_punctual || choice.chance_ppm(500_000);
        if is_punctual {
            values.retain(|decision, _| !matches!(decision, Decision::Timer { .. }));
            self.changes.push("all timers fire when they are due".to_owned());
        } else if self.leeway.deadlines {
            self.changes.push("timers that the tape does not name fire".to_owned());
        }
        if self.leeway.kinds != 0 {
            let which = if self.leeway.kinds == u64::MAX { "" } else { "of types " };
            self.changes.push(format!("messages {which}that the tape does not name arrive"));
        }
    }
}

/// A number from `least` to `most`. Each doubling is about equally likely.
fn draw_size(choice: &mut Choice, least: u64, most: u64) -> u64 {
    let from = least << choice.below(u64::from((most / least).max(1).ilog2()) + 1);
    choice.within((from, (2 * from).min(most).max(from)))
}

/// The largest value that a variation may give to `decision`, which has `value` in the tape.
fn longest_ns(plan: &AnyPlan, decision: Decision, value: u64) -> u64 {
    // A protocol that trusts its clocks may rely on bounded delays. And no request is held back into a recovery phase.
    let is_bounded =
        plan.settings.trusts_clocks() || plan.recovery.is_some() && matches!(decision, Decision::Request(_));
    if is_delay(decision) && is_bounded { value } else { u64::MAX }
}

/// True if the value of the decision is a time since the start of the run.
fn is_instant(decision: Decision) -> bool {
    matches!(decision, Decision::Timer { .. } | Decision::Asks(_))
}

/// True if the value of the decision is the time that something takes.
fn is_delay(decision: Decision) -> bool {
    use sim_engine::model::plan::Decision::{Again, Answer, Disk, Latency, Request, Stale};
    matches!(decision, Latency(_) | Again(_) | Stale(_) | Request(_) | Answer(_) | Disk { .. })
}

fn message_of(decision: &mut Decision) -> Option<&mut Message> {
    use sim_engine::model::plan::Decision::{Again, Latency, Loss, Stale};
    if let Latency(message) | Again(message) | Stale(message) | Loss(message) = decision { Some(message) } else { None }
}

fn series_of(mut decision: Decision) -> Option<Series> {
    match decision {
        Decision::Timer { .. } => Some(Series::Deadlines),
        Decision::Disk { .. } => Some(Series::Writes),
        _ => message_of(&mut decision).map(|_| Series::Messages),
    }
}

/// The node and the message type of a decision in a series. The type is 0 if it is about no message.
fn owner_of(mut decision: Decision) -> (NodeId, u8) {
    match decision {
        Decision::Timer { node, .. } | Decision::Disk { node, .. } => (node, 0),
        _ => message_of(&mut decision).map_or((NodeId(0), 0), |message| (message.from, message.kind)),
    }
}

/// The number of a decision about a deadline, a write, a crash or a message.
fn number_in(decision: &mut Decision) -> Option<&mut u32> {
    match decision {
        Decision::Timer { number, .. } | Decision::Disk { number, .. } | Decision::Crash { number, .. } => Some(number),
        _ => message_of(decision).map(|message| &mut message.number),
    }
}

fn number_of(mut decision: Decision) -> u32 {
    number_in(&mut decision).map_or(0, |number| *number)
}

fn with_number(mut decision: Decision, new: u32) -> Decision {
    if let Some(number) = number_in(&mut decision) {
        *number = new;
    }
    decision
}
