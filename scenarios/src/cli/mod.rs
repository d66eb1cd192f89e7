//! The command line. `light.rs` has that of `cargo sim`, and `full.rs` that of `raft-sim`. This file has what they
//! share.

#[cfg(feature = "full")]
mod bench;
#[cfg(feature = "full")]
mod bench_swarm;
#[cfg(feature = "full")]
mod full;
#[cfg(not(feature = "full"))]
mod light;
#[cfg(feature = "full")]
mod score;

use sim::command_line::{Files, Program, Protocol, Scenarios};
use sim::engine::Explorable;

#[cfg(feature = "full")]
pub use self::full::program;
#[cfg(not(feature = "full"))]
pub use self::light::program;
use crate::subjects::CatalogueSubject;
use crate::subjects::kvstore_go::{self, KvstoreGo};
use crate::subjects::raft_core_subject::{self, RaftCore};
use crate::{catalogue, cluster_files};

/// The command line with its default subject.
fn with_raft_core() -> Program {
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
fn with_kvstore_go(program: Program) -> Program {
    program.with(protocol::<KvstoreGo, KvstoreGo>(kvstore_go::explored_settings))
}

/// A protocol with all scenarios of the catalogue. `explore` searches `E` with `settings`.
fn protocol<S: CatalogueSubject, E: Explorable + 'static>(settings: fn(bool) -> E::Settings) -> Protocol<S> {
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
