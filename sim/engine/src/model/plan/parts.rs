//! The parts of a plan that can be removed one by one. `explain` tries a run without each.

use crate::model::plan::{Action, Background, Burst, Entry, Plan, Step, TimedOperation, Wording};

/// A part of a plan that can be removed.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub enum Part {
    /// Messages are lost at random.
    Loss,
    /// Messages arrive twice.
    Duplication,
    /// Messages are delayed, so that later ones overtake them.
    Reordering,
    /// Messages arrive once more, long after they first arrived.
    StaleReplay,
    /// Each link has its own distribution of latencies.
    UnevenLatency,
    /// Writes take time.
    DiskLatency,
    /// Crashes lose unfinished writes, or parts of them.
    LostWrites,
    /// Crashes leave parts of unfinished writes.
    TornWrites,
    /// Clocks run fast or slow.
    ClockDrift,
    /// Some knobs are small.
    SmallKnobs,
    /// One fault, or the wait of some faults for a system call.
    Step(Step),
    /// Clients send requests faster for a while.
    Burst(Burst),
    /// An operation that an operator asks for.
    Operation(TimedOperation),
}

impl Part {
    /// The `Background` that this part stands for. `None` for knobs, steps, bursts and operations.
    fn background(&self) -> Option<Background> {
        Some(match self {
            Self::Loss => Background::Loss,
            Self::Duplication => Background::Duplication,
            Self::Reordering => Background::Reordering,
            Self::StaleReplay => Background::StaleReplay,
            Self::UnevenLatency => Background::UnevenLatency,
            Self::DiskLatency => Background::DiskLatency,
            Self::LostWrites => Background::LostWrites,
            Self::TornWrites => Background::TornWrites,
            Self::ClockDrift => Background::ClockDrift,
            Self::SmallKnobs | Self::Step(_) | Self::Burst(_) | Self::Operation(_) => return None,
        })
    }

    #[doc(hidden)]
    pub fn all_of<Settings: Clone>(plan: &Plan<Settings>) -> Vec<Self> {
        let properties = [
            (plan.network.loss_ppm > 0, Self::Loss),
            (plan.network.duplication_ppm > 0, Self::Duplication),
            (plan.network.reordering_ppm > 0, Self::Reordering),
            (plan.network.stale_ppm > 0, Self::StaleReplay),
            (!plan.links.is_empty(), Self::UnevenLatency),
            (plan.disk.write_ns.1 > 0, Self::DiskLatency),
            (plan.disk.loses, Self::LostWrites),
            (plan.disk.tears, Self::TornWrites),
            (plan.clock_drift_ppm.iter().any(|drift| *drift != 0), Self::ClockDrift),
            (plan.small_knobs != 0, Self::SmallKnobs),
        ];
        let properties = properties.into_iter().filter_map(|(is_on, part)| is_on.then_some(part));
        let mut parts: Vec<Self> = properties.collect();
        plan.for_entries(&mut |at_ns, entry| parts.push(Self::of_entry(at_ns, entry)));
        parts.extend(plan.operations.iter().copied().map(Self::Operation));
        parts
    }

    /// The part for one entry of a plan. It does not depend on the other entries, so it still compares equal after some
    /// of them are removed.
    fn of_entry(at_ns: u64, entry: Entry) -> Self {
        match entry {
            Entry::Now(fault) | Entry::OnCall(fault) => Self::Step(Step::at(at_ns, fault)),
            Entry::OnMoment(trigger, fault) => Self::Step(Step { at_ns, action: Action::OnMoment(trigger, fault) }),
            Entry::Wait(trigger, _) => Self::Step(Step::at_call(at_ns, trigger, Vec::new())),
            Entry::Burst(burst) => Self::Burst(Burst { after_steps: 0, ..burst }),
        }
    }

    /// `plan` without this part.
    #[doc(hidden)]
    pub fn removed_from<Settings: Clone>(&self, plan: &Plan<Settings>) -> Plan<Settings> {
        let mut plan = plan.clone();
        match self {
            Self::SmallKnobs => plan.small_knobs = 0,
            Self::Step(_) => {
                let mut of_steps = Self::all_of(&plan).into_iter().filter(|part| matches!(part, Self::Step(_)));
                let own = of_steps.position(|part| part == *self);
                let mut indexes = 0..;
                plan.retain_entries(&mut || indexes.next() != own);
            }
            Self::Burst(own) => remove_first(&mut plan.bursts, &|burst| Burst { after_steps: 0, ..*burst } == *own),
            Self::Operation(own) => remove_first(&mut plan.operations, &|operation| operation == own),
            _ => self.background().into_iter().for_each(|background| plan.remove(background)),
        }
        plan
    }

    /// The time in milliseconds at which the part takes effect. `None` for one that lasts for the whole run.
    #[doc(hidden)]
    pub fn starts_ms(&self) -> Option<u64> {
        match self {
            Self::Step(Step { at_ns, .. })
            | Self::Burst(Burst { at_ns, .. })
            | Self::Operation(TimedOperation { at_ns, .. }) => Some(at_ns / 1_000_000),
            _ => None,
        }
    }

    /// The part in words, with the numbers from `plan`. `kinds` are the subject's
    /// [`MESSAGE_KINDS`](crate::Subject::MESSAGE_KINDS).
    #[must_use]
    pub fn words<Settings>(&self, plan: &Plan<Settings>, kinds: &[&str]) -> String {
        self.in_words(plan, Wording::of_kinds(kinds))
    }

    #[doc(hidden)]
    pub fn in_words<Settings>(&self, plan: &Plan<Settings>, wording: Wording<'_>) -> String {
        let ppm = |what: &str, ppm: u32| format!("{what} {}.{:02} % of all messages", ppm / 10_000, ppm / 100 % 100);
        match self {
            Self::Loss => ppm("the network loses", plan.network.loss_ppm),
            Self::Duplication => ppm("the network doubles", plan.network.duplication_ppm),
            Self::Reordering => ppm("the network holds back", plan.network.reordering_ppm),
            Self::StaleReplay => ppm("the network delivers a late second copy of", plan.network.stale_ppm),
            Self::UnevenLatency => "each link has latencies of its own".to_owned(),
            Self::DiskLatency => {
                let (least_us, most_us) = (plan.disk.write_ns.0 / 1_000, plan.disk.write_ns.1 / 1_000);
                format!("writes take {least_us} to {most_us} µs")
            }
            Self::LostWrites => "crashes lose writes that are not complete".to_owned(),
            Self::TornWrites => "crashes leave parts of writes that are not complete".to_owned(),
            Self::ClockDrift => format!("clocks drift by {:?} ppm", plan.clock_drift_ppm),
            Self::SmallKnobs => "some knobs are small".to_owned(),
            Self::Step(Step { at_ns, action }) => match *action {
                Action::Now(fault) => Entry::Now(fault).in_words(*at_ns, wording),
                Action::OnMoment(trigger, fault) => Entry::OnMoment(trigger, fault).in_words(*at_ns, wording),
                Action::OnCall(trigger, _) => Entry::Wait(trigger, 0).in_words(*at_ns, wording),
            },
            Self::Burst(burst) => Entry::Burst(*burst).in_words(burst.at_ns, wording),
            Self::Operation(TimedOperation { at_ns, operation }) => {
                format!("at {} ms  an operator asks to {operation}", at_ns / 1_000_000)
            }
        }
    }
}

fn remove_first<T>(list: &mut Vec<T>, is_meant: &dyn Fn(&T) -> bool) {
    if let Some(index) = list.iter().position(is_meant) {
        list.remove(index);
    }
}
