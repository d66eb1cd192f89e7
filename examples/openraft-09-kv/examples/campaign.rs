//! Tests openraft 0.9 itself, with drawn settings and the simulator's log store. This program has the commands of `raft-sim`:
//! `cargo run --release --example campaign -- fuzz --count 1000`. `sim/openraft/README.md` has its results.

use std::error::Error;
use std::process::ExitCode;
use std::time::Duration;

use openraft::{Config, SnapshotPolicy};
use openraft_09_kv::{Answer, Command, Store, TypeConfig};
use serde::{Deserialize, Serialize};
use sim::checkers::{About, CHANGES_END, LATER_TERMS, LEADER_DUTIES, MEMBERS_SERVE, SPLIT_VOTES, STRANDED_REQUESTS};
use sim::engine::Fingerprint;
use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::{Choice, Nemesis, OperationClass, Scenario, Subject};
use sim_openraft_09::{Node, Raft, ReadResult, Request, Service, Simulated};

const MS: u64 = 1_000_000;

fn main() -> ExitCode {
    sim::command_line([
        scenario("safe", "any settings, with the workarounds for openraft's bugs", draw_settings),
        scenario("stock", "any settings, without workarounds", |choice| Settings {
            delays_purge: false,
            resumes_leadership: true,
            trusts_redirects: true,
            ..draw_settings(choice)
        }),
    ])
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Settings {
    /// The shortest and the longest election timeout.
    election_ms: (u64, u64),
    heartbeat_ms: u64,
    /// False if no node ever campaigns.
    elects: bool,
    /// After how many entries a snapshot is taken, and how many entries stay in the log then.
    snapshots: (u64, u64),
    /// The most entries in one message.
    batch: u64,
    saves_committed: bool,
    delays_purge: bool,
    resumes_leadership: bool,
    trusts_redirects: bool,
    /// The number of keys that clients use, up to 10.
    keys: u64,
}

fn draw_settings(choice: &mut Choice) -> Settings {
    let shortest = choice.within((100, 300));
    Settings {
        election_ms: (shortest, shortest + choice.within((shortest / 2, 2 * shortest))),
        heartbeat_ms: choice.within((shortest / 6, shortest / 3)),
        elects: true,
        snapshots: (*choice.pick(&[2, 5, 20, 60, 5_000]), *choice.pick(&[0, 1, 10])),
        batch: *choice.pick(&[3, 300]),
        saves_committed: choice.chance_ppm(700_000),
        delays_purge: true,
        resumes_leadership: false,
        trusts_redirects: false,
        keys: choice.within((1, 8)),
    }
}

fn scenario(name: &'static str, about: &'static str, settings: fn(&mut Choice) -> Settings) -> Scenario<Simulated<Kv>> {
    let nemesis = Nemesis {
        message_kinds: Simulated::<Kv>::MESSAGE_KINDS.len() as u8,
        operations: vec![OperationClass::ChangeMembership],
        operations_ppm: 400_000,
        ..Nemesis::raft()
    };
    Scenario::new(name, about, &nemesis.faults.clone(), move |choice| {
        let (nodes, settings) = (nemesis.draw_nodes(choice), settings(choice));
        let (shortest_ms, longest_ms) = settings.election_ms;
        nemesis.draw(choice, nodes, settings, (shortest_ms * MS, longest_ms * MS))
    })
}

struct Kv {
    store: Store,
    raft: Raft<Self>,
}

impl Service for Kv {
    type Types = TypeConfig;
    type StateMachine = Store;
    type Query = String;
    type Settings = Settings;

    const NAME: &'static str = "openraft-09";
    const CHECKERS: &'static [About] =
        &[LEADER_DUTIES, STRANDED_REQUESTS, CHANGES_END, LATER_TERMS, MEMBERS_SERVE, SPLIT_VOTES];

    async fn start(node: Node<Self>) -> Result<Self, Box<dyn Error>> {
        let settings = node.settings();
        let config = Config {
            election_timeout_min: settings.election_ms.0,
            election_timeout_max: settings.election_ms.1,
            heartbeat_interval: settings.heartbeat_ms,
            enable_elect: settings.elects,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(settings.snapshots.0),
            max_in_snapshot_log_to_keep: settings.snapshots.1,
            max_payload_entries: settings.batch,
            ..Config::default()
        };
        let (config, store) = (config.validate()?.into(), Store::new(None));
        let machine = node.state_machine(store.clone());
        let raft = openraft::Raft::new(node.id(), config, node.network(), node.log_store(), machine).await?;
        Ok(Self { store, raft })
    }

    fn raft(&self) -> &Raft<Self> {
        &self.raft
    }

    async fn read(&self, key: String) -> ReadResult<Self> {
        self.raft.ensure_linearizable().await?;
        Ok(self.store.get(&key))
    }

    fn draw_request(settings: &Settings, client: u16, number: u32, choice: &mut Choice) -> Request<Self> {
        let key = format!("key{}", choice.below(settings.keys));
        match choice.chance_ppm(300_000) {
            true => Request::Read(key),
            false => Request::Write(Command { key, value: format!("{client}-{number}") }),
        }
    }

    fn state_digest(store: &Store) -> Option<u64> {
        Some(Fingerprint::of(store.values()))
    }

    fn access(request: &Request<Self>) -> Option<Access> {
        let (key, verb) = match request {
            Request::Read(key) => (key, Verb::Get),
            Request::Write(Command { key, value }) => (key, Verb::Put(Value::of(value.as_bytes()))),
        };
        Some(Access { key: u64::from(key.as_bytes()[3]), verb })
    }

    fn outcome(answer: &Answer) -> Option<Outcome> {
        Some(match answer {
            Answer::Done => Outcome::Done,
            Answer::Found(value) => Outcome::Found(value.as_ref().map(|value| Value::of(value.as_bytes()))),
        })
    }

    /// A request times out after 200 ms at most.
    fn longest_replication_pause(_: &Settings) -> Option<Duration> {
        Some(Duration::from_millis(1_500))
    }

    fn saves_committed(settings: &Settings) -> bool {
        settings.saves_committed
    }

    fn delays_purge(settings: &Settings) -> bool {
        settings.delays_purge
    }

    fn resumes_leadership(settings: &Settings) -> bool {
        settings.resumes_leadership
    }

    fn trusts_redirects(settings: &Settings) -> bool {
        settings.trusts_redirects
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The checker and the text of the failure of a tape.
    fn replay(name: &str) -> Option<String> {
        let json = std::fs::read_to_string(format!("tests/tapes/{name}.json")).expect("the tape exists");
        let failure = sim::replay_tape::<Simulated<Kv>>(&json).expect("a tape of this service").failure?;
        Some(format!("{}: {}", failure.checker, failure.detail))
    }

    fn assert_failures(tapes: &[(&str, &str)]) {
        for (tape, expected) in tapes {
            let failure = replay(tape).unwrap_or_default();
            assert!(failure.contains(expected), "{tape}: {failure}");
        }
    }

    #[test]
    fn each_tape_shows_its_bug() {
        assert_failures(&[
            ("stale-replication", "log_matching: "),
            ("demoted-leader", "liveness: no node of the healthy quorum leads"),
            ("closed-channel", "replication channel closed"),
            ("redirected-write", "has no effect, but it is committed"),
            ("stale-read", "linearizable_reads: "),
            ("early-purge", "cannot start: when Read LogIndex"),
        ]);
    }

    #[test]
    #[cfg_attr(not(debug_assertions), ignore = "the assertions are only in debug builds")]
    fn each_tape_fails_its_assertion() {
        assert_failures(&[
            ("removed-leader", "Only leader is allowed to call update_effective_membership()"),
            ("snapshot-of-an-older-term", "Some(upto) > self.last()"),
            ("truncated-configuration", "committed log should never be truncated"),
        ]);
    }

    #[test]
    fn the_adapter_raises_no_false_alarm() {
        for tape in [
            "leader-loses-its-last-entry",
            "leader-resumes-with-other-voters",
            "learner-resumes",
            "purge-before-install",
        ] {
            assert_eq!(replay(tape), None, "{tape}");
        }
        // A node truncates a configuration, leads, and appends another. A change of the trace hashes may need another seed.
        assert_eq!(sim::run_seed(&scenario("safe", "", draw_settings), 0xbab).expect("a plan").failure, None);
    }

    #[test]
    fn a_seed_has_one_hash() {
        let run = || sim::run_seed(&scenario("safe", "", draw_settings), 1).expect("a plan");
        let (first, second) = (run(), run());
        assert_eq!((first.failure, first.trace_hash), (None, second.trace_hash));
    }

    #[test]
    fn a_cluster_without_elections_fails_liveness() {
        let scenario = scenario("no-elections", "", |choice| Settings { elects: false, ..draw_settings(choice) });
        let failure = (0..5).find_map(|seed| sim::run_seed(&scenario, seed).expect("a plan").failure);
        assert_eq!(failure.expect("a failure").checker, "liveness");
    }
}
