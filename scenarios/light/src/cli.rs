//! The parts of the command line that `cargo sim` and `raft-sim` share.
//!
//! The functions for one subject are not generic, so the subject is compiled here, and not again in `scenarios`.

use sim::command_line::{Files, Program, Protocol, Scenarios};
use sim::engine::Explorable;
use sim::plan::PlanError;
use sim::run::run_plan_with_general_checkers;
use sim::{Plan, RunReport, run_plan};

use crate::subjects::CatalogueSubject;
use crate::subjects::kvstore_go::{self, KvstoreGo};
use crate::subjects::raft_core_subject::{self, RaftCore};
use crate::{catalogue, cluster_files};

/// The command line with its default subject.
#[must_use]
pub fn with_raft_core() -> Program {
    Program::new("raft-sim", env!("CARGO_PKG_VERSION"))
        .about("Tests Raft in simulated clusters.")
        .file_option(
            "conf",
            "Take the timeouts from this file (like raft_conf.json: EToutStart, EToutEnd and HTout in ms). Without \
             --peers, all clusters then have 5 nodes",
        )
        .file_option(
            "peers",
            "Simulate a cluster with as many nodes as this file lists (like peers.json: Peers, each with P_id and \
             Host). Nothing connects to the hosts",
        )
        .with(protocol::<RaftCore, RaftCore>(raft_core_subject::explored_settings))
}

/// Adds the subject `kvstore-go`.
#[must_use]
pub fn with_kvstore_go(program: Program) -> Program {
    program.with(protocol::<KvstoreGo, KvstoreGo>(kvstore_go::explored_settings))
}

/// Runs a plan of `raft-core` without the subject's own checkers, for `bench`.
#[inline(never)]
pub fn bench_raft_core(plan: &Plan<raft_core_subject::Settings>, seed: u64) -> Result<RunReport, PlanError> {
    run_plan_with_general_checkers::<RaftCore>(plan, seed)
}

/// Runs a plan of `raft-core` with all checkers.
#[inline(never)]
pub fn run_raft_core(plan: &Plan<raft_core_subject::Settings>, seed: u64) -> Result<RunReport, PlanError> {
    run_plan::<RaftCore>(plan, seed)
}

/// A protocol with all scenarios of the catalogue. `explore` searches `E` with `settings`.
pub fn protocol<S: CatalogueSubject, E: Explorable + 'static>(settings: fn(bool) -> E::Settings) -> Protocol<S> {
    Protocol::from_files(S::ABOUT, scenarios).explored_as::<E>(settings)
}

fn scenarios<S: CatalogueSubject>(files: &Files) -> Result<Scenarios<S>, String> {
    let (conf, peers) = (files.get("conf"), files.get("peers"));
    if conf.is_none() && peers.is_none() {
        return Ok(catalogue::all::<S>(None).into_iter().collect());
    }
    let files = cluster_files::read(conf, peers)?;
    let scenarios: Scenarios<S> = catalogue::all::<S>(Some(&files)).into_iter().collect();
    Ok(scenarios.with_note(files.describe()))
}
