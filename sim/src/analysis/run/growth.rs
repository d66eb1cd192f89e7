//! The checker `growth`: under steady load, the memory and the disk of each node level off.
//!
//! The memory of a node is measured as the bytes that it frees when it is dropped. So a measurement destroys the run,
//! and each earlier size needs a rerun of the same seed. The reruns do not affect the original run or its hash.
//!
//! Sizes go up and down as logs are compacted, and a vector grows in rare steps. So a size counts as growing only if
//! all its early values are below all middle ones, those are below all late ones, and it has grown by half. It must
//! then grow by half again in a run that is four times as long. The first, cheap rerun rules out most sizes.

use sim_system::count_freed;

use super::AnyWorld;
use sim_engine::base::{GROWTH, NodeId, catch_panic};
use sim_engine::model::findings::Finding;
use sim_engine::model::plan::{Effect, PROLONGED};
use sim_engine::simulator::subject::{AnyAdapter, AnyNode, AnyPlan};

/// Measuring points are given in 128ths of the run's events: 32 means after a quarter of them. The end of the run is
/// measured too. A size that grows linearly at least doubles from any point of one stage to any of the next.
const PARTS: u64 = 128;
const EARLY: [u64; 12] = [16, 9, 12, 14, 10, 15, 8, 11, 13, 7, 6, 5];
const MIDDLE: [u64; 6] = [32, 48, 39, 35, 45, 42];
const LATE: [u64; 5] = [96, 115, 103, 109, 122];
/// The measuring points after the end of the run. They need a rerun with a prolonged plan.
const BEYOND: [u64; 2] = [(PROLONGED - 1) * PARTS, PROLONGED * PARTS];
const STAGES: [&[u64]; 4] = [&EARLY, &MIDDLE, &LATE, &BEYOND];

/// Identifies one measured quantity, such as the bytes in the memory of n1.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Size {
    node: NodeId,
    /// `memory` or `disk`.
    place: &'static str,
    unit: &'static str,
    /// The margin, in `unit`, by which an increase must exceed 50 % to count as growth.
    slack: u64,
}

/// A size that may be growing, with its lowest and highest value in each stage.
struct Suspect {
    size: Size,
    ranges: [Option<(u64, u64)>; STAGES.len()],
}

impl Suspect {
    /// Records a measured `value`. `stage` is an index into `STAGES`.
    fn add(&mut self, stage: usize, value: u64) {
        let (lowest, highest) = self.ranges[stage].unwrap_or((value, value));
        self.ranges[stage] = Some((lowest.min(value), highest.max(value)));
    }

    /// False once the values so far rule out growth. Stages without a value yet rule out nothing.
    fn may_grow(&self) -> bool {
        let is_below = |before: usize, after: usize, least: &dyn Fn(u64) -> u64| {
            self.ranges[before]
                .zip(self.ranges[after])
                .is_none_or(|((_, highest), (lowest, _))| least(highest) < lowest)
        };
        let by_half = |value: u64| value.saturating_add(value / 2).saturating_add(self.size.slack);
        let rises = is_below(0, 1, &|value| value) && is_below(1, 2, &|value| value);
        rises && is_below(0, 2, &by_half) && is_below(2, 3, &by_half)
    }

    /// The report line for this size. `None` if some stage has no value, for example because the node was down.
    fn describe(&self) -> Option<String> {
        let Size { node, place, unit, .. } = self.size;
        let [Some((_, early)), Some((middle, _)), Some((late, _)), Some((beyond, _))] = self.ranges else {
            return None;
        };
        Some(format!("{unit} in the {place} of {node}: {early}, then {middle}, then {late}, then {beyond}"))
    }
}

/// True if a [`CountingAllocator`](crate::CountingAllocator) is the global allocator.
pub(crate) fn counts_memory() -> bool {
    count_freed(&mut || drop(std::hint::black_box(Box::new(0_u8)))).blocks > 0
}

/// True for the plan of a long run.
pub(crate) fn is_long(plan: &AnyPlan) -> bool {
    plan.has(|effect| *effect == Effect::MeasureGrowth)
}

