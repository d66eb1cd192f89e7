//! Draws runs that keep to the conditions which [`Config`] states for leases and for progress.

use raft_core::Config;
use sim::plan::Outside;
use sim::{CampaignReport, Choice, Nemesis, OperationClass, Plan, Scenario};

use crate::messages::late_messages;
use crate::node::FEATURES;
use crate::settings::{nanos, timeouts_ns};
use crate::{Application, Node, Settings};

const NAME: &str = "faults";

/// Runs so many seeds with the faults and operations of [`nemesis`].
///
/// # Panics
/// If a run fails. [`sim::check`] has the details.
#[track_caller]
pub fn check<A: Application>(seeds: u64) -> CampaignReport {
    sim::check(&scenario::<A>(nemesis()), seeds)
}

/// The faults of [`Nemesis::raft`], changes of members, and transfers of leadership.
#[must_use]
pub fn nemesis() -> Nemesis {
    let operations = vec![OperationClass::TransferLeadership, OperationClass::ChangeMembership];
    let mut nemesis = Nemesis { operations, duration: (10, 25), clients: (2, 6), ..Nemesis::raft() };
    nemesis.outside.extend([Outside::HungDisk, Outside::Connected, Outside::Deaf]);
    nemesis
}

/// The scenario of [`check`] with another nemesis. Each run leaves out the faults that its [`Config`] need not survive.
///
/// # Panics
/// If `nemesis` or the election timeouts make no sense. The message names the field.
#[must_use]
#[track_caller]
pub fn scenario<A: Application>(nemesis: Nemesis) -> Scenario<Node<A>> {
    let usual = with_settings::<A>(nemesis.clone(), Settings::default());
    // Only a run reports an invalid nemesis. The plans below would simply have no faults.
    if let Err(error) = sim::run::run_seed(&usual, 0) {
        panic!("{error}");
    }
    let draw = move |choice: &mut Choice| {
        let settings = Settings::draw(choice).fitted::<A>();
        let mut plan = sim::__private::draw_within(&with_settings::<A>(nemesis.clone(), settings), choice);
        let configs: Vec<Config> = plan.settings.configs::<A>().take(plan.nodes.into()).collect();
        bound_drift(&mut plan, &configs);
        fit_recovery(&mut plan, &configs, A::SNAPSHOT_BYTES);
        plan
    };
    let declared = FEATURES.iter().copied().zip(["snapshots", "membership"]).collect();
    let scenario = Scenario::new(NAME, "", &usual.faults, draw).with_buggify().declaring(declared);
    if explains_answers::<A>() { scenario } else { scenario.without(&["linearizability", "exactly_once"]) }
}

/// False if there is neither a map nor a model. Reports must then not say that the answers were checked.
fn explains_answers<A: Application>() -> bool {
    let mut choice = sim::choices::Choices::new(0).plan();
    let mut requests = (1..1_000).map(|number| A::request(number, &mut choice));
    requests.any(|request| A::access(&request).is_some() || A::model_input(&request).is_some())
}

fn with_settings<A: Application>(nemesis: Nemesis, settings: Settings) -> Scenario<Node<A>> {
    let each = settings.configs::<A>().map(|config| timeouts_ns(&config));
    let all = each.fold((u64::MAX, 0), |all, one| (all.0.min(one.0), all.1.max(one.1)));
    Scenario::from_nemesis(NAME, nemesis, settings, all).with_liveness().with_late_messages(&late_messages())
}

/// Clocks drift apart no faster than leases allow.
fn bound_drift(plan: &mut Plan<Settings>, configs: &[Config]) {
    if let Some(apart_ppm) = configs.iter().filter_map(|config| config.lease_clock_drift_ppm).min() {
        let most = (apart_ppm / 2) as i32;
        plan.clock_drift_ppm.iter_mut().for_each(|drift| *drift = (*drift).clamp(-most, most));
    }
}

/// Demands progress only where the core promises it, and allows for settings that make it slow.
fn fit_recovery(plan: &mut Plan<Settings>, configs: &[Config], snapshot_bytes: u64) {
    let Some(mut heal) = plan.recovery.take() else { return };
    let (shortest_ns, longest_ns) = heal.election_timeout_ns;
    let (latency_ns, write_ns) = (plan.network.latency_ns.1, plan.disk.write_ns.1);
    let spread_ns = configs.iter().map(timeouts_ns).map(|(start, end)| end.saturating_sub(start)).min().unwrap_or(0);
    let keeps_leaders = configs.iter().all(|config| nanos(config.heartbeat_interval) <= shortest_ns / 2);
    if !keeps_leaders || spread_ns <= 2 * (latency_ns + write_ns) || longest_ns / 100 > shortest_ns {
        return;
    }
    let has_pre_vote = configs.iter().all(|config| config.pre_vote);
    if !has_pre_vote || configs.iter().any(|config| !config.check_quorum) {
        heal.outside.retain(|state| !matches!(state, Outside::Connected | Outside::Deaf));
    }
    let transfers_ns = configs.iter().map(|config| transfer_ns(config, snapshot_bytes, 2 * latency_ns + write_ns));
    let elections_ns = if has_pre_vote { 0 } else { rival_elections_ns(longest_ns, spread_ns) };
    // The leader may compact its log during a transfer, and must then send a second snapshot.
    let slower_ns = transfers_ns.max().unwrap_or(0).saturating_mul(2).saturating_add(elections_ns);
    heal.catch_up_ns = heal.catch_up_ns.saturating_add(slower_ns);
    plan.recovery = Some(heal);
}

/// The longest time in which a leader sends a snapshot of `size` bytes.
fn transfer_ns(config: &Config, size: u64, round_trip_ns: u64) -> u64 {
    let chunks = size.div_ceil(config.snapshot_chunk_bytes.min(config.snapshot_bytes_in_flight).max(1));
    let intervals = size.div_ceil(config.snapshot_bytes_per_heartbeat.max(1));
    chunks.saturating_mul(round_trip_ns).saturating_add(intervals.saturating_mul(nanos(config.heartbeat_interval)))
}

/// Without PreVote, a server that has missed a change of members can meet the only possible winner in term after term.
/// The gap between their timers is a random walk over one timeout, in steps of the spread. In one of a million cases it
/// takes more than 64 times its mean.
fn rival_elections_ns(longest_ns: u64, spread_ns: u64) -> u64 {
    longest_ns.div_ceil(spread_ns).saturating_pow(2).saturating_mul(64).saturating_mul(longest_ns)
}
