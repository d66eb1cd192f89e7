//! The whole connection to the simulator. `RAFT_SIM_SEED=0x2a` runs one seed, and `RAFT_SIM_SEEDS=5000` that many.

use raft_core_kv::{Answer, Put, Server};
use sim_raft_core::{Access, Application, Choice, Outcome, Request, Verb, digest};

pub struct Kv;

impl Application for Kv {
    type Driver = Server;

    fn request(value: u64, choice: &mut Choice) -> Request<Put, u64> {
        let key = choice.below(3);
        if choice.chance_ppm(500_000) { Request::Query(key) } else { Request::Command(Put { key, value }) }
    }

    fn state(server: &Server) -> Option<impl std::hash::Hash> {
        Some(server.map())
    }

    fn access(request: &Request<Put, u64>) -> Option<Access> {
        Some(match *request {
            Request::Command(Put { key, value }) => Access { key, verb: Verb::Put(digest(value)) },
            Request::Query(key) => Access { key, verb: Verb::Get },
        })
    }

    fn outcome(answer: &Answer) -> Option<Outcome> {
        Some(if let Answer::Found(value) = answer { Outcome::Found(value.map(digest)) } else { Outcome::Done })
    }
}

#[test]
fn the_store_survives_faults() {
    sim_raft_core::check::<Kv>(1_000);
}