impl AnyWorld {
    /// The growth check: fails the run if some size has not levelled off. It does nothing unless this is a long run
    /// that has reached its end without a failure, so it is safe to call after any event.
    ///
    /// With an `adapter`, it drops the nodes to measure the final sizes. Without one, it reruns the whole seed for
    /// that.
    pub(super) fn settle_growth(&mut self, adapter: Option<&mut dyn AnyAdapter>) {
        let plan = self.plan();
        if self.failure().is_some()
            || self.now_ns() < plan.duration_ns
            || !is_long(plan)
            || plan.opts_out_of(GROWTH)
            || !plan.settings.is_bounded()
        {
            return;
        }
        let last = match adapter {
            Some(adapter) => self.take_sizes(adapter),
            None => self.sizes_after(self.events()),
        };
        let mut suspects = Vec::new();
        for (size, value) in last {
            suspects.push(Suspect { size, ranges: [None, None, Some((value, value)), None] });
        }
        for (stage, parts) in STAGES.into_iter().enumerate() {
            for part in parts {
                if suspects.is_empty() {
                    return;
                }
                for (size, value) in self.sizes_after(self.events() * part / PARTS) {
                    suspects.iter_mut().filter(|it| it.size == size).for_each(|it| it.add(stage, value));
                }
                suspects.retain(Suspect::may_grow);
            }
        }
        let Some(first) = suspects.iter().find(|suspect| suspect.describe().is_some()) else { return };
        let Size { node, place, .. } = first.size;
        let mut detail = String::from(
            "\nthe maximum in the first eighth of the run, then the minimum after a quarter, \
             in the last quarter, and in the last quarter of a run four times as long:",
        );
        for line in suspects.iter().filter_map(Suspect::describe) {
            detail += &format!("\n{line}");
        }
        detail +=
            "\nif it has a bound that a few thousand requests do not reach, test with fewer keys or a lower bound";
        self.fail(Finding::Grows { place: place.to_owned(), node, sizes: detail });
    }

    /// Reruns the same plan and seed for `events` events, and returns the sizes at that point. If this run has fewer
    /// events, the plan is prolonged. Empty if the rerun panics.
    fn sizes_after(&self, events: u64) -> Vec<(Size, u64)> {
        let mut plan = self.plan().clone();
        if events > self.events() {
            plan.prolong();
        }
        let Ok(mut world) = Self::new(plan, self.first_seed()) else { return Vec::new() };
        world.with_nodes(|world, adapter| {
            let run = || while world.events() < events && world.run_until(adapter, events) {};
            if catch_panic(run).is_ok() { world.take_sizes(adapter) } else { Vec::new() }
        })
    }

    /// Measures all running nodes and all disks, and drops them. The sizes that the subject names come first.
    fn take_sizes(&mut self, adapter: &mut dyn AnyAdapter) -> Vec<(Size, u64)> {
        let (mut sizes, nodes) = (Vec::new(), self.plan().nodes);
        for node in NodeId::all(nodes) {
            let in_memory = adapter.node(node).map(AnyNode::sizes).unwrap_or_default();
            for (place, named) in [("memory", in_memory), ("disk", adapter.disk(node).named_sizes())] {
                sizes.extend(named.into_iter().map(|(unit, value)| (Size { node, place, unit, slack: 4 }, value)));
            }
        }
        // Nodes go first, so that memory which they share with a disk counts for the disk.
        for place in ["memory", "disk"] {
            for node in NodeId::all(nodes) {
                let freed = match place {
                    "disk" => count_freed(&mut || adapter.disk_mut(node).erase()),
                    _ if adapter.node(node).is_none() => continue,
                    _ => {
                        adapter.crash(node);
                        count_freed(&mut || self.drop_crashed(adapter, node))
                    }
                };
                let measures = [
                    ("bytes", 1_024, freed.bytes),
                    ("blocks", 32, freed.blocks),
                    ("bytes of the largest block", 1_024, freed.largest),
                ];
                sizes.extend(measures.map(|(unit, slack, value)| (Size { node, place, unit, slack }, value)));
            }
        }
        sizes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a size grows that has the value `at(part)` after each part of the run.
    fn grows(at: impl Fn(u64) -> u64) -> bool {
        let size = Size { node: NodeId(0), place: "memory", unit: "bytes", slack: 4 };
        let mut suspect = Suspect { size, ranges: [None, None, Some((at(PARTS), at(PARTS))), None] };
        for (stage, parts) in STAGES.into_iter().enumerate() {
            parts.iter().for_each(|part| suspect.add(stage, at(*part)));
        }
        suspect.may_grow()
    }

    #[test]
    fn a_leak_grows_also_in_a_vector_that_doubles() {
        assert!(grows(|part| 100 + part));
        assert!((1..100).all(|rate| grows(|part| (rate * part).next_power_of_two())));
    }

    #[test]
    fn compaction_a_cache_that_fills_and_a_single_step_are_no_growth() {
        assert!((2..=32).all(|period| !grows(|part| 1_000 * (part % period))));
        assert!((1..=3 * PARTS / 2).all(|full| !grows(|part| 1_000 * part.min(full))));
        assert!((1..PARTS).all(|when| !grows(|part| if part < when { 10 } else { 1_000 })));
        // Buffers keep the size of their rare peaks.
        assert!(!grows(|part| 5_000 + 10 * u64::from(part.ilog2()) + if part < 90 { 0 } else { 4_000 }));
    }
}
