//! Draws how the network, the disks and the clocks behave during the whole run.

use super::{MS, Pace, US};
use sim_engine::base::Choice;
use sim_engine::model::plan::{DiskPlan, FaultClass, LatencyShape, LinkLatency, Network, Plan};

/// Draws how the network behaves in a run. `tempo_ns` is the longest election timeout.
pub(super) fn draw_network(
    choice: &mut Choice,
    is_on: impl Fn(FaultClass) -> bool,
    tempo_ns: u64,
    pace: &Pace,
) -> Network {
    // The latency must stay far below the election timeout (§5.6), or no node could ever lead.
    let least_ns = choice.within((50 * US, 2 * MS)).min(tempo_ns / 100);
    let most_ns = least_ns + pace.draw_ns(choice, (0, tempo_ns / 20));
    // Lost messages keep things from happening, so they are rare. Doubled and late messages make things happen.
    let lost = [1_000, 10_000, 50_000, 150_000];
    let twice_or_late = [10_000, 50_000, 150_000, 400_000];
    let mut rate = |class, rates| {
        let ppm = *choice.pick(rates);
        if is_on(class) { ppm } else { 0 }
    };
    let mut network = Network {
        latency_ns: (least_ns, most_ns),
        loss_ppm: rate(FaultClass::Loss, &lost),
        duplication_ppm: rate(FaultClass::Duplication, &twice_or_late),
        reordering_ppm: rate(FaultClass::Reordering, &twice_or_late),
        // Up to longer than an election timeout, so that some messages arrive in a later term than they were sent in.
        reordering_ns: choice.within((most_ns, 2 * tempo_ns)),
        ..Network::default()
    };
    if is_on(FaultClass::StaleReplay) {
        network.stale_ppm = *choice.pick(&[5_000, 20_000, 100_000]);
        network.stale_ns = choice.within((2 * tempo_ns, 12 * tempo_ns));
    }
    network
}

/// Draws a distribution of latencies for each link. Its range is at most twice that of the network. Some have a heavy
/// tail that reaches the length of an election timeout.
pub(super) fn draw_links(choice: &mut Choice, network: &Network, nodes: u8, tempo_ns: u64) -> Vec<LinkLatency> {
    let (least_ns, most_ns) = network.latency_ns;
    let shapes = [LatencyShape::Uniform, LatencyShape::Exponential, LatencyShape::Exponential, LatencyShape::HeavyTail];
    let mut draw = || {
        let shape = *choice.pick(&shapes);
        let most_ns = choice.within((least_ns, 2 * most_ns));
        let tail_ns = choice.within((most_ns, tempo_ns.max(most_ns)));
        LinkLatency { shape, latency_ns: (least_ns, most_ns), tail_ns }
    };
    (0..usize::from(nodes).pow(2)).map(|_| draw()).collect()
}

/// Latencies and writes are drawn for timeouts that differ by a factor of two, as election timeouts do. If the shortest
/// and the longest timeout are further apart, this scales latencies and write times down to fit the shortest.
pub(crate) fn fit_latencies<Settings>(plan: &mut Plan<Settings>, (shortest_ns, longest_ns): (u64, u64)) {
    let fitting_ns = shortest_ns.saturating_mul(2).saturating_add(1);
    if longest_ns <= fitting_ns {
        return;
    }
    let links = plan.links.iter_mut().map(|link| &mut link.latency_ns);
    for (least_ns, most_ns) in links.chain([&mut plan.network.latency_ns, &mut plan.disk.write_ns]) {
        let fit = |ns: u64| (u128::from(ns) * u128::from(fitting_ns) / u128::from(longest_ns)) as u64;
        (*least_ns, *most_ns) = (fit(*least_ns), fit(*most_ns));
    }
}

pub(super) fn draw_disk(
    choice: &mut Choice,
    is_on: impl Fn(FaultClass) -> bool,
    tempo_ns: u64,
    pace: &Pace,
) -> DiskPlan {
    let (loses, tears) = (is_on(FaultClass::LostWrite), is_on(FaultClass::TornWrite));
    let overtakes = is_on(FaultClass::ReorderedWrites);
    let least_ns = choice.within((10 * US, MS));
    let most_ns = least_ns + pace.draw_ns(choice, (0, tempo_ns / 20));
    let takes_time = loses
        || tears
        || overtakes
        || is_on(FaultClass::SlowDisk)
        || is_on(FaultClass::CrashInWrite)
        || is_on(FaultClass::ProcessCrash)
        || choice.chance_ppm(500_000);
    let write_ns = if takes_time { (least_ns, most_ns) } else { (0, 0) };
    DiskPlan { write_ns, loses: loses || tears, tears, overtakes }
}

/// A clock drift in ppm, between `-most` and `most`. In half of the cases it is one of these two, which do most harm.
pub(super) fn draw_drift(choice: &mut Choice, most: u64) -> i32 {
    let most = most as i32;
    match choice.below(4) {
        0 => -most,
        1 => most,
        _ => choice.below(2 * most as u64 + 1) as i32 - most,
    }
}
